using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>A meeting point in the public DHT. Its key changes every day (UTC) and can be computed only from its secret.</summary>
/// <param name="Secret">The value from which the daily keys are derived. It also identifies the topic.</param>
/// <param name="IsAnnounced">Whether this peer publishes its addresses under the topic.</param>
/// <param name="Peers">The peers to look for while they are not connected, or null to look for any peer until there are enough neighbors.</param>
public sealed record RendezvousTopic(ReadOnlyMemory<byte> Secret, bool IsAnnounced, IReadOnlySet<PeerId>? Peers)
{
    internal string Id => Convert.ToHexString(Secret.Span);

    /// <summary>Returns today's and yesterday's key. Late in the day, specific peers are also sought under tomorrow's, in case this clock is slow.</summary>
    public IEnumerable<byte[]> GetLookupKeys(DateTimeOffset now) =>
        ((int[])[0, -1, 1]).Take(Peers is not null && now.UtcDateTime.Hour >= 21 ? 3 : 2).Select(days => GetKey(now.AddDays(days)));

    /// <summary>Returns the provider key for the day that contains a time, in the form of a SHA-256 multihash.</summary>
    public byte[] GetKey(DateTimeOffset time)
    {
        var day = time.UtcDateTime.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
        return [0x12, 0x20, .. HMACSHA256.HashData(Secret.Span, Encoding.ASCII.GetBytes("hyperspace-rendezvous:1:" + day))];
    }
}
