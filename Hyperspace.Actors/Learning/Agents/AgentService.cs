using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Agents;

/// <summary>The leader's part in the calls that an agent makes on every run.</summary>
internal interface ILeader : ILeaderState
{
    /// <inheritdoc cref="AgentService.AdviseAsync"/>
    Task<Reply<AgentLessons>> AdviseAsync(ProjectScope scope, Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken);

    /// <inheritdoc cref="AgentService.BeginReflectionAsync"/>
    Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken);
}

/// <summary>Serves the calls that an agent makes on every run, in a single process, a leader or a follower. This type is thread-safe.</summary>
public sealed class AgentService
{
    private readonly RunRecorder _recorder;
    private readonly RunRater _rater;
    private readonly ILeader _leader;
    private readonly ILogger _log;

    internal AgentService(RunRecorder recorder, RunRater rater, ILeader leader, ILogger<AgentService> log)
    {
        _recorder = recorder;
        _rater = rater;
        _leader = leader;
        _log = log;
    }

    /// <summary>Returns a run's lessons, and counts their delivery.</summary>
    public Task<Reply<AgentLessons>> AdviseAsync(ProjectScope scope, Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken)
    {
        // A worker that does not name its caller could be working for anyone.
        var caller = scope.OnBehalfOf ?? (run.Assignment is null ? null : WorkCaller.Stranger);
        return _leader.AdviseAsync(scope with { OnBehalfOf = caller }, run, conversation, cancellationToken);
    }

    /// <summary>Records a conversation's run.</summary>
    public Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record run) => GuardAsync(() => _recorder.RecordAsync(run, _leader));

    /// <summary>Saves feedback with its run, or else seals it for the peer that has the run.</summary>
    public Task<Reply<FeedbackSaved>> RateAsync(RunFeedback feedback, ProjectScope scope) => GuardAsync(() => _rater.RateAsync(feedback, scope, _leader));

    /// <summary>Returns the next prompt for the caller's model, if there is one.</summary>
    public Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
        _leader.BeginReflectionAsync(begin, cancellationToken);

    private async Task<Reply<T>> GuardAsync<T>(Func<Task<Reply<T>>> work)
        where T : class
    {
        try
        {
            return await work().ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            _log.LogWarning("Failed to store a run or its feedback. {Reason}", e.Message);
            return RunFile.ToRefusal(e);
        }
    }
}
