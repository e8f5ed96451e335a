using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>The services required to serve a tool call. These services are available in every process of a peer.</summary>
internal record ProviderServices(PeerIdentity Identity, PeerOptions Options, HybridClock Clock, TimeProvider Time, IPeerDirectory Directory)
{
    /// <summary>The log for failures of background work.</summary>
    public ILoggingAdapter Log { get; init; } = NoLogger.Instance;
}

/// <summary>The peer services that the tool actors depend on.</summary>
internal sealed record PeerServices(
    PeerIdentity Identity,
    PeerOptions Options,
    ISwitch Switch,
    IRpc Rpc,
    IIndex Index,
    HybridClock Clock,
    TimeProvider Time,
    ITrust Trust,
    IPeerDirectory Directory
) : ProviderServices(Identity, Options, Clock, Time, Directory)
{
    /// <summary>Encrypts the results that sessions store.</summary>
    internal ResultCipher Cipher => field ??= new(Identity.Keys);
}
