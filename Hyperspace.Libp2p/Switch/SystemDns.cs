using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Queries this machine's DNS servers for TXT records.</summary>
internal static class SystemDns
{
    // The resolver waits nine seconds for each silent server, so this timeout leaves a second server one attempt.
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(11);

    /// <inheritdoc cref="TxtLookup"/>
    public static async Task<IReadOnlyList<string>> LookUpTxtAsync(string name, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(QueryTimeout, time, cancellationToken);
        try
        {
            // A new resolver reads the current servers, which change with the network.
            using var resolver = new DnsResolver();
            var result = await resolver.ResolveTxtAsync(name, timeout.Token).ConfigureAwait(false);
            return result.ResponseCode is DnsResponseCode.NoError or DnsResponseCode.NxDomain
                ? [.. result.Records.Select(record => string.Concat(record.Values))]
                : throw new IOException($"the DNS server reported '{result.ResponseCode}'");
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException or SocketException or InvalidDataException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException("no DNS server sent a valid answer", e);
        }
        catch (ArgumentException e)
        {
            throw new IOException("the name is invalid", e);
        }
    }
}
