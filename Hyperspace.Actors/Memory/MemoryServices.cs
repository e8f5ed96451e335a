using Akka.Event;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>The services that the memory actors share.</summary>
/// <param name="Identity">This peer's identity.</param>
/// <param name="Clock">The clock for envelope timestamps.</param>
/// <param name="Time">The time source.</param>
/// <param name="Options">The memory options.</param>
/// <param name="HostsReplicas">Whether this peer hosts vnode replicas for the network.</param>
/// <param name="Store">Stores the replicas that this peer hosts.</param>
/// <param name="LocalReplicas">The records and search index of the vnodes that this peer hosts.</param>
/// <param name="Encryption">Encrypts and decrypts private notes.</param>
/// <param name="Replicas">The client for calling replica peers.</param>
/// <param name="Network">The switch, which provides the connected peers and their addresses.</param>
/// <param name="Index">The index, which stores ring records and term lists.</param>
/// <param name="Exchange">The exchange that announces this peer's ring.</param>
/// <param name="Ring">This peer's own ring.</param>
/// <param name="Rings">The rings of other authors.</param>
/// <param name="Budget">The budget for background traffic.</param>
/// <param name="Directory">The user's circles and trust settings.</param>
/// <param name="Records">Stores the notes of this peer and of its circles.</param>
/// <param name="Random">The random source for jitter, which keeps peers from acting simultaneously.</param>
/// <param name="Log">The log for failures of background work.</param>
internal sealed record MemoryServices(
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    MemoryOptions Options,
    bool HostsReplicas,
    NoteStore Store,
    LocalReplicas LocalReplicas,
    NoteEncryption Encryption,
    ReplicaClient Replicas,
    ISwitch Network,
    IIndex Index,
    PublicExchange Exchange,
    LocalRing Ring,
    RingCache Rings,
    ITrafficBudget Budget,
    IPeerDirectory Directory,
    RecordExchange Records,
    Random Random,
    ILoggingAdapter Log
)
{
    /// <summary>The timeout for a request to an actor or another peer.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>The embeddings, or null if no model is available.</summary>
    public VectorStore? Vectors { get; init; }

    /// <summary>Erases deleted notes from the list of shared data, or null if the peer has no such list.</summary>
    public ISharedListEraser? SharedList { get; init; }

    /// <summary>This peer's id.</summary>
    public PeerId LocalPeerId => Identity.PeerId;

    /// <summary>Returns whether a peer is this peer, a circle member or a trusted peer.</summary>
    public bool IsTrusted(PeerId peer) => Directory.IsTrusted(peer.ToString());

    /// <summary>Reads records from the record store. Missing records are omitted.</summary>
    public List<MemoryRecord> Find(IEnumerable<string> ids) =>
        [.. ids.Select(Records.Find).OfType<SignedEnvelope>().Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>()];
}
