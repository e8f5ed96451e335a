using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Client;

/// <summary>The challenge with which a listener proves that it already knows a token, before a client sends that token. See docs/guides/access.md.</summary>
public static class ListenerProof
{
    /// <summary>The HTTP path of the challenge.</summary>
    public const string Path = "/proof";

    /// <summary>The response header that contains the proof.</summary>
    public const string Header = "Hyperspace-Proof";

    private const int MaxResponseBytes = 4096;
    private const int NonceDigits = 32;
    private const int TokenIdBytes = 8;

    /// <summary>Returns the proof as 64 hex digits.</summary>
    /// <param name="tokenHash">The SHA-256 hash of the token.</param>
    /// <param name="address">The listener's IP address and port, or an empty string. It prevents a listener from relaying the challenge to the peer.</param>
    /// <param name="nonce">The client's random challenge.</param>
    public static string Compute(byte[] tokenHash, string address, string nonce) =>
        Convert.ToHexStringLower(HMACSHA256.HashData(tokenHash, Encoding.UTF8.GetBytes($"{address} {nonce}")));

    /// <summary>Challenges the listener of a new connection, and throws <see cref="IOException"/> unless the proof is valid.</summary>
    internal static async Task VerifyAsync(NetworkStream stream, string token, CancellationToken cancellationToken)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(token));
        var nonce = RandomNumberGenerator.GetHexString(NonceDigits);
        var isTcp = stream.Socket.AddressFamily != AddressFamily.Unix;
        var query = isTcp ? "&tcp" : "";
        var address = isTcp ? $"{stream.Socket.RemoteEndPoint}" : "";
        var request = $"GET {Path}?id={Convert.ToHexStringLower(hash, 0, TokenIdBytes)}&nonce={nonce}{query} HTTP/1.1\r\nHost: localhost\r\n\r\n";
        await stream.WriteAsync(Encoding.ASCII.GetBytes(request), cancellationToken).ConfigureAwait(false);

        var head = await ReadHeadAsync(stream, cancellationToken).ConfigureAwait(false);

        if (!head.Contains($"{Header}: {Compute(hash, address, nonce)}", StringComparison.Ordinal))
        {
            const string Unproven = "The listener did not prove that it is this peer, so the token was not sent";
            var rejection = head.Length > 0 ? new UnauthorizedAccessException(Unproven) : null;
            throw head.StartsWith("HTTP/1.1 503", StringComparison.Ordinal)
                ? new IOException("The peer is still starting, or its cluster has no reachable leader")
                : new IOException(Unproven, rejection);
        }
    }

    private static async Task<string> ReadHeadAsync(NetworkStream stream, CancellationToken cancellationToken)
    {
        var buffer = new byte[MaxResponseBytes];
        var head = "";
        while (head.Length < MaxResponseBytes && !head.Contains("\r\n\r\n", StringComparison.Ordinal))
        {
            var count = await stream.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            if (count == 0)
            {
                break;
            }

            head += Encoding.ASCII.GetString(buffer, 0, count);
        }

        return head;
    }
}
