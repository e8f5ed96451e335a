using System.Numerics.Tensors;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// A summary of the successes and failures that one peer has published. It records whether each capability mostly succeeded or mostly failed for each search
/// term. Each combination of capability and term is identified by a hash, called its key.
/// </summary>
/// <param name="PeerId">The author's peer id.</param>
/// <param name="Signs">The keys with the author's opinion of each, 1 or −1, sorted by key.</param>
internal sealed record AuthorOpinions(string PeerId, IReadOnlyList<(ulong Key, int Sign)> Signs)
{
    private const int MaxKeys = 4096;
    private const int MinKeys = 256;
    private const int MaxTotalKeys = 262_144;

    /// <summary>
    /// Takes a sample of an author's opinions. An opinion states whether a capability mostly succeeded or failed for one search term. The sample has at most
    /// 4,096 opinions, or fewer when there are many authors. Opinions are picked in the same order for every author, so that the samples overlap and can be
    /// compared.
    /// </summary>
    /// <param name="peerId">The author's peer id.</param>
    /// <param name="opinions">
    /// The balance of outcomes for each key (a hash of a capability and a term): positive if most outcomes were good, negative if most were bad, and zero for a
    /// tie. Keys must be distinct.
    /// </param>
    /// <param name="authors">The number of authors that will be compared.</param>
    public static AuthorOpinions Create(string peerId, IEnumerable<KeyValuePair<ulong, int>> opinions, int authors)
    {
        var sampleSize = Math.Clamp(MaxTotalKeys / Math.Max(1, authors), MinKeys, MaxKeys);
        var signs = opinions.Where(o => o.Value != 0).Select(o => (Key: Mix(o.Key), Sign: Math.Sign(o.Value))).OrderBy(o => o.Key);
        return new AuthorOpinions(peerId, [.. signs.Take(sampleSize)]);
    }

    /// <summary>Scrambles a key with the splitmix64 function, so that keys sort in a pseudo-random order. Distinct keys stay distinct.</summary>
    private static ulong Mix(ulong key)
    {
        var mixed = (key ^ (key >> 30)) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
        return mixed ^ (mixed >> 31);
    }
}

/// <summary>
/// Judges each peer that publishes outcomes (an author) by how well those outcomes agree with the other authors' outcomes. This comparison is used while the
/// local peer has observed few outcomes itself. Each author casts one weighted vote for or against every other author. Publishing more outcomes does not earn
/// more votes. A group of authors with nearly identical outcomes shares a single vote, unless authors outside the group agree with the group.
/// </summary>
internal static class AuthorConsensus
{
    /// <summary>
    /// The maximum number of authors that vote on the reliability of other authors. Those with the greatest vote weight are selected. Ties are broken at
    /// random, so an attacker cannot get selected by choosing a particular peer id.
    /// </summary>
    public const int MaxJurySize = 96;

    private const int SketchDimensions = 256;
    private const float DuplicateSimilarity = 0.95f;
    private const double FullVoteDeviations = 2;

    /// <summary>
    /// Computes, for each author, how many other authors agree with its published outcomes and how many disagree. Two authors are compared only on subjects for
    /// which both have published outcomes. Each comparison yields one author's vote on the other, from −1 (clear disagreement) to 1 (clear agreement). A vote
    /// counts only if the voter itself receives more agreement than disagreement. When reporting the counts, use <see cref="ReplaySources.Consensus"/> as the
    /// name of the reputation check.
    /// </summary>
    /// <param name="authors">The distinct authors, excluding this peer.</param>
    /// <param name="random">The random number generator that breaks ties when the jury is selected.</param>
    /// <param name="getWitnessWeight">
    /// A function that returns the weight of an author's vote, from 0 to 1 (<see cref="ITrust.GetWitnessWeight"/>), or null to give every vote full weight.
    /// </param>
    public static IReadOnlyList<Replay> Compute(IReadOnlyList<AuthorOpinions> authors, Random random, Func<string, double>? getWitnessWeight = null)
    {
        var signs = authors.Select(v => v.Signs).ToArray();
        var weights = authors.Select(v => getWitnessWeight?.Invoke(v.PeerId) ?? 1).ToArray();
        var jury = Enumerable.Range(0, authors.Count).ToArray();
        if (jury.Length > MaxJurySize)
        {
            random.Shuffle(jury);
            jury = [.. jury.OrderByDescending(j => weights[j]).Take(MaxJurySize)];
        }

        // Each row holds the jurors' votes on one author. No juror votes on itself.
        var votes = new double[authors.Count][];
        for (var author = 0; author < votes.Length; author++)
        {
            votes[author] = Array.ConvertAll(jury, juror => juror == author ? 0 : ComputeVote(signs[author], signs[juror]));
        }

        var shares = ComputeVoteShares(signs, jury, votes).Select((share, seat) => share * weights[jury[seat]]).ToArray();
        var trustedShares = shares.Select((share, seat) => HasSupport(jury[seat]) ? share : 0).ToArray();
        var tallies = votes.Select(row => TallyVotes(row, trustedShares));
        return [.. authors.Zip(tallies, (author, tally) => new Replay(author.PeerId, tally.For, tally.Against))];

        bool HasSupport(int juror)
        {
            var tally = TallyVotes(votes[juror], shares);
            return tally.For > tally.Against;
        }
    }

    /// <summary>
    /// Returns the fraction of a vote that each author gets when authors judge each other's reliability. The fraction is normally 1. Authors that published
    /// nearly identical outcomes share one vote equally, unless the remaining authors agree with those outcomes.
    /// </summary>
    private static double[] ComputeVoteShares(IReadOnlyList<(ulong Key, int Sign)>[] signs, int[] jury, double[][] votes)
    {
        var shares = Enumerable.Repeat(1.0, jury.Length).ToArray();
        var sketches = jury.Select(j => CreateSketch(signs[j])).ToArray();
        for (var i = 0; i < jury.Length; i++)
        {
            var same = Enumerable.Range(0, jury.Length).Where(j => TensorPrimitives.Dot<float>(sketches[i], sketches[j]) >= DuplicateSimilarity).ToHashSet();
            var outside = Enumerable.Range(0, jury.Length).Where(j => !same.Contains(j)).Select(j => votes[jury[i]][j]).ToList();

            // If there are no other authors to compare with, agreement is not evidence of collusion.
            shares[i] = same.Count > 1 && outside.Count > 0 && outside.Sum() <= 0 ? 1.0 / same.Count : 1;
        }

        return shares;
    }

    private static Tally TallyVotes(double[] votes, double[] shares) =>
        votes.Zip(shares, (vote, share) => new Tally(Math.Max(0, vote) * share, Math.Max(0, -vote) * share)).Aggregate(default(Tally), (sum, t) => sum + t);

    /// <summary>
    /// Returns how strongly two authors agree, from −1 to 1. The result is 0 if they agree as often as chance would predict. It reaches 1 or −1 when they agree
    /// significantly more or less often than that. Both authors' lists of outcomes must be sorted by key.
    /// </summary>
    private static double ComputeVote(IReadOnlyList<(ulong Key, int Sign)> left, IReadOnlyList<(ulong Key, int Sign)> right)
    {
        var sharedKeys = 0;
        var agreed = 0;
        var leftIndex = 0;
        var rightIndex = 0;
        while (leftIndex < left.Count && rightIndex < right.Count)
        {
            var order = left[leftIndex].Key.CompareTo(right[rightIndex].Key);
            if (order == 0)
            {
                sharedKeys++;
                if (left[leftIndex].Sign == right[rightIndex].Sign)
                {
                    agreed++;
                }
            }

            if (order <= 0)
            {
                leftIndex++;
            }

            if (order >= 0)
            {
                rightIndex++;
            }
        }

        if (sharedKeys == 0)
        {
            return 0;
        }

        var deviations = ((2 * agreed) - sharedKeys) / Math.Sqrt(sharedKeys);
        var confidence = Math.Min(1, sharedKeys / AuthorTrustRules.MinEvidence);
        return Math.Clamp(deviations / FullVoteDeviations, -1, 1) * confidence;
    }

    /// <summary>
    /// Compresses an author's published successes and failures into a short unit vector, known as a count sketch. The dot product of two sketches approximates
    /// the cosine similarity of the two authors' full data.
    /// </summary>
    private static float[] CreateSketch(IReadOnlyList<(ulong Key, int Sign)> signs)
    {
        var sketch = new float[SketchDimensions];
        foreach (var (key, sign) in signs)
        {
            sketch[key % SketchDimensions] += (key >> 32 & 1) == 0 ? sign : -sign;
        }

        var length = TensorPrimitives.Norm(sketch);
        if (length > 0)
        {
            TensorPrimitives.Divide(sketch, length, sketch);
        }

        return sketch;
    }
}
