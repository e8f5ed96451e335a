using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Learns this peer's external addresses from the <c>observedAddr</c> field of Identify.</summary>
internal sealed class ExternalAddressTracker(Libp2pSwitch host, SwitchOptions options, TcpTransport tcp)
{
    private readonly Lock _observedGate = new();
    private readonly ObservedAddressTable[] _observed = [new(), new()];
    private readonly KeyedRateLimiter<AddressFamily> _externalChanges = new(SwitchLimits.ExternalAddressChangesPerMinute, maxKeys: 2);

    /// <summary>Raised when <see cref="Addresses"/> changes. Handlers must not block.</summary>
    public event Action? Changed;

    /// <summary>The IP addresses from which public peers see this peer connect: at most one for IPv4, followed by at most one for IPv6.</summary>
    public IReadOnlyList<ExternalAddress> Addresses
    {
        get
        {
            lock (_observedGate)
            {
                return [.. _observed.Select(table => table.Current).OfType<ExternalAddress>()];
            }
        }
    }

    /// <summary>
    /// The TCP addresses that the router may map to the listen port, most likely first. They are candidates for AutoNAT and hole punching, and must not be
    /// announced unless a dial-back confirms them.
    /// </summary>
    public IReadOnlyList<Multiaddr> ObservedAddresses
    {
        get
        {
            lock (_observedGate)
            {
                return [.. _observed.SelectMany(GetCandidates).Select(Multiaddr.FromTcp)];
            }
        }
    }

    /// <summary>Adds a report of this peer's address. Reports by or about a host that is not public are ignored.</summary>
    public void RecordObservation(AddressObservation report)
    {
        var family = report.Observed.AddressFamily;
        if (report.Observer.AddressFamily != family || !options.IsPublic(report.Observer) || !options.IsPublic(report.Observed.Address))
        {
            return;
        }

        var now = options.TimeProvider.GetUtcNow();
        var hasMoved = false;
        lock (_observedGate)
        {
            var table = _observed[family == AddressFamily.InterNetwork ? 0 : 1];
            var before = table.Current;
            if (table.Add(report, now))
            {
                hasMoved = _externalChanges.TryTake(family, now);
            }

            if (table.Current == before)
            {
                return;
            }

            Report(Addresses);
        }

        Changed?.Invoke();
        if (hasMoved)
        {
            host.Logger.LogInformation("The external address changed to {Address}", report.Observed.Address);
            host.Recovery.OnNetworkChanged();
        }
    }

    public void RecordObservedAddress(PeerConnection connection, Multiaddr? observed)
    {
        // Only the first report counts. An Identify push repeats the address that the connection had when it opened.
        if (connection.HasReportedAddress || observed is null)
        {
            return;
        }

        if (connection.Endpoints is { } endpoints && TcpSockets.ToEndpoint(observed) is { } seen)
        {
            connection.HasReportedAddress = true;
            RecordObservation(new AddressObservation(endpoints.Remote.Address, endpoints.Local, seen, connection.Inbound));
        }
    }

    private IEnumerable<System.Net.IPEndPoint> GetCandidates(ObservedAddressTable table)
    {
        if (table.Current is not { } current)
        {
            return [];
        }

        return tcp.FindListenPort(current.Ip.AddressFamily) is { } port ? table.GetCandidates(port) : [];
    }

    private void Report(IReadOnlyList<ExternalAddress> addresses)
    {
        host.Connectivity.Record(
            ConnectivityStep.ExternalAddress,
            true,
            string.Join(", ", addresses.Select(a => a.IsAgreed ? $"{a.Ip}" : $"{a.Ip} (one observer)"))
        );
        var nat = addresses[0].Nat;
        var detail = nat switch
        {
            NatType.None => "no NAT",
            NatType.PortPreserving => "the router keeps port numbers",
            NatType.EndpointIndependent => "the router uses one external port for all destinations",
            NatType.Symmetric => "symmetric NAT: the router uses a different port for each destination",
            _ => null,
        };
        if (detail is null)
        {
            host.Connectivity.Clear(ConnectivityStep.NatType);
        }
        else
        {
            host.Connectivity.Record(ConnectivityStep.NatType, nat != NatType.Symmetric, detail);
        }
    }
}
