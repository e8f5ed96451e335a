using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A call to another peer's tool. The price comes from the provider's record, or else from its challenge. A paid call whose response breaks is resumed with the
/// same request ID and voucher. If the result stays lost, the call is refunded, unless the caller can still fetch the result with an idempotency key.
/// </summary>
internal class RemoteToolCall(InvocationServices services, ToolCommands.Invoke command, PeerId provider, string name) : ToolCall(services, command, name)
{
    private const int MaxResumptions = 4;
    private const int MaxRefusalCodeLength = 64;
    private const int MaxRefusalLength = 2000;
    private static readonly TimeSpan ResumeBackoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PostponedRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(3);

    // With these codes, the voucher was not examined or was invalid. After any other refusal, only the payee's channel knows the outcome.
    private static readonly string[] UnpaidCodes =
    [
        ErrorCodes.PaymentBadSignature,
        ErrorCodes.PaymentInsufficient,
        ErrorCodes.PaymentOverDeposit,
        ErrorCodes.StrangerQuotaExceeded,
        ErrorCodes.PaymentRequired,
        ErrorCodes.ChannelNotFound,
        ErrorCodes.ToolNotFound,
        ErrorCodes.InvalidParams,
        ErrorCodes.PriceChanged,
        ErrorCodes.PeerUnreachable,
        ErrorCodes.BridgeFailed,
    ];

    private static readonly Refusal LostTrust = new(
        ErrorCodes.OperationDenied,
        "The provider was blocked or left the circle while the call was waiting. Nothing was sent or paid. Use another provider."
    );

    private Offer? _challenge;
    private (ToolDefinition? Tool, Offer? Offer) _lastOffer;
    private bool _expectsRefunds;
    private bool _isListed;
    private bool _wasTrusted;
    private bool _areFilesUndeliverable;
    private PaymentAccepted? _receipt;
    private Task<PaymentStatus?>? _settlement;

    /// <summary>The provider's last refusal of a request that it did not run.</summary>
    protected Refusal? Declined { get; private set; }

    protected sealed override async Task<Reply<InvocationResult>> ExecuteAsync()
    {
        if (Services.ValidateDisclosure(provider, Command.Params, Command.Scope) is { } denied)
        {
            return await Reservation.RejectAsync(denied).ConfigureAwait(false);
        }

        var causes = new List<string>();
        ToolPrice? lastPrice = null;
        while (true)
        {
            var (tool, offer) = await FindOfferAsync().ConfigureAwait(false);
            _lastOffer = (tool, offer);
            var price = offer?.Price ?? new ToolPrice(Amount.Zero(tool?.Price.Currency ?? Currency.Usdc));
            if (price == lastPrice && Declined is { Code: ErrorCodes.PriceChanged or ErrorCodes.PaymentInsufficient })
            {
                return Declined;
            }

            lastPrice = price;
            _expectsRefunds = !price.HasNoRefunds;
            Declined = null;
            _challenge = null;
            _settlement = null;
            _receipt = null;
            if (await AdmitAsync(tool, price).ConfigureAwait(false) is { } rejected)
            {
                return await Reservation.RejectAsync(rejected).ConfigureAwait(false);
            }

            var purchase = new Purchase(Services, provider, price.Amount.Currency, Reservation, isStream: tool is { Streams: true })
            {
                IsTask = IsTask(tool),
                FollowsReferrals = Turn is { IsGranted: false } && InputFiles.Count == 0,
            };
            var reply = await ReserveAndBuyAsync(purchase, price, offer, tool).ConfigureAwait(false);
            if (reply.Value is { Cost.IsZero: false } or { Refunded.IsZero: false })
            {
                Services.RecordPaidPrice(provider, Name, price);
            }

            // A call that was declined for an outdated price or channel is repeated once for each cause.
            if (!IsDeclinedAsOutdated(purchase, offer) || reply.Refusal != Declined || causes.Contains(Declined!.Code))
            {
                return reply;
            }

            causes.Add(Declined.Code);
            Reservation.Id = Reservation.NewId();
        }
    }

    /// <summary>Returns a refusal if the tool does not support this kind of call. The tool is null if its record is unavailable.</summary>
    protected virtual Refusal? Validate(ToolDefinition? tool) =>
        tool is { Streams: true } ? new(ErrorCodes.InvalidParams, $"'{Name}' is a streaming tool. Call it with tool.stream.") : null;

    protected virtual Amount GetMaxCost(ToolPrice price) => price.Amount;

    /// <summary>Pays, calls the tool and ends the reservation. The offer is null for a free call.</summary>
    protected virtual async Task<Reply<InvocationResult>> BuyAsync(Purchase purchase, Offer? offer, ToolDefinition? tool)
    {
        var isFirst = purchase.First is null;
        if (offer is not null)
        {
            var unpaid = await purchase.PayAsync(offer.Price.Amount, offer.Terms, offer.Binding, Name).ConfigureAwait(false);
            if (unpaid is not null)
            {
                return await DeferOrReleaseAsync(purchase, unpaid).ConfigureAwait(false);
            }
        }

        var answer = await SendAsync(purchase).ConfigureAwait(false);
        if (offer is null && answer?.PaymentRequired is { } challenge)
        {
            return await Reservation.ReleaseAsync(Decline(challenge)).ConfigureAwait(false);
        }

        var isUnsent = answer is null && purchase.Failure.IsUnsent;
        if (_settlement is null)
        {
            var isUnpaid = isUnsent || UnpaidCodes.Contains(answer?.Refused?.Code);
            _settlement = purchase.SettleAsync(isUnpaid ? PaymentOutcome.Refused : PaymentOutcome.Unknown);
        }

        var payment = await _settlement.ConfigureAwait(false);
        while (payment is null && MayAwaitSeller(purchase) && await PauseAsync(PostponedRetryDelay).ConfigureAwait(false))
        {
            payment = await purchase.SettleAsync(PaymentOutcome.Unknown).ConfigureAwait(false);
        }

        var isOpeningRefused = purchase.First?.Opening is not null && _receipt is null && answer?.Refused?.Code == ErrorCodes.ChannelNotFound;
        if (isFirst && isOpeningRefused)
        {
            // The payee grants less credit, or knows of an earlier channel. The channel now queries the payee before it signs.
            _settlement = null;
            return await BuyAsync(purchase, offer, tool).ConfigureAwait(false);
        }

        return await ConcludeAsync(purchase, payment, answer, isUnsent, isFree: offer is null).ConfigureAwait(false);
    }

    protected sealed override async Task<Reply<InvocationResult>> FetchAsync(IdempotencyLookupResult earlier)
    {
        var purchase = new Purchase(Services, provider, earlier.Amount.Currency, Reservation, isStream: false)
        {
            IsTask = IsTask(Services.Store.Find(provider)?.Record.Find(Name)),
            MaxAge = OutcomeLimits.Retention,
        };
        bool canResend;
        if (earlier.ChannelKey is null)
        {
            // A free call has no voucher that would stop the provider from running it again after it has finished.
            canResend = earlier.Result is null;
        }
        else
        {
            var refusal = await purchase.RecallAsync(fetchesResult: !Command.CancelsEarlierCall).ConfigureAwait(false);
            if (refusal is { Code: ErrorCodes.PaymentPending })
            {
                return Append(refusal, "Repeat the call later, to get either the refund or the result.");
            }

            canResend = refusal is null;
        }

        if (!canResend)
        {
            return await base.FetchAsync(earlier).ConfigureAwait(false);
        }

        // A free call may have been interrupted before its files had arrived.
        if (earlier.ChannelKey is null && !Command.CancelsEarlierCall)
        {
            var failure = await OfferFilesAsync().ConfigureAwait(false);
            if (failure is not null)
            {
                return failure;
            }
        }

        // The earlier call has settled the payment.
        _settlement = Task.FromResult<PaymentStatus?>(null);
        var answer = await SendAsync(purchase).ConfigureAwait(false);
        IsCanceling = answer is null && IsCanceled;
        if (IsCanceling)
        {
            answer = await SendAsync(purchase).ConfigureAwait(false);
        }

        return await RecordFetchedAsync(purchase, earlier, answer).ConfigureAwait(false);
    }

    private async Task<Reply<InvocationResult>> RecordFetchedAsync(Purchase purchase, IdempotencyLookupResult earlier, ToolInvocationFrame? answer)
    {
        switch (answer)
        {
            case { Outcome: { } outcome }:
                var run = ToolRunResult.FromOutcome(outcome);
                var refund = await purchase.ApplyRefundAsync(outcome).ConfigureAwait(false);
                var result = CreateResult(run, refund?.Cost ?? earlier.Cost, _receipt) with { Refunded = refund?.Refunded ?? default };
                if (refund is { Refunded.IsZero: false })
                {
                    // The session handles the refund before the next request, so the caller's next call can spend it.
                    Services.TellSession(new SessionCommands.CheckRefund(Command.SessionId, Reservation.Id) { Payment = refund });
                }

                if (Command is { IsTaskStep: true, CancelsEarlierCall: false })
                {
                    RateOutcome(purchase, refund, outcome);
                }

                await Reservation.RestoreAsync(result.Cost, run.Error, run.Content, Store(run.ToOutcome(result.Duration), _receipt)).ConfigureAwait(false);
                return result;
            case null or { Refused: not null } when !CanFetchLater(purchase) && earlier is { Result: null, Cost.IsZero: false }:
                Services.TellSession(new SessionCommands.Abandon(Command.SessionId, Command.IdempotencyKey!));
                return new Refusal(ErrorCodes.AlreadyServed, $"The call's result was lost. A refund of {earlier.Cost} was requested.");
            case null when purchase.Failure.Code != ErrorCodes.RateLimited || purchase.IsCapped:
                return Append(Explain(purchase.Failure) with { IsUnsent = false }, RetryAdvice);
            case null or { Refused.Code: ErrorCodes.RateLimited or ErrorCodes.PeerUnreachable }:
                return new Refusal(ErrorCodes.Timeout, $"The provider is busy or shutting down. {RetryAdvice}");
            case { PaymentRequired: { } challenge } when earlier.ChannelKey is null:
                // The earlier call ended before it learned the price, so nothing ran and its key can buy the call now.
                Reservation.Replaces = Reservation.Id;
                return Decline(challenge);
            case { Refused: { } refused } when earlier.ChannelKey is null:
                return Decline(refused);
            case not null when earlier is { Result: null, Cost.IsZero: false }:
                Services.TellSession(new SessionCommands.Abandon(Command.SessionId, Command.IdempotencyKey!));
                return new Refusal(ErrorCodes.AlreadyServed, $"The provider no longer has this call's result. A refund of {earlier.Cost} was requested.");
            default:
                return await base.FetchAsync(earlier).ConfigureAwait(false);
        }
    }

    protected sealed override Task<Refusal?> RestoreFilesAsync(ToolOutcome outcome) =>
        Services.Files.ReceiveAsync(provider, FileCalls.FindAll(outcome), ReportTransfer, Deadline);

    protected Refusal Explain(Refusal failure) => failure.Code == ErrorCodes.Timeout ? TimedOut() : failure;

    /// <summary>Records a provider's refusal, which may mean that its cached record is outdated.</summary>
    protected Refusal Decline(ToolRefused refused)
    {
        var code = refused.Code.Length is > 0 and <= MaxRefusalCodeLength ? TurnOutcomes.ToCallerCode(refused.Code) : ErrorCodes.ToolFailed;
        if (TurnOutcomes.OfDeferral(code) is null)
        {
            Services.Store.Remove(provider);
        }

        Declined = new Refusal(code, Truncation.ToLength(refused.Message, MaxRefusalLength)) { IsFromProvider = true };
        return Declined;
    }

    /// <summary>Returns whether waiting can help a call that neither ran nor paid. A peer that never offered the tool is not restarting.</summary>
    protected bool CanWait(Purchase purchase, Refusal error) =>
        TurnOutcomes.OfDeferral(error.Code) is not null
        && !purchase.IsCapped
        && (Declined is not null || ((error.IsUnsent || purchase.IsInterrupted) && (_isListed || Services.WasQuoted(Command.ToolId))));

    /// <summary>Ends the reservation of a call that neither ran nor paid. If the provider was only busy or absent, the trace gets no step.</summary>
    protected async Task<Refusal> DeferOrReleaseAsync(Purchase purchase, Refusal error)
    {
        if (!CanWait(purchase, error))
        {
            return await Reservation.ReleaseAsync(error).ConfigureAwait(false);
        }

        var deferred = Defer(error);
        await Reservation.WithdrawAsync().ConfigureAwait(false);
        return deferred;
    }

    // A slot request names the tool before the session has allowed the call, so it is sent only for a name that the provider has listed.
    private async ValueTask<Refusal?> AdmitAsync(ToolDefinition? tool, ToolPrice price)
    {
        _isListed |= tool is not null;
        if (ValidateCall(tool, price) is { } invalid)
        {
            return invalid;
        }

        _wasTrusted |= IsTrusted();
        if (_isListed)
        {
            var ended = await WaitForTurnAsync().ConfigureAwait(false);
            if (ended is not null)
            {
                return ended;
            }
        }

        return _wasTrusted && !IsTrusted() ? LostTrust : null;

        bool IsTrusted() => Services.Peer.Directory.IsTrusted(provider.ToString());
    }

    private async ValueTask<Reply<InvocationResult>> ReserveAndBuyAsync(Purchase purchase, ToolPrice price, Offer? offer, ToolDefinition? tool)
    {
        // The reservation comes first, so that no voucher is signed for a call that the session refuses.
        var isFree = price.Amount.IsZero;
        Refusal? unreserved;
        if (isFree)
        {
            unreserved = await Reservation.OpenAsync().ConfigureAwait(false);
        }
        else
        {
            unreserved = await Reservation.OpenAsync(GetMaxCost(price), purchase.Channel.ToString()).ConfigureAwait(false);
        }

        if (unreserved is not null)
        {
            return unreserved;
        }

        // The files go next, so that no voucher is signed for an input that cannot arrive, and no other payment waits for the transfer.
        var unsent = await OfferFilesAsync().ConfigureAwait(false);
        if (unsent is not null)
        {
            return await DeferOrReleaseAsync(purchase, Append(unsent, "Nothing was run or paid.") with { IsUnsent = true }).ConfigureAwait(false);
        }

        return await BuyAsync(purchase, isFree ? null : offer, tool).ConfigureAwait(false);
    }

    private async ValueTask<(ToolDefinition? Tool, Offer? Offer)> FindOfferAsync()
    {
        if (_challenge is not null)
        {
            return (null, _challenge);
        }

        var record = await Services.GetCapabilityRecordAsync(provider, Name, Command.Scope, Deadline).ConfigureAwait(false);
        var tool = record?.Find(Name);
        if (tool is not null && record is { Payment: { } terms, Binding: { } binding })
        {
            return (tool, new Offer(ToolPrice.From(tool), terms, binding));
        }

        // A provider does not list a tool whose server is down, and a waiting call must not ask for its price each time.
        return tool is null && (Declined is null || TurnOutcomes.OfDeferral(Declined.Code) is not null) ? _lastOffer : (tool, null);
    }

    private Refusal? ValidateCall(ToolDefinition? tool, ToolPrice price)
    {
        var invalid = Validate(tool);
        if (tool is not null)
        {
            invalid ??= BindParameters(tool.InputSchema);
        }

        var unapproved = Services.ValidatePrice(provider, Name, price, Command.MaxPrice);
        if (invalid is not null)
        {
            return invalid;
        }

        return unapproved is not null && price.HasNoRefunds ? Append(unapproved, "The provider gives no refunds.") : unapproved;
    }

    private bool IsDeclinedAsOutdated(Purchase purchase, Offer? offer)
    {
        var isOutdated =
            Declined?.Code is ErrorCodes.PriceChanged or ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentStaleVoucher
            && offer is { Price.Amount.IsZero: false };
        var isUnopened = Declined?.Code == ErrorCodes.ChannelNotFound && purchase.First?.Opening is not null;
        return isOutdated || isUnopened || _challenge is not null;
    }

    /// <summary>Recovers a lost result if possible, rates the seller and ends the reservation. The payment is null while its outcome is unknown.</summary>
    private async Task<Reply<InvocationResult>> ConcludeAsync(
        Purchase purchase,
        PaymentStatus? payment,
        ToolInvocationFrame? answer,
        bool isUnsent,
        bool isFree
    )
    {
        var isPaid = payment?.Outcome == PaymentOutcome.Accepted;
        var mayHaveRun = isFree && !isUnsent && answer?.Refused is null;
        if (answer is null)
        {
            var attempts = GetResumptions(purchase, isPaid, mayHaveRun);
            answer = await ResumeAsync(purchase, attempts).ConfigureAwait(false);
        }

        var error = answer?.Refused is { } refused ? Decline(refused) : Explain(purchase.Failure) with { IsUnsent = isUnsent };
        var isUnpaidAndUnrun = payment?.Outcome == PaymentOutcome.Refused && !mayHaveRun && answer?.Outcome is null;
        if (isUnpaidAndUnrun && CanWait(purchase, error))
        {
            return await DeferOrReleaseAsync(purchase, ExplainUnpaid(error, mayHaveRun)).ConfigureAwait(false);
        }

        return await RecordAsync(purchase, payment, answer, error, mayHaveRun).ConfigureAwait(false);
    }

    private async Task<Reply<InvocationResult>> RecordAsync(
        Purchase purchase,
        PaymentStatus? payment,
        ToolInvocationFrame? answer,
        Refusal error,
        bool mayHaveRun
    )
    {
        var isPaid = payment?.Outcome == PaymentOutcome.Accepted;
        IsCanceling = isPaid && answer is null && !CanFetchLater(purchase);
        if (IsCanceling)
        {
            answer = await SendAsync(purchase).ConfigureAwait(false);
        }

        var outcome = answer?.Outcome;
        if (outcome is { Ok: false, NotRun: true })
        {
            // The refund is applied first, because only a call that has cost nothing may be tried again.
            var refunded = await purchase.ApplyRefundAsync(outcome).ConfigureAwait(false);
            if ((refunded ?? payment) is { Cost.IsZero: true })
            {
                return await DeferUnrunAsync(ToolRunResult.FromOutcome(outcome)).ConfigureAwait(false);
            }
        }

        if (outcome is not null)
        {
            EndTurn(TurnOutcomes.OfRun(outcome.Ok, outcome.Rejected), Truncation.ToLength(outcome.Error, MaxRefusalLength));
        }
        else if (purchase.IsSellerLost)
        {
            // The calls behind this one count the outage from now, and not from their own failure.
            EndTurn(TurnOutcome.Absent);
        }

        RateSeller(purchase, payment, outcome, error);
        var isUnresolved = payment is null || (isPaid && outcome is null);
        if (isUnresolved && !CanFetchLater(purchase))
        {
            await purchase.ClaimRefundAsync().ConfigureAwait(false);
        }

        if (payment is null)
        {
            var pending = await purchase.HandOverAsync(error.Message).ConfigureAwait(false);
            return Append(pending, GetLostResultAdvice(purchase));
        }

        if (isPaid || outcome is not null)
        {
            return await CommitOutcomeAsync(purchase, payment, outcome, error).ConfigureAwait(false);
        }

        return await Reservation.ReleaseAsync(ExplainUnpaid(error, mayHaveRun), mayHaveRun).ConfigureAwait(false);
    }

    private bool CanFetchLater(Purchase purchase) => CallerHasKey && !purchase.IsCapped;

    private string GetLostResultAdvice(Purchase purchase) => CanFetchLater(purchase) ? RetryAdvice : "A refund was requested.";

    private Refusal ExplainUnpaid(Refusal error, bool mayHaveRun) => Declined ?? Append(error, mayHaveRun && CallerHasKey ? RetryAdvice : "Nothing was paid.");

    private int GetResumptions(Purchase purchase, bool isPaid, bool mayHaveRun)
    {
        if (isPaid)
        {
            return MaxResumptions;
        }

        // A provider stores the result of a free call only if the call has a key, and only until the provider restarts.
        return mayHaveRun && Command.IdempotencyKey is not null && !purchase.IsSellerLost ? 1 : 0;
    }

    private bool IsTask(ToolDefinition? tool) =>
        Name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal) || tool?.Capabilities.Contains(WorkerTags.Agent) == true;

    private void RateSeller(Purchase purchase, PaymentStatus? payment, ToolOutcome? outcome, Refusal error)
    {
        var isPaid = payment?.Outcome == PaymentOutcome.Accepted;
        var hasFailed = isPaid || (Declined is null && Purchase.IsSellersFault(error));

        // A task repeats its call until the outcome arrives, and itself reports a worker that it gives up on.
        var isPending = Command.IsTaskStep && CanFetchLater(purchase) && !_areFilesUndeliverable && (isPaid || error.Code == ErrorCodes.Timeout);
        var lacksRoom = _areFilesUndeliverable && error.Code != ErrorCodes.ToolFailed;
        if (outcome is not null)
        {
            RateOutcome(purchase, payment, outcome);
        }
        else if (lacksRoom || Declined?.Code == ErrorCodes.InvalidParams)
        {
            purchase.ReportRejection(payment);
        }
        else if (hasFailed && !isPending && !Aborted.IsCompleted && !IsCutShort)
        {
            purchase.ReportFailure(payment);
        }
    }

    private void RateOutcome(Purchase purchase, PaymentStatus? payment, ToolOutcome outcome)
    {
        // Work that neither ran nor paid says nothing about its seller.
        if (outcome is { Ok: false, NotRun: true } && payment is { Cost.IsZero: true })
        {
            return;
        }

        if (outcome.Ok && !ErrorObject.IsFailure(outcome.Content))
        {
            purchase.ReportSuccess(payment);
        }
        else if (outcome.Ok || outcome.Rejected || ErrorText.HasCode(outcome.Error, ErrorCodes.TooLarge))
        {
            purchase.ReportRejection(payment);
        }
        else if (!Aborted.IsCompleted && !IsCutShort)
        {
            purchase.ReportFailure(payment);
        }
    }

    /// <summary>Records a call that ran or was paid, less any refund. The outcome is null if the result was lost.</summary>
    private async Task<Reply<InvocationResult>> CommitOutcomeAsync(Purchase purchase, PaymentStatus payment, ToolOutcome? outcome, Refusal error)
    {
        var isPaid = payment.Outcome == PaymentOutcome.Accepted;
        payment = await purchase.ApplyRefundAsync(outcome).ConfigureAwait(false) ?? payment;
        var run = outcome is null
            ? ToolRunResult.Failure(error.Code, $"The provider accepted the payment, but the result was lost. {error.Message} {GetLostResultAdvice(purchase)}")
            : ToolRunResult.FromOutcome(outcome);
        if (run.Error == ToolRunResult.Canceled.Error && Deadline.IsCancellationRequested)
        {
            // Only the caller knows whether it canceled the call or timed out.
            run = ToolRunResult.Failure(ErrorCodes.Timeout, $"The tool was stopped. {TimedOut().Message}");
        }

        if (!run.Ok && !payment.Refunded.IsZero)
        {
            run = run with { Error = $"{run.Error} {payment.Refunded} was refunded." };
        }

        var mayBeRefunded = isPaid && !run.Ok && payment.Refunded.IsZero;
        var result = await CommitAsync(run, payment.Cost, _receipt, mayBeRefunded, isLost: outcome is null && !_areFilesUndeliverable).ConfigureAwait(false);
        return result with { Refunded = payment.Refunded };
    }

    private Refusal Decline(PaymentRequired challenge)
    {
        var message = "The provider requires payment, but its terms are invalid. Choose another provider.";
        if (
            challenge is { PriceMicro: > 0 and <= Amount.MaxMicroUnits, Terms: not null, Binding: not null }
            && Currency.TryParse(challenge.Currency, out var currency)
        )
        {
            _challenge = new Offer(
                new(new Amount(challenge.PriceMicro, currency.Value), HasNoRefunds: challenge.NoRefunds),
                challenge.Terms,
                challenge.Binding
            );
            message = $"The provider requires a payment of {_challenge.Price}. The next entry in the session's trace shows whether the payment was made.";
        }

        return Decline(new ToolRefused { Code = ErrorCodes.PaymentRequired, Message = message });
    }

    private async ValueTask<ToolInvocationFrame?> ResumeAsync(Purchase purchase, int attempts)
    {
        ToolInvocationFrame? answer = null;
        for (var attempt = 0; answer is null && attempt < attempts && purchase.IsInterrupted; attempt++)
        {
            await PauseAsync(ResumeBackoff * attempt).ConfigureAwait(false);
            answer = await SendAsync(purchase).ConfigureAwait(false);
        }

        while (
            answer is null
            && attempts > 0
            && purchase.First is not null
            && MayAwaitSeller(purchase)
            && await PauseAsync(PostponedRetryDelay).ConfigureAwait(false)
        )
        {
            answer = await SendAsync(purchase).ConfigureAwait(false);
        }

        return answer;
    }

    // A task repeats its own calls, and a fallback has another provider.
    private bool MayAwaitSeller(Purchase purchase) => purchase.IsPostponed && Command.Waiting == CallWaiting.WhileBusyOrAbsent;

    /// <summary>Waits for a time. Returns false if the call has timed out or was aborted.</summary>
    private async Task<bool> PauseAsync(TimeSpan delay)
    {
        await Task.Delay(delay, Services.Peer.Time, Deadline).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !Deadline.IsCancellationRequested;
    }

    private ToolInvocation CreateRequest(Purchase purchase) =>
        new()
        {
            RequestId = Reservation.Id,
            Tool = Name,
            Params = Parameters,
            Voucher = purchase.First?.Voucher,
            Opening = _settlement is null ? purchase.First?.Opening : null,
            Agreed = purchase.First is { } paid ? ToolDescriptors.ToWire(new ToolPrice(paid.Price, HasNoRefunds: !_expectsRefunds)) : null,
            ToEnd = Command.IdempotencyKey is not null,
            Renews = Command.IsTaskStep,
            MaxWaitMs = Command.MaxWait is null ? 0 : (ulong)RemainingWait.TotalMilliseconds,
            Cancel = IsCanceling || Command.CancelsEarlierCall,
            KeepIfCharged = Command.KeepsChargedRun,
            CompleteOnly = Command.RequiresCompleteResult,
            ResultTag = ResultTag,
            ConversationTag = ConversationTag,
            Playbook = Command.Lessons?.ToWire(),
            Readers = ResultAudience.Describe(Caller, Command.ToolId.GetProvider(), Services.Peer.Directory),
            MaxFileBytes = Math.Min(Services.Files.Store.MaxBytes, Command.NeedsInlineFiles ? Runtime.Files.FileLimits.MaxInlineBytes : long.MaxValue),
            WantsProgress = OnProgress is not null,
        };

    /// <summary>Sends the request once. Returns the first challenge, outcome or refusal, or null if none arrived.</summary>
    private async Task<ToolInvocationFrame?> SendAsync(Purchase purchase)
    {
        var request = CreateRequest(purchase);

        // The room that a repetition states omits other results in flight, so the seller would send a result that cannot arrive, and deny its refund.
        if (IsCanceling && purchase.IsCapped)
        {
            await StopIfCappedAsync(purchase, request).ConfigureAwait(false);
            return null;
        }

        var (timeout, token) = IsCanceling ? (CancelTimeout, CancellationToken.None) : (RemainingTime, Deadline);
        ToolInvocationFrame? answer = null;
        await foreach (var frame in purchase.CallAsync<ToolInvocationFrame>(RpcMethods.ToolInvoke, request, timeout, idle: null, token).ConfigureAwait(false))
        {
            if (frame.Progress is { } report && ProgressReports.FromWire(report) is { } progress)
            {
                OnProgress?.Invoke(progress);
            }
            else if (answer is null && frame.PaymentAccepted is { } receipt && request.Voucher is { } voucher)
            {
                if (!Matches(receipt, voucher))
                {
                    break;
                }

                // The channel's next voucher must not wait for this tool.
                _settlement ??= purchase.SettleAsync(PaymentOutcome.Accepted);
                purchase.Receipt ??= receipt.ServiceReceipt;
                _receipt ??= new PaymentAccepted(receipt) { ServiceReceipt = ByteString.Empty };
            }
            else if (frame.PaymentRequired is not null || frame.Outcome is not null || frame.Refused is not null)
            {
                answer ??= frame;
            }
        }

        await StopIfCappedAsync(purchase, request).ConfigureAwait(false);
        if (answer?.Outcome is not { } outcome)
        {
            return answer;
        }

        var hasFiles = await ReceiveFilesAsync(purchase, outcome).ConfigureAwait(false);
        return hasFiles ? answer : null;
    }

    private async ValueTask<Refusal?> OfferFilesAsync()
    {
        if (InputFiles.Count == 0)
        {
            return null;
        }

        var failure = await Services.Files.SendAsync(provider, Name, InputFiles, ReportTransfer, Deadline).ConfigureAwait(false);
        return failure is not null && Deadline.IsCancellationRequested ? TimedOut() : failure;
    }

    /// <summary>Fetches the files of an outcome. Returns false if they did not arrive, in which case the whole result is lost.</summary>
    private async ValueTask<bool> ReceiveFilesAsync(Purchase purchase, ToolOutcome outcome)
    {
        if (FileCalls.FindAll(outcome) is not { Count: > 0 } files)
        {
            return true;
        }

        using var limit = new TimedCancellation(IsCanceling ? CancelTimeout : RemainingTime, Services.Peer.Time, IsCanceling ? default : Deadline);
        if (await Services.Files.ReceiveAsync(provider, files, ReportTransfer, limit.Token).ConfigureAwait(false) is not { } failure)
        {
            return true;
        }

        _areFilesUndeliverable = !FileTransfers.IsTransient(failure);
        purchase.LoseFiles(failure, isTransient: !_areFilesUndeliverable);
        return false;
    }

    private void ReportTransfer() => OnProgress?.Invoke(new(0, null, "transferring files"));

    // A cancellation repeats the parameters and can return the result, so the relay cap applies to it.
    private async ValueTask StopIfCappedAsync(Purchase purchase, ToolInvocation request)
    {
        if (request.Cancel && purchase.IsCapped)
        {
            // If this fails too, the refund claim still returns the money.
            var stop = new ToolInvocation
            {
                RequestId = request.RequestId,
                KeepIfCharged = request.KeepIfCharged,
                Voucher = request.Voucher is { } voucher ? new() { ChannelId = voucher.ChannelId } : null,
            };
            Task stopping = Services.Peer.Rpc.CallUnaryAsync(provider, RpcMethods.ToolStop, stop.ToByteArray(), CancelTimeout);
            await stopping.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // The receipt of a resumed call may show a higher total than its voucher.
    private bool Matches(PaymentAccepted receipt, Voucher sent) =>
        (receipt.ChannelId, receipt.RequestId) == (sent.ChannelId, Reservation.Id)
        && receipt.AcceptedMicro >= Math.Max(sent.CumulativeMicro, receipt.SpentMicro)
        && receipt.AcceptedMicro <= Amount.MaxMicroUnits;

    protected sealed record Offer(ToolPrice Price, PaymentTerms Terms, IdentityBinding Binding);
}
