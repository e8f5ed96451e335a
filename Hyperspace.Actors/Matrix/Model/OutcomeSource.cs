using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Builds and parses the author keys of a <see cref="MatrixModel"/>. Each peer has separate sums for each audience, so that the words of a query never reach
/// another audience. The key is the peer ID for public sums, <c>{peerId}@{circleId}</c> for a circle's sums, and empty for this peer's private sums.
/// </summary>
internal static class OutcomeSource
{
    /// <summary>The key of this peer's private sums.</summary>
    public const string Private = "";

    private const char Separator = '@';

    /// <summary>Returns the key of a peer's sums for an audience.</summary>
    public static string Create(string peerId, Audience audience)
    {
        if (audience.IsPublic)
        {
            return peerId;
        }

        if (audience.IsPrivate)
        {
            return Private;
        }

        return $"{peerId}{Separator}{audience.CircleId}";
    }

    /// <summary>Returns the peer ID in a key.</summary>
    public static string GetPeer(string source)
    {
        var end = source.IndexOf(Separator, StringComparison.Ordinal);
        return end >= 0 ? source[..end] : source;
    }

    /// <summary>Returns the circle in a key, or null if the sums are public or private.</summary>
    public static Audience? GetCircle(string source)
    {
        var end = source.IndexOf(Separator, StringComparison.Ordinal);
        return end >= 0 ? Audience.ForCircle(source[(end + 1)..]) : null;
    }

    /// <summary>Returns whether a key belongs to public sums.</summary>
    public static bool IsPublic(string source) => source.Length > 0 && !source.Contains(Separator, StringComparison.Ordinal);
}
