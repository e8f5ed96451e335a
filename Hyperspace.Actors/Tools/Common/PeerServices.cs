using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>What serving a call needs of the peer, and every process of it has.</summary>
internal record Provider(PeerIdentity Identity, PeerOptions Options, HybridClock Clock, TimeProvider Time);

/// <summary>What the tool actors need of the peer around them.</summary>
internal sealed record PeerServices(
    PeerIdentity Identity,
    PeerOptions Options,
    ISwitch Switch,
    IRpc Rpc,
    IContentRouting Routing,
    HybridClock Clock,
    TimeProvider Time,
    ITrust Trust
) : Provider(Identity, Options, Clock, Time);
