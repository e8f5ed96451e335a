using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Returns the TXT records of a DNS name. Returns an empty list if the name does not exist or has no such records.</summary>
/// <exception cref="IOException">No DNS server answered, or the server reported a failure.</exception>
public delegate Task<IReadOnlyList<string>> TxtLookup(string name, CancellationToken cancellationToken);

/// <summary>Thrown when a host name has no usable address.</summary>
internal sealed class HostNotFoundException(string message, Exception? inner = null) : IOException(message, inner);

/// <summary>Resolves <c>/dnsaddr/NAME</c> from the TXT records <c>dnsaddr=MULTIADDR</c> at <c>_dnsaddr.NAME</c> (multiformats/multiaddr, DNSADDR).</summary>
internal static class DnsAddr
{
    private const string Prefix = "dnsaddr=";

    /// <summary>Returns whether the address is <c>/dnsaddr/NAME</c>, optionally followed by a peer id.</summary>
    public static bool Is(Multiaddr address) => address.Components is [{ Protocol: "dnsaddr" }] or [{ Protocol: "dnsaddr" }, { Protocol: "p2p" }];

    /// <summary>
    /// Returns the dialable addresses of a name, each with its peer id. Follows nested names. If the address has a peer id, the records of other peers are
    /// skipped.
    /// </summary>
    /// <exception cref="IOException">A lookup failed, and no other lookup returned an address.</exception>
    public static async Task<IReadOnlyList<Multiaddr>> ResolveAsync(
        Multiaddr address,
        TxtLookup lookUp,
        Func<Multiaddr, bool> canDial,
        CancellationToken cancellationToken
    )
    {
        HashSet<Multiaddr> seen = [address];
        List<Multiaddr> found = [];
        List<Multiaddr> names = [address];
        IOException? failure = null;
        var lookups = 1;
        for (var depth = 0; depth < SwitchLimits.MaxDnsAddrDepth && names.Count > 0; depth++)
        {
            var answers = await Task.WhenAll(names.Select(ReadAsync)).ConfigureAwait(false);
            var records = answers.SelectMany(answer => answer).Where(seen.Add).ToList();
            found.AddRange(records.Where(record => !Is(record) && record.PeerId is not null && canDial(record)));
            names = [.. records.Where(Is).Take(SwitchLimits.MaxDnsAddrLookups - lookups)];
            lookups += names.Count;
        }

        if (found.Count == 0 && failure is not null)
        {
            throw failure;
        }

        return [.. found.Take(SwitchLimits.MaxDnsAddrAddresses)];

        async Task<IEnumerable<Multiaddr>> ReadAsync(Multiaddr name)
        {
            try
            {
                var texts = await lookUp("_dnsaddr." + name.Components[0].Value, cancellationToken).ConfigureAwait(false);
                return texts.Select(text => ParseRecord(text, name.PeerId)).OfType<Multiaddr>();
            }
            catch (IOException e)
            {
                // One broken name must not hide the addresses of the other names.
                failure = e;
                return [];
            }
        }
    }

    private static Multiaddr? ParseRecord(string text, PeerId? peer)
    {
        if (!text.StartsWith(Prefix, StringComparison.Ordinal) || !Multiaddr.TryParse(text[Prefix.Length..], out var record))
        {
            return null;
        }

        if (peer is null || record.PeerId == peer)
        {
            return record;
        }

        if (record.PeerId is null && Is(record) && Multiaddr.TryParse($"{record}/p2p/{peer}", out var nested))
        {
            return nested;
        }

        return null;
    }
}
