using System.Collections.Immutable;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>
/// The weights used to combine a capability's scores from different ranking methods into one search score. The score for how well the description matches the
/// query always has a weight of 1.
/// </summary>
/// <param name="Learned">The weight of the score learned from outcomes.</param>
/// <param name="Embedded">The weight of the embedding score, if an embedder is available.</param>
internal readonly record struct Mixture(double Learned, double Embedded);

/// <summary>
/// Chooses how much weight each ranking method gets in a search, by measuring the accuracy of several candidate weightings. Whenever a capability succeeds or
/// fails, each candidate earns points according to how well its ranking would have predicted that outcome. Fixed weights would work less well. Equal weights
/// make too little use of past outcomes. On the ToolE benchmark with 5,000 outcomes, they lower the ranking quality (nDCG@10) from 0.85 to 0.63. Always
/// favoring past outcomes makes searches worse while there are still few outcomes. This type is immutable.
/// </summary>
internal sealed record Fusion
{
    /// <summary>The candidate sets of weights for combining the ranking methods. Sets that need no embedding model come first.</summary>
    public static readonly ImmutableArray<Mixture> Mixtures =
    [
        .. from embedded in (double[])[0, 0.5, 1, 2, 4] from learned in (double[])[0, 8, 16, 32, 64, 128] select new Mixture(learned, embedded),
    ];

    /// <summary>The number of candidate sets of ranking weights that need no embedding model.</summary>
    public const int MixturesWithoutEmbedder = 6;

    /// <summary>
    /// The initial accuracy score of the default weights for search ranking, which gives them a head start. Another set of weights is selected only after its
    /// own accuracy score has overtaken that of the default.
    /// </summary>
    private const long InitialCredit = 20000;

    private const long FirstRankCredit = 1000;

    // The credit for not ranking a failed capability first. The credit is small because another choice would only sometimes have succeeded.
    private const long AvoidedFailureCredit = 100;

    // All credits are halved after this many trials, so that the last few hundred outcomes dominate.
    private const int DecayInterval = 512;

    /// <summary>The state before any outcome has been evaluated.</summary>
    public static readonly Fusion Initial = new(
        ImmutableArray
            .Create(new long[Mixtures.Length])
            .SetItem(3, InitialCredit)
            .SetItem(MixturesWithoutEmbedder + MixturesWithoutEmbedder + 3, InitialCredit),
        0
    );

    private Fusion(ImmutableArray<long> credits, int trials) => (Credits, Trials) = (credits, trials);

    /// <summary>The points that each candidate set of ranking weights has earned. A set earns points when it ranks results accurately.</summary>
    public ImmutableArray<long> Credits { get; }

    /// <summary>
    /// The number of outcomes evaluated since the accuracy points were last halved. Each candidate set of ranking weights earns such points by ranking well.
    /// The points are halved periodically, so that recent outcomes have more influence.
    /// </summary>
    public int Trials { get; }

    /// <summary>Returns the set of weights that has ranked search results most accurately so far. On a tie, the set that is listed first wins.</summary>
    public Mixture GetBestMixture(bool withEmbedder)
    {
        var best = withEmbedder ? MixturesWithoutEmbedder : 0;
        for (var i = best + 1; i < (withEmbedder ? Mixtures.Length : MixturesWithoutEmbedder); i++)
        {
            best = Credits[i] > Credits[best] ? i : best;
        }

        return Mixtures[best];
    }

    /// <summary>
    /// Returns the state after a search result turned out to be a success or a failure. Each candidate set of ranking weights earns points for ranking a
    /// success high, or for not ranking a failure first.
    /// </summary>
    /// <param name="ranks">
    /// The 1-based rank that each mixture gave the capability, or 0 if it was not ranked. Mixtures that were not evaluated are omitted from the end.
    /// </param>
    /// <param name="good">Whether the capability was the right choice.</param>
    public Fusion With(IReadOnlyList<int> ranks, bool good)
    {
        var halved = Trials + 1 >= DecayInterval;
        var credits = Credits.ToBuilder();
        for (var i = 0; i < credits.Count; i++)
        {
            credits[i] +=
                i >= ranks.Count ? 0
                : good ? (ranks[i] == 0 ? 0 : FirstRankCredit / ranks[i])
                : ranks[i] == 1 ? 0
                : AvoidedFailureCredit;
            credits[i] /= halved ? 2 : 1;
        }

        return new Fusion(credits.MoveToImmutable(), halved ? 0 : Trials + 1);
    }

    /// <summary>
    /// Restores the saved accuracy scores of the candidate weightings for search ranking. Returns the initial state if the saved values are invalid.
    /// </summary>
    public static Fusion Restore(IReadOnlyList<long> credits, int trials) =>
        credits.Count == Mixtures.Length && credits.All(c => c >= 0) && trials is >= 0 and < DecayInterval ? new Fusion([.. credits], trials) : Initial;
}
