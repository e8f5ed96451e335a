using Akka.Actor;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Handles <c>trajectories.sync</c> requests from other peers. If this peer does not subscribe to the requested task type, it replies as if it had no records.
/// </summary>
internal static class TaskTypeSync
{
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Creates the RPC service, which forwards requests to the shard region for task types.</summary>
    public static SyncService<SetSyncRequest, SetSyncReply> CreateService(IActorRef taskTypes, IActorRef followed) =>
        new(
            SetSyncRequest.Parser,
            request => TrajectoryRules.IsTaskType(request.Set) && SetReconciliation.IsValid(request),
            (request, cancellationToken) => HandleAsync(request, taskTypes, followed, cancellationToken)
        );

    private static async Task<SetSyncReply> HandleAsync(SetSyncRequest request, IActorRef taskTypes, IActorRef followed, CancellationToken cancellationToken)
    {
        var status = await followed
            .Ask<FollowMessages.FollowStatus>(new FollowMessages.GetFollowStatus(request.Set), ReplyTimeout, cancellationToken)
            .ConfigureAwait(false);
        return status.IsFollowed
            ? await taskTypes.Ask<SetSyncReply>(new TaskTypeMessages.HandleSyncRequest(request), ReplyTimeout, cancellationToken).ConfigureAwait(false)
            : SetReconciliation.CreateEmptyReply(request);
    }
}
