using System.Security.Cryptography;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Records runs, in any process of a peer. A failure of the store is thrown. This type is thread-safe.</summary>
/// <remarks>
/// A run passes four steps:
/// <list type="number">
/// <item>The recorder validates, shortens and redacts it.</item>
/// <item>The leader checks its claims: the lessons that it cites, the calls that it made, and the words in its errors.</item>
/// <item>The store commits it.</item>
/// <item>The leader checks whether its user was erased, applies feedback that came first, and notifies the playbook's actors.</item>
/// </list>
/// No unredacted text is stored. Step 3 precedes step 4, so a concurrent erasure either finds the run or is found by the check. A conversation is never
/// signed or shared. <see cref="ExampleRecorder"/> does that for the other runs.
/// </remarks>
internal sealed class RunRecorder(PeerIdentity identity, IRunStore store, ContextLog? contexts, TimeProvider time)
{
    private readonly string _self = identity.PeerId.ToString();
    private readonly RepeatedText _repeated = new();

    /// <summary>Records a conversation's run. Recording it again replaces it only if it went on.</summary>
    public async Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record command, ILeaderState leader)
    {
        var redacted = TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), time.GetUtcNow());
        if (redacted.IsRefused)
        {
            return redacted.Refusal;
        }

        var composed = await ComposeAsync(command.Adapter!.RunId, command, redacted.Value, leader).ConfigureAwait(false);
        if (composed.IsRefused)
        {
            return composed.Refusal;
        }

        var stored = await store.AddAsync(composed.Value).ConfigureAwait(false);
        var refusal = await ReportAsync(command, composed.Value, stored, leader).ConfigureAwait(false);
        if (refusal is not null)
        {
            return refusal;
        }

        return Confirm(composed.Value, stored);
    }

    /// <summary>Returns the stored form of a run, with its claims checked. A run without an ID gets a random one.</summary>
    public async Task<Reply<NewRun>> ComposeAsync(string? id, TrajectoryCommands.Record command, Trajectory redacted, ILeaderState leader)
    {
        var added = Compose(id ?? RandomNumberGenerator.GetHexString(64, lowercase: true), command, redacted, leader);
        var calls = redacted
            .Steps.Index()
            .Where(step => command is { Scope.Tenant: not null, Task: null } && StoredTrajectory.FindProvider(step.Item.Name) is not null);
        var errors = added.FailedCalls.Select(call => call.Error);
        var tools = calls.Select(call => call.Item.Name);
        var claims = new AgentMessages.RunClaims(command.Scope, added.Content.Id, [.. added.Content.Lessons], [.. errors], [.. tools]);
        var verified = await leader.CheckClaimsAsync(command, claims).ConfigureAwait(false);
        if (verified.IsRefused)
        {
            return verified.Refusal;
        }

        // A call that the peer refused has failed without reaching its tool, so the successful calls are matched first.
        var unseen = calls
            .OrderBy(call => !call.Item.Ok)
            .GroupBy(call => call.Item.Name, call => call.Index)
            .SelectMany(same => same.Skip(verified.Value.Calls.Count(same.Key)));

        // The outcomes of tools name their task, so a task that is not shared rates only its workers.
        added.Content.UnseenSteps.AddRange(command.Task is { IsShared: false } ? Enumerable.Range(0, redacted.Steps.Count) : unseen);
        added.Content.Lessons.Clear();
        added.Content.Lessons.AddRange(verified.Value.Lessons);
        foreach (var (call, masked) in added.FailedCalls.Zip(verified.Value.Errors))
        {
            call.Error = masked;
        }

        return added;
    }

    private static async Task<Refusal?> ReportAsync(TrajectoryCommands.Record command, NewRun added, LoggedRun? stored, ILeaderState leader)
    {
        var erasure = RunEraser.CreateCheck(command.User, command.Adapter!.StartedAt, added.Run.Playbook, added.Content.Id);
        if (stored is null)
        {
            if (erasure is null)
            {
                return null;
            }

            return await leader.CheckErasureAsync(erasure).ConfigureAwait(false);
        }

        var hasEffects = stored.Feedback.Count > 0 || command.Steps.Any(step => !step.Ok);
        var wording = RecentWording.Extract(command);
        var recorded = new AgentMessages.Recorded(stored.Locator, command.Scope.Tenant, wording, hasEffects, added.Failures is not null, erasure);
        return await leader.ReportRunAsync(recorded).ConfigureAwait(false);
    }

    private NewRun Compose(string id, TrajectoryCommands.Record command, Trajectory redacted, ILeaderState leader)
    {
        var access = leader.Access;
        var now = time.GetUtcNow();
        var playbook = new PlaybookKey(command.TaskType, access.GetReflectionAudience(command));
        var content = ComposeContent(id, command, redacted, playbook.Audience, access);
        var exposure = command is { Adapter: null, Task: null } ? contexts?.FindExposure(content) : command.Exposure;
        content.Lessons.AddRange(exposure?.Lessons ?? []);

        var teaches = command is { SkipsReflection: false, Repairs: null, TaskType: not TaskTypes.Default };
        var conversation = GetConversation(id, command);
        var run = new LoggedRun(RunKeys.GetLocator(id), playbook, now)
        {
            Model = command.Adapter?.Model,
            TokenId = command.Scope.TokenId,
            Source = conversation.Source,
            HasOutsideText = access.HasOutsideText(command),
            Reading = GetFirstReading(command),

            // Each distinct share has its own counts, which outlast the runs.
            Share = teaches ? Math.Round(exposure?.Share ?? 0, 3) : 0,
            IsHeldOut = exposure?.IsHeldOut ?? false,
            Feedback = command is { Adapter: null, Task: null or { HasReward: true } }
                ? [new Feedback { IsReviewer = command.IsReviewed, Reward = command.Reward }]
                : [],
        };
        var user = command.User is null ? null : RunKeys.HashUser(command.User);
        return new NewRun(run, content, user, conversation.Find(playbook, now, store).Number, leader.GetResumedMs(playbook))
        {
            Teaches = teaches,
            HasCrashed = command.Adapter is { HasCrashed: true },
            Failures = command.SkipsReflection || command.Task is not null ? null : MaskFailures(command, run.HasOutsideText),
        };
    }

    private RunContent ComposeContent(string id, TrajectoryCommands.Record command, Trajectory redacted, Audience audience, LearningAccess access)
    {
        var content = new RunContent
        {
            Id = id,
            Run = redacted,
            Project = LearningAccess.GetProject(command.Scope, audience) ?? "",
            PublishesCounts = access.PublishesCounts(command),
            ResultTags = { (command.Adapter?.CallKeys ?? []).Select(key => ResultTags.Compute(_self, command.Scope, key)) },
            ContextId = command.ContextId ?? "",
            SessionId = command.SessionId ?? "",
            Listing = command.Listing is null ? null : StepListing.Parser.ParseFrom(command.Listing),
            TaskId = command.Task?.TaskId.Value ?? "",
            StepId = command.Task?.StepId ?? "",
            Tenant = command.Task is null ? "" : command.Scope.Tenant ?? "",
            WorkerPeers = { command.Task?.WorkerPeers ?? [] },
            WorkerRunId = command.Task?.WorkerRun?.RunId ?? "",
            GatewaySettings = command.Adapter?.GatewaySettings ?? "",
        };
        if (command.Adapter is { } agent)
        {
            content.Agent = new() { SystemPrompt = _repeated.Redact(agent.SystemPrompt ?? ""), Tools = { agent.Tools } };
            content.Turns.AddRange(agent.Turns.Select(_repeated.Redact));
        }

        return content;
    }

    /// <summary>Confirms a conversation's run if it was stored now, or earlier by its token. An erased ID and another caller's ID are refused alike.</summary>
    private Reply<TrajectoryRecorded> Confirm(NewRun added, LoggedRun? stored)
    {
        stored ??= store.Find(added.Run.Locator);
        return stored is { IsConversation: true } && stored.TokenId == added.Run.TokenId && stored.Playbook.TaskType == added.Run.Playbook.TaskType
            ? new TrajectoryRecorded(added.Content.Id, Audience.Private, HasOutline: false)
            : new Refusal(ErrorCodes.Conflict, "The run's ID is not available. Give each run a new random ID.");
    }

    private Reading GetFirstReading(TrajectoryCommands.Record command) =>
        command switch
        {
            { Task.WorkerRun: { } worker } => worker.Peer == _self ? Reading.Paired : Reading.Forwarded,
            { Adapter.IsReviewedAsTask: true } => Reading.Paired,
            _ => default,
        };

    private static Conversation GetConversation(string runId, TrajectoryCommands.Record command) =>
        command switch
        {
            { Adapter: { Conversation: { } id } agent } => new(command.User, id, agent.IsOpening),
            { Task: { } task } => Conversation.OfTask(task.ConversationId, command.Input ?? runId),
            _ => new(command.User, command.Input ?? runId),
        };

    // Calls are masked now, while their results are whole.
    private static FailureEvidence? MaskFailures(TrajectoryCommands.Record command, bool hasOutsideText)
    {
        var evidence = command.Steps.All(step => step.Ok) ? null : RunMasker.Mask(command, hasOutsideText);
        return evidence?.Calls.Any(call => call.HasError) == true ? evidence : null;
    }
}
