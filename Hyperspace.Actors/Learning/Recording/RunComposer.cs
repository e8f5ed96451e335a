using System.Security.Cryptography;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Builds the stored form of a run. It needs no state of the leader, so any process can record. This type is thread-safe.</summary>
internal sealed class RunComposer(PeerIdentity identity, IRunStore store, ContextLog? contexts, TimeProvider time)
{
    private readonly string _self = identity.PeerId.ToString();
    private readonly RepeatedText _repeated = new();

    /// <summary>Returns a random ID for a run.</summary>
    public static string CreateId() => RandomNumberGenerator.GetHexString(64, lowercase: true);

    /// <summary>Returns a run to store. Its failed calls still lack the masks of the <see cref="RecentWording"/>.</summary>
    public NewRun Compose(string id, TrajectoryCommands.Record command, Trajectory redacted, LearningAccess access, Func<PlaybookKey, long> getResumedMs)
    {
        var now = time.GetUtcNow();
        var playbook = new PlaybookKey(command.TaskType, access.GetReflectionAudience(command));
        var content = new RunContent
        {
            Id = id,
            Run = redacted,
            Project = LearningAccess.GetProject(command.Scope, playbook.Audience) ?? "",
            PublishesCounts = access.PublishesCounts(command),
            UngrantedTools = { access.ListUngranted(command) },
            ResultTags = { (command.Adapter?.CallKeys ?? []).Select(key => ResultTags.Compute(_self, command.Scope, key)) },
            ContextId = command.ContextId ?? "",
            SessionId = command.SessionId ?? "",
            GatewaySettings = command.Adapter?.GatewaySettings ?? "",
        };
        if (command.Adapter is { } agent)
        {
            content.Agent = new() { SystemPrompt = _repeated.Redact(agent.SystemPrompt ?? ""), Tools = { agent.Tools } };
            content.Turns.AddRange(agent.Turns.Select(_repeated.Redact));
        }

        var exposure = command.Adapter is null ? contexts?.FindExposure(content) : command.Exposure;
        content.Lessons.AddRange(exposure?.Lessons ?? []);

        var teaches = command is { SkipsReflection: false, Repairs: null, TaskType: not TaskTypes.Default };
        var conversation = GetConversation(id, command);
        var run = new LoggedRun(RunKeys.GetLocator(id), playbook, now)
        {
            Model = command.Adapter?.Model,
            TokenId = command.Scope.TokenId,
            Source = conversation.Source,
            HasOutsideText = command.Steps.Any(step => access.IsOutside(step.Name, command)),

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

    /// <summary>Confirms a conversation's run if it was stored now, or earlier by its token. An erased ID and another caller's ID are refused alike.</summary>
    public Reply<TrajectoryRecorded> Confirm(NewRun added, LoggedRun? stored)
    {
        stored ??= store.Find(added.Run.Locator);
        return stored is { IsConversation: true } && stored.TokenId == added.Run.TokenId && stored.Playbook.TaskType == added.Run.Playbook.TaskType
            ? new TrajectoryRecorded(added.Content.Id, Audience.Private, HasOutline: false)
            : new Refusal(ErrorCodes.Conflict, "The run's ID is not available. Give each run a new random ID.");
    }

    private static Conversation GetConversation(string runId, TrajectoryCommands.Record command) =>
        command.Adapter is { Conversation: { } id } agent ? new(command.User, id, agent.IsOpening) : new(command.User, command.Input ?? runId);

    // Calls are masked now, while their results are whole.
    private static FailureEvidence? MaskFailures(TrajectoryCommands.Record command, bool hasOutsideText)
    {
        var evidence = command.Steps.All(step => step.Ok) ? null : RunMasker.Mask(command, hasOutsideText);
        return evidence?.Calls.Any(call => call.HasError) == true ? evidence : null;
    }
}
