using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks the storage that each author's records use on this peer, and enforces the quotas. All strangers share one small quota, unless they have bought
/// storage. This type is thread-safe and does no I/O.
/// </summary>
/// <param name="self">The id of this peer.</param>
/// <param name="options">The memory options that define the quotas.</param>
/// <param name="directory">The directory that decides which authors are strangers.</param>
internal sealed class StorageQuota(string self, MemoryOptions options, IPeerDirectory directory)
{
    private const long Megabyte = 1_048_576;
    private const long DecimalMegabyte = 1_000_000;

    // Forget and replacement records are small and must be accepted even when no further note is, so they get extra headroom.
    private const int ReserveDivisor = 16;

    // The write-ahead log, its index and the empty tables.
    private const long FileOverheadBytes = NoteStore.MaxIdleLogBytes + (64 * 1024);

    private readonly Lock _gate = new();
    private readonly List<StorageGrant> _grants = [];
    private readonly Dictionary<string, StorageUsage> _usageByAuthor = new(StringComparer.Ordinal);
    private readonly HashSet<string> _strangers = new(StringComparer.Ordinal);
    private StorageUsage _total;
    private StorageUsage _strangerUsage;
    private long? _directoryVersion;

    private long MaxStrangerBytes => options.MaxStrangerBytes ?? StrangerLimits.MaxNoteBytes;

    /// <summary>Grants an author additional storage.</summary>
    public void Add(StorageGrant grant)
    {
        lock (_gate)
        {
            _grants.Add(grant);
            _directoryVersion = null;
        }
    }

    /// <summary>Adjusts an author's usage without checking the quotas. The change may be negative.</summary>
    public void Add(string author, StorageUsage change)
    {
        lock (_gate)
        {
            if (!_usageByAuthor.TryGetValue(author, out var usage) && IsStranger(author))
            {
                _strangers.Add(author);
            }

            _usageByAuthor[author] = usage + change;
            _total += change;
            if (_strangers.Contains(author))
            {
                _strangerUsage += change;
            }

            if (usage + change == default)
            {
                _usageByAuthor.Remove(author);
                _strangers.Remove(author);
            }
        }
    }

    /// <summary>Adds to an author's usage if it fits the quotas, or returns a refusal. This peer's own records are exempt.</summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="change">The additional usage.</param>
    /// <param name="areNotes">Whether the records are notes, and not deletions or replacements.</param>
    /// <param name="now">The current time.</param>
    public Refusal? Reserve(string author, StorageUsage change, bool areNotes, DateTimeOffset now)
    {
        lock (_gate)
        {
            Reclassify(now);
            var refusal = author == self ? null : Check(author, change, areNotes);
            if (refusal is null)
            {
                Add(author, change);
            }

            return refusal;
        }
    }

    private Refusal? Check(string author, StorageUsage change, bool areNotes)
    {
        var quota = options.FreeBytesPerAuthor + _grants.Where(grant => grant.Author == author).Sum(grant => grant.Bytes);
        var reserve = areNotes ? 0 : (quota / ReserveDivisor) + Megabyte;
        var used = _usageByAuthor.GetValueOrDefault(author).Bytes;
        if (used + change.Bytes > quota + reserve)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"Storage quota exceeded on peer {self}: you use {used / Megabyte} MB of {quota / Megabyte} MB. "
                    + $"Forget notes that you no longer need, or buy more quota if that peer offers the \"memory-storage\" tool."
            );
        }

        if (IsStranger(author))
        {
            return CheckStrangerQuota(change.DiskBytes, areNotes);
        }

        var stored = (_total - _strangerUsage).Bytes;
        return stored + change.Bytes > options.MaxBytes + reserve
            ? new Refusal(ErrorCodes.TooLarge, $"Peer {self} has reached its total storage quota, with {stored / Megabyte} MB of notes stored.")
            : null;
    }

    private Refusal? CheckStrangerQuota(long diskBytes, bool areNotes)
    {
        var reserve = areNotes ? MaxStrangerBytes / ReserveDivisor : 0;
        if (FileOverheadBytes + _strangerUsage.DiskBytes + diskBytes <= MaxStrangerBytes - reserve)
        {
            return null;
        }

        return new Refusal(
            ErrorCodes.TooLarge,
            $"Peer {self} has reached its quota of {MaxStrangerBytes / DecimalMegabyte} MB for the notes of all strangers. "
                + $"Join a circle with circle.join, or buy quota if that peer offers the \"memory-storage\" tool."
        );
    }

    private bool IsStranger(string author) => !directory.IsTrusted(author) && !_grants.Exists(grant => grant.Author == author);

    // An author becomes or stops being a stranger when the directory changes, or when a grant begins or ends.
    private void Reclassify(DateTimeOffset now)
    {
        var expiredGrants = _grants.RemoveAll(grant => grant.Until <= now);
        if (expiredGrants > 0 || _directoryVersion != directory.Version)
        {
            _directoryVersion = directory.Version;
            _strangers.Clear();
            _strangers.UnionWith(_usageByAuthor.Keys.Where(IsStranger));
            _strangerUsage = _strangers.Aggregate(default(StorageUsage), (sum, author) => sum + _usageByAuthor[author]);
        }
    }
}
