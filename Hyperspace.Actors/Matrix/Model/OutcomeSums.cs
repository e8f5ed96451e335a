using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// The number of successes and failures that one author observed for one capability. They are counted separately for each word (term) in the search queries.
/// The type is immutable and uses only integers, so the same outcomes in the same order always produce the same sums.
/// </summary>
internal sealed class OutcomeSums
{
    /// <summary>
    /// The maximum number of distinct query words that are counted. Once this limit is reached, new outcomes update only the words that already have counts.
    /// </summary>
    public const int MaxTerms = 1024;

    /// <summary>The maximum outcome count that is accepted.</summary>
    public const ulong MaxOutcomes = 1 << 30;

    /// <summary>The sums with no outcomes.</summary>
    public static readonly OutcomeSums Empty = new(0, 0, [], [], []);

    // The per-capability overhead beyond its terms: the name and the entries in trees and tables.
    private const int FixedOverhead = 32;

    private readonly uint[] _terms;
    private readonly uint[] _good;
    private readonly uint[] _bad;

    private OutcomeSums(ulong outcomes, ulong good, uint[] terms, uint[] goodCounts, uint[] badCounts)
    {
        Outcomes = outcomes;
        Good = good;
        _terms = terms;
        _good = goodCounts;
        _bad = badCounts;
    }

    /// <summary>The total number of outcomes.</summary>
    public ulong Outcomes { get; }

    /// <summary>The number of successful outcomes.</summary>
    public ulong Good { get; }

    /// <summary>The number of times that an outcome was reversed. It orders the versions that have the same number of outcomes.</summary>
    public ulong Corrections { get; private init; }

    /// <summary>
    /// The approximate memory usage. It is measured in units of the space that one query word's success and failure counts take. The value is 0 if there are no
    /// outcomes.
    /// </summary>
    public int Size => Outcomes == 0 ? 0 : FixedOverhead + _terms.Length;

    /// <summary>The term hashes, in ascending order.</summary>
    public ReadOnlySpan<uint> Terms => _terms;

    /// <summary>For each query word, the number of times that the capability succeeded for a query that contained the word.</summary>
    public ReadOnlySpan<uint> GoodCounts => _good;

    /// <summary>For each query word, the number of times that the capability failed for a query that contained the word.</summary>
    public ReadOnlySpan<uint> BadCounts => _bad;

    /// <summary>Returns the sums with one outcome added.</summary>
    /// <param name="terms">The query's distinct terms, in ascending order.</param>
    /// <param name="good">Whether the outcome was a success.</param>
    public OutcomeSums With(ReadOnlySpan<uint> terms, bool good)
    {
        if (Outcomes >= MaxOutcomes)
        {
            return this;
        }

        var freeTermSlots = MaxTerms - _terms.Length;
        var merged = new List<uint>(_terms.Length + terms.Length);
        var goods = new List<uint>(merged.Capacity);
        var bads = new List<uint>(merged.Capacity);
        var counts = good ? goods : bads;

        // Merges the two sorted lists: i indexes the known terms, and j the outcome's terms.
        var i = 0;
        var j = 0;
        while (i < _terms.Length || j < terms.Length)
        {
            var known = i < _terms.Length && (j == terms.Length || _terms[i] <= terms[j]);
            var hit = j < terms.Length && (i == _terms.Length || terms[j] <= _terms[i]);
            if (known)
            {
                merged.Add(_terms[i]);
                goods.Add(_good[i]);
                bads.Add(_bad[i]);
                i++;
            }
            else if (freeTermSlots > 0)
            {
                merged.Add(terms[j]);
                goods.Add(0);
                bads.Add(0);
                freeTermSlots--;
            }
            else
            {
                j++;
                continue;
            }

            if (hit)
            {
                counts[^1]++;
                j++;
            }
        }

        return new OutcomeSums(Outcomes + 1, Good + (good ? 1UL : 0), [.. merged], [.. goods], [.. bads]) { Corrections = Corrections };
    }

    /// <summary>Returns the sums with one outcome in place of its opposite. Without such an opposite, the outcome is added.</summary>
    public OutcomeSums Overturn(ReadOnlySpan<uint> terms, bool good)
    {
        var added = With(terms, good);
        var rest = added.Since(Empty.With(terms, !good));
        var hasOpposite = (good ? Outcomes - Good : Good) > 0;
        var isConsistent =
            Array.TrueForAll(rest._good, count => count <= rest.Good) && Array.TrueForAll(rest._bad, count => count <= rest.Outcomes - rest.Good);
        return hasOpposite && isConsistent ? new(rest.Outcomes, rest.Good, rest._terms, rest._good, rest._bad) { Corrections = Corrections + 1 } : added;
    }

    /// <summary>
    /// Returns the successes and failures that were added since an earlier version of these counts. Query words whose counts did not increase are omitted.
    /// </summary>
    public OutcomeSums Since(OutcomeSums before)
    {
        var terms = new List<uint>();
        var goods = new List<uint>();
        var bads = new List<uint>();
        for (var i = 0; i < _terms.Length; i++)
        {
            var at = Array.BinarySearch(before._terms, _terms[i]);
            var (good, bad) = at < 0 ? (0, 0) : (before._good[at], before._bad[at]);
            if (_good[i] > good || _bad[i] > bad)
            {
                terms.Add(_terms[i]);
                goods.Add(_good[i] - Math.Min(_good[i], good));
                bads.Add(_bad[i] - Math.Min(_bad[i], bad));
            }
        }

        return new OutcomeSums(Outcomes - Math.Min(Outcomes, before.Outcomes), Good - Math.Min(Good, before.Good), [.. terms], [.. goods], [.. bads]);
    }

    /// <summary>
    /// Compares two versions of one author's success and failure counts for a capability. Returns a positive value if this version supersedes the other, or 0
    /// if both are identical. The version with more outcomes wins, then the one with more corrections, then the one with fewer successes,
    /// then the one with greater bytes.
    /// </summary>
    public int CompareTo(OutcomeSums other)
    {
        if (ReferenceEquals(this, other))
        {
            return 0;
        }

        if ((Outcomes, Corrections, Good) != (other.Outcomes, other.Corrections, other.Good))
        {
            return (Outcomes, Corrections, other.Good).CompareTo((other.Outcomes, other.Corrections, Good));
        }

        return ToWire("").ToByteArray().AsSpan().SequenceCompareTo(other.ToWire("").ToByteArray());
    }

    /// <summary>Converts the success and failure counts to the message that is published and stored.</summary>
    public MatrixSums ToWire(string capability) =>
        new()
        {
            Capability = capability,
            Outcomes = Outcomes,
            Good = Good,
            Corrections = Corrections,
            Terms = { _terms },
            GoodCounts = { _good },
            BadCounts = { _bad },
        };

    /// <summary>Parses success and failure counts from an untrusted source. Returns null if they are inconsistent or exceed a limit.</summary>
    public static OutcomeSums? FromWire(MatrixSums wire)
    {
        if (wire.Outcomes is 0 or > MaxOutcomes || wire.Good > wire.Outcomes)
        {
            return null;
        }

        if (wire.Terms.Count > MaxTerms || wire.GoodCounts.Count != wire.Terms.Count || wire.BadCounts.Count != wire.Terms.Count)
        {
            return null;
        }

        for (var i = 0; i < wire.Terms.Count; i++)
        {
            if (!IsValidTerm(wire, i))
            {
                return null;
            }
        }

        return new OutcomeSums(wire.Outcomes, wire.Good, [.. wire.Terms], [.. wire.GoodCounts], [.. wire.BadCounts]) { Corrections = wire.Corrections };
    }

    private static bool IsValidTerm(MatrixSums wire, int index)
    {
        ulong good = wire.GoodCounts[index];
        ulong bad = wire.BadCounts[index];
        var isAscending = index == 0 || wire.Terms[index] > wire.Terms[index - 1];
        var isWithinTotals = good <= wire.Good && bad <= wire.Outcomes - wire.Good;
        return isAscending && isWithinTotals && good + bad > 0;
    }
}
