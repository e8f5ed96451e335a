using System.Collections.Concurrent;
using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The one way into the run store: it validates and redacts a run, stores it, and then has it shared and credited. This type is thread-safe.</summary>
internal sealed class RunRecorder(
    IRunStore store,
    RunInventory inventory,
    RunPublisher publisher,
    RunEffects effects,
    FeedbackExchange feedback,
    ContextLog contexts,
    TrajectoryServices services,
    IReadOnlyActorRegistry registry,
    Func<PlaybookKey, long> getResumedMs
)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(5);

    // A run counts as waiting if no member confirms it within this time.
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(1);

    // One tenant's runs must not change how another's are masked.
    private readonly ConcurrentDictionary<string, RecentWording> _wordings = [];

    private LearningAccess Access => services.Access;

    /// <summary>Records a run. Recording a conversation's run again replaces it only if it went on.</summary>
    public async Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record command)
    {
        var redacted = TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), services.Time.GetUtcNow());
        if (redacted.IsRefused)
        {
            return redacted.Refusal;
        }

        if (command.Adapter is null)
        {
            return await ValidateAsync(command, redacted.Value).ConfigureAwait(false)
                ?? await RecordExampleAsync(command, redacted.Value).ConfigureAwait(false);
        }

        var added = Describe(command.Adapter.RunId ?? CreateId(), command, redacted.Value);
        if (await store.AddAsync(added).ConfigureAwait(false) is { } run)
        {
            await effects.RecordAsync(added with { Run = run }).ConfigureAwait(false);

            // The application chose the ID, so feedback can come first.
            await feedback.CollectAsync(run.Locator).ConfigureAwait(false);
        }

        return new TrajectoryRecorded(added.Content.Id, Audience.Private, HasOutline: false);
    }

    private static string CreateId() => RandomNumberGenerator.GetHexString(64, lowercase: true);

    private async Task<Reply<TrajectoryRecorded>> RecordExampleAsync(TrajectoryCommands.Record command, Trajectory redacted)
    {
        if (command.Repairs is null)
        {
            var (tries, successes) = store.CountAttempts(command.TaskType, redacted.Input);
            redacted.Tries = tries + 1;
            redacted.Successes = Verdict.Accepts(command.Reward) is true ? successes + 1 : successes;
        }

        var signed = publisher.Sign(command, redacted);
        if (signed.IsRefused)
        {
            return signed.Refusal;
        }

        // The run is stored before its copy leaves, so that an erasure finds every copy.
        var (sharing, copy, _, report) = signed.Value;
        var added = Describe(copy?.Id ?? CreateId(), command, redacted) with { HasCopy = copy is not null };
        added.Content.IsPublic = sharing.Audience.IsPublic;
        var run = await store.AddAsync(added).ConfigureAwait(false);
        registry.Notify<LearningKeys.Followed>(new TaskTypeUsed(command.TaskType, sharing.RevealsTaskType));
        var published = await publisher.PublishAsync(signed.Value).ConfigureAwait(false);
        if (published.IsRefused)
        {
            await store.EraseAsync(added.Run.Locator).ConfigureAwait(false);
            return published.Refusal;
        }

        await effects.RecordAsync(added with { Run = run! }).ConfigureAwait(false);
        var isWaiting = command.AwaitsMembers && sharing.Audience.CircleId is not null && !await IsConfirmedAsync(published.Value).ConfigureAwait(false);
        return new TrajectoryRecorded(added.Content.Id, sharing.Audience, sharing.HasOutline, report) { IsWaiting = isWaiting };
    }

    private async Task<bool> IsConfirmedAsync(Publication publication)
    {
        await ((Task)publication.Confirmations).WaitAsync(ConfirmationTimeout, services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return publication.Confirmations.IsCompleted && await publication.Confirmations.ConfigureAwait(false) > 0;
    }

    private async Task<Refusal?> ValidateAsync(TrajectoryCommands.Record command, Trajectory run)
    {
        if (command.Repairs is { } id && !(inventory.FindExample(id) is { IsFailure: true } failed && IsSameTask(failed)))
        {
            const string Message = "The 'repairs' parameter must be the id of a stored run that failed on the same input. Record the run without 'repairs'.";
            return new Refusal(ErrorCodes.InvalidParams, Message);
        }

        // The session must exist, because its contexts are credited with this run.
        var refusal = command.SessionId is { Length: > 0 } session ? await CheckSessionAsync(new(session)).ConfigureAwait(false) : null;
        return refusal ?? (command.ContextId is { } context ? await contexts.ValidateAsync(command.TaskType, context).ConfigureAwait(false) : null);

        bool IsSameTask(StoredTrajectory other) => other.TaskType == run.TaskType && other.Goal == Wording.GetKey(Redactor.Apply(run.Input, other.Audience));
    }

    private async Task<Refusal?> CheckSessionAsync(SessionId sessionId)
    {
        if (!registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.SessionNotFound, "Sessions are not available on this peer. Record the run without a sessionId.");
        }

        try
        {
            var get = new SessionCommands.Get(sessionId) { Scope = ProjectScope.Unrestricted };
            return await sessions.AskAsync<object>(get, SessionTimeout).ConfigureAwait(false) as Refusal;
        }
        catch (AskTimeoutException)
        {
            return new(
                ErrorCodes.Timeout,
                $"The session did not respond within {SessionTimeout.TotalSeconds} seconds, so the run was not recorded. Try again."
            );
        }
    }

    private NewRun Describe(string id, TrajectoryCommands.Record command, Trajectory redacted)
    {
        var now = services.Time.GetUtcNow();
        var playbook = new PlaybookKey(command.TaskType, Access.GetReflectionAudience(command));
        var content = new RunContent
        {
            Id = id,
            Run = redacted,
            Project = LearningAccess.GetProject(command.Scope, playbook.Audience) ?? "",
            PublishesCounts = Access.PublishesCounts(command),
            ResultTags = { (command.Adapter?.CallKeys ?? []).Select(key => ResultTags.Compute(services.Self, command.Scope, key)) },
            ContextId = command.ContextId ?? "",
            SessionId = command.SessionId ?? "",
        };
        if (command.Adapter is { } agent)
        {
            content.Agent = new() { SystemPrompt = Redactor.Apply(agent.SystemPrompt ?? "", Audience.Private), Tools = { agent.Tools } };
            content.Turns.AddRange(agent.Turns.Select(turn => Redactor.Apply(turn, Audience.Private)));
        }

        var exposure = command.Adapter is null ? contexts.FindExposure(content) : command.Exposure;
        content.Lessons.AddRange(exposure?.Lessons ?? []);

        var teaches = command is { SkipsReflection: false, Repairs: null, TaskType: not TaskTypes.Default };
        var conversation = new Conversation(
            command.User,
            command.Adapter?.Conversation ?? command.Input ?? id,
            command.Adapter?.Conversation is null ? true : command.Adapter.IsOpening
        );
        var run = new LoggedRun(RunKeys.GetLocator(id), playbook, now)
        {
            Model = command.Adapter?.Model,
            TokenId = command.Scope.TokenId,
            Source = conversation.Source,
            HasOutsideText = command.Steps.Any(step => Access.IsOutside(step.Name, command)),

            // Each distinct share has its own counts, which outlast the runs.
            Share = teaches ? Math.Round(exposure?.Share ?? 0, 3) : 0,
            IsHeldOut = exposure?.IsHeldOut ?? false,
            Feedback = command.Adapter is null ? [new Feedback { IsReviewer = command.IsReviewed, Reward = command.Reward }] : [],
        };
        var user = command.User is null ? null : RunKeys.HashUser(command.User);
        return new NewRun(run, content, user, conversation.Find(playbook, now, store).Number, getResumedMs(playbook))
        {
            Teaches = teaches,
            HasCrashed = command.Adapter is { HasCrashed: true },
            Failures = command.SkipsReflection ? null : MaskFailures(command, run.HasOutsideText),
        };
    }

    // Calls are masked now, while their results are whole and the wording of recent tasks is known.
    private FailureEvidence? MaskFailures(TrajectoryCommands.Record command, bool hasOutsideText)
    {
        var wording = _wordings.GetOrAdd(command.Scope.Tenant ?? "", _ => new());
        var evidence = command.Steps.All(step => step.Ok) ? null : RunMasker.Mask(command, hasOutsideText, wording.CreateFilter());
        wording.Add(command);
        return evidence?.Calls.Any(call => call.HasError) == true ? evidence : null;
    }
}
