using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// Range-based set reconciliation, with the algorithm and the terms of Negentropy (NIP-77). The caller and the callee exchange fingerprints of ranges. Each
/// skips a range whose fingerprint matches, and splits any other, until the callee lists a small range's IDs. The caller thus finds the records that it lacks.
/// Neither side has any state, so a set may change between two messages. This type does no I/O.
/// </summary>
internal static class SetReconciliation
{
    /// <summary>The maximum number of ranges in a message.</summary>
    public const int MaxRanges = 32_768;

    private const int Buckets = 16;

    // A smaller range is listed instead of split.
    private const int MinSplitItems = 2 * Buckets;

    /// <summary>Returns the caller's first message: the fingerprint of its whole set. A callee with an equal set responds with no ranges.</summary>
    public static SetRanges Initiate(ItemSet set) => Initiate(set, ByteString.Empty);

    /// <summary>Returns a first message that compares only the items below a bound.</summary>
    public static SetRanges Initiate(ItemSet set, ByteString upperBound) =>
        new()
        {
            Ranges =
            {
                new SetRange { UpperBound = upperBound, Fingerprint = set.GetFingerprint(0, set.CountBelow(upperBound)) },
            },
        };

    /// <summary>
    /// Returns the number of items by which the middle of the caller's set is later than the middle of the callee's. It is large if the callee lacks many
    /// recent records.
    /// </summary>
    /// <param name="set">The caller's items.</param>
    /// <param name="response">The valid response to the fingerprint of the whole set.</param>
    public static int GetLead(ItemSet set, SetRanges response) =>
        response.Ranges.Count == Buckets ? (set.Count / 2) - set.CountBelow(response.Ranges[(Buckets / 2) - 1].UpperBound) : 0;

    /// <summary>Returns the callee's response to a valid message.</summary>
    /// <param name="set">The callee's items.</param>
    /// <param name="request">The caller's message.</param>
    /// <param name="maxBytes">The approximate size limit of the response. One fingerprint covers the ranges that do not fit.</param>
    public static SetRanges Respond(ItemSet set, SetRanges request, int maxBytes) => Reconcile(new Output(set, maxBytes, ListsIds: true), request);

    /// <summary>Returns the caller's next message, which has no ranges if the reconciliation is complete.</summary>
    /// <param name="set">The caller's items.</param>
    /// <param name="response">The callee's valid response.</param>
    /// <param name="maxBytes">The approximate size limit of the message.</param>
    public static SetRanges Continue(ItemSet set, SetRanges response, int maxBytes) => Reconcile(new Output(set, maxBytes, ListsIds: false), response);

    /// <summary>Returns the IDs that a valid response lists, and that the caller's set lacks.</summary>
    public static IEnumerable<ByteString> FindMissing(ItemSet set, SetRanges response) =>
        from located in Locate(set, response)
        where located.Range.HasIdList
        from id in SplitIds(located.Range.IdList).Except(SplitIds(set.GetIdList(located.Start, located.End)))
        select id;

    /// <summary>Returns whether a message from another peer is well-formed. The work for a valid message is at most linear in the set's size.</summary>
    public static bool IsValid(SetRanges message) =>
        message.Ranges.Count <= MaxRanges
        && message.Ranges.All(range => range.UpperBound.Length <= SetItem.Bytes && range.IdList.Length % SetItem.IdBytes == 0)
        && message.Ranges.Zip(message.Ranges.Skip(1)).All(pair => IsBelow(pair.First.UpperBound, pair.Second.UpperBound));

    private static SetRanges Reconcile(Output output, SetRanges message)
    {
        foreach (var (range, start, end) in Locate(output.Set, message))
        {
            if (output.IsFull)
            {
                output.AddRemainder();
                break;
            }

            if (range.HasFingerprint && range.Fingerprint != output.Set.GetFingerprint(start, end))
            {
                output.AddSplit(start, end, range.UpperBound);
            }
            else if (range.HasIdList && output.ListsIds)
            {
                output.AddIdList(start, end, range.UpperBound);
            }
            else
            {
                output.Skip(range.UpperBound);
            }
        }

        return output.Message;
    }

    private static IEnumerable<(SetRange Range, int Start, int End)> Locate(ItemSet set, SetRanges message)
    {
        var start = 0;
        foreach (var range in message.Ranges)
        {
            var end = set.CountBelow(range.UpperBound);
            yield return (range, start, end);
            start = end;
        }
    }

    private static IEnumerable<ByteString> SplitIds(ByteString list) =>
        Enumerable
            .Range(0, list.Length / SetItem.IdBytes)
            .Select(i => UnsafeByteOperations.UnsafeWrap(list.Memory.Slice(i * SetItem.IdBytes, SetItem.IdBytes)));

    private static bool IsBelow(ByteString lower, ByteString upper) =>
        !lower.IsEmpty && (upper.IsEmpty || SetItem.FromPrefix(lower.Span).CompareTo(SetItem.FromPrefix(upper.Span)) < 0);

    /// <summary>Builds a message. Only the callee lists its IDs, because only the caller fetches records.</summary>
    private sealed record Output(ItemSet Set, int MaxBytes, bool ListsIds)
    {
        private ByteString? _skippedTo;
        private int _bytes;

        public SetRanges Message { get; } = new();

        public bool IsFull => _bytes >= MaxBytes;

        public void Skip(ByteString upperBound) => _skippedTo = upperBound;

        public void AddSplit(int start, int end, ByteString upperBound)
        {
            if (end - start < MinSplitItems)
            {
                AddIdList(start, end, upperBound);
                return;
            }

            for (var remaining = Buckets; remaining > 0; remaining--)
            {
                var next = start + ((end - start) / remaining);
                Add(new() { UpperBound = next == end ? upperBound : Set.GetBoundBefore(next), Fingerprint = Set.GetFingerprint(start, next) });
                start = next;
            }
        }

        public void AddIdList(int start, int end, ByteString upperBound)
        {
            var fitting = Math.Min(end, start + ((MaxBytes - _bytes) / SetItem.IdBytes) + 1);
            if (!ListsIds || fitting == end)
            {
                Add(new() { UpperBound = upperBound, IdList = ListsIds ? Set.GetIdList(start, end) : ByteString.Empty });
                return;
            }

            Add(new() { UpperBound = Set.GetBoundBefore(fitting), IdList = Set.GetIdList(start, fitting) });
            Add(new() { UpperBound = upperBound, Fingerprint = Set.GetFingerprint(fitting, end) });
        }

        public void AddRemainder() => Add(new() { Fingerprint = Set.GetFingerprint(Set.CountBelow(Message.Ranges[^1].UpperBound), Set.Count) });

        private void Add(SetRange range)
        {
            if (_skippedTo is not null)
            {
                Message.Ranges.Add(new SetRange { UpperBound = _skippedTo });
                _skippedTo = null;
            }

            Message.Ranges.Add(range);
            _bytes += range.CalculateSize();
        }
    }
}
