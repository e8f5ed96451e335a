using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks the storage that each author uses on this replica peer and enforces the per-author and total quotas. This type is not thread-safe and does no I/O.
/// </summary>
/// <param name="self">The id of this peer.</param>
/// <param name="options">The memory options that define the quotas.</param>
internal sealed class StorageQuota(string self, MemoryOptions options)
{
    private const long MegaByte = 1_048_576;

    // Forget and replacement records are small and must be accepted even when the quota is full, so they get extra headroom.
    private const int Reserve = 16;

    // Identities are free to create. Without this limit, a few dozen fake authors could fill a replica peer.
    private const int StrangersShare = 2;

    private readonly List<StorageGrant> _grants = [];
    private readonly Dictionary<string, long> _bytes = new(StringComparer.Ordinal);
    private long _all;

    /// <summary>Adds a quota grant for an author and removes expired grants.</summary>
    public void Add(StorageGrant grant, DateTimeOffset now)
    {
        _grants.RemoveAll(old => old.Until <= now);
        _grants.Add(grant);
    }

    /// <summary>Adjusts an author's storage usage by a number of bytes, which may be negative.</summary>
    public void Add(string author, long bytes)
    {
        _all += bytes;
        _bytes[author] = _bytes.GetValueOrDefault(author) + bytes;
    }

    /// <summary>
    /// Checks records against the quotas. Returns the refusal, or null if the records fit. This peer's own records are exempt, because they are already on its
    /// disk.
    /// </summary>
    /// <param name="records">The records to store.</param>
    /// <param name="isHolder">Returns whether an author hosts replicas itself.</param>
    /// <param name="now">The current time.</param>
    public Refusal? Refuse(IEnumerable<MemoryRecord> records, Func<string, bool> isHolder, DateTimeOffset now) =>
        records
            .Where(record => record.Scope.Author != self)
            .GroupBy(record => record.Scope.Author)
            .Select(ofAuthor =>
                Refuse(ofAuthor.Key, ofAuthor.Sum(record => (long)record.Envelope.Bytes.Length), ofAuthor.Any(record => record is ItemRecord), isHolder, now)
            )
            .FirstOrDefault(refusal => refusal is not null);

    private Refusal? Refuse(string author, long more, bool hasNotes, Func<string, bool> isHolder, DateTimeOffset now)
    {
        var paid = _grants.Where(grant => now < grant.Until).ToLookup(grant => grant.Author, grant => grant.Bytes, StringComparer.Ordinal);
        var room = options.FreeBytesPerAuthor + paid[author].Sum();
        var reserve = hasNotes ? 0 : (room / Reserve) + MegaByte;
        var held = _bytes.GetValueOrDefault(author);
        if (held + more > room + reserve)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"Storage quota exceeded on peer {self}: you use {held / MegaByte} MB of {room / MegaByte} MB. "
                    + $"Forget notes that you no longer need, or buy more quota if the peer sells \"memory-storage\"."
            );
        }

        if (_all + more > options.MaxBytes + reserve)
        {
            return new Refusal(ErrorCodes.TooLarge, $"Peer {self} has reached its total storage quota, with {_all / MegaByte} MB of notes stored.");
        }

        // Check total usage first, so that authors are not classified while there is ample capacity.
        var ofStrangers = (options.MaxBytes / StrangersShare) + reserve;
        return _all + more > ofStrangers && IsStranger(author) && _bytes.Where(held => IsStranger(held.Key)).Sum(held => held.Value) + more > ofStrangers
            ? new Refusal(
                ErrorCodes.TooLarge,
                $"Peer {self} reserves its remaining storage quota for peers that host replicas or have bought quota. "
                    + $"Host replicas, or buy quota if the peer sells \"memory-storage\"."
            )
            : null;

        bool IsStranger(string peer) => peer != self && !paid.Contains(peer) && !isHolder(peer);
    }
}
