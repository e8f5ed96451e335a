using Akka.Actor;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>In-process messages between the actors of a task type.</summary>
internal static class TrajectoryMessages
{
    /// <summary>Delivers a verified run, received by gossip from another peer, to the exchange actor.</summary>
    public sealed record Ingest(SignedEnvelope Envelope);

    /// <summary>Instructs the exchange actor to buffer envelopes, up to its limit, until the passivated task type is active again.</summary>
    public sealed record Defer(ReceivedEnvelopes Received);

    /// <summary>Notifies the exchange actor that the task type is now followed, which starts the initial sync.</summary>
    public sealed record Followed;

    /// <summary>Notifies the exchange actor that a peer has connected, which starts a sync with that peer.</summary>
    public sealed record NeighborConnected(PeerId Peer);

    /// <summary>Gives the exchange actor the current envelopes, other than runs, to share with neighbors. Sent only while the task type is active.</summary>
    public sealed record SharedEnvelopesChanged(IReadOnlyList<SignedEnvelope> Envelopes);

    /// <summary>
    /// Instructs the exchange actor to deliver the deferred envelopes, because the task type is being activated. The reply is <see cref="DeferredDelivered"/>.
    /// </summary>
    public sealed record DeliverDeferred;

    /// <summary>Notifies the parent that all deferred envelopes have been sent.</summary>
    public sealed record DeferredDelivered;

    /// <summary>Notifies the exchange actor that a local run was stored, which invalidates its cached ids.</summary>
    public sealed record LocalRunStored;

    /// <summary>Notifies the exchange actor that the task type was passivated.</summary>
    public sealed record Passivated;

    /// <summary>Delivers a neighbor's set reconciliation request to the exchange actor. The reply is a <see cref="SetSyncReply"/>.</summary>
    public sealed record HandleSyncRequest(SetSyncRequest Request);

    /// <summary>Notifies the parent, and through it the trajectory actor, that runs from other peers were written to disk.</summary>
    public sealed record RunsStored(IReadOnlyList<StoredTrajectory> Runs);

    /// <summary>Asks the parent to activate the task type, in order to answer a neighbor's request or to ingest deferred envelopes.</summary>
    public sealed record ActivationRequested;

    /// <summary>Notifies the parent of the current working set. First sent when the runs have been loaded from disk.</summary>
    /// <param name="BestFirst">The runs in the working set, best first.</param>
    /// <param name="EstimatedBytes">The approximate memory usage of the runs in bytes.</param>
    public sealed record WorkingSetChanged(IReadOnlyList<StoredTrajectory> BestFirst, long EstimatedBytes);

    /// <summary>
    /// Notifies the parent that a local run is on disk, and identifies the run's contexts. This message is redelivered after a crash until
    /// <see cref="LocalRunReflected"/> is received, so handlers must be idempotent.
    /// </summary>
    public sealed record LocalRunRecorded(StoredTrajectory Run, RunOrigin Origin)
    {
        /// <summary>Whether this message may be a redelivery.</summary>
        public bool IsRepeated { get; init; }
    }

    /// <summary>Notifies the trajectory actor and the context actor that the reflection on a local run is persisted, so the run is not redelivered.</summary>
    public sealed record LocalRunReflected(string TrajectoryId);

    /// <summary>Asks the parent to follow the task type.</summary>
    public sealed record FollowRequested;

    /// <summary>Asks the parent to publish an envelope on the mesh.</summary>
    public sealed record Publish(SignedEnvelope Envelope);

    /// <summary>Delivers envelopes from other peers to the parent. The envelopes all have the same type and are not runs.</summary>
    /// <param name="Envelopes">The verified envelopes. Never empty.</param>
    /// <param name="ReplyTo">
    /// The actor that receives <see cref="Ingested"/> after the envelopes are persisted or deferred, or a refusal. Null if no reply is needed.
    /// </param>
    public sealed record ReceivedEnvelopes(IReadOnlyList<SignedEnvelope> Envelopes, IActorRef? ReplyTo);

    /// <summary>Confirms that envelopes were ingested.</summary>
    /// <param name="Rejected">The ids of the envelopes that changed nothing or ranked too low to be stored.</param>
    public sealed record Ingested(IReadOnlyList<string> Rejected);

    /// <summary>
    /// Instructs the trajectory actor to rank newly arrived runs. The reply is <see cref="Ranked"/>, which follows any resulting change notification.
    /// </summary>
    public sealed record Rank;

    /// <summary>Notifies the parent that all runs that arrived earlier have been ranked and reported.</summary>
    public sealed record Ranked;

    /// <summary>Instructs the trajectory actor to rank its runs again if trust has changed.</summary>
    public sealed class CheckTrust
    {
        /// <summary>The singleton instance.</summary>
        public static CheckTrust Instance { get; } = new();
    }

    /// <summary>
    /// Instructs the context actor to stop the trajectory actor during passivation. Routing the stop this way ensures that runs recorded with a context are
    /// delivered first.
    /// </summary>
    public sealed record StopRuns;

    /// <summary>Notifies the parent that all scheduled syncs have finished and their records have been sent.</summary>
    public sealed record CaughtUp;
}
