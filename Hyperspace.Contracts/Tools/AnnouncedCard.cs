using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Contracts.Tools;

/// <summary>
/// An A2A agent card that a peer announced to the network. The card's contents are the agent's own claims and are not verified. The announcement's signature
/// proves only which peer announced the card.
/// </summary>
/// <param name="Sha256">The SHA-256 hash of the card's UTF-8 bytes, in lowercase hex.</param>
/// <param name="Json">The exact JSON text of the card, or null if the card must be requested from the announcing peer.</param>
public sealed record AnnouncedCard(string Sha256, string? Json)
{
    /// <summary>Creates an announced card from its JSON text and computes the hash.</summary>
    public static AnnouncedCard FromJson(string json) => new(Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(json))), json);
}
