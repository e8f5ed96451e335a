using System.Collections.Concurrent;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The peer id and public key of a message's author, after the author's signature has been verified. Authors are cached so that the id and key are not rebuilt
/// for each message.
/// </summary>
internal sealed record Author(PeerId Peer, PublicKey Key)
{
    /// <summary>Creates the author for a key pair.</summary>
    public static Author From(KeyPair keys) => new(keys.PeerId, keys.PublicKey);
}

/// <summary>A bounded, thread-safe cache of message authors, keyed by the bytes of a message's <c>from</c> field.</summary>
internal sealed class AuthorCache
{
    private const int Capacity = 4096;
    private readonly ConcurrentDictionary<byte[], Author> _authors = new(BytesComparer.Instance);
    private int _count;

    /// <summary>Returns the author identified by a message's <c>from</c> field, or null if the field is not an Ed25519 peer id.</summary>
    public Author? Find(ReadOnlySpan<byte> from, out bool known)
    {
        known = _authors.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(from, out var author);
        if (known)
        {
            return author;
        }

        try
        {
            var peer = PeerId.FromBytes(from);
            return peer.PublicKey is { } key ? new Author(peer, key) : null;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    /// <summary>Caches an author. Call this only after verifying a signature, so that forged messages cannot evict real authors.</summary>
    public void Add(Author author)
    {
        // Clearing the cache is a good enough eviction policy, because a miss costs only one key import.
        if (Interlocked.Increment(ref _count) > Capacity)
        {
            _authors.Clear();
            Interlocked.Exchange(ref _count, 1);
        }

        _authors[author.Peer.Bytes.ToArray()] = author;
    }
}

/// <summary>
/// A bounded cache of topic names, which lets all messages on a stream share one string instance per topic. Only one reader may use the cache.
/// </summary>
internal sealed class TopicTable
{
    private const int Capacity = 512;
    private static readonly System.Text.UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);
    private readonly Dictionary<byte[], string> _topics = new(BytesComparer.Instance);

    /// <summary>Returns the topic name, or null if the bytes are not valid UTF-8.</summary>
    public string? Find(ReadOnlySpan<byte> utf8)
    {
        var lookup = _topics.GetAlternateLookup<ReadOnlySpan<byte>>();
        if (lookup.TryGetValue(utf8, out var topic))
        {
            return topic;
        }

        try
        {
            topic = StrictUtf8.GetString(utf8);
        }
        catch (System.Text.DecoderFallbackException)
        {
            return null;
        }

        if (_topics.Count == Capacity)
        {
            _topics.Clear();
        }

        lookup[utf8] = topic;
        return topic;
    }
}
