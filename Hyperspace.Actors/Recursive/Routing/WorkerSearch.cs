using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>A worker that can run a step.</summary>
internal sealed record WorkerCandidate(DiscoveredTool Tool, Preference Preference)
    : QueueCandidate(new SlotTarget(Tool.PeerId, Tool.Definition.Name), Preference);

/// <summary>A step's requirements for its worker.</summary>
/// <param name="Step">The step.</param>
/// <param name="Request">The task, whose audience or scope determines the peers that may receive the step.</param>
/// <param name="MaxPrice">The maximum price.</param>
/// <param name="Excluded">The workers that must not be selected.</param>
internal sealed record WorkerQuery(StepState Step, TaskRequest Request, Amount MaxPrice, IReadOnlySet<ToolId> Excluded)
{
    /// <summary>The timestamp at which the step became ready.</summary>
    public long ReadyAt { get; init; }

    /// <summary>The worker that the task's conversation must stay with, or null.</summary>
    public ToolId? Only { get; init; }

    /// <summary>The step's part of a budget that the caller set for its task, in micro-units. Such a budget also approves an unusual price.</summary>
    public ulong OwnBudgetMicro { get; init; }

    /// <summary>Whether the step's task has other steps.</summary>
    public bool HasSiblings { get; init; }

    /// <inheritdoc cref="QueuedWork.IsBackup"/>
    public bool IsBackup { get; init; }

    public bool CanAfford(DiscoveredTool tool) => new ToolPrice(tool.Definition.Price).IsWithin(new ToolPrice(MaxPrice));
}

/// <summary>Finds and ranks the workers for a step, busy or not. A waiting line repeats the search of its first step. This type is not thread-safe.</summary>
internal sealed class WorkerSearch(TaskServices services, TaskNetwork network, Random random, RecentSteps recent, CallQueue queue, WorkerQuery query)
{
    private const int MaxCandidates = 100;
    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    private IReadOnlyList<DiscoveredTool> _listed = [];
    private IReadOnlyList<DiscoveredTool> _bidders = [];
    private bool _hasOffered;
    private bool _hasFoundWorkers;
    private bool? _isPriceBinding;
    private ulong? _approvedPriceMicro;
    private string? _kind;

    /// <summary>
    /// A key that is equal for the steps that the same workers may run. A price limit that excludes no worker is left out, because it changes with every
    /// payment.
    /// </summary>
    public object Line =>
        (
            Step.Kind,
            Step.Work,
            Step.Work.Length > 0 ? null : _kind ?? Request.Input,
            Request.Audience,
            Request.Owner,
            query.Only,
            Scope.ToKey(),
            _isPriceBinding == true ? query.MaxPrice : Amount.Zero(query.MaxPrice.Currency),
            _approvedPriceMicro,
            Join(query.Excluded),
            Join(query.Step.FailedWorkers)
        );

    /// <summary>The tool or the task type, for messages.</summary>
    public string Subject =>
        Step switch
        {
            { Kind: StepKind.Tool } => $"the tool '{Step.Work}'",
            { Work: "" } => "this task",
            _ => $"task type '{Step.Work}'",
        };

    /// <summary>Whether the last search found workers that only the task's default audience excludes.</summary>
    public bool HasOnlyStrangers =>
        query.Only is null && (Request.Audience is null || Step.Kind == StepKind.Tool) && _listed.Count > 0 && !_listed.Any(MayReceive);

    /// <summary>Whether the last search found only workers that cost far more than those that have just left.</summary>
    public bool HasOnlyOverpriced { get; private set; }

    private PlanStep Step => query.Step.Step;
    private TaskRequest Request => query.Request;
    private ProjectScope Scope => Request.Scope with { TokenId = Request.TokenId };
    private List<DiscoveredTool> Allowed => [.. _listed.Concat(_bidders).DistinctBy(tool => tool.Id).Where(MayReceive)];

    // A backup's worker must also stand comparison with the slow one, in price and in ratings.
    private List<DiscoveredTool> SlowWorker => query.IsBackup ? Allowed.FindAll(tool => tool.Id == query.Step.Worker) : [];

    /// <summary>Returns the workers, best first. Returns a refusal if there are workers, but waiting for them cannot help.</summary>
    public async Task<Reply<IReadOnlyList<QueueCandidate>>> RunAsync()
    {
        if (await DiscoverAsync().ConfigureAwait(false) is { } invalid)
        {
            return invalid;
        }

        await OfferAsync().ConfigureAwait(false);
        var allowed = Allowed;

        // Budgets that approve the same workers share a line.
        _approvedPriceMicro ??= allowed.Count == 0 ? query.OwnBudgetMicro : allowed.Max(tool => GetPrice(tool) <= query.OwnBudgetMicro ? GetPrice(tool) : 0);
        _isPriceBinding ??= allowed.Count == 0 || !allowed.TrueForAll(query.CanAfford);
        var usable = allowed.FindAll(IsUsable);
        if (usable.Count == 0)
        {
            // A worker that has left may be restarting.
            return allowed.Count == 0 || _hasFoundWorkers ? new List<QueueCandidate>() : ExplainUnusable(allowed);
        }

        WorkerFit? fit = null;
        if (Step.Work.Length == 0 && query.Only is null && _kind is null && usable.Exists(tool => GetPrice(tool) > 0))
        {
            var text = TaskMessage.FromValue(Request.Input).Summary;
            fit = new(text, usable, await services.RankAsync(text, usable.Select(tool => tool.Id.Value), Scope).ConfigureAwait(false));

            // Descriptions miss too much honest work to overrule the user's trust.
            usable = usable.FindAll(tool => IsTrusted(tool) || GetPrice(tool) == 0 || fit.Fits(tool));
            if (usable.Count == 0)
            {
                return _hasFoundWorkers ? new List<QueueCandidate>() : fit.ExplainNoFit();
            }
        }

        _hasFoundWorkers = true;
        await services.Outcomes.WaitAsync().ConfigureAwait(false);
        var favorites = FindFavorites(usable, fit);
        var ofKind = usable.FindAll(IsOfKind);
        var fairlyPriced = ofKind.Count == 0 ? [] : await RemoveOverpricedAsync(ofKind).ConfigureAwait(false);
        HasOnlyOverpriced = fairlyPriced.Count == 0 && ofKind.Count > 0;
        var eligible = query.IsBackup && fairlyPriced.Count > 0 ? FindBackupWorkers(fairlyPriced) : fairlyPriced;
        if (eligible.Count == 0 && ofKind.Count > 0 && query.Excluded.Count > 0)
        {
            return ExplainUnusable(allowed);
        }

        return eligible.Count == 0 ? [] : Rank(eligible, favorites);
    }

    /// <summary>Returns whether a worker is in the task's audience. A tool's name never selects a stranger.</summary>
    public bool MayReceive(DiscoveredTool tool)
    {
        var isTrustedPeer = tool.Relation == PeerRelation.Trusted && services.Directory.IsTrusted(tool.PeerId);
        var isInAudience =
            services.Directory.IsInAudience(tool.PeerId, Request.Audience ?? Request.Owner)
            || (Request.Audience is null && isTrustedPeer && !Request.Scope.IsPrivateProject);
        return isInAudience && (query.Only ?? tool.Id) == tool.Id && (Step.Kind != StepKind.Tool || tool.IsTrusted);
    }

    /// <summary>Returns the error for a step that has found no worker.</summary>
    public Refusal ExplainNoWorker() =>
        new(
            ErrorCodes.NotFound,
            (HasOnlyStrangers, Step.Kind) switch
            {
                _ when query.Only is { } worker => $"The conversation's worker {worker} is offline or outside the task's audience. Nothing was sent or paid. "
                    + "Try again later, or start a new conversation.",
                (true, StepKind.Tool) => $"Only strangers offer {Subject}, and a name never selects a stranger. The step was not sent or paid. "
                    + "Use the full ID from tool.discover, or trust the provider with trust.set.",
                (true, _) => $"No trusted worker was found for {Subject}. Nothing was sent or paid for this step. Strangers offer {_listed.Count} public "
                    + $"worker{(_listed.Count == 1 ? "" : "s")}. To use one, name it by its full ID, or set 'audience' to public in recursive.run.",
                _ => $"No worker was found for {Subject}. Start a worker with recursive.serve, or specify another task type, a tool or a plan. "
                    + "The workers of another circle are used only if 'audience' names that circle.",
            }
        );

    private static ulong GetPrice(DiscoveredTool tool) => tool.Definition.Price.MicroUnits;

    private static string Join(IEnumerable<ToolId> workers) => string.Join(' ', workers.Select(worker => worker.Value).Order(StringComparer.Ordinal));

    private static List<DiscoveredTool> Prefer(List<DiscoveredTool> workers, Predicate<DiscoveredTool> condition) =>
        workers.FindAll(condition) is { Count: > 0 } preferred ? preferred : workers;

    private bool IsUsable(DiscoveredTool tool) =>
        (_isPriceBinding == false || query.CanAfford(tool)) && !query.Excluded.Contains(tool.Id) && (!query.IsBackup || recent.HasAnswered(tool.Id));

    private async Task<Refusal?> DiscoverAsync()
    {
        var isTool = Step.Kind == StepKind.Tool;
        string[] tags = Step switch
        {
            { Kind: StepKind.Tool } => [],
            { Work: "" } => [WorkerTags.Agent],
            _ => [WorkerTags.TypePrefix + Step.Work],
        };
        var discover = new ToolCommands.Discover(isTool ? Step.Work : null, tags, null, null, MaxCandidates, SearchTimeout) { MinScore = 0, Scope = Scope };
        var found = await services.AskUntilAnsweredAsync<ActorKeys.Tools, DiscoveryResult>(discover, SearchTimeout + GracePeriod).ConfigureAwait(false);
        if (found.IsRefused)
        {
            // After any other failure, the line keeps its workers and searches again.
            return found.Refusal.Code == ErrorCodes.InvalidParams ? found.Refusal : null;
        }

        _listed = [.. found.Value.Tools.Where(tool => isTool ? tool.Definition.Name == Step.Work : WorkerInput.IsSupportedBy(tool.Definition.InputSchema))];
        return null;
    }

    // Only a waiting line asks for bids, so that a burst sends one offer. Every peer can read an offer, which contains the task type.
    private async Task OfferAsync()
    {
        var isPublic = Step is { Kind: StepKind.TaskType, Work.Length: > 0 } && Request.Audience is { IsPublic: true };
        var known = Allowed;
        var isRepeat = _isPriceBinding is not null;
        var isWanted = known.Exists(IsUsable) ? isRepeat && !_hasOffered : isRepeat || known.Count > 0;
        if (isPublic && isWanted && !query.IsBackup)
        {
            _hasOffered = true;
            _bidders = await network.OfferAsync(Step.Work, query.MaxPrice, known.Count).ConfigureAwait(false);
        }
    }

    private List<DiscoveredTool> FindFavorites(List<DiscoveredTool> usable, WorkerFit? fit)
    {
        // Trust comes first, so that a slow response of a trusted worker does not send the step to a stranger.
        var favorites = Prefer(Prefer(Prefer(usable, IsUntried), IsTrusted), IsResponsive);

        // Without a task type, the description selects the kind of worker, and the outcomes select among the workers of that kind.
        _kind ??= fit?.FindBest(favorites)?.Definition.Name;
        if (Step.Work.Length == 0 && new DiscoveredToolRanker(Request.Input, []).Rank(favorites) is [var match, ..])
        {
            _kind ??= match.Definition.Name;
        }

        return favorites;
    }

    // A low price counts only if its worker may deliver. Otherwise a free identity could exclude all honest workers.
    private async Task<List<DiscoveredTool>> RemoveOverpricedAsync(List<DiscoveredTool> workers)
    {
        var proven = recent.ListRecentWorkers(workers[0].Definition.Name).Where(tool => MayReceive(tool) && !query.Excluded.Contains(tool.Id));
        var market = workers.Concat(SlowWorker).Concat(proven).DistinctBy(tool => tool.Id).ToList();
        var lowest = market.Select(GetPrice).Where(price => price > 0).DefaultIfEmpty().Min();
        if (workers.TrueForAll(tool => IsFair(tool, lowest)))
        {
            return workers;
        }

        var credible = new List<DiscoveredTool>();
        foreach (var tool in FindContenders(market))
        {
            var health = await queue.GetHealthAsync(new(tool.PeerId, tool.Definition.Name)).ConfigureAwait(false);
            if ((!health.IsFailing && !query.Step.FailedWorkers.Contains(tool.Id) && IsResponsive(tool)) || proven.Any(other => other.Id == tool.Id))
            {
                credible.Add(tool);
            }
        }

        var usual = GetUsualPrice(credible.Where(IsTrusted)) ?? GetUsualPrice(credible);
        return usual is { } price ? workers.FindAll(tool => IsFair(tool, price)) : workers;

        bool IsFair(DiscoveredTool tool, decimal usualPrice) =>
            GetPrice(tool) <= usualPrice * TaskLimits.MaxPriceRatio || GetPrice(tool) <= _approvedPriceMicro;
    }

    private decimal? GetUsualPrice(IEnumerable<DiscoveredTool> workers) => WorkerRanking.GetUsualPrice(workers.Select(GetEffectivePrice));

    // A cheap stranger that hangs looks like an honest one with long steps, so a higher price becomes acceptable only gradually.
    private decimal GetEffectivePrice(DiscoveredTool tool)
    {
        var silence = IsTrusted(tool) || WorkerRanking.IsWellRated(GetRatings(tool)) ? TimeSpan.Zero : recent.GetSilence(tool.Id);
        return GetPrice(tool) * (decimal)Math.Max(1, silence / TaskLimits.SilentPriceDelay);
    }

    // Instant wrong answers make every honest step look slow. A worker that ranks below the slow one therefore steps in only if that one seems to hang.
    private List<DiscoveredTool> FindBackupWorkers(List<DiscoveredTool> workers)
    {
        var contenders = FindContenders([.. workers, .. SlowWorker]);
        var seemsToHang = recent.GetSilence(query.Step.Worker!.Value) >= TaskLimits.MinUnprovenBackupDelay;
        return workers.FindAll(tool => contenders.Contains(tool) || (seemsToHang && !IsMostlyWrong(tool)));
    }

    /// <summary>Returns the workers that get a full share: those that could be the best, without the unrated strangers if another is well rated.</summary>
    private List<DiscoveredTool> FindContenders(List<DiscoveredTool> workers)
    {
        var contenders = WorkerRanking.FindContenders(Prefer(workers, tool => !IsKnownBad(tool)), GetRatings);
        return contenders.Exists(tool => WorkerRanking.IsWellRated(GetRatings(tool)))
            ? contenders.FindAll(tool => IsTrusted(tool) || GetRatings(tool).Count > 0)
            : contenders;
    }

    private List<QueueCandidate> Rank(List<DiscoveredTool> workers, List<DiscoveredTool> favorites)
    {
        var contenders = FindContenders(Prefer(workers, IsResponsive));
        var maxUnratedPrice = Math.Max((GetUsualPrice(contenders) ?? 0) * TaskLimits.MaxUnratedPriceRatio, _approvedPriceMicro!.Value);
        contenders = Prefer(contenders, tool => GetPrice(tool) <= maxUnratedPrice || IsTrusted(tool) || GetRatings(tool).Count > 0);
        var untried = Prefer(contenders, IsUntried);
        var first = WorkerRanking.Choose(Prefer(untried, favorites.Contains), tool => Weigh(tool, countsErrors: true), random);
        var promising = workers.FindAll(tool => !contenders.Contains(tool) && IsPromising(tool));

        // Without siblings at other workers, a cheap stranger could hold a whole job unnoticed.
        var overflowShare = IsTrusted(first) || recent.HasAnswered(first.Id) ? 0 : 2 * TaskLimits.UnprovenShare / contenders.Count;
        return [.. workers.OrderBy(tool => (tool != first, !IsTrusted(tool), GetPrice(tool), -tool.Reputation)).Select(ToCandidate)];

        WorkerCandidate ToCandidate(DiscoveredTool tool)
        {
            if (untried.Contains(tool))
            {
                var isEqual = IsTrusted(tool) == IsTrusted(first) && GetPrice(tool) <= GetPrice(first);
                return isEqual ? new(tool, Preference.Preferred) : new(tool, Preference.Overflow) { TrialShare = overflowShare };
            }

            if (contenders.Contains(tool) || !IsResponsive(tool))
            {
                return new(tool, Preference.Standby);
            }

            var share = promising.Contains(tool)
                ? TaskLimits.UnprovenShare / promising.Count
                : TaskLimits.LaggingShare / (workers.Count - contenders.Count - promising.Count);
            return new(tool, IsMostlyWrong(tool) ? Preference.LastResort : Preference.Standby) { TrialShare = query.Step.FailedWorkers.IsEmpty ? share : 0 };
        }
    }

    // A retry avoids its failed workers, but does not wait long for a stranger that has never answered.
    private bool IsUntried(DiscoveredTool tool) =>
        !query.Step.FailedWorkers.Contains(tool.Id)
        && (
            query.Step.FailedWorkers.IsEmpty
            || IsTrusted(tool)
            || recent.HasAnswered(tool.Id)
            || services.Time.GetElapsedTime(query.ReadyAt) < TaskLimits.MinBackupDelay
        );

    // A worker whose latest rating is well above its average may have been repaired.
    private bool IsPromising(DiscoveredTool tool)
    {
        var (sum, count) = GetRatings(tool);
        var own = services.Outcomes.Find(OutcomeKind.Worker, tool.Id.Value).Where(history => history.Reporter == services.Outcomes.Self);
        return count == 0 ? !IsKnownBad(tool) : own.SelectMany(history => history.Judgements.Take(1)).Any(latest => latest.Score > (1 + (sum / count)) / 2);
    }

    private bool IsMostlyWrong(DiscoveredTool tool) => IsKnownBad(tool) || (GetRatings(tool) is var (sum, count) && sum < count / 2);

    private (double Sum, double Count) GetRatings(DiscoveredTool tool) => Weigh(tool, countsErrors: false);

    private bool IsOfKind(DiscoveredTool tool) => _kind is null || tool.Definition.Name == _kind;

    private bool IsTrusted(DiscoveredTool tool) => services.Directory.In(Request.Scope).IsTrusted(tool.PeerId);

    private bool IsResponsive(DiscoveredTool tool) => !network.IsUnresponsive(tool.PeerId);

    // Only ratings count, because a crash also lowers a reputation, and must not exclude a worker that has recovered.
    private bool IsKnownBad(DiscoveredTool tool) => !tool.IsTrusted && WorkerRanking.IsPoor(network.GetRating(tool.PeerId)) && GetRatings(tool).Count == 0;

    private (double Sum, double Count) Weigh(DiscoveredTool tool, bool countsErrors) =>
        services.Outcomes.Weigh(OutcomeKind.Worker, tool.Id.Value, tool.PeerId, countsErrors);

    private Refusal ExplainUnusable(List<DiscoveredTool> allowed)
    {
        if (allowed.Exists(query.CanAfford))
        {
            return query.Step.Error ?? new Refusal(ErrorCodes.NotFound, $"No other worker was found for {Subject}.");
        }

        var lowestPrice = allowed.Min(tool => tool.Definition.Price.MicroUnits) / (decimal)Amount.Scale;
        return new Refusal(
            ErrorCodes.BudgetExceeded,
            $"The lowest price for {Subject} is {lowestPrice:0.######}, but only {query.MaxPrice} is available for the step."
        );
    }
}
