using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Decides whether this peer uses relays or acts as a relay. A peer that is not publicly reachable reserves slots on relays. A peer with the Full profile
/// acts as a relay if it is publicly reachable and joins the network. A peer with the Relay profile always acts as a relay.
/// </summary>
internal sealed class PeerRelays : IAsyncDisposable
{
    private readonly IPeerDirectory? _directory;
    private readonly RelayReservationManager _reservations;

    public PeerRelays(
        Libp2pSwitch network,
        PeerOptions options,
        KeyPair keys,
        IPeerDirectory? directory,
        AutoNatClient autoNat,
        TimeProvider time,
        ILoggerFactory loggers
    )
    {
        _directory = directory;
        network.UseRelays(time, loggers.CreateLogger("Hyperspace.Libp2p.Relay"));
        _reservations = new RelayReservationManager(
            network,
            new RelayReservationOptions { Relays = options.Relays, Rank = options.JoinsNetwork ? peer => Rank(directory, peer) : null },
            time,
            logger: loggers.CreateLogger<RelayReservationManager>()
        );
        autoNat.Changed += _ => _reservations.SetPublic(autoNat.IPv4 == Reachability.Public, autoNat.IPv6 == Reachability.Public);
        if (GetServiceOptions(options, directory) is not { } serviceOptions)
        {
            return;
        }

        var service = new RelayService(network, keys, serviceOptions, time, loggers.CreateLogger<RelayService>());
        if (options.Profile != PeerProfile.Relay)
        {
            service.SetEnabled(false);
            autoNat.Changed += verdict => service.SetEnabled(verdict == Reachability.Public);
        }
    }

    /// <summary>Returns the options of the relay service, or null if this peer never relays.</summary>
    public static RelayServiceOptions? GetServiceOptions(PeerOptions options, IPeerDirectory? directory)
    {
        if (options.Profile == PeerProfile.Relay || (options.Profile == PeerProfile.Full && options.JoinsNetwork))
        {
            return options.RelayService with
            {
                DailyBudget = options.RelayBudget ?? RelayServiceLimits.DailyBudget,
                IsMember = peer => IsMember(directory, peer),
                MembersOnly = options.RelayService.MembersOnly || options.Network == NetworkMode.Circles,
            };
        }

        return null;
    }

    /// <summary>Ranks circle members first, then other Hyperspace peers, and then IPFS nodes.</summary>
    public static RelayRank Rank(IPeerDirectory? directory, PeerRecord relay)
    {
        if (IsMember(directory, relay.Peer))
        {
            return RelayRank.Trusted;
        }

        if (relay.Protocols.Contains(RpcService.ProtocolId))
        {
            return RelayRank.Preferred;
        }

        return RelayRank.Other;
    }

    public void Start()
    {
        // A relay that refused this peer may accept it as a new member.
        _directory?.Changed += _reservations.Refresh;
        _reservations.Start();
    }

    public ValueTask DisposeAsync()
    {
        _directory?.Changed -= _reservations.Refresh;
        return _reservations.DisposeAsync();
    }

    private static bool IsMember(IPeerDirectory? directory, PeerId peer)
    {
        return directory?.GetRelation(peer.ToString()) is PeerRelation.Member or PeerRelation.Reader;
    }
}
