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

    /// <summary>Notifies the exchange actor that this peer now follows the task type. The actor then starts the initial sync.</summary>
    public sealed record Followed;

    /// <summary>Notifies the exchange actor that a peer has connected. The actor then starts a sync with that peer.</summary>
    public sealed record NeighborConnected(PeerId Peer);

    /// <summary>
    /// Gives the exchange actor the current envelopes to share with neighbors. Runs are not included. This message is sent only while the task type is active.
    /// </summary>
    public sealed record SharedEnvelopesChanged(IReadOnlyList<SignedEnvelope> Envelopes);

    /// <summary>
    /// Instructs the exchange actor to deliver the envelopes that it buffered while the task type was passivated. Sent during activation. The reply is
    /// <see cref="DeferredDelivered"/>.
    /// </summary>
    public sealed record DeliverDeferred;

    /// <summary>Notifies the parent that all deferred envelopes have been sent.</summary>
    public sealed record DeferredDelivered;

    /// <summary>Notifies the exchange actor that a local run was stored, so that the actor discards its cached list of run ids.</summary>
    public sealed record LocalRunStored;

    /// <summary>Notifies the exchange actor that the task type was passivated.</summary>
    public sealed record Passivated;

    /// <summary>Delivers a neighbor's set reconciliation request to the exchange actor. The reply is a <see cref="SetSyncReply"/>.</summary>
    public sealed record HandleSyncRequest(SetSyncRequest Request);

    /// <summary>Notifies the parent that runs from other peers were written to disk. The parent forwards this message to the trajectory actor.</summary>
    public sealed record RunsStored(IReadOnlyList<StoredTrajectory> Runs);

    /// <summary>Asks the parent to activate the task type, in order to answer a neighbor's request or to ingest deferred envelopes.</summary>
    public sealed record ActivationRequested;

    /// <summary>Notifies the parent of the runs that are now held in memory. This message is first sent after the runs have been loaded from disk.</summary>
    /// <param name="BestFirst">The runs in the working set, best first.</param>
    /// <param name="EstimatedBytes">The approximate memory usage of the runs in bytes.</param>
    public sealed record WorkingSetChanged(IReadOnlyList<StoredTrajectory> BestFirst, long EstimatedBytes);

    /// <summary>
    /// Notifies the parent that a local run is on disk. The message includes the run's context and session ids. It is redelivered after a crash until
    /// <see cref="LocalRunReflected"/> is received, so handlers must be idempotent.
    /// </summary>
    public sealed record LocalRunRecorded(StoredTrajectory Run, RunOrigin Origin)
    {
        /// <summary>Whether this message may be a redelivery.</summary>
        public bool IsRepeated { get; init; }
    }

    /// <summary>
    /// Notifies the trajectory actor and the context actor that the playbook has persisted what it learned from a local run. The run then no longer needs to be
    /// redelivered.
    /// </summary>
    public sealed record LocalRunReflected(string TrajectoryId);

    /// <summary>Asks the parent to start following the task type, so that its records are exchanged with other peers.</summary>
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
    /// Instructs the trajectory actor to rank newly arrived runs. The actor first reports any change to its best runs, and then replies with
    /// <see cref="Ranked"/>.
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
    /// Instructs the context actor to stop the trajectory actor during passivation. The context actor also forwards runs to the trajectory actor, so those runs
    /// arrive before the stop.
    /// </summary>
    public sealed record StopRuns;

    /// <summary>Notifies the parent that all scheduled syncs have finished and that the fetched records have been forwarded.</summary>
    public sealed record CaughtUp;
}
