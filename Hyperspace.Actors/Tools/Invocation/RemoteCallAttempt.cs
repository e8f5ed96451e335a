using System.Collections.Frozen;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// The result of one RPC call to a provider. The result contains at most one of the following: a request for payment (challenge), the tool's outcome, a refusal
/// or a failure.
/// </summary>
/// <param name="Receipt">The provider's confirmation that it accepted the voucher. May be present without an outcome.</param>
/// <param name="Challenge">The provider's request for payment.</param>
/// <param name="Outcome">The outcome, if the provider ran the tool.</param>
/// <param name="Refused">The provider's refusal of the call.</param>
/// <param name="Failure">The transport, protocol or timeout error that interrupted the call.</param>
/// <param name="SignedReceipt">The provider's signed receipt for the call, not yet verified.</param>
internal sealed record RemoteCallAttempt(
    PaymentReceipt? Receipt,
    PaymentRequired? Challenge,
    ToolOutcome? Outcome,
    ToolRefused? Refused,
    Refusal? Failure,
    byte[]? SignedReceipt = null
)
{
    // These codes mean that the voucher was either not examined or invalid. A stale voucher is excluded: the payee has accepted more than this peer has
    // recorded, and the channel's standing reports how much.
    private static readonly FrozenSet<string> VoucherNotAcceptedCodes = FrozenSet.ToFrozenSet(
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
            // The provider is shutting down.
            ErrorCodes.PeerUnreachable,
        ],
        StringComparer.Ordinal
    );

    /// <summary>Whether the call was never sent, or was denied before the provider read it. In both cases, the tool did not run and nothing was paid.</summary>
    public bool IsUnsent { get; init; }

    /// <summary>Whether the provider accepted or refused the call's voucher. The value is <c>Unknown</c> if the response does not reveal which.</summary>
    public PaymentOutcome Payment =>
        Receipt is not null ? PaymentOutcome.Accepted
        : IsUnsent ? PaymentOutcome.Refused
        : Refused is { } refused && VoucherNotAcceptedCodes.Contains(refused.Code) ? PaymentOutcome.Refused
        : PaymentOutcome.Unknown;

    /// <summary>
    /// Whether the provider served the call successfully. Null if the attempt says nothing about the provider's reliability, for example because the call was
    /// refused.
    /// </summary>
    public bool? ProviderSucceeded =>
        this switch
        {
            { Outcome: { } outcome } => outcome.Ok,
            { Failure.Code: ErrorCodes.Timeout or ErrorCodes.PeerUnreachable or ErrorCodes.ToolFailed } => false,
            _ => null,
        };

    /// <summary>Returns a refusal that explains why this attempt did not return a result from the tool.</summary>
    public Refusal ToRefusal(string fallbackMessage) =>
        Failure
        ?? (
            Refused is { } refused
                ? new Refusal(refused.Code.Length is > 0 and <= 64 ? refused.Code : ErrorCodes.ToolFailed, Truncation.ToLength(refused.Message, 2000))
                : new Refusal(ErrorCodes.PeerUnreachable, fallbackMessage)
        );

    /// <summary>Calls the provider once and invokes the callback as soon as the payment receipt arrives.</summary>
    public static async Task<RemoteCallAttempt> SendAsync(
        IRpc rpc,
        PeerId provider,
        ToolInvocation request,
        Currency currency,
        TimeSpan timeout,
        Action onPaymentAccepted,
        CancellationToken deadline,
        Action<ToolProgress>? onProgress = null
    )
    {
        var attempt = new RemoteCallAttempt(null, null, null, null, null);
        try
        {
            await foreach (var bytes in rpc.CallAsync(provider, RpcMethods.ToolInvoke, request.ToByteArray(), timeout, deadline).ConfigureAwait(false))
            {
                var frame = ToolInvocationFrame.Parser.ParseFrom(bytes.Span);
                if (frame.Progress is { } report && ProgressReports.FromWire(report) is { } progress)
                {
                    onProgress?.Invoke(progress);
                }

                if (frame.PaymentAccepted is { } receipt && request.Voucher is { } sent && !MatchesVoucher(receipt, request.RequestId, sent))
                {
                    return attempt with
                    {
                        Failure = new Refusal(ErrorCodes.PeerUnreachable, "The provider's receipt does not match the voucher that was sent."),
                    };
                }

                attempt = frame.FrameCase switch
                {
                    // The first challenge, outcome or refusal is final. Later frames cannot override it.
                    _ when attempt is not { Challenge: null, Outcome: null, Refused: null } => attempt,
                    ToolInvocationFrame.FrameOneofCase.PaymentRequired => attempt with { Challenge = frame.PaymentRequired },
                    ToolInvocationFrame.FrameOneofCase.PaymentAccepted when request.Voucher is not null => attempt with
                    {
                        Receipt = ToReceipt(frame.PaymentAccepted, currency),
                        SignedReceipt = GetSignedReceipt(frame.PaymentAccepted),
                    },
                    ToolInvocationFrame.FrameOneofCase.Outcome => attempt with { Outcome = frame.Outcome },
                    ToolInvocationFrame.FrameOneofCase.Refused => attempt with { Refused = frame.Refused },
                    _ => attempt,
                };
                if (frame.FrameCase == ToolInvocationFrame.FrameOneofCase.PaymentAccepted && attempt.Receipt is not null)
                {
                    onPaymentAccepted();
                }
            }

            return attempt is { Challenge: null, Outcome: null, Refused: null }
                ? attempt with
                {
                    Failure = new Refusal(ErrorCodes.PeerUnreachable, "The provider closed the response stream without returning a result."),
                }
                : attempt;
        }
        catch (RpcException e) when (e.Status == RpcStatus.PermissionDenied && attempt is { Receipt: null, Outcome: null })
        {
            return attempt with { Failure = new Refusal(ErrorCodes.OperationDenied, $"The provider denied the call: {e.Message}"), IsUnsent = true };
        }
        catch (RpcException e)
        {
            return attempt with { Failure = new Refusal(ToErrorCode(e.Status), $"The provider returned no result: {e.Message}"), IsUnsent = e.IsUnsent };
        }
        catch (InvalidProtocolBufferException e)
        {
            return attempt with { Failure = new Refusal(ErrorCodes.PeerUnreachable, $"The provider sent a malformed response: {e.Message}") };
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return attempt with { Failure = new Refusal(ErrorCodes.Timeout, "The provider did not respond before the deadline. Increase timeoutMs.") };
        }
    }

    private static string ToErrorCode(RpcStatus status) =>
        status switch
        {
            RpcStatus.DeadlineExceeded or RpcStatus.Cancelled => ErrorCodes.Timeout,
            RpcStatus.ResourceExhausted => ErrorCodes.RateLimited,
            RpcStatus.Unimplemented => ErrorCodes.ToolNotFound,
            RpcStatus.InvalidArgument => ErrorCodes.InvalidParams,
            RpcStatus.Internal => ErrorCodes.ToolFailed,
            _ => ErrorCodes.PeerUnreachable,
        };

    /// <summary>
    /// Returns whether a receipt matches the voucher that was sent. The receipt may show a higher cumulative amount than the voucher. This happens when a call
    /// is retried after the provider has accepted newer vouchers.
    /// </summary>
    private static bool MatchesVoucher(PaymentAccepted receipt, string requestId, Voucher sent) =>
        receipt.ChannelId.Equals(sent.ChannelId)
        && receipt.RequestId == requestId
        && receipt.AcceptedMicro >= sent.CumulativeMicro
        && receipt.AcceptedMicro <= Amount.MaxMicroUnits
        && receipt.SpentMicro <= receipt.AcceptedMicro;

    private static byte[]? GetSignedReceipt(PaymentAccepted accepted) =>
        accepted.ServiceReceipt.Length is > 0 and <= Ratings.MaxBytes ? accepted.ServiceReceipt.ToByteArray() : null;

    public static PaymentReceipt ToReceipt(PaymentAccepted accepted, Currency currency) =>
        new(
            ChannelIds.ToId(accepted.ChannelId.Span),
            accepted.RequestId,
            new Amount(accepted.AcceptedMicro, currency),
            new Amount(accepted.SpentMicro, currency)
        );
}
