using System.Collections.Concurrent;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>A thread-safe cache of peer id strings, so that all runs by one author share a single string instance.</summary>
internal static class AuthorNames
{
    private const int MaxKnown = 16_384;
    private static readonly ConcurrentDictionary<PeerId, string> Known = new();

    /// <summary>Returns the author's peer id as a shared string.</summary>
    public static string Of(PeerId author)
    {
        if (Known.TryGetValue(author, out var name))
        {
            return name;
        }

        if (Known.Count >= MaxKnown)
        {
            Known.Clear();
        }

        return Known.GetOrAdd(author, static peer => peer.ToString());
    }
}
