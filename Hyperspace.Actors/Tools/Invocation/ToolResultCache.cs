using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Caches the outcomes of served calls by caller and request id, so that a caller can retry after a broken connection. The cache has three partitions: small
/// outcomes, large outcomes of paid calls, and large outcomes of free calls. Each partition is bounded by count and size. A full partition evicts its own
/// oldest entry and never affects the other partitions. This type is thread-safe.
/// </summary>
/// <param name="paid">The outcomes of paid calls in the payments journal, or null to use memory only.</param>
/// <param name="capacity">The maximum number of outcomes in each partition.</param>
/// <param name="maxBytes">The maximum total size of small outcomes, in bytes.</param>
/// <param name="maxLargeBytes">The maximum total size of large paid outcomes, in bytes. Large free outcomes get half as much.</param>
internal sealed class ToolResultCache(
    PaidOutcomes? paid = null,
    int capacity = 4096,
    long maxBytes = OutcomeLimits.MaxTotalBytes,
    long maxLargeBytes = OutcomeLimits.MaxTotalLargeBytes
)
{
    /// <summary>The size, in bytes, above which a tool result counts as large.</summary>
    public const int LargeThresholdBytes = OutcomeLimits.LargeThresholdBytes;

    private readonly Lock _gate = new();
    private readonly Partition _small = new(capacity, maxBytes);
    private readonly Partition _largePaid = new(capacity, maxLargeBytes);
    private readonly Partition _largeFree = new(capacity, maxLargeBytes / 2);

    private sealed record Entry(string Fingerprint, ToolOutcome Outcome, int Bytes);

    /// <summary>
    /// Computes a call's fingerprint, which is the hash of its tool and parameters. A call that reuses a request id with a different fingerprint is rejected as
    /// a conflict.
    /// </summary>
    public static string ComputeFingerprint(string tool, string parameters)
    {
        using var call = new PooledBuffer();
        Encoding.UTF8.GetBytes($"{tool}\n", call);
        Encoding.UTF8.GetBytes(parameters, call);
        return Convert.ToHexStringLower(SHA256.HashData(call.Written.Span));
    }

    /// <summary>Converts an outcome to the form that the payments journal stores.</summary>
    public static PaidOutcome ToPaidOutcome(CallKey call, string fingerprint, ToolOutcome outcome) =>
        new(call.Caller, call.RequestId, new StoredOutcome { Fingerprint = fingerprint, Outcome = outcome }.ToByteArray());

    /// <summary>
    /// Looks up an outcome in the cache, as <see cref="Find"/> does. If the outcome is not cached, for example after a restart, looks in the payments journal.
    /// This method may query the database, so use it only for calls that were already paid.
    /// </summary>
    public async Task<(ToolOutcome? Outcome, bool IsConflict)> FindPaidAsync(CallKey call, string fingerprint)
    {
        var found = Find(call, fingerprint);
        if (found is not { Outcome: null, IsConflict: false } || paid is null)
        {
            return found;
        }

        var bytes = await paid.FindAsync(call.Caller, call.RequestId).ConfigureAwait(false);
        if (bytes is null)
        {
            return found;
        }

        var stored = StoredOutcome.Parser.ParseFrom(bytes);
        Add(call, stored.Fingerprint, stored.Outcome, isPaid: true);
        return Find(call, fingerprint);
    }

    /// <summary>Returns a call's cached outcome, if any. Also returns whether a different call already used the same request id.</summary>
    /// <remarks>A fingerprint can end with a payment channel. An outcome that was stored without a channel matches every channel.</remarks>
    public (ToolOutcome? Outcome, bool IsConflict) Find(CallKey call, string fingerprint)
    {
        lock (_gate)
        {
            if ((_small.Find(call) ?? _largePaid.Find(call) ?? _largeFree.Find(call)) is not { } entry)
            {
                return (null, false);
            }

            if (fingerprint.StartsWith(entry.Fingerprint, StringComparison.Ordinal))
            {
                return (entry.Outcome, false);
            }

            return (null, true);
        }
    }

    /// <summary>Adds an outcome to the cache.</summary>
    public void Add(CallKey call, string fingerprint, ToolOutcome outcome, bool isPaid)
    {
        var entry = new Entry(fingerprint, outcome, outcome.CalculateSize());
        lock (_gate)
        {
            var large = isPaid ? _largePaid : _largeFree;
            var partition = entry.Bytes <= LargeThresholdBytes ? _small : large;
            partition.Add(call, entry);
        }
    }

    /// <summary>Deletes the outcomes with any of the tags, from memory and from the payments journal.</summary>
    public Task EraseAsync(IReadOnlyList<ByteString> tags)
    {
        lock (_gate)
        {
            Array.ForEach([_small, _largePaid, _largeFree], partition => partition.Erase([.. tags]));
        }

        return paid?.DeleteAsync([.. tags.SelectMany(tag => tag)], beforeMs: 0) ?? Task.CompletedTask;
    }

    /// <summary>Deletes the outcomes from before a Unix time in milliseconds, which no later sale has evicted from the payments journal.</summary>
    public Task ExpireAsync(long beforeMs) => paid?.DeleteAsync([], beforeMs) ?? Task.CompletedTask;

    private sealed class Partition(int capacity, long maxBytes)
    {
        private readonly Dictionary<CallKey, Entry> _entries = [];
        private Queue<CallKey> _order = new();
        private long _bytes;

        public Entry? Find(CallKey key) => _entries.GetValueOrDefault(key);

        public void Erase(HashSet<ByteString> tags)
        {
            foreach (var (key, entry) in _entries.Where(known => tags.Contains(known.Value.Outcome.Tag)).ToList())
            {
                _entries.Remove(key);
                _bytes -= entry.Bytes;
            }

            _order = new(_order.Where(_entries.ContainsKey));
        }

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
