using Akka.Actor;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Actors.Replication;
using Hyperspace.Actors.Reputation;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Memory;

/// <summary>What the actors of the memory share.</summary>
/// <param name="Identity">This peer.</param>
/// <param name="Clock">Its clock.</param>
/// <param name="Time">The time.</param>
/// <param name="Options">How it takes part.</param>
/// <param name="IsHolder">Whether it holds vnodes for the network.</param>
/// <param name="Store">Where records are kept.</param>
/// <param name="Held">The records of the vnodes that it holds.</param>
/// <param name="Private">Seals private notes.</param>
/// <param name="Words">Cuts texts into words.</param>
/// <param name="Embedder">The user's model; null: there is none.</param>
/// <param name="Rpc">Calls peers.</param>
/// <param name="Network">Knows them.</param>
/// <param name="Neighbours">Compares vnodes with them.</param>
/// <param name="Gossip">The gossip actor.</param>
/// <param name="Current">Who holds what.</param>
/// <param name="Uptimes">Where it is kept how long they were there.</param>
/// <param name="Trust">How they stand.</param>
/// <param name="Random">When things are done, so that peers do not do them together.</param>
internal sealed record MemoryServices(
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    MemoryOptions Options,
    bool IsHolder,
    INoteStore Store,
    HeldVnodes Held,
    PrivateNotes Private,
    NoteWords Words,
    TextEmbedder? Embedder,
    IRpc Rpc,
    ISwitch Network,
    SyncClient Neighbours,
    IActorRef Gossip,
    CurrentPlacement Current,
    UptimeFile Uptimes,
    ITrust Trust,
    Random Random
)
{
    /// <summary>How long an actor or a peer may take for an answer.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>This peer's id.</summary>
    public PeerId Self => Identity.PeerId;
}
