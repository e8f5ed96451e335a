using Akka.Hosting;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Records a run that can become an example, and has it signed and shared. Only the leader has this service. This type is thread-safe.</summary>
internal sealed class ExampleRecorder(
    IRunStore store,
    RunRecorder recorder,
    RecentWording wording,
    RunInventory inventory,
    RunPublisher publisher,
    RunEffects effects,
    ContextLog contexts,
    TrajectoryServices services,
    IReadOnlyActorRegistry registry
)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(5);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The session did not respond in time, so the run was not recorded. Try again.");

    // A run counts as waiting if no member confirms it within this time.
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Records a run.</summary>
    public async Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record command, ILeaderState leader)
    {
        var redacted = TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), services.Time.GetUtcNow());
        if (redacted.IsRefused)
        {
            return redacted.Refusal;
        }

        var invalid = await ValidateAsync(command, redacted.Value).ConfigureAwait(false);
        if (invalid is not null)
        {
            return invalid;
        }

        return await StoreAsync(command, redacted.Value, leader).ConfigureAwait(false);
    }

    private async Task<Reply<TrajectoryRecorded>> StoreAsync(TrajectoryCommands.Record command, Trajectory redacted, ILeaderState leader)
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

        var (sharing, copy, _, report) = signed.Value;
        var composed = await recorder.ComposeAsync(copy?.Id, command, redacted, leader).ConfigureAwait(false);
        if (composed.IsRefused)
        {
            return composed.Refusal;
        }

        // The run is stored before its copy leaves, so that an erasure finds every copy.
        var added = composed.Value with { HasCopy = copy is not null, IsCredited = composed.Value.Run.Feedback.Count == 0 };
        wording.Add(command.Scope.Tenant, RecentWording.Extract(command));
        added.Content.IsPublic = sharing.Audience.IsPublic;
        added.Content.IsForeignSession = await IsForeignSessionAsync(command).ConfigureAwait(false);
        var run = await store.AddAsync(added).ConfigureAwait(false);
        registry.Notify<LearningKeys.Followed>(new TaskTypeUsed(command.TaskType, sharing.RevealsTaskType));
        var published = await publisher.PublishAsync(signed.Value).ConfigureAwait(false);
        if (published.IsRefused)
        {
            await store.EraseAsync(added.Run.Locator).ConfigureAwait(false);
            return published.Refusal;
        }

        effects.CountRun();
        if (!added.IsCredited)
        {
            await effects.RecordAsync(run!, added.Failures is not null).ConfigureAwait(false);
        }

        var isWaiting = false;
        if (command.AwaitsMembers && sharing.Audience.CircleId is not null)
        {
            isWaiting = !await IsConfirmedAsync(published.Value).ConfigureAwait(false);
        }

        return new TrajectoryRecorded(added.Content.Id, sharing.Audience, sharing.HasOutline, report)
        {
            IsWaiting = isWaiting,
            Exclusion = inventory.FindExclusion(added.Content.Id),
        };
    }

    private async Task<bool> IsConfirmedAsync(Publication publication)
    {
        var confirmations = publication.WaitAsync(needed: 1);
        await ((Task)confirmations).WaitAsync(ConfirmationTimeout, services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!confirmations.IsCompleted)
        {
            return false;
        }

        var count = await confirmations.ConfigureAwait(false);
        return count > 0;
    }

    private async Task<Refusal?> ValidateAsync(TrajectoryCommands.Record command, Trajectory run)
    {
        if (command.Repairs is { } id && !(inventory.FindExample(id) is { IsFailure: true } failed && IsSameTask(failed)))
        {
            const string Message = "The 'repairs' parameter must be the id of a stored run that failed on the same input. Record the run without 'repairs'.";
            return new Refusal(ErrorCodes.InvalidParams, Message);
        }

        // The session must exist, because its contexts are credited with this run.
        if (command.SessionId is { Length: > 0 } session)
        {
            var refusal = await CheckSessionAsync(new(session), ProjectScope.Unrestricted).ConfigureAwait(false);
            if (refusal is not null)
            {
                return refusal;
            }
        }

        if (command.ContextId is not { } context)
        {
            return null;
        }

        return await contexts.ValidateAsync(command.TaskType, context).ConfigureAwait(false);

        bool IsSameTask(StoredTrajectory other) => other.TaskType == run.TaskType && other.Goal == Wording.GetKey(Redactor.Apply(run.Input, other.Audience));
    }

    private async Task<bool> IsForeignSessionAsync(TrajectoryCommands.Record command)
    {
        if (command.SessionId is not { Length: > 0 } session)
        {
            return false;
        }

        var refusal = await CheckSessionAsync(new(session), command.Scope).ConfigureAwait(false);
        return refusal is { Code: not ErrorCodes.Timeout };
    }

    private async Task<Refusal?> CheckSessionAsync(SessionId sessionId, ProjectScope scope)
    {
        if (!registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.SessionNotFound, "Sessions are not available on this peer. Record the run without a sessionId.");
        }

        var get = new SessionCommands.Get(sessionId, SessionCommands.NoSteps) { Scope = scope };
        return (await sessions.AskEntityAsync<object>(get, SessionTimeout, (_, _) => NoResponse).ConfigureAwait(false)).Refusal;
    }
}
