using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Transports;

/// <summary>
/// Resolves the host names of multiaddrs. A name resolves only to public addresses, unless the user or a nearby peer supplied it. Otherwise a distant peer
/// could hide a private address behind a name. Thread-safe.
/// </summary>
internal sealed class HostResolver(Func<string, AddressFamily, CancellationToken, Task<IPAddress[]>> lookUp)
{
    private readonly Lock _gate = new();
    private readonly OrderedDictionary<string, (AddressScope Allowed, AddressScope Resolved)> _trusted = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Allows an address's host name, if it has one, to resolve to non-public addresses. A private source allows private addresses, and a loopback source
    /// also allows loopback addresses.
    /// </summary>
    public void Trust(Multiaddr address, AddressScope source)
    {
        if (source == AddressScope.Public || GetName(address) is not { } name)
        {
            return;
        }

        lock (_gate)
        {
            // Removing the name and adding it again makes it the last to be evicted.
            if (!_trusted.Remove(name, out var entry))
            {
                entry = (source, address.GetScope());
            }

            _trusted.Add(name, (source < entry.Allowed ? source : entry.Allowed, entry.Resolved));
            if (_trusted.Count > SwitchLimits.MaxTrustedHostNames)
            {
                _trusted.RemoveAt(0);
            }
        }
    }

    /// <summary>Returns an address's scope. For a trusted name, this is the widest scope that the name last resolved to.</summary>
    public AddressScope GetScope(Multiaddr address)
    {
        lock (_gate)
        {
            return GetName(address) is { } name && _trusted.TryGetValue(name, out var entry) ? entry.Resolved : address.GetScope();
        }
    }

    /// <summary>Returns an address's host name if only distant peers supplied it, and otherwise null.</summary>
    public string? GetUntrustedName(Multiaddr address)
    {
        lock (_gate)
        {
            return GetName(address) is { } name && !_trusted.ContainsKey(name) ? name : null;
        }
    }

    /// <summary>Resolves a host name and returns the IP addresses that may be dialed.</summary>
    /// <exception cref="SocketException">The name could not be resolved.</exception>
    /// <exception cref="IOException">The name is invalid, or is not trusted and has no public address.</exception>
    public async Task<IPAddress[]> ResolveAsync(string name, AddressFamily family, CancellationToken cancellationToken)
    {
        IPAddress[] found;
        try
        {
            found = await lookUp(name, family, cancellationToken).ConfigureAwait(false);
        }
        catch (ArgumentException e)
        {
            throw new HostNotFoundException("Invalid host name: expected a DNS name of at most 255 characters.", e);
        }

        if (found.Length == 0)
        {
            throw new SocketException((int)SocketError.NoData);
        }

        lock (_gate)
        {
            var allowed = AddressScope.Public;
            if (_trusted.TryGetValue(name, out var entry))
            {
                allowed = entry.Allowed;
                _trusted[name] = (allowed, found.Max(ip => ip.GetScope()));
            }

            var usable = Array.FindAll(found, ip => ip.GetScope() >= allowed);
            if (usable.Length == 0)
            {
                throw new HostNotFoundException($"The name {name} came from a distant peer and has no public address, so it was not dialed.");
            }

            return usable;
        }
    }

    private static string? GetName(Multiaddr address) => address.Components[0] is { Protocol: "dns" or "dns4" or "dns6", Value: var name } ? name : null;
}
