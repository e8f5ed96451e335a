using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>Reads the payment of one HTTP request for a tool or a model, and challenges the client if the payment is missing or invalid.</summary>
/// <param name="shop">The payment methods.</param>
/// <param name="request">The request.</param>
/// <param name="route">The price for a signed authorization, or null if the request only manages an MPP session.</param>
/// <param name="session">The price in an MPP session, or null if the resource is not metered.</param>
internal sealed class Checkout(HttpShop shop, SaleRequest request, ChargeRoute? route, SessionRoute? session)
{
    private const string OnChainPayerPrefix = "eip155:";
    private SessionCredential _credential = null!;

    // The address that signed the request's payment. It is offered only the schemes that can be collected from it.
    private string? _payer;

    /// <summary>Whether the request's only payment is the credential of an MPP session.</summary>
    public bool IsSession => session is not null && request is { MppCredentials: [_], PaymentSignature: [], XPayment: [] };

    /// <summary>The lowest cost of a chat completion, whose client can disconnect at any time.</summary>
    public static Amount MinCompletionCost => Amount.MicroUsdc(1);

    private PaidStreams Channels => shop.Seller.Channels;

    /// <summary>Returns whether a model is sold over HTTP.</summary>
    public static bool Sells(ModelOffer offer) => offer is { Audience.IsPublic: true, Price.IsZero: false } && offer.Features.HasFlag(ModelFeatures.Chat);

    /// <summary>Verifies the request's signed authorization. Returns the payment, which is not accepted yet, or a problem.</summary>
    public (AuthorizedPayment? Payment, PaymentProblem? Problem) Authorize(string product, string fingerprint, string? key)
    {
        const string Answer = "answer one of the payment challenges in this response.";
        var (charge, problem) = (request.MppCredentials, request.PaymentSignature, request.XPayment) switch
        {
            _ when route is null => (null, PaymentProblem.Required($"The request has no body. To get a session's receipt, {Answer}")),
            ([], [], []) => (null, PaymentProblem.Required($"'{route.Path}' costs {(route.IsMetered ? "up to " : "")}{route.Price}. To pay, {Answer}")),
            ([var credential], [], []) => shop.Charges.VerifyMpp(credential, route),
            ([], [var payment], []) => shop.Charges.VerifyX402(payment, route),
            ([], [], [var payment]) => shop.Charges.VerifyX402Version1(payment, route),
            _ => (null, PaymentProblem.Malformed("Send exactly one of these headers: 'Authorization: Payment', 'PAYMENT-SIGNATURE' or 'X-PAYMENT'.")),
        };
        _payer = charge?.Authorization.From;
        return (charge is null ? null : new AuthorizedPayment(shop, charge, product, fingerprint, key), problem);
    }

    /// <summary>Challenges the client if there is a problem that another payment would fix. Otherwise returns the refusal.</summary>
    public Task<SaleResponse> RefuseAsync(Refusal refusal, PaymentProblem? problem) =>
        problem is null ? Task.FromResult(SaleResponses.Refused(refusal)) : ChallengeAsync(problem);

    /// <summary>Offers every payment method that this peer can collect. <paramref name="increase"/> replaces the amount of a session's challenge.</summary>
    public async Task<SaleResponse> ChallengeAsync(PaymentProblem problem, Amount? increase = null)
    {
        var currency = (route?.Price ?? session!.UnitPrice).Currency;
        if (await OfferAsync(problem, increase, await shop.Routes.GetAsync(currency, isUrgent: false).ConfigureAwait(false)).ConfigureAwait(false) is { } known)
        {
            return known;
        }

        if (route is null)
        {
            return SaleResponses.Refused(new(ErrorCodes.InvalidParams, "The request body is empty. Send the request as JSON."));
        }

        var chains = await shop.Routes.GetAsync(currency, isUrgent: true).ConfigureAwait(false);
        var usual = route.ToQuery(route.IsMetered ? PaymentScheme.Upto : PaymentScheme.Exact) with { Payer = _payer };
        return await OfferAsync(problem, increase, chains).ConfigureAwait(false)
            ?? SaleResponses.Refused(shop.Routes.Refuse(string.Join(' ', chains.Select(chain => chain.Find(usual, shop.Time.GetUtcNow()).Problem))));
    }

    /// <summary>Creates the response that offers the schemes that have a route, or returns null if there are none.</summary>
    private async Task<SaleResponse?> OfferAsync(PaymentProblem problem, Amount? increase, IReadOnlyList<RouteState> chains)
    {
        // A session without a route can still be closed, which takes a request without a body.
        var sessionChains = route is null ? null : GetIds(PaymentScheme.Session);
        var mpp = session is null ? [] : shop.Sessions.CreateChallenges(session with { UnitPrice = increase ?? session.UnitPrice }, sessionChains);
        if (route is not null)
        {
            // A client takes the first option that it supports. upto is last, because only that scheme needs an approval on chain.
            var charge = shop.Charges.CreateChallenge(route, problem.X402Error ?? problem.Detail, Find(PaymentScheme.Exact).Select(offer => offer.Chain));
            var batch = route.IsMetered ? [] : await shop.ListBatchOffersAsync(route.Price, GetIds(PaymentScheme.Batch)).ConfigureAwait(false);
            var upto = Find(PaymentScheme.Upto).Select(offer => shop.Charges.CreateUptoOffer(route, offer.Chain, offer.Route.Settler!));
            var x402 = charge.X402 with { OtherAccepts = [.. batch, .. upto] };
            if (x402 is not { Accepts: [], OtherAccepts: [] })
            {
                return SaleResponses.PaymentRequired(problem, [.. charge.Mpp, .. mpp], x402);
            }
        }

        return mpp.Count > 0 ? SaleResponses.PaymentRequired(problem, mpp, null) : null;

        IEnumerable<(ChainOptions Chain, CollectionRoute Route)> Find(PaymentScheme scheme) =>
            chains
                .Select(state => (state.Chain, Route: state.Find(route!.ToQuery(scheme) with { Payer = _payer }, shop.Time.GetUtcNow())))
                .Where(offer => offer.Route.Exists);

        List<ulong> GetIds(PaymentScheme scheme) => [.. Find(scheme).Select(offer => offer.Chain.ChainId)];
    }

    /// <summary>Applies a session's credential to its channel. Returns the payment of the requested stream, or else a receipt or a rejection.</summary>
    /// <param name="product">The name under which the ledger lists the earnings.</param>
    /// <param name="unservable">The reason that the content cannot be served, or null. The session can be managed in either case.</param>
    /// <param name="upfront">The balance that a stream needs if it is charged after delivery, or null if it is charged before.</param>
    public async Task<(PaidStream? Stream, SaleResponse? Response)> OpenSessionAsync(string product, Refusal? unservable, Amount? upfront)
    {
        var (credential, problem) = shop.Sessions.ReadCredential(request.MppCredentials[0], session!);
        var wantsContent = credential?.Action is SessionAction.Open or SessionAction.Voucher && !request.IsBarePost;
        if (credential is null || (wantsContent && unservable is not null))
        {
            return (null, await RefuseAsync(unservable!, problem).ConfigureAwait(false));
        }

        if (wantsContent && await shop.Routes.FindAsync(credential.ChainId, new(PaymentScheme.Session, 0)).ConfigureAwait(false) is { Exists: false } closed)
        {
            return (null, SaleResponses.Refused(shop.Routes.Refuse(closed.Problem)));
        }

        _credential = credential;
        var (channel, isNew, refusal) = await ApplyAsync().ConfigureAwait(false);
        if (channel is null)
        {
            problem = refusal!.Code switch
            {
                ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentOverDeposit => PaymentProblem.Insufficient(refusal.Message),
                ErrorCodes.ChannelNotFound or ErrorCodes.ChannelRefused => PaymentProblem.NotVerified(refusal.Message),
                _ => null,
            };
            return (null, await RefuseAsync(refusal, problem).ConfigureAwait(false));
        }

        Channels.GetStreams(channel.PayerPeerId, channel.ChannelId).ForEach(running => running.Update(channel));
        if (!wantsContent)
        {
            return (null, SaleResponses.Receipt(CreateReceipt((channel.Accepted.MicroUnits, channel.Spent.MicroUnits), tokens: null)));
        }

        // Only a higher voucher proves that the credential is not a replay.
        return upfront is { } needed && !isNew
            ? (null, await RequireVoucherAsync(channel, needed).ConfigureAwait(false))
            : await StartAsync(channel, product, upfront).ConfigureAwait(false);
    }

    /// <summary>Formats a session's request for a voucher. A client gives up when its voucher exceeds the deposit, so the last batch is smaller.</summary>
    public static string Format(PaymentDue due, PaidStream stream)
    {
        var isLast = stream.ToAmount(stream.Channel.SpentMicro) + due.Total - stream.Charged <= stream.Deposit && stream.Deposit < due.Cumulative;
        return StreamEvents.NeedVoucher(
            stream.ChannelId,
            isLast ? stream.Deposit : due.Cumulative,
            stream.ToAmount(stream.Channel.AcceptedMicro),
            stream.Deposit
        );
    }

    /// <summary>
    /// Creates a session's receipt. mppx closes a channel with a voucher for the accepted amount, which the escrow pays in full. Where vouchers run ahead of
    /// the output, the receipt therefore reports only the spent amount as accepted.
    /// </summary>
    public MppReceipt CreateReceipt((ulong AcceptedMicro, ulong SpentMicro) channel, long? tokens)
    {
        var accepted = new Amount(channel.AcceptedMicro, session!.UnitPrice.Currency);
        var spent = new Amount(channel.SpentMicro, session.UnitPrice.Currency);
        return StreamEvents.CreateReceipt(_credential, session.IsPricedPerRequest ? spent : accepted, spent, tokens, shop.Time.GetUtcNow());
    }

    private async Task<(PayeeChannelView? Channel, bool IsNewVoucher, Refusal? Refusal)> ApplyAsync()
    {
        var id = _credential.ChannelId;
        var opened = await Channels
            .AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.OpenOnChain(id, _credential.ChainId, _credential.Profile.Domain))
            .ConfigureAwait(false);
        var refusal = opened.Value is { } channel ? ValidateChannel(channel) : opened.Refusal;
        if (refusal is not null)
        {
            return (null, false, refusal);
        }

        var view = opened.Value!;
        IPayeeChannelMessage command = _credential.Action switch
        {
            SessionAction.TopUp => new PayeeChannelCommands.TopUp(id, view.PayerPeerId, view.Deposit.MicroUnits),
            SessionAction.Close => new PayeeChannelCommands.Close(id, view.PayerPeerId, _credential.Voucher),
            _ => new PayeeChannelCommands.AddToBalance(id, view.PayerPeerId, _credential.Voucher!),
        };
        var done = await Channels.AskChannelAsync<IPayeeChannelReply>(command).ConfigureAwait(false);
        if (done.Value is PayeeChannelView { Open: false })
        {
            await Channels.EndAsync(view.PayerPeerId, id, requestId: null).ConfigureAwait(false);
        }

        return done.Value switch
        {
            VoucherAccepted accepted => (view with { Accepted = accepted.Accepted, Spent = accepted.Spent }, !accepted.IsDuplicate, null),
            VoucherRefused { Code: not (ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentOverDeposit) } refused => (
                null,
                false,
                new(ErrorCodes.ChannelRefused, refused.Message)
            ),
            var other => (other as PayeeChannelView, false, PaidStreams.ToRefusal(done)),
        };
    }

    private Refusal? ValidateChannel(PayeeChannelView channel)
    {
        // A third party that has seen a peer's vouchers must not be able to spend its balance.
        if (!channel.PayerPeerId.Value.StartsWith(OnChainPayerPrefix, StringComparison.Ordinal))
        {
            return new Refusal(
                ErrorCodes.ChannelRefused,
                "This payment channel is reserved for calls over the peer-to-peer protocol. Open a separate channel to pay over HTTP."
            );
        }

        if (channel.Deposit.Currency != session!.UnitPrice.Currency)
        {
            return new(ErrorCodes.ChannelRefused, "The channel uses another currency.");
        }

        var closesWhileOwing =
            _credential.Action == SessionAction.Close && Channels.GetStreams(channel.PayerPeerId, _credential.ChannelId).Exists(s => s.IsInArrears);
        return closesWhileOwing ? PaidStreams.Busy : null;
    }

    private async Task<(PaidStream? Stream, SaleResponse? Response)> StartAsync(PayeeChannelView channel, string product, Amount? upfront)
    {
        var unlimited = channel.Deposit with { MicroUnits = Amount.MaxMicroUnits };
        var stream = new PaidStream(Channels, channel.PayerPeerId, Guid.NewGuid().ToString("N"), channel.ChannelId, product, unlimited)
        {
            IsInArrears = upfront is not null,
        };

        // Another request may have changed the channel before the stream was registered.
        var read = Channels.Add(stream, isStranger: true)
            ?? await Channels.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(channel.ChannelId, null)).ConfigureAwait(false);
        if (read.Value is not { Open: true } current)
        {
            stream.Dispose();
            return (null, SaleResponses.Refused(read.Refusal ?? PaidStreams.Busy));
        }

        if (upfront is { } needed && current.Spent + needed > current.Accepted)
        {
            stream.Dispose();
            return (null, await RequireVoucherAsync(current, needed).ConfigureAwait(false));
        }

        stream.Update(current);
        return (stream, null);
    }

    /// <summary>Challenges the client for a voucher that is new and leaves <paramref name="upfront"/> unspent. A restarted client thus catches up.</summary>
    private Task<SaleResponse> RequireVoucherAsync(PayeeChannelView channel, Amount upfront)
    {
        var required = Amount.MicroUsdc(Math.Max(channel.Accepted.MicroUnits + 1, (channel.Spent + upfront).MicroUnits));
        var detail = $"This request needs a new voucher for at least {required}. Nothing was charged.";
        return required > channel.Deposit
            ? ChallengeAsync(PaymentProblem.Insufficient($"{detail} The deposit is only {channel.Deposit}. Top up the channel, or lower max_tokens."))
            : ChallengeAsync(PaymentProblem.Insufficient(detail), required - Amount.MicroUsdc(_credential.Voucher!.CumulativeMicro));
    }
}
