namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>The DNS record types used for peer discovery (RFC 1035).</summary>
internal enum DnsType : ushort
{
    /// <summary>A PTR record, which points to another name.</summary>
    Pointer = 12,

    /// <summary>A TXT record, which holds strings.</summary>
    Text = 16,
}

/// <summary>An entry in the question section of a DNS message.</summary>
/// <param name="Name">The queried name, as dot-separated labels.</param>
/// <param name="Type">The requested record type.</param>
internal sealed record DnsQuestion(string Name, DnsType Type);

/// <summary>A PTR or TXT resource record. Records of other types are skipped during parsing.</summary>
/// <param name="Name">The record's owner name.</param>
/// <param name="Ttl">The time for which the record may be cached, in seconds.</param>
/// <param name="Target">The target name of a PTR record, or null for a TXT record.</param>
/// <param name="Texts">The strings of a TXT record. Empty for a PTR record.</param>
internal sealed record DnsRecord(string Name, uint Ttl, string? Target, IReadOnlyList<string> Texts)
{
    public static DnsRecord Pointer(string name, uint ttl, string target) => new(name, ttl, target, []);

    public static DnsRecord Text(string name, uint ttl, IReadOnlyList<string> texts) => new(name, ttl, null, texts);
}

/// <summary>A DNS message as used by multicast DNS (RFC 1035, RFC 6762).</summary>
/// <param name="IsResponse">True for a response, false for a query.</param>
/// <param name="Questions">The question section.</param>
/// <param name="Answers">The answer section.</param>
/// <param name="Additionals">The additional records section.</param>
internal sealed record DnsMessage(
    bool IsResponse,
    IReadOnlyList<DnsQuestion> Questions,
    IReadOnlyList<DnsRecord> Answers,
    IReadOnlyList<DnsRecord> Additionals
);
