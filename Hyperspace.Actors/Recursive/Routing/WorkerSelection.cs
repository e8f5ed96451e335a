using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>All that selection knows about a worker. Its price is its only claim, and strangers' ratings are left out.</summary>
internal sealed record WorkerRecord(DiscoveredTool Tool, bool IsTrusted, WorkerRatings Ratings, TrackRecord Track)
{
    /// <summary>Whether its peer has recently failed to respond.</summary>
    public bool IsUnresponsive { get; init; }

    /// <summary>Whether it has already failed the step.</summary>
    public bool HasFailedStep { get; init; }

    /// <summary>Whether it holds the step, which needs a backup. Such a worker is only compared with the others.</summary>
    public bool IsSlow { get; init; }

    /// <summary>Whether it has just withdrawn its offer, and may be restarting. Only its price counts.</summary>
    public bool HasLeft { get; init; }

    public decimal Price => Tool.Definition.Price.MicroUnits;
    public bool IsProven => IsTrusted || Track is { Window: > 1, HasLostStep: false };
    public bool IsUnrated => !IsTrusted && Ratings.Scores.Count == 0;
    public bool Hangs => !IsTrusted && Track.StalledFor >= QueueLimits.HangTimeout;

    /// <summary>Whether no answer can be expected: its window is closed, or it takes no steps.</summary>
    public bool IsOut => IsUnresponsive || (!IsTrusted && Track.Window == 0) || (Hangs && !Track.IsAtWork);

    /// <summary>Whether it is late or stays busy. A well-rated worker has more time, so that an instant cheat does not take over its long steps.</summary>
    public bool IsStalled => Hangs || (!IsTrusted && !Ratings.IsGood && Track.StalledFor is not null);

    /// <summary>Whether its price counts against other workers.</summary>
    public bool Delivers => !IsOut && !IsStalled && !Track.IsFailing && (IsProven || !HasFailedStep);

    /// <summary>Whether it is working on a step or has answered recently, and has not yet run out of time.</summary>
    public bool MayRecover => !IsOut && !Hangs && (Track.IsAtWork || Track.RecentOffer is not null);
}

/// <summary>The properties of a step that affect selection.</summary>
/// <param name="ApprovedPrice">The price that the step's own budget approves, however unusual, in micro-units.</param>
/// <param name="HasWaited">Whether the step has waited for <see cref="QueueLimits.MinLateAge"/>.</param>
/// <param name="IsBackup">Whether another worker is already running the step.</param>
/// <param name="RefusedPrice">The lowest price that the budget could not pay to all waiting steps, or null.</param>
internal readonly record struct SelectionTerms(decimal ApprovedPrice = 0, bool HasWaited = false, bool IsBackup = false, decimal? RefusedPrice = null)
{
    /// <summary>The worker that may still be running the step after its peer's restart, or null. Any other would start it again.</summary>
    public ToolId? Interrupted { get; init; }
}

/// <summary>A worker that can run a step.</summary>
internal sealed record WorkerCandidate(DiscoveredTool Tool, Preference Preference)
    : QueueCandidate(new SlotTarget(Tool.PeerId, Tool.Definition.Name), Preference)
{
    /// <summary>Whether the step could cost less elsewhere. It is then sent only if its budget could pay this price to all waiting steps.</summary>
    public bool IsExpensive { get; init; }
}

/// <summary>
/// The pure function that decides which workers may get a step, and in which order. Strangers' ratings are no input, because free identities could use
/// them to direct every single task to one worker.
/// </summary>
internal sealed class WorkerSelection(SelectionTerms terms, bool ratesOnlyMistakes)
{
    // One answer that is rated 0 puts a worker behind an untried one, and ten ratings tolerate a difference of 0.2.
    private const double RatingMargin = 0.65;

    // The rate of mistakes that a worker may have above the best one's. It grows with that rate, as its random variation does.
    private const double MinMistakeTolerance = 0.05;
    private const double MaxMistakeTolerance = 0.25;

    /// <summary>Returns the queue's candidates, best first. Equal workers keep their order.</summary>
    public static List<WorkerCandidate> Select(List<WorkerRecord> workers, SelectionTerms terms) =>
        workers.Count == 0 ? [] : new WorkerSelection(terms, !workers.Exists(worker => worker.Ratings.HasPraise)).Rank(workers);

    /// <summary>Reserves a step for the worker that has its answers. Any other would ask again, so it gets the step only if that worker stays away.</summary>
    public static List<WorkerCandidate> ReturnToAskingWorker(List<WorkerCandidate> ranked, ToolId asking, TimeSpan waited)
    {
        var reserved = ranked.Where(worker => worker.Tool.Id == asking).Select(worker => worker with { Preference = Preference.Preferred });
        var others = ranked.Where(worker => worker.Tool.Id != asking).Select(worker => worker with { Preference = Preference.LastResort, TrialShare = 0 });
        return waited < QueueLimits.RestartTimeout ? [.. reserved] : [.. reserved, .. others];
    }

    private static List<WorkerRecord> Prefer(List<WorkerRecord> workers, Predicate<WorkerRecord> condition) =>
        workers.FindAll(condition) is { Count: > 0 } preferred ? preferred : workers;

    private List<WorkerCandidate> Rank(List<WorkerRecord> all)
    {
        // Identities are free, so a majority proves nothing: only the three lowest prices count.
        var prices = ListCrediblePrices(all);
        var usualPrice = prices.ElementAtOrDefault(terms.HasWaited && prices.Count > 2 ? 1 : 0);
        var lowestPrice = all.Where(worker => worker.Price > 0).Min(worker => (decimal?)worker.Price);
        var workers = all.FindAll(worker => !worker.HasLeft && (worker.IsTrusted || !IsOverpriced(worker, usualPrice)));
        workers.RemoveAll(worker => IsExpensive(worker) && worker.Price >= terms.RefusedPrice);
        if (workers.Count == 0)
        {
            return [];
        }

        // A stalled worker keeps its claim to be the best, but no longer makes the others wait, unless they are mostly wrong.
        var contenders = FindContenders(Prefer(workers, worker => !worker.IsOut));
        var usable = workers.FindAll(worker => contenders.Contains(worker) || !IsMostlyWrong(worker));
        var active = Prefer(Prefer(usable, worker => !worker.IsOut), worker => !worker.IsStalled);
        var best = Prefer(FindContenders(active), worker => !worker.IsUnrated || !Exceeds(worker, TaskLimits.MaxUnratedPriceRatio * usualPrice));
        if (terms.IsBackup)
        {
            var proven = Prefer(best.FindAll(worker => worker is { Delivers: true, IsSlow: false }), worker => worker.IsProven);
            return [.. proven.OrderByDescending(worker => worker.Track.Window).Select(worker => Create(worker, Preference.Preferred))];
        }

        var isRetry = workers.Exists(worker => worker.HasFailedStep);
        var ready = Prefer(Prefer(best, worker => !worker.HasFailedStep), worker => !isRetry || worker.IsProven);
        var ordered = workers.OrderBy(worker => (!ready.Contains(worker), !worker.IsTrusted, -GetOptimisticScore(worker), worker.Price, -worker.Track.Window));
        var first = ordered.First();
        var onTrial = workers.Where(worker => !best.Contains(worker) && !worker.IsOut).ToLookup(GetTrialShare);
        return ReturnToInterrupted([.. ordered.Select(ToCandidate)]);

        WorkerCandidate ToCandidate(WorkerRecord worker)
        {
            if (ready.Contains(worker))
            {
                return Create(worker, worker.IsTrusted == first.IsTrusted && worker.Price <= first.Price ? Preference.Preferred : Preference.Overflow);
            }

            if (worker.IsStalled && contenders.Contains(worker) && !isRetry)
            {
                return Create(worker, Preference.Overflow);
            }

            var share = GetTrialShare(worker);
            var candidate = Create(worker, usable.Contains(worker) && !worker.IsOut ? Preference.Standby : Preference.LastResort);
            return isRetry || worker.IsOut ? candidate : candidate with { TrialShare = share / onTrial[share].Count() };
        }

        WorkerCandidate Create(WorkerRecord worker, Preference preference) =>
            new(worker.Tool, preference)
            {
                Track = worker.IsTrusted ? null : worker.Track,
                IsUntried = !worker.HasFailedStep,
                IsExpensive = IsExpensive(worker),
                AwaitsRating = AwaitsRating(worker, all, best),
            };

        bool IsExpensive(WorkerRecord worker) => worker.IsTrusted ? IsOverpriced(worker, usualPrice) : IsUndercut(worker, prices.FirstOrDefault(), lowestPrice);
    }

    private bool AwaitsRating(WorkerRecord worker, List<WorkerRecord> all, List<WorkerRecord> best) =>
        worker.IsUnrated
        && all.Exists(rival => rival is { Delivers: true, HasLeft: false } && rival.Price > worker.Price && !best.Contains(rival) && !IsMostlyWrong(rival));

    private List<WorkerCandidate> ReturnToInterrupted(List<WorkerCandidate> ranked)
    {
        // Only the worker reports its restart, so a stranger, which has a track record, earns nothing by it.
        if (ranked.Find(worker => worker.Tool.Id == terms.Interrupted) is not { Track: null } holder)
        {
            return ranked;
        }

        // After an outage, the queue may learn of the return of the holder's colleagues first.
        var others = ranked
            .Except([holder])
            .Where(other => terms.HasWaited || other.Tool.PeerId != holder.Tool.PeerId)
            .Select(other => other with { Preference = Demote(other.Preference), TrialShare = 0 });
        return [holder with { Preference = Preference.Preferred }, .. others];

        static Preference Demote(Preference preference) => preference > Preference.Standby ? preference : Preference.Standby;
    }

    /// <summary>Returns the prices that count against other workers, lowest first. A free worker says nothing about prices.</summary>
    private List<decimal?> ListCrediblePrices(List<WorkerRecord> all)
    {
        var delivering = all.FindAll(worker => worker.Delivers);

        // An honest worker also stalls, during long steps or a deployment, so one stranger alone cannot raise the price at once.
        // Nor can workers that are mostly wrong lower it.
        if (delivering.Count(worker => worker.Price > 0 && !IsMostlyWrong(worker)) < 2)
        {
            delivering = all.FindAll(worker => worker.Delivers || worker.MayRecover);
        }

        var credible = delivering.Exists(worker => worker.Ratings.IsGood) ? FindContenders(delivering) : Prefer(delivering, worker => !IsMostlyWrong(worker));
        return [.. Prefer(credible.FindAll(worker => worker.Price > 0), worker => worker.IsTrusted).Select(worker => worker.Price).Order()];
    }

    private bool IsOverpriced(WorkerRecord worker, decimal? usualPrice) => Exceeds(worker, TaskLimits.MaxPriceRatio * usualPrice);

    private bool IsUndercut(WorkerRecord stranger, decimal? lowestCredible, decimal? lowest) =>
        Exceeds(stranger, lowestCredible) || (!stranger.Ratings.IsGood && IsOverpriced(stranger, lowest));

    private bool Exceeds(WorkerRecord worker, decimal? limit) => worker.Price > limit && worker.Price > terms.ApprovedPrice;

    /// <summary>Returns the workers that could still be the best, without the unrated strangers if another is well rated.</summary>
    private List<WorkerRecord> FindContenders(List<WorkerRecord> workers)
    {
        var bar = workers.Select(GetScores).Max(GetBar);
        var contenders = workers.FindAll(worker => GetOptimisticScore(worker) >= bar);
        return contenders.Exists(worker => worker.Ratings.IsGood) ? contenders.FindAll(worker => !worker.IsUnrated) : contenders;
    }

    /// <summary>Returns the optimistic score that a worker needs beside one with these scores.</summary>
    private double GetBar(Tally scores)
    {
        var mistakes = scores.Count > 0 ? scores.Against / scores.Count : 0;
        var tolerance = Math.Min(MinMistakeTolerance + (2 * mistakes), MaxMistakeTolerance);
        return ratesOnlyMistakes ? 1 - mistakes - tolerance : (scores.For + MinReputationFilter.Unknown) / (scores.Count + 1);
    }

    /// <summary>Returns an upper confidence bound. It is capped at a perfect score, so that nobody pays more while a cheaper worker satisfies.</summary>
    private double GetOptimisticScore(WorkerRecord worker) =>
        GetScores(worker) is { Count: > 0 } scores ? Math.Min(1, (scores.For / scores.Count) + (RatingMargin / Math.Sqrt(scores.Count + 1))) : 1;

    // An unrated answer says nothing, unless the raters report only mistakes.
    private Tally GetScores(WorkerRecord worker) => ratesOnlyMistakes ? worker.Ratings.Answers : worker.Ratings.Scores;

    private bool IsMostlyWrong(WorkerRecord worker) => GetScores(worker).For < GetScores(worker).Against;

    private double GetTrialShare(WorkerRecord worker) =>
        GetScores(worker).Count == 0 || worker.Ratings.IsImproving ? TaskLimits.UnprovenShare : TaskLimits.LaggingShare;
}
