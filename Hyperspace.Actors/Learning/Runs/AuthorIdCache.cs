using System.Collections.Concurrent;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A thread-safe cache of peer id strings, so that all runs by one author share a single string instance.</summary>
internal static class AuthorIdCache
{
    private const int MaxEntries = 16_384;
    private static readonly ConcurrentDictionary<PeerId, string> Cache = new();

    /// <summary>Returns the author's peer id as a shared string.</summary>
    public static string GetString(PeerId author)
    {
        if (Cache.TryGetValue(author, out var name))
        {
            return name;
        }

        if (Cache.Count >= MaxEntries)
        {
            Cache.Clear();
        }

        return Cache.GetOrAdd(author, static peer => peer.ToString());
    }
}
