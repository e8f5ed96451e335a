using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks how much storage each author's notes use on this peer, and enforces the per-author and total quotas. This type is not thread-safe and does no I/O.
/// </summary>
/// <param name="self">The id of this peer.</param>
/// <param name="options">The memory options that define the quotas.</param>
internal sealed class StorageQuota(string self, MemoryOptions options)
{
    private const long Megabyte = 1_048_576;

    // Forget and replacement records are small and must be accepted even when the quota is full, so they get extra headroom.
    private const int ReserveDivisor = 16;

    // Identities are free to create. Without this limit, a few dozen fake authors could fill a replica peer.
    private const int StrangerQuotaDivisor = 2;

    private readonly List<StorageGrant> _grants = [];
    private readonly Dictionary<string, long> _bytesByAuthor = new(StringComparer.Ordinal);
    private long _totalBytes;

    /// <summary>Grants an author additional storage, and removes expired grants.</summary>
    public void Add(StorageGrant grant, DateTimeOffset now)
    {
        _grants.RemoveAll(old => old.Until <= now);
        _grants.Add(grant);
    }

    /// <summary>Adjusts an author's storage usage by a number of bytes, which may be negative.</summary>
    public void Add(string author, long bytes)
    {
        _totalBytes += bytes;
        _bytesByAuthor[author] = _bytesByAuthor.GetValueOrDefault(author) + bytes;
    }

    /// <summary>
    /// Checks whether records fit within their authors' storage quotas. Returns a refusal, or null if they fit. This peer's own records are exempt, because
    /// they are already on its disk.
    /// </summary>
    /// <param name="records">The records to store.</param>
    /// <param name="isReplicaPeer">Returns whether an author hosts replicas itself.</param>
    /// <param name="now">The current time.</param>
    public Refusal? CheckQuota(IEnumerable<MemoryRecord> records, Func<string, bool> isReplicaPeer, DateTimeOffset now) =>
        records
            .Where(record => record.Scope.Author != self)
            .GroupBy(record => record.Scope.Author)
            .Select(authorRecords =>
                CheckQuota(
                    authorRecords.Key,
                    authorRecords.Sum(record => (long)record.Envelope.Bytes.Length),
                    authorRecords.Any(record => record is ItemRecord),
                    isReplicaPeer,
                    now
                )
            )
            .FirstOrDefault(refusal => refusal is not null);

    private Refusal? CheckQuota(string author, long additionalBytes, bool hasNotes, Func<string, bool> isReplicaPeer, DateTimeOffset now)
    {
        var paid = _grants.Where(grant => now < grant.Until).ToLookup(grant => grant.Author, grant => grant.Bytes, StringComparer.Ordinal);
        var quota = options.FreeBytesPerAuthor + paid[author].Sum();
        var reserve = hasNotes ? 0 : (quota / ReserveDivisor) + Megabyte;
        var used = _bytesByAuthor.GetValueOrDefault(author);
        if (used + additionalBytes > quota + reserve)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"Storage quota exceeded on peer {self}: you use {used / Megabyte} MB of {quota / Megabyte} MB. "
                    + $"Forget notes that you no longer need, or buy more quota if that peer offers the \"memory-storage\" tool."
            );
        }

        if (_totalBytes + additionalBytes > options.MaxBytes + reserve)
        {
            return new Refusal(ErrorCodes.TooLarge, $"Peer {self} has reached its total storage quota, with {_totalBytes / Megabyte} MB of notes stored.");
        }

        // Check total usage first, so that authors are not classified while there is ample capacity.
        var strangerQuota = (options.MaxBytes / StrangerQuotaDivisor) + reserve;
        return
            _totalBytes + additionalBytes > strangerQuota
            && IsStranger(author)
            && _bytesByAuthor.Where(used => IsStranger(used.Key)).Sum(used => used.Value) + additionalBytes > strangerQuota
            ? new Refusal(
                ErrorCodes.TooLarge,
                $"Peer {self} reserves its remaining storage for peers that host replicas of other peers' notes or have bought quota. "
                    + $"Host replicas yourself, or buy quota if the \"memory-storage\" tool is offered."
            )
            : null;

        bool IsStranger(string peer) => peer != self && !paid.Contains(peer) && !isReplicaPeer(peer);
    }
}
