using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>How much a holder has of each author, and has room for. For one thread at a time; no I/O.</summary>
/// <param name="self">The holder.</param>
/// <param name="options">Its bounds.</param>
internal sealed class StorageQuota(string self, MemoryOptions options)
{
    private const long MegaByte = 1_048_576;

    // What forgets and replaces notes needs little, and a full holder must take it.
    private const int Reserve = 16;

    // Identities cost nothing: without this, some dozens of made-up authors would fill a holder.
    private const int StrangersShare = 2;

    private readonly List<StorageGrant> _grants = [];
    private readonly Dictionary<string, long> _bytes = new(StringComparer.Ordinal);
    private long _all;

    /// <summary>An author has more room. What is over is forgotten.</summary>
    public void Add(StorageGrant grant, DateTimeOffset now)
    {
        _grants.RemoveAll(old => old.Until <= now);
        _grants.Add(grant);
    }

    /// <summary>There are so many bytes more of an author.</summary>
    public void Add(string author, long bytes)
    {
        _all += bytes;
        _bytes[author] = _bytes.GetValueOrDefault(author) + bytes;
    }

    /// <summary>Why records cannot be taken; null: they can. The holder's own notes always can, since they are on its disk anyway.</summary>
    /// <param name="records">The records.</param>
    /// <param name="isHolder">Which authors hold vnodes themselves.</param>
    /// <param name="now">The time.</param>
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
                $"Peer {self} holds {held / MegaByte} MB of yours, and has room for {room / MegaByte}. "
                    + "Forget notes that are not needed, or buy room from it if it sells \"memory-storage\"."
            );
        }

        if (_all + more > options.MaxBytes + reserve)
        {
            return new Refusal(ErrorCodes.TooLarge, $"Peer {self} holds {_all / MegaByte} MB of notes and has no room for more.");
        }

        // Nobody is looked up while there is room for all.
        var ofStrangers = (options.MaxBytes / StrangersShare) + reserve;
        return _all + more > ofStrangers && IsStranger(author) && _bytes.Where(held => IsStranger(held.Key)).Sum(held => held.Value) + more > ofStrangers
            ? new Refusal(
                ErrorCodes.TooLarge,
                $"Peer {self} keeps the rest of its room for peers that hold notes of others, too, or that buy room from it if it sells \"memory-storage\"."
            )
            : null;

        bool IsStranger(string peer) => peer != self && !paid.Contains(peer) && !isHolder(peer);
    }
}
