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
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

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

    /// <summary>The peer of the worker to replace, or null. If that peer responds again, the worker is back, so its other agents are no replacement.</summary>
    public string? LostPeer { get; init; }

    /// <summary>The step's part of a budget that the caller set for its task, in micro-units. Such a budget also approves an unusual price.</summary>
    public ulong OwnBudgetMicro { get; init; }

    /// <summary>A hash of the step's input, or null.</summary>
    public int? InputHash { get; init; }

    /// <summary>Whether the step's task has other steps.</summary>
    public bool HasSiblings { get; init; }

    /// <inheritdoc cref="SelectionTerms.RefusedPrice"/>
    public Amount? RefusedPrice { get; init; }

    /// <summary>Checks again whether the budget covers a worker at or above <see cref="RefusedPrice"/>, or is null if no price was refused.</summary>
    public Func<DiscoveredTool, Task<bool>>? CanPayAsync { get; init; }

    /// <inheritdoc cref="QueuedWork.IsBackup"/>
    public bool IsBackup { get; init; }

    public bool CanAfford(DiscoveredTool tool) => new ToolPrice(tool.Definition.Price).IsWithin(new ToolPrice(MaxPrice));
}

/// <summary>A worker that gets no step because of its price.</summary>
/// <param name="Price">The worker's price.</param>
/// <param name="IsOverBudget">Whether the budget is the cause. Otherwise the worker is a stranger that asks too much.</param>
internal sealed record PricedOutWorker(Amount Price, bool IsOverBudget);

/// <summary>Gathers the records for <see cref="WorkerSelection"/>. A waiting line repeats its first step's search. This type is not thread-safe.</summary>
internal sealed class WorkerSearch(TaskServices services, TaskNetwork network, Random random, CallQueue queue, WorkerQuery query, string job)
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
            query.LostPeer,
            Interrupted,
            AskingWorker,
            Scope.ToKey(),
            _isPriceBinding == true ? query.MaxPrice : Amount.Zero(query.MaxPrice.Currency),
            _approvedPriceMicro,
            query.RefusedPrice is { } refused ? $"{refused} {job}" : null,
            Request.IsForStrangersOnly,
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

    /// <summary>Whether the last search found only strangers, which the step could use only by naming one.</summary>
    public bool NeedsFullId => HasOnlyStrangers && (Step.Kind == StepKind.Tool || IsUntyped);

    /// <summary>Whether the last search found only workers that cost far more than usual.</summary>
    public bool HasOnlyOverpriced { get; private set; }

    /// <summary>The best of the workers that only their price kept from the step in the last search, or null.</summary>
    public PricedOutWorker? PricedOut { get; private set; }

    /// <inheritdoc cref="TaskResumption.FindAskingWorker"/>
    public ToolId? AskingWorker => query.Step.LastAnswer is null ? null : TaskResumption.FindAskingWorker(query.Step);

    private PlanStep Step => query.Step.Step;
    private bool IsUntyped => Step.Work.Length == 0 && query.Only is null;
    private ToolId? Interrupted => query.Step.Status == WorkStatus.Waiting ? StepRetryPolicy.FindInterruptedWorker(query.Step) : null;
    private TaskRequest Request => query.Request;
    private ProjectScope Scope => Request.Scope with { TokenId = Request.TokenId };
    private List<DiscoveredTool> Allowed => [.. _listed.Concat(_bidders).DistinctBy(tool => tool.Id).Where(MayReceive)];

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
        if (allowed.Find(tool => tool.Id == AskingWorker && !IsUsable(tool) && !query.CanAfford(tool)) is { } unpaid)
        {
            var cause = $"The worker that asked charges {unpaid.Definition.Price}, but only {query.MaxPrice} is available for the step.";
            return new Refusal(ErrorCodes.BudgetExceeded, $"{cause} {TaskResumption.KeptAnswerAdvice}");
        }

        var usable = allowed.FindAll(IsUsable);
        var isRepeat = _hasFoundWorkers;
        PricedOut = FindPricedOut(allowed, usable);
        if (usable.Count == 0)
        {
            // A worker that has left may be restarting.
            return allowed.Count == 0 || _hasFoundWorkers ? new List<QueueCandidate>() : ExplainUnusable(allowed);
        }

        if (IsUntyped && _kind is null)
        {
            var onlyStrangers = await ChooseKindAsync(usable).ConfigureAwait(false);
            if (onlyStrangers is not null)
            {
                return _hasFoundWorkers ? new List<QueueCandidate>() : onlyStrangers;
            }
        }

        _hasFoundWorkers = true;
        usable.RemoveAll(tool => IsUntyped && (!IsTrusted(tool) || tool.Definition.Name != (_kind ?? tool.Definition.Name)));
        return await SelectAsync(allowed, usable, isRepeat).ConfigureAwait(false);
    }

    /// <summary>Returns whether a worker is in the task's audience. A tool's name never selects a stranger.</summary>
    public bool MayReceive(DiscoveredTool tool)
    {
        var isTrustedPeer = tool.Relation == PeerRelation.Trusted && services.Directory.IsTrusted(tool.PeerId);
        var isInAudience =
            services.Directory.IsInAudience(tool.PeerId, Request.Audience ?? Request.Owner)
            || (Request.Audience is null && isTrustedPeer && !Request.Scope.IsPrivateProject);
        var isBarred = Request.IsForStrangersOnly && services.Directory.IsTrusted(tool.PeerId);
        return isInAudience && !isBarred && (query.Only ?? tool.Id) == tool.Id && (Step.Kind != StepKind.Tool || tool.IsTrusted);
    }

    /// <summary>Returns the error for a step that has found no worker.</summary>
    public async Task<Refusal> ExplainNoWorkerAsync()
    {
        if (IsUntyped && HasOnlyStrangers)
        {
            var fit = await CompareAsync([.. _listed]).ConfigureAwait(false);
            return fit.ExplainOnlyStrangers();
        }

        return ExplainNoWorker();
    }

    private Refusal ExplainNoWorker() =>
        new(
            ErrorCodes.NotFound,
            (HasOnlyStrangers, Step.Kind) switch
            {
                _ when query.Only is { } worker => $"The conversation's worker {worker} is offline or outside the task's audience. Nothing was sent or paid. "
                    + "Try again later, or start a new conversation.",
                _ when Request.IsForStrangersOnly => $"No stranger was found for {Subject}. {AudienceRules.StrangersOnly}",
                (true, StepKind.Tool) => $"Only strangers offer {Subject}, and a name never selects a stranger. The step was not sent or paid. "
                    + "Use the full ID from tool.discover, or trust the provider with trust.set.",
                (true, _) => $"No trusted worker was found for {Subject}. Nothing was sent or paid for this step. Strangers offer {_listed.Count} public "
                    + $"worker{(_listed.Count == 1 ? "" : "s")}. To use one, name it by its full ID, or set 'audience' to public. "
                    + "In a plan, set 'audience' on this step only, so that strangers do not receive the others.",
                _ when HasOnlyOverpriced => $"All workers for {Subject} ask far more than the usual price. Nothing was paid. Give the step a 'budget'.",
                _ => $"No worker was found for {Subject}. Start a worker with recursive.serve, or specify another task type, a tool or a plan. "
                    + "The workers of another circle are used only if 'audience' names that circle.",
            }
        );

    private static ulong GetPrice(DiscoveredTool tool) => tool.Definition.Price.MicroUnits;

    private static string Join(IEnumerable<ToolId> workers) => string.Join(' ', workers.Select(worker => worker.Value).Order(StringComparer.Ordinal));

    private static SlotTarget GetTarget(DiscoveredTool tool) => new(tool.PeerId, tool.Definition.Name);

    private bool IsUsable(DiscoveredTool tool) =>
        (_isPriceBinding == false || query.CanAfford(tool)) && !query.Excluded.Contains(tool.Id) && tool.PeerId != query.LostPeer;

    private async Task<Reply<IReadOnlyList<QueueCandidate>>> SelectAsync(List<DiscoveredTool> allowed, List<DiscoveredTool> usable, bool isRepeat)
    {
        var waited = services.Time.GetElapsedTime(query.ReadyAt);
        var hasWaited = waited >= QueueLimits.MinLateAge;
        var refusedPrice = query.RefusedPrice;
        if (isRepeat)
        {
            var isOutdated = await IsRefusalOutdatedAsync(usable).ConfigureAwait(false);
            refusedPrice = isOutdated ? null : refusedPrice;
        }

        var terms = new SelectionTerms(_approvedPriceMicro!.Value, hasWaited, query.IsBackup, refusedPrice?.MicroUnits) { Interrupted = Interrupted };
        var records = await GatherAsync(usable).ConfigureAwait(false);
        var selected = WorkerSelection.Select(records, terms);
        HasOnlyOverpriced = selected.Count == 0 && usable.Count > 0;
        PricedOut = FindPricedOut(IsUntyped ? usable : allowed, selected.Select(worker => worker.Tool));
        if (HasOnlyOverpriced && query.Excluded.Count > 0)
        {
            return ExplainUnusable(allowed);
        }

        return AskingWorker is { } asking ? WorkerSelection.ReturnToAskingWorker(selected, asking, waited) : selected;
    }

    private PricedOutWorker? FindPricedOut(List<DiscoveredTool> allowed, IEnumerable<DiscoveredTool> selected) =>
        allowed
            .ExceptBy(selected.Select(tool => tool.Id).Concat(query.Excluded), tool => tool.Id)
            .Where(tool => tool.PeerId != query.LostPeer)
            .Select(tool => new PricedOutWorker(tool.Definition.Price, IsOverBudget: IsTrusted(tool) || GetPrice(tool) == query.RefusedPrice?.MicroUnits))
            .MinBy(worker => (!worker.IsOverBudget, worker.Price.MicroUnits));

    // As a batch advances, fewer steps wait, so its budget may come to cover a teammate's price.
    private async Task<bool> IsRefusalOutdatedAsync(List<DiscoveredTool> usable)
    {
        var cheapest = usable.Where(tool => IsTrusted(tool) && GetPrice(tool) >= query.RefusedPrice?.MicroUnits).MinBy(GetPrice);
        if (cheapest is null)
        {
            return false;
        }

        return await query.CanPayAsync!(cheapest).ConfigureAwait(false);
    }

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

    // Without a task type, the descriptions select the kind of worker. A stranger's description is only a claim.
    private async Task<Refusal?> ChooseKindAsync(List<DiscoveredTool> usable)
    {
        var trusted = usable.Where(IsTrusted).GroupBy(tool => (query.Step.FailedWorkers.Contains(tool.Id), network.IsUnresponsive(tool.PeerId)));
        var favorites = trusted.MinBy(group => group.Key)?.ToList() ?? [];
        if (favorites.Count == 0 || usable.Exists(tool => GetPrice(tool) > 0))
        {
            var fit = await CompareAsync(usable).ConfigureAwait(false);
            if (favorites.Count == 0)
            {
                return query.Step.Error ?? fit.ExplainOnlyStrangers();
            }

            _kind = fit.FindBest(favorites)?.Definition.Name;
        }

        _kind ??= new DiscoveredToolRanker(Request.Input, []).Rank(favorites) is [var match, ..] ? match.Definition.Name : null;
        return null;
    }

    private async Task<WorkerFit> CompareAsync(List<DiscoveredTool> workers)
    {
        var text = TaskMessage.FromValue(Request.Input).Summary;
        return new(text, workers, await services.RankAsync(text, workers.Select(tool => tool.Id.Value), Scope).ConfigureAwait(false));
    }

    private async Task<List<WorkerRecord>> GatherAsync(List<DiscoveredTool> usable)
    {
        var allowed = Allowed;
        var slow = allowed.FindAll(tool => query.IsBackup && tool.Id == query.Step.Worker);
        await services.Outcomes.WaitAsync().ConfigureAwait(false);
        var tracks = await queue.GetTrackRecordsAsync([.. usable.Concat(slow).Select(GetTarget)], job).ConfigureAwait(false);
        var recent = tracks.Values.Select(track => track.RecentOffer).OfType<DiscoveredTool>().Where(tool => MayReceive(tool) && IsUsable(tool));
        var departed = recent.ExceptBy(allowed.Select(tool => tool.Id), tool => tool.Id).ToList();

        // The order of a search reflects strangers' ratings.
        return
        [
            .. from tool in usable.Concat(slow).Concat(departed)
            orderby IsTrusted(tool) ? 0 : random.Next()
            let ratings = WorkerRatings.Read(services.Outcomes, tool, network.GetTrustedVotes(tool.PeerId))
            select new WorkerRecord(tool, IsTrusted(tool), ratings, tracks[GetTarget(tool)])
            {
                IsUnresponsive = network.IsUnresponsive(tool.PeerId),
                HasFailedStep = query.Step.FailedWorkers.Contains(tool.Id),
                IsSlow = slow.Contains(tool),
                HasLeft = departed.Contains(tool),
            },
        ];
    }

    private bool IsTrusted(DiscoveredTool tool) => services.Directory.In(Request.Scope).IsTrusted(tool.PeerId);

    private Refusal ExplainUnusable(List<DiscoveredTool> allowed)
    {
        if (allowed.Exists(query.CanAfford))
        {
            return query.Step.Error ?? new Refusal(ErrorCodes.NotFound, $"No other worker was found for {Subject}.");
        }

        var currency = query.MaxPrice.Currency;
        var lowest = allowed.Select(tool => tool.Definition.Price).MinBy(price => (price.Currency != currency, price.MicroUnits));
        var cause = lowest switch
        {
            _ when lowest.Currency != currency => $"the budget is in {currency}. Start a new task with a budget in {lowest.Currency}.",
            _ when Step.Budget is { } own && own < lowest => $"the step's own budget is {own}. {ResumeRules.StepBudgetAdvice}",
            _ => $"only {query.MaxPrice} is available for the step.",
        };
        return new Refusal(ErrorCodes.BudgetExceeded, $"The lowest price for {Subject} is {lowest}, but {cause}");
    }
}
