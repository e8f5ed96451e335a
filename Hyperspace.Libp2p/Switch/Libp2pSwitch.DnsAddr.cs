using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <content>Resolves and dials <c>/dnsaddr</c> addresses.</content>
public sealed partial class Libp2pSwitch
{
    // Discarded after a network change, together with its DNS servers and cached answers.
    private SystemDns? _dns;

    /// <summary>
    /// Expands a <c>/dnsaddr</c> address into the addresses that this switch can dial, each with its peer id. Without <c>/p2p</c>, the result covers all the
    /// peers of the name. Any other address is returned unchanged. The name must come from the user, because its records are trusted.
    /// </summary>
    /// <exception cref="IOException">DNS failed, or the name has no dialable address.</exception>
    public async Task<IReadOnlyList<Multiaddr>> ResolveAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        if (!DnsAddr.Is(address))
        {
            return [address];
        }

        var name = address.Components[0].Value;
        IReadOnlyList<Multiaddr> found;
        try
        {
            var lookUp = _options.LookUpTxt ?? (_dns ??= new SystemDns()).LookUpTxtAsync;
            found = await DnsAddr.ResolveAsync(address, lookUp, a => FindDialTransport(a) is not null, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            Connectivity.Record(ConnectivityStep.Dns, false, $"cannot resolve {name}: {e.Message}");
            throw new HostNotFoundException($"Cannot resolve {address}: {e.Message}. Check this machine's DNS settings.", e);
        }

        foreach (var resolved in found)
        {
            _hosts.Trust(resolved, AddressScope.Loopback);
        }

        // A retired name is not a DNS failure while other names resolve.
        if (found.Count > 0 || Connectivity.Find(ConnectivityStep.Dns) is not { Succeeded: true })
        {
            Connectivity.Record(ConnectivityStep.Dns, found.Count > 0, found.Count > 0 ? $"resolved {name}" : $"{name} has no dialable address");
        }

        return found.Count > 0
            ? found
            : throw new HostNotFoundException($"Cannot resolve {address}: _dnsaddr.{name} has no matching TXT record with a TCP or WebSocket address.");
    }

    /// <summary>
    /// Resolves a <c>/dnsaddr</c> name and connects to the expected peer. If no peer is expected, connects to the first listed peer that responds.
    /// </summary>
    private async Task<PeerConnection> ConnectDnsAddrAsync(Multiaddr name, PeerId? expected)
    {
        try
        {
            var addresses = await ResolveAsync(expected is null ? name : name.WithPeer(expected), _stopped).ConfigureAwait(false);
            var connection = addresses.Select(a => _connections.SelectBest(a.PeerId!)).FirstOrDefault(c => c is { HasPendingProbe: false })
                ?? AddDialedConnection(await _dialer.DialFirstAsync(addresses).ConfigureAwait(false));
            _dialer.Failures.RecordSuccess(name);
            return connection;
        }
        catch (IOException e)
        {
            _dialer.Failures.RecordFailure(name, e);
            throw;
        }
    }
}
