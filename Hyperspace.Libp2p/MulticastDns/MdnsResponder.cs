using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>A peer discovered through mDNS, with its advertised addresses.</summary>
/// <param name="Peer">The peer id, which is unverified until the peer is dialed.</param>
/// <param name="Instance">The advertisement's instance name, which a peer chooses at random when it joins a network.</param>
/// <param name="Addresses">The peer's addresses, without the <c>/p2p</c> component.</param>
internal sealed record MdnsDiscoveredPeer(PeerId Peer, string Instance, IReadOnlyList<Multiaddr> Addresses);

/// <summary>
/// The mDNS discovery logic (libp2p/specs discovery/mdns). It parses packets, decides when to respond and builds the responses, but uses no sockets. Responses
/// are multicast, so one response per second answers any number of queries (RFC 6762 section 6). This type is not thread-safe.
/// </summary>
/// <param name="local">This peer's id, which is excluded from the discovery results.</param>
/// <param name="serviceName">The DNS-SD service name.</param>
/// <param name="instance">This peer's random instance label, 32 to 63 characters long.</param>
/// <param name="link">The interface on which the packets are sent and received.</param>
internal sealed class MdnsResponder(PeerId local, string serviceName, string instance, MdnsInterface link)
{
    private const string Prefix = "dnsaddr=";
    private const uint Ttl = 120;
    private const int MaxTextLength = 255;
    private const int MaxAddresses = 16;

    // Other implementations also list transports that cannot be dialed.
    private const int MaxParsedAddresses = 64;
    private static readonly TimeSpan MinResponseInterval = TimeSpan.FromSeconds(1);

    private DateTimeOffset _nextResponseAt = DateTimeOffset.MinValue;
    private bool _hasPendingQuery;

    /// <summary>The interface on which the packets are sent and received.</summary>
    public MdnsInterface Interface => link;

    /// <summary>Creates the query packet for the service.</summary>
    public byte[] CreateQuery() => DnsWriter.Write(new DnsMessage(IsResponse: false, [new DnsQuestion(serviceName, DnsType.Pointer)], [], []));

    /// <summary>
    /// Parses a packet and returns the peers that it advertises. If the packet is a query for the configured service name, a response is scheduled.
    /// </summary>
    /// <param name="packet">The packet.</param>
    /// <param name="source">The sender's IP address.</param>
    /// <exception cref="DnsException">The packet is not a valid DNS message.</exception>
    public IReadOnlyList<MdnsDiscoveredPeer> Receive(ReadOnlySpan<byte> packet, IPAddress source)
    {
        var message = DnsReader.Read(packet);
        if (!message.IsResponse)
        {
            _hasPendingQuery |= message.Questions.Any(q => q.Type == DnsType.Pointer && NamesEqual(q.Name, serviceName));
            return [];
        }

        string[] instances = [.. message.Answers.Where(r => r.Target is not null && NamesEqual(r.Name, serviceName)).Select(r => r.Target!)];
        var records = message.Answers.Concat(message.Additionals).Where(r => instances.Any(i => NamesEqual(i, r.Name)));
        var advertised = records
            .SelectMany(r => r.Texts)
            .Where(t => t.StartsWith(Prefix, StringComparison.Ordinal))
            .Take(MaxParsedAddresses)
            .Select(t => Multiaddr.TryParse(t[Prefix.Length..], out var address) ? address : null)
            .OfType<Multiaddr>();
        var dialable = advertised
            .Where(a => a.PeerId is { } peer && peer != local && GetTcpHost(a) is { } ip && link.Accepts(ip, source))
            .OrderByDescending(a => link.IsOnLink(GetTcpHost(a)!))
            .Take(MaxAddresses);
        return [.. dialable.GroupBy(a => a.PeerId!, a => a.WithoutPeer()).Select(g => new MdnsDiscoveredPeer(g.Key, instances[0], [.. g.Distinct()]))];
    }

    /// <summary>The earliest time to send the pending response, or null if no query is pending.</summary>
    public DateTimeOffset? ResponseDueAt => _hasPendingQuery ? _nextResponseAt : null;

    /// <summary>Creates the response packet, or returns null if no response is due or there is no address to advertise.</summary>
    /// <param name="listening">This peer's listen addresses. Only the addresses of the interface are advertised (RFC 6762 section 6.2).</param>
    /// <param name="now">The current time.</param>
    public byte[]? CreateResponse(IReadOnlyList<Multiaddr> listening, DateTimeOffset now)
    {
        if (!_hasPendingQuery || now < _nextResponseAt)
        {
            return null;
        }

        _hasPendingQuery = false;
        string[] texts =
        [
            .. listening
                .Where(a => GetTcpHost(a) is { IsIPv6LinkLocal: false } ip && link.Owns(ip))
                .Select(a => $"{Prefix}{a.WithPeer(local)}")
                .Where(t => t.Length <= MaxTextLength)
                .Take(MaxAddresses),
        ];
        if (texts.Length == 0)
        {
            return null;
        }

        _nextResponseAt = now + MinResponseInterval;
        var name = $"{instance}.{serviceName}";
        return DnsWriter.Write(new DnsMessage(IsResponse: true, [], [DnsRecord.Pointer(serviceName, Ttl, name)], [DnsRecord.Text(name, Ttl, texts)]));
    }

    private static IPAddress? GetTcpHost(Multiaddr address) =>
        address is { IsRelayed: false, Components: [_, { Protocol: "tcp" }, ..] } ? IpGroup.GetIpAddress(address) : null;

    private static bool NamesEqual(string a, string b) => string.Equals(a, b, StringComparison.OrdinalIgnoreCase);
}
