using System.Globalization;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>A verified record with its placement in the index.</summary>
internal sealed class IndexEntry
{
    private readonly IndexKey[] _terms;

    private IndexEntry(SignedEnvelope envelope, IndexKind kind, IndexPlacement placement, DateTimeOffset expiresAt)
    {
        Envelope = envelope;
        Kind = kind;
        Placement = placement;
        ExpiresAt = expiresAt;
        Id = ShortenId(envelope.Id);
        _terms = [.. placement.Terms.Distinct().Order()];
        Positions = IsTermList ? [.. _terms.Select(term => term.Prefix).Distinct()] : [placement.Key];
    }

    public SignedEnvelope Envelope { get; }

    public IndexKind Kind { get; }

    public IndexPlacement Placement { get; }

    public DateTimeOffset ExpiresAt { get; }

    /// <summary>The first 8 bytes of the envelope's ID.</summary>
    public ulong Id { get; }

    /// <summary>The keys whose index peers store the record.</summary>
    public IReadOnlyList<IndexKey> Positions { get; }

    /// <summary>The terms in ascending order.</summary>
    public IReadOnlyList<IndexKey> Terms => _terms;

    public bool IsTermList => _terms.Length > 0;

    /// <summary>The record's identity. A newer record with the same identity replaces this record.</summary>
    public (string Type, PeerId Author, IndexKey Key, string Slot) Identity => (Envelope.Type, Envelope.Author, Placement.Key, Placement.Slot);

    /// <summary>Returns the entry for a verified envelope, or null if the envelope is not public, has expired or violates the rules of its kind.</summary>
    public static IndexEntry? Create(SignedEnvelope envelope, IndexKind kind, DateTimeOffset now)
    {
        var signedExpiryMs = envelope.ExpiresMs == 0 ? ulong.MaxValue : envelope.ExpiresMs;
        var expiresMs = Math.Min(envelope.Time.WallMs + (ulong)kind.MaxAge.TotalMilliseconds, signedExpiryMs);
        var expiresAt = DateTimeOffset.FromUnixTimeMilliseconds((long)expiresMs);
        if (!envelope.Audience.IsPublic || expiresAt <= now || envelope.Bytes.Length > kind.MaxRecordBytes)
        {
            return null;
        }

        var placement = kind.Place(envelope, now);
        if (placement is null || placement.Terms.Count > IndexLimits.MaxTerms || double.IsNaN(placement.Priority))
        {
            return null;
        }

        return new IndexEntry(envelope, kind, placement, expiresAt);
    }

    /// <summary>Returns the first 8 bytes of an envelope ID.</summary>
    public static ulong ShortenId(string id) => ulong.Parse(id.AsSpan(0, 16), NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    public bool HasTerm(IndexKey term) => _terms.AsSpan().BinarySearch(term) >= 0;

    /// <summary>Returns the terms that start with a prefix.</summary>
    public ReadOnlySpan<IndexKey> GetTerms(IndexKey prefix)
    {
        var found = _terms.AsSpan().BinarySearch(prefix);
        var start = found >= 0 ? found : ~found;
        var end = start;
        while (end < _terms.Length && _terms[end].Prefix == prefix)
        {
            end++;
        }

        return _terms.AsSpan(start..end);
    }
}
