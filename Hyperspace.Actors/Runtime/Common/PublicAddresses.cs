using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Protects against server-side request forgery (SSRF). Requests to untrusted URLs may connect only to globally routable unicast addresses (RFC 6890).
/// </summary>
public static class PublicAddresses
{
    internal static readonly IPNetwork[] SpecialPurposeNetworks =
    [
        .. new[]
        {
            "0.0.0.0/8",
            "10.0.0.0/8",
            "100.64.0.0/10",
            "127.0.0.0/8",
            "169.254.0.0/16",
            "172.16.0.0/12",
            "192.0.0.0/24",
            "192.0.2.0/24",
            "192.88.99.0/24",
            "192.168.0.0/16",
            "198.18.0.0/15",
            "198.51.100.0/24",
            "203.0.113.0/24",
            "224.0.0.0/4",
            "240.0.0.0/4",
            "::/127",
            "64:ff9b::/96",
            "64:ff9b:1::/48",
            "100::/64",
            "2001::/23",
            "2001:db8::/32",
            "2002::/16",
            "3fff::/20",
            "5f00::/16",
            "fc00::/7",
            "fe80::/10",
            "fec0::/10",
            "ff00::/8",
        }.Select(IPNetwork.Parse),
    ];

    /// <summary>Returns whether an address is outside all special-purpose address blocks.</summary>
    public static bool IsPublic(IPAddress address)
    {
        var plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return !Array.Exists(SpecialPurposeNetworks, network => network.BaseAddress.AddressFamily == plain.AddressFamily && network.Contains(plain));
    }

    /// <summary>
    /// An HTTP connect callback that resolves the host and connects only to its public addresses. The connection uses the same addresses that were checked,
    /// which prevents DNS rebinding attacks. Redirects also go through this callback.
    /// </summary>
    public static ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken) =>
        ConnectAsync(context, IsPublic, cancellationToken);

    /// <summary>
    /// An HTTP connect callback that allows only public addresses and explicitly named loopback hosts (<c>localhost</c>, <c>127.0.0.1</c>, <c>[::1]</c>).
    /// </summary>
    public static ValueTask<Stream> ConnectOrLoopbackAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken) =>
        ConnectAsync(context, IsLoopback(context.DnsEndPoint.Host) ? IPAddress.IsLoopback : IsPublic, cancellationToken);

    /// <summary>Returns whether a host is <c>localhost</c> or a loopback IP address.</summary>
    public static bool IsLoopback(string host) =>
        host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(host.Trim('[', ']'), out var literal) && IPAddress.IsLoopback(literal));

    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        Predicate<IPAddress> isAllowed,
        CancellationToken cancellationToken
    )
    {
        var host = context.DnsEndPoint.Host;
        var addresses = IPAddress.TryParse(host, out var literal) ? [literal] : await Dns.GetHostAddressesAsync(host, cancellationToken).ConfigureAwait(false);
        var allowed = Array.FindAll(addresses, isAllowed);
        if (allowed.Length == 0)
        {
            throw new AddressRefusedException(host);
        }

        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(allowed, context.DnsEndPoint.Port, cancellationToken).ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}

/// <summary>The exception thrown when a host does not resolve to a public address.</summary>
internal sealed class AddressRefusedException(string host) : IOException($"'{host}' is not a public address");
