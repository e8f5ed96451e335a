using Akka.Actor;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning;

/// <summary>Handles <c>trajectories.sync</c> requests. Only task types that this peer follows are served; any other task type appears empty.</summary>
internal static class TaskTypeSync
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Creates the RPC service, which forwards requests to the shard region for task types.</summary>
    public static SyncService<SetSyncRequest, SetSyncReply> Service(IActorRef taskTypes, IActorRef followed) =>
        new(
            SetSyncRequest.Parser,
            request => TrajectoryRules.IsTaskType(request.Set) && SetReconciliation.IsValid(request),
            (request, cancellationToken) => AnswerAsync(request, taskTypes, followed, cancellationToken)
        );

    private static async Task<SetSyncReply> AnswerAsync(SetSyncRequest request, IActorRef taskTypes, IActorRef followed, CancellationToken cancellationToken)
    {
        var standing = await followed
            .Ask<FollowMessages.FollowStatus>(new FollowMessages.Ask(request.Set), AnswerTimeout, cancellationToken)
            .ConfigureAwait(false);
        return standing.Followed
            ? await taskTypes.Ask<SetSyncReply>(new TaskTypeMessages.Compare(request), AnswerTimeout, cancellationToken).ConfigureAwait(false)
            : SetReconciliation.AnswerOfEmpty(request);
    }
}
