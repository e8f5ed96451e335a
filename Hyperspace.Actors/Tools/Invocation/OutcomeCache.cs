using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation.Wire;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Outcomes of calls that were served, by caller and request id, so that a caller whose stream broke gets the same one
/// again. Large ones have places of their own, paid and free ones, so that they push out no small ones and nobody pushes out what others
/// paid for. Bounded by count and bytes, oldest first out; safe for concurrent use.
/// </summary>
/// <param name="paid">What paid calls gave, in the payments journal; null: in none.</param>
/// <param name="capacity">Most outcomes in each place.</param>
/// <param name="maxBytes">Most bytes of those that are not large.</param>
/// <param name="maxLargeBytes">Most bytes of large ones.</param>
internal sealed class OutcomeCache(
    PaidOutcomes? paid = null,
    int capacity = 4096,
    long maxBytes = OutcomeLimits.TotalBytes,
    long maxLargeBytes = OutcomeLimits.TotalLargeBytes
)
{
    /// <summary>Outcomes of more bytes are large.</summary>
    public const int Large = OutcomeLimits.LargeBytes;

    private readonly Lock _gate = new();
    private readonly BoundedOutcomes _small = new(capacity, maxBytes);
    private readonly BoundedOutcomes _large = new(capacity, maxLargeBytes);
    private readonly BoundedOutcomes _largeAndFree = new(capacity, maxLargeBytes / 2);

    private sealed record Entry(string Fingerprint, ToolOutcome Outcome, int Bytes);

    /// <summary>What identifies a call's content: the same request id with another is a conflict.</summary>
    public static string FingerprintOf(string tool, string parameters) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{tool}\n{parameters}")));

    /// <summary>An outcome for the payments journal.</summary>
    public static PaidOutcome ToKeep(CallKey call, string fingerprint, ToolOutcome outcome) =>
        new(call.Caller, call.RequestId, new KeptOutcome { Fingerprint = fingerprint, Outcome = outcome }.ToByteArray());

    /// <summary>
    /// As <see cref="Find"/>, and looks into the payments journal for what is not in memory, as after a restart. For calls that were paid before: it is
    /// a query.
    /// </summary>
    public async Task<(ToolOutcome? Outcome, bool IsConflict)> FindPaidAsync(CallKey call, string fingerprint)
    {
        var found = Find(call, fingerprint);
        if (
            found is { Outcome: null, IsConflict: false }
            && paid is not null
            && await paid.FindAsync(call.Caller, call.RequestId).ConfigureAwait(false) is { } bytes
        )
        {
            var kept = KeptOutcome.Parser.ParseFrom(bytes);
            Keep(call, kept.Fingerprint, kept.Outcome, isPaid: true);
            return Find(call, fingerprint);
        }

        return found;
    }

    /// <summary>The kept outcome, and whether the request id was used for something else.</summary>
    public (ToolOutcome? Outcome, bool IsConflict) Find(CallKey call, string fingerprint)
    {
        lock (_gate)
        {
            return (_small.Find(call) ?? _large.Find(call) ?? _largeAndFree.Find(call)) is { } entry
                ? entry.Fingerprint == fingerprint
                    ? (entry.Outcome, false)
                    : (null, true)
                : (null, false);
        }
    }

    /// <summary>Keeps an outcome.</summary>
    public void Keep(CallKey call, string fingerprint, ToolOutcome outcome, bool isPaid)
    {
        var entry = new Entry(fingerprint, outcome, outcome.CalculateSize());
        lock (_gate)
        {
            var place =
                entry.Bytes <= Large ? _small
                : isPaid ? _large
                : _largeAndFree;
            place.Add(call, entry);
        }
    }

    private sealed class BoundedOutcomes(int capacity, long maxBytes)
    {
        private readonly Dictionary<CallKey, Entry> _entries = [];
        private readonly Queue<CallKey> _order = new();
        private long _bytes;

        public Entry? Find(CallKey key) => _entries.GetValueOrDefault(key);

        public void Add(CallKey key, Entry entry)
        {
            if (!_entries.TryAdd(key, entry))
            {
                return;
            }

            _order.Enqueue(key);
            _bytes += entry.Bytes;
            while (_order.Count > capacity || _bytes > maxBytes)
            {
                _entries.Remove(_order.Dequeue(), out var oldest);
                _bytes -= oldest!.Bytes;
            }
        }
    }
}
