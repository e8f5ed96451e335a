using Akka.Event;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>A reason that HTTP 402 clients cannot buy an offer, for the peer's owner.</summary>
/// <param name="Problem">The offer, the refused schemes and the cause.</param>
/// <param name="Remedy">The ways to sell the offer.</param>
/// <param name="IsUnsold">Whether every scheme is refused.</param>
public sealed record SalesProblem(string Problem, string Remedy, bool IsUnsold)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Problem} {Remedy}";
}

/// <summary>Explains to the peer's owner which prices cannot be collected over HTTP 402. A peer that does not sell over HTTP has no such problems.</summary>
public sealed class SalesCheck
{
    private const int MaxNames = 3;

    private readonly PeerOptions _options;
    private readonly PaymentRoutes _routes;
    private readonly ToolCatalog _catalog;
    private readonly TimeProvider _time;

    internal SalesCheck(PeerOptions options, PaymentRoutes routes, ToolCatalog catalog, TimeProvider time) =>
        (_options, _routes, _catalog, _time) = (options, routes, catalog, time);

    /// <summary>Checks the tools with the specified IDs.</summary>
    public Task<IReadOnlyList<SalesProblem>> CheckToolsAsync(IEnumerable<string> toolIds)
    {
        var names = toolIds.Select(id => id[(id.IndexOf('/', StringComparison.Ordinal) + 1)..]);
        return CheckAsync(names.Select(name => ToOffer(_catalog.State.Tools.GetValueOrDefault(name)?.Definition)));
    }

    /// <summary>Checks all of this peer's tools.</summary>
    public Task<IReadOnlyList<SalesProblem>> CheckToolsAsync() => CheckAsync(_catalog.State.Tools.Values.Select(tool => ToOffer(tool.Definition)));

    /// <summary>Checks models.</summary>
    public Task<IReadOnlyList<SalesProblem>> CheckModelsAsync(IEnumerable<ModelOffer> models) =>
        CheckAsync(models.Where(Checkout.Sells).Select(model => new Offer(model.Name, Checkout.MinCompletionCost, IsMetered: true)));

    /// <summary>Returns the reason that a chain cannot collect every price, or null if it can. A running peer is not required.</summary>
    public static async Task<SalesProblem?> CheckChainAsync(ChainOptions chain, ReadOnlyMemory<byte> wallet, TimeProvider time)
    {
        ArgumentNullException.ThrowIfNull(chain);
        ArgumentNullException.ThrowIfNull(time);
        using var chains = new EvmChains(new PeerOptions { DataDirectory = "", Chains = [chain] });
        var routes = new PaymentRoutes(chains, new ChainProbe(chains, wallet), wallet, NoLogger.Instance, time);
        var smallest = new Offer("", new Amount(1, Currency.Parse(chain.Token.Currency)), IsMetered: false);
        var states = await routes.GetAsync(smallest.MinCost.Currency, isUrgent: true).ConfigureAwait(false);
        return Diagnose(smallest, states, time.GetUtcNow()) is { } found
            ? new($"Some HTTP 402 sales would be refused, because their payments could not be collected. {found.Cause}", found.Remedy, IsUnsold: false)
            : null;
    }

    private static Offer? ToOffer(ToolDefinition? tool) =>
        tool is { Audience.IsPublic: true, Price.IsZero: false } ? new(tool.Name, MeteredCall.GetMinCost(tool), tool.Streams) : null;

    /// <summary>Returns one problem for all the offers that share a cause.</summary>
    private async Task<IReadOnlyList<SalesProblem>> CheckAsync(IEnumerable<Offer?> offers)
    {
        List<SalesProblem> problems = [];
        foreach (var priced in offers.OfType<Offer>().Where(_ => _options.Pay is not null).GroupBy(offer => offer.MinCost.Currency))
        {
            var states = await _routes.GetAsync(priced.Key, isUrgent: true).ConfigureAwait(false);
            var groups = priced.GroupBy(offer => Diagnose(offer, states, _time.GetUtcNow())).Where(group => group.Key is not null);
            problems.AddRange(groups.Select(group => Describe([.. group.OrderBy(offer => offer.Name, StringComparer.Ordinal)], group.Key!)));
        }

        return problems;
    }

    private static SalesProblem Describe(List<Offer> offers, Diagnosis found)
    {
        var names = offers.Take(MaxNames).Select(offer => $"'{offer.Name}' ({(offer.IsMetered ? "from " : "")}{offer.MinCost})");
        var subject = string.Join(", ", names) + (offers.Count > MaxNames ? $" and {offers.Count - MaxNames} more" : "");
        var effect = found.Refused is null
            ? $"HTTP 402 clients may be unable to buy {subject}."
            : $"HTTP 402 clients cannot buy {subject}{found.Refused}, because the payment could not be collected.";
        return new($"{effect} {found.Cause}", $"{found.Remedy} Peers can still buy.", IsUnsold: found.Refused is "");
    }

    private static Diagnosis? Diagnose(Offer offer, IReadOnlyList<RouteState> states, DateTimeOffset now)
    {
        // The owner sees a refusal until a payment disproves it, although sales are tried again earlier.
        var routes = (
            from state in states
            from scheme in GetSchemes(state, offer)
            let strict = state with
            {
                History = state.History.KeepRefusals(now),
            }
            select (State: state, Scheme: scheme, Route: strict.Find(new(scheme, offer.MinCost.MicroUnits), now))
        ).ToList();

        // Most clients pay only with the first scheme, so the other schemes matter only if it is refused.
        var usual = routes.FindAll(route => route.Scheme == routes[0].Scheme);
        if (usual.Find(route => route.Route.Exists) is { State: { } open } found)
        {
            var query = new RouteQuery(found.Scheme, offer.MinCost.MicroUnits);
            if (found.Route.NeedsFacilitator && open.History.GetPayerError(found.Scheme, now) is { } error)
            {
                return new(null, $"A payment could not be collected, so its payer's calls are refused. {error}", GetRemedy(open, query));
            }

            var isUncertain = found is { Scheme: PaymentScheme.Exact, Route.NeedsFacilitator: true } && !open.GetTerms(found.Scheme)!.ListsEip3009;
            const string Cause = "The wallet lacks ETH for gas, and the facilitator does not list EIP-3009, so it must verify a payment before a call runs.";
            return isUncertain && !open.History.HasAccepted(query, now) ? new(null, Cause, GetRemedy(open, query)) : null;
        }

        if (usual is not [var first, ..])
        {
            return null;
        }

        var remaining = routes.Where(route => route.Route.Exists).Select(route => RouteState.GetName(route.Scheme)).Distinct().ToList();
        var refused = remaining.Count == 0 ? "" : $" except with {string.Join(" or ", remaining)}";
        var cause = string.Join(' ', usual.Select(route => route.Route.Problem).Distinct());
        return new(refused, cause, GetRemedy(first.State, new(first.Scheme, offer.MinCost.MicroUnits)));
    }

    private static IEnumerable<PaymentScheme> GetSchemes(RouteState state, Offer offer)
    {
        var chain = state.Chain;
        var hasSessions = (chain.Escrow ?? chain.LegacyEscrow) is not null;
        (PaymentScheme Scheme, bool Applies)[] schemes =
        [
            (PaymentScheme.Exact, !offer.IsMetered),
            (PaymentScheme.Batch, !offer.IsMetered && chain.UsesBatchEscrow),
            (PaymentScheme.Upto, state.HasUptoContracts || (offer.IsMetered && !hasSessions)),
            (PaymentScheme.Session, offer.IsMetered && hasSessions),
        ];
        return schemes.Where(entry => entry.Applies).Select(entry => entry.Scheme);
    }

    private static string GetRemedy(RouteState state, RouteQuery query)
    {
        if (state.GasCapacity is null)
        {
            return "Check rpcUrl in chains.json.";
        }

        if (query.Scheme == PaymentScheme.Upto && !state.HasUptoContracts)
        {
            return $"Run 'hyperspace chain deploy --chain {state.Chain.Name}' to sell with MPP sessions.";
        }

        var gas = $"Send a little ETH to {Hex.Checksummed(Hex.Parse(state.Wallet))} on {state.Chain.Name}";
        var price = query.Scheme == PaymentScheme.Exact && query.Micro < state.GetTerms(query.Scheme)?.MinMicro ? ", raise the price to the minimum" : "";
        return query.Scheme == PaymentScheme.Session ? $"{gas}." : $"{gas}{price}, or change facilitatorUrl or facilitatorToken in chains.json.";
    }

    private sealed record Offer(string Name, Amount MinCost, bool IsMetered);

    /// <summary><c>Refused</c> is empty if every scheme is refused, names the exceptions if there are some, and is null if the refusal is uncertain.</summary>
    private sealed record Diagnosis(string? Refused, string Cause, string Remedy);
}
