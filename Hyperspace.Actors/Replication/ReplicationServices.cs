using Akka.Actor;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Replication;

/// <summary>A verified record that retains its signed envelope.</summary>
internal interface ISignedRecord
{
    /// <summary>The signed envelope that contained the record.</summary>
    SignedEnvelope Envelope { get; }
}

/// <summary>The dependencies shared by all record sets that are synced with other peers.</summary>
/// <param name="DataDirectory">The directory in which the sets are stored, or null to store them in memory.</param>
/// <param name="Network">The switch that provides the connected peers.</param>
/// <param name="Sync">The client that syncs with neighbors.</param>
/// <param name="Gossip">The gossip actor.</param>
/// <param name="Directory">The user's trust decisions. Records from trusted authors have a separate quota.</param>
/// <param name="SyncInterval">The average interval between syncs with a random neighbor.</param>
/// <param name="Time">The time source.</param>
/// <param name="Random">The random number generator for choosing neighbors and adding jitter.</param>
internal sealed record ReplicationServices(
    string? DataDirectory,
    ISwitch Network,
    SyncClient Sync,
    IActorRef Gossip,
    IPeerDirectory Directory,
    TimeSpan SyncInterval,
    TimeProvider Time,
    Random Random
);
