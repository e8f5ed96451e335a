using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Inference;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Ranks the sellers of a model, and learns from each request. This type is thread-safe and does no I/O.</summary>
/// <param name="getReputation">A function that returns a peer's reputation, from 0 to 1.</param>
internal sealed class ModelRouter(Func<string, double> getReputation)
{
    // A cached prompt is several times faster, so a conversation moves only to a much better seller.
    private const double AffinityDiscount = 0.2;
    private const double NewMeasurementWeight = 0.3;
    private const double MinReputation = 0.01;

    // Fewer tokens say too little about the speed of generation.
    private const int MinMeasuredTokens = 8;

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<(string Seller, string Model), SellerStatistics> _statistics = new(ModelRequestLimits.MaxRouterEntries);
    private readonly BoundedDictionary<(string Model, int PrefixHash), (string Seller, string Model)> _conversations = new(ModelRequestLimits.MaxRouterEntries);
    private readonly Dictionary<string, int> _inFlight = [];

    /// <summary>
    /// Orders sellers, best first. Sellers that can serve the job come first, and trusted sellers precede strangers. The rest of
    /// the order minimizes price² × expected duration × load ÷ reputation. An unmeasured seller counts as the fastest, so that it is tried.
    /// </summary>
    public List<ModelSeller> Rank(IReadOnlyList<ModelSeller> sellers, ModelJob job)
    {
        lock (_gate)
        {
            var fastest = sellers.Min(seller => _statistics.GetValueOrDefault(seller.Key)?.GetSeconds()) ?? 1;
            var previous = job is ChatJob chat ? _conversations.GetValueOrDefault((job.Model, chat.Request.PrefixHash)) : default;
            var ranked = sellers
                .OrderBy(seller => GetClass(seller, job))
                .ThenBy(seller => GetCost(seller, job, fastest, hasConversation: seller.Key == previous));
            return [.. ranked];
        }
    }

    /// <summary>
    /// Returns when each of some ranked sellers gets a job. A trusted seller's work overflows only to equals that cost no more. A stranger's also
    /// overflows to more expensive strangers, because a free identity could otherwise block a model with a low price.
    /// </summary>
    public static List<QueueCandidate> ToCandidates(List<ModelSeller> ranked, ModelJob job) =>
        ranked.ConvertAll(seller => new QueueCandidate(
            seller.Target,
            seller switch
            {
                _ when seller.Key == ranked[0].Key => Preference.Preferred,
                _ when GetClass(seller, job) == GetClass(ranked[0], job)
                        && (seller.Relation == SellerRelation.Stranger || GetPrice(seller, job) <= GetPrice(ranked[0], job)) => Preference.Overflow,
                _ => Preference.Standby,
            }
        ));

    /// <summary>Adds to the number of this peer's requests that a seller is serving.</summary>
    public void AddLoad(ModelSeller seller, int change)
    {
        lock (_gate)
        {
            var load = _inFlight.GetValueOrDefault(seller.Id) + change;
            if (load == 0)
            {
                _inFlight.Remove(seller.Id);
            }
            else
            {
                _inFlight[seller.Id] = load;
            }
        }
    }

    /// <summary>Records a complete response.</summary>
    /// <param name="seller">The seller.</param>
    /// <param name="job">The request.</param>
    /// <param name="firstOutput">The time until the first output.</param>
    /// <param name="generation">The time from the first output to the end.</param>
    /// <param name="tokens">The number of output tokens.</param>
    public void OnFinished(ModelSeller seller, ModelJob job, TimeSpan firstOutput, TimeSpan generation, long tokens)
    {
        Update(seller, old => new SellerStatistics(
            Average(old.FirstOutputSeconds, firstOutput.TotalSeconds),
            tokens < MinMeasuredTokens ? old.SecondsPerToken : Average(old.SecondsPerToken, generation.TotalSeconds / tokens)
        ));
        if (job is ChatJob chat)
        {
            lock (_gate)
            {
                _conversations.SetNewest((job.Model, chat.Request.PrefixHash), seller.Key);
            }
        }
    }

    private static ulong GetPrice(ModelSeller seller, ModelJob job) =>
        seller.Offer.Price.GetCost(new TokenUsage(job.EstimatedInputTokens, 0, job is ChatJob ? ModelRequestLimits.BatchTokens : 0)).MicroUnits;

    private static (bool IsUnfit, bool IsStranger) GetClass(ModelSeller seller, ModelJob job) =>
        (!SellerFilter.CanServe(seller.Offer, job), seller.Relation == SellerRelation.Stranger);

    private double GetCost(ModelSeller seller, ModelJob job, double unmeasuredSeconds, bool hasConversation)
    {
        var price = 1.0 + GetPrice(seller, job);

        var idleSeconds = _statistics.GetValueOrDefault(seller.Key)?.GetSeconds() ?? unmeasuredSeconds;
        var seconds = idleSeconds * (1 + _inFlight.GetValueOrDefault(seller.Id));
        var reputation = seller.Relation == SellerRelation.Own ? 1 : Math.Max(getReputation(seller.Id), MinReputation);

        var cost = price * price * seconds / reputation;
        return hasConversation ? cost * AffinityDiscount : cost;
    }

    private static double Average(double? old, double value) => old is { } average ? average + (NewMeasurementWeight * (value - average)) : value;

    private void Update(ModelSeller seller, Func<SellerStatistics, SellerStatistics> change)
    {
        lock (_gate)
        {
            _statistics.SetNewest(seller.Key, change(_statistics.GetValueOrDefault(seller.Key) ?? new SellerStatistics(null, null)));
        }
    }

    private sealed record SellerStatistics(double? FirstOutputSeconds, double? SecondsPerToken)
    {
        // The constant keeps differences that no user notices from outweighing load and reputation.
        public double? GetSeconds() => 0.1 + FirstOutputSeconds + (ModelRequestLimits.BatchTokens * (SecondsPerToken ?? 0));
    }
}
