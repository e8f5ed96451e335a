using System.Net;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Libp2p.Switch;

/// <summary>A remote peer's report of the address from which it sees this peer.</summary>
/// <param name="Observer">The remote peer's IP address.</param>
/// <param name="Local">The local endpoint of the connection.</param>
/// <param name="Observed">The reported endpoint.</param>
/// <param name="Inbound">Whether the remote peer dialed the connection.</param>
internal sealed record AddressObservation(IPAddress Observer, IPEndPoint Local, IPEndPoint Observed, bool Inbound);

/// <summary>
/// Derives the external address and the NAT type for one IP version from the reports of other peers. Each observer network (IPv4 /16, IPv6 /32) has one
/// vote. A single network's report cannot replace an address that another network reported. This type is not thread-safe.
/// </summary>
internal sealed class ObservedAddressTable
{
    // A NAT with a pool of addresses alternates between them, which is not a network change.
    private static readonly TimeSpan AlternationWindow = TimeSpan.FromMinutes(10);

    // Newest first.
    private readonly List<AddressObservation> _reports = [];
    private readonly List<(IPAddress Ip, DateTimeOffset Until)> _previous = [];

    /// <summary>The external address, or null before the first report.</summary>
    public ExternalAddress? Current { get; private set; }

    /// <summary>Adds a report. Returns true if the external IP address changed to one that was not in use recently.</summary>
    public bool Add(AddressObservation report, DateTimeOffset now)
    {
        // Anyone can connect from many networks, so inbound reports count only until a peer that this peer dialed has reported.
        if (report.Inbound && _reports.Exists(r => !r.Inbound))
        {
            return false;
        }

        _reports.RemoveAll(r => r.Inbound != report.Inbound || AddressBlock.From(r.Observer) == AddressBlock.From(report.Observer));
        _reports.Insert(0, report);
        if (_reports.Count > SwitchLimits.MaxAddressObservers)
        {
            _reports.RemoveAt(_reports.Count - 1);
        }

        // The two newest reports decide instead of a majority, because after an address change most reports are out of date.
        var before = Current?.Ip;
        var reported = report.Observed.Address;
        var isSeconded = _reports is [_, var second, ..] && second.Observed.Address.Equals(reported);
        var ip = before is not null && !isSeconded && ReportsOf(before).Length > 0 ? before : reported;
        var supporting = ReportsOf(ip);
        Current = new ExternalAddress(ip, supporting.Length > 1, Classify(supporting));
        if (before is null || before.Equals(ip))
        {
            return false;
        }

        var isNew = !_previous.Exists(p => p.Ip.Equals(ip) && now - p.Until < AlternationWindow);
        _previous.Add((before, now));
        if (_previous.Count > SwitchLimits.MaxAddressObservers)
        {
            _previous.RemoveAt(0);
        }

        return isNew;
    }

    /// <summary>
    /// Returns up to four endpoints that the router may map to the listen port. The newest report is included even if no other observer agrees yet, because it
    /// may be the first one after an address change.
    /// </summary>
    public IEnumerable<IPEndPoint> GetCandidates(int listenPort)
    {
        IPAddress[] ips = Current is null ? [] : [Current.Ip, _reports[0].Observed.Address];
        return ips.SelectMany(ip => GetCandidates(ip, listenPort)).Distinct();
    }

    private IEnumerable<IPEndPoint> GetCandidates(IPAddress ip, int listenPort)
    {
        var reports = ReportsOf(ip);
        var mapped = reports.Where(r => r.Local.Port == listenPort).CountBy(r => r.Observed.Port).OrderByDescending(port => port.Value).Select(p => p.Key);

        // The listen port is always a candidate: a router that keeps ports changes them only toward destinations that another host uses with the same port.
        var ports = Classify(reports) == NatType.Symmetric ? [listenPort] : mapped.Take(1).Append(listenPort);
        return ports.Select(port => new IPEndPoint(ip, port));
    }

    private AddressObservation[] ReportsOf(IPAddress ip) => [.. _reports.Where(r => r.Observed.Address.Equals(ip))];

    private static NatType Classify(AddressObservation[] reports)
    {
        if (Array.Exists(reports, r => r.Local.Address.Equals(r.Observed.Address)))
        {
            return NatType.None;
        }

        // An inbound connection shows a forwarded port, not the router's choice.
        var outbound = reports.Where(r => !r.Inbound).ToArray();
        var kept = outbound.Count(r => r.Observed.Port == r.Local.Port);
        var changed = outbound.Where(r => r.Observed.Port != r.Local.Port).ToArray();
        if (kept > 0 && kept >= changed.Length)
        {
            return NatType.PortPreserving;
        }

        if (changed.CountBy(r => (r.Local.Port, r.Observed.Port)).Any(mapping => mapping.Value > 1))
        {
            return NatType.EndpointIndependent;
        }

        if (changed.CountBy(r => r.Local.Port).Any(port => port.Value > 1))
        {
            return NatType.Symmetric;
        }

        return NatType.Unknown;
    }
}
