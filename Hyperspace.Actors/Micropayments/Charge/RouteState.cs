using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>A way to pay over HTTP.</summary>
internal enum PaymentScheme
{
    /// <summary>An EIP-3009 authorization: x402 <c>exact</c> or MPP <c>charge</c>.</summary>
    Exact,

    /// <summary>An x402 <c>upto</c> permit, which only the account that it names can submit.</summary>
    Upto,

    /// <summary>An x402 <c>batch-settlement</c> voucher.</summary>
    Batch,

    /// <summary>An MPP session's voucher, which only this peer's wallet can claim.</summary>
    Session,
}

/// <summary>A payment that needs a route to the chain.</summary>
/// <param name="Scheme">The scheme.</param>
/// <param name="Micro">The lowest amount that the call can cost.</param>
internal sealed record RouteQuery(PaymentScheme Scheme, ulong Micro)
{
    /// <summary>The payer's address, or null for an offer to any payer.</summary>
    public string? Payer { get; init; }

    /// <summary>The account that a signed <c>upto</c> permit names, or null for an offer.</summary>
    public string? Settler { get; init; }

    /// <summary>Creates the query for collecting an amount with a signed authorization.</summary>
    public static RouteQuery For(ChargeAuthorization authorization, ulong micro) =>
        new(authorization.Settler is null ? PaymentScheme.Exact : PaymentScheme.Upto, micro) { Payer = authorization.From, Settler = authorization.Settler };
}

/// <summary>The way to collect a payment.</summary>
/// <param name="Problem">The reason that the payment cannot be collected, for the peer's owner. Null if it can be collected.</param>
internal sealed record CollectionRoute(string? Problem)
{
    public bool Exists => Problem is null;

    /// <summary>The account that an <c>upto</c> permit must name.</summary>
    public string? Settler { get; init; }

    /// <summary>Whether the wallet cannot replace the facilitator.</summary>
    public bool NeedsFacilitator { get; init; }

    /// <summary>Whether the route may close soon or without notice, so that settlement must not wait.</summary>
    public bool IsAtRisk { get; init; }
}

/// <summary>Decides whether a payment over HTTP can be collected on one chain. This type is immutable and does no I/O.</summary>
/// <param name="Chain">The chain.</param>
/// <param name="Wallet">The address of this peer's wallet, in lowercase.</param>
internal sealed record RouteState(ChainOptions Chain, string Wallet)
{
    // The wallet's capacity follows the gas price, so a margin of less than this factor can vanish within minutes.
    private const int SafeFactor = 2;

    /// <summary>The number of settlements that the wallet's ETH pays for, or null if the chain has not been read.</summary>
    public int? GasCapacity { get; init; }

    /// <summary>The number of accepted payments that may still need the wallet's gas.</summary>
    public int Unsettled { get; init; }

    public bool HasUptoContracts { get; init; }

    /// <summary>The facilitator's latest list of schemes, or null if it has not responded.</summary>
    public FacilitatorSupport? Support { get; private init; }

    public FacilitatorHistory History { get; init; } = new();

    // A facilitator rotates its addresses, so a client may be answering the previous offer.
    private string? PreviousSettler { get; init; }

    /// <summary>Returns a scheme's name in x402 or MPP.</summary>
    public static string GetName(PaymentScheme scheme) =>
        scheme switch
        {
            PaymentScheme.Exact => "exact",
            PaymentScheme.Upto => UptoPayment.Scheme,
            PaymentScheme.Batch => BatchContract.Scheme,
            _ => "session",
        };

    /// <summary>Returns the facilitator's terms for a scheme, or null if it does not list the scheme.</summary>
    public FacilitatorTerms? GetTerms(PaymentScheme scheme) => Support?.Schemes.GetValueOrDefault(GetName(scheme));

    /// <summary>Returns the state after the facilitator has listed its schemes, or failed to.</summary>
    public RouteState Apply(FacilitatorSupport support, DateTimeOffset now)
    {
        if (support.Failure is { Fault: FacilitatorFault.Busy } busy)
        {
            return this with { Support = Support ?? support, History = History.Pause(busy, now) };
        }

        var next = this with { Support = support };
        var settler = GetTerms(PaymentScheme.Upto)?.Address;
        var lowered = Enum.GetValues<PaymentScheme>().Where(scheme => next.GetTerms(scheme)?.MinMicro < GetTerms(scheme)?.MinMicro);
        return next with
        {
            PreviousSettler = settler == next.GetTerms(PaymentScheme.Upto)?.Address ? PreviousSettler : settler,
            History = lowered.Aggregate(History, (history, scheme) => history.ForgetMinimum(scheme)),
        };
    }

    /// <summary>Returns the route of a payment.</summary>
    public CollectionRoute Find(RouteQuery query, DateTimeOffset now)
    {
        var wallet = FindWallet(query.Scheme);
        if (query.Scheme == PaymentScheme.Upto)
        {
            return FindUpto(query, wallet, now);
        }

        return wallet.Exists || query.Scheme == PaymentScheme.Session ? wallet : Combine(wallet, FindFacilitator(query, now));
    }

    private CollectionRoute FindUpto(RouteQuery query, CollectionRoute wallet, DateTimeOffset now)
    {
        if (!HasUptoContracts)
        {
            return new($"Permit2 and x402's upto proxy were not found on {Chain.Name}.");
        }

        if (query.Settler == Wallet)
        {
            return wallet;
        }

        var facilitator = FindFacilitator(query, now);
        if (query.Settler is { } named)
        {
            var isOffered = named == facilitator.Settler || named == PreviousSettler;
            return isOffered || !facilitator.Exists ? facilitator : new("The permit's facilitator is not offered.");
        }

        // A permit cannot move to the wallet later, so a wallet with gas takes over from a facilitator that has rejected such a payment.
        var isReliable = facilitator.Exists && History.KeepRefusals(now).Check(query, now) is null;
        return isReliable || !wallet.Exists ? Combine(wallet, facilitator) : wallet;
    }

    private CollectionRoute FindWallet(PaymentScheme scheme)
    {
        // One transaction claims all vouchers of a channel, whereas each authorization needs its own.
        var needed = scheme is PaymentScheme.Exact or PaymentScheme.Upto ? Unsettled + 1 : 1;
        return GasCapacity switch
        {
            null => new($"The wallet's ETH on {Chain.Name} could not be read."),
            0 => new($"The wallet has too little ETH for gas on {Chain.Name}."),
            var capacity when capacity < needed => new($"The wallet's ETH on {Chain.Name} pays only for the {Unsettled} payments that await settlement."),
            var capacity => new(Problem: null) { Settler = Wallet, IsAtRisk = capacity < SafeFactor * (long)needed },
        };
    }

    private CollectionRoute FindFacilitator(RouteQuery query, DateTimeOffset now)
    {
        if (Chain.FacilitatorUrl is null || Support is null)
        {
            return new(Chain.FacilitatorUrl is null ? "No facilitator is configured." : "The facilitator has not responded yet.");
        }

        var name = GetName(query.Scheme);
        if (GetTerms(query.Scheme) is not { } terms)
        {
            return new(Support.Check(name));
        }

        if (query.Micro < terms.MinMicro)
        {
            return new($"The facilitator's minimum payment is {new Amount(terms.MinMicro, Currency.Parse(Chain.Token.Currency))}.");
        }

        if (query.Scheme == PaymentScheme.Upto && terms.Address is null)
        {
            return new($"The facilitator lists no address for {name}.");
        }

        // A facilitator verifies only a permit's maximum, which says nothing about the smaller amount that the call may cost.
        if (query.Scheme == PaymentScheme.Upto && terms.HasUnknownMinimum)
        {
            return new($"The facilitator does not state its minimum payment for {name}.");
        }

        // Waiting saves no gas here, and only a settlement shows that the facilitator still works.
        return new(History.Check(query, now))
        {
            Settler = terms.Address,
            NeedsFacilitator = true,
            IsAtRisk = true,
        };
    }

    private static CollectionRoute Combine(CollectionRoute wallet, CollectionRoute facilitator) =>
        facilitator.Exists ? facilitator : new($"{wallet.Problem} {facilitator.Problem}");
}
