using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Client;

/// <summary>The challenge with which a listener proves that it already knows a token, before a client sends that token. See docs/access.md.</summary>
public static class ListenerProof
{
    /// <summary>The HTTP path of the challenge.</summary>
    public const string Path = "/proof";

    /// <summary>The response header that contains the proof.</summary>
    public const string Header = "Hyperspace-Proof";

    /// <summary>Returns the proof as 64 hex digits.</summary>
    /// <param name="tokenHash">The SHA-256 hash of the token.</param>
    /// <param name="address">The listener's IP address and port, or an empty string. It prevents a listener from relaying the challenge to the peer.</param>
    /// <param name="nonce">The client's random challenge.</param>
    public static string Compute(byte[] tokenHash, string address, string nonce) =>
        Convert.ToHexStringLower(HMACSHA256.HashData(tokenHash, Encoding.UTF8.GetBytes($"{address} {nonce}")));
}
