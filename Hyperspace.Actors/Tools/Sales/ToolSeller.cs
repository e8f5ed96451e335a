using System.Data.Common;
using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Serves priced tools over HTTP for one MPP or x402 payment per call. All checks that can refuse a request run before the payment is accepted. A paid call
/// starts after its payment is persisted, runs only once, and runs to completion.
/// </summary>
internal sealed partial class ToolSeller(
    ToolCalls calls,
    ToolCatalog catalog,
    ChargeVerifier desk,
    SessionSeller sessions,
    PayerBalanceCache funds,
    IReadOnlyActorRegistry registry,
    OutcomeCache outcomes,
    PaidRuns runs,
    ResponseBudget underway,
    TimeProvider time
)
{
    /// <summary>The URL path prefix under which tools are sold.</summary>
    public const string Prefix = "/pay/";

    private static readonly TimeSpan AcceptTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan TimeToSettle = TimeSpan.FromMinutes(1);

    public async Task<SaleResponse> ServeAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await SellAsync(request, cancellationToken).ConfigureAwait(false);
        }
        catch (DbException)
        {
            return SaleResponses.Refused(
                new Refusal(
                    ErrorCodes.PaymentPending,
                    "The stored result for this payment is temporarily unavailable. Retry with the same credential. Do not sign a new one."
                )
            );
        }
    }

    private async Task<SaleResponse> SellAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        using var counted = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if (counted is null)
        {
            return SaleResponses.Refused(ToolCalls.Stopping);
        }

        var asked = catalog.State.Tools.GetValueOrDefault(request.Tool);
        if (request.QueryParameters is { } query)
        {
            request = request with { Parameters = catalog.Schemas.Read(asked?.Definition.InputSchema ?? "", query) };
        }

        if (asked is { Definition: { Streams: true, Price.IsZero: false } } && sessions.Takes(asked.Definition))
        {
            return await sessions.ServeAsync(asked, request, cancellationToken).ConfigureAwait(false);
        }

        var (tool, unservable) = calls.Find(request.Tool, request.Parameters, streams: false);
        if (tool is null)
        {
            return SaleResponses.Refused(unservable!);
        }

        var definition = tool.Definition;
        if (definition.Price.IsZero || !desk.Accepts(definition.Price.Currency))
        {
            return SaleResponses.Refused(new Refusal(ErrorCodes.ToolNotFound, $"'{definition.Name}' is not sold over HTTP. Call it from a peer session."));
        }

        if (
            request.IdempotencyKeys is not ([] or [{ Length: >= 1 and <= ChargeState.MaxIdempotencyKeyLength }])
            || request.IdempotencyKeys.Any(key => key.Any(c => c is < '!' or > '~'))
        )
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.InvalidParams, $"Invalid Idempotency-Key: expected a single header with 1 to {ChargeState.MaxIdempotencyKeyLength} visible ASCII characters.")
            );
        }

        var route = new ChargeRoute(Prefix + definition.Name + request.Query, definition.Price, definition.Description, DigestOf(request.Body.Span));
        var (charge, problem) = Verify(request, route);
        if (charge is null)
        {
            return Ask(problem!);
        }

        var call = new CallKey(charge.Authorization.PayerKey.Value, charge.Authorization.PaymentId);
        if (underway.IsFullFor(call.Caller))
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.RateLimited, "Too many large responses are still in flight. Nothing was charged. Read the pending responses, then try again.")
            );
        }

        var fingerprint = OutcomeCache.FingerprintOf(definition.Name, request.Parameters);
        if (
            outcomes.Find(call, fingerprint).Outcome is null
            && !runs.IsRunning(call)
            && await ObjectionAsync().ConfigureAwait(false) is { } objection
            && (await outcomes.FindPaidAsync(call, fingerprint).ConfigureAwait(false)).Outcome is null
        )
        {
            return objection;
        }

        return await TakeAsync(charge, definition.Name, fingerprint, request.IdempotencyKeys is [var key] ? key : null).ConfigureAwait(false) switch
        {
            ChargeAccepted { WasRefunded: true } when outcomes.Find(call, fingerprint).Outcome is null => Ask(
                PaymentProblem.NotVerified("This payment was refunded after a failed call and cannot be reused. Respond to a new payment challenge."),
                SaleResponses.GivenBack(charge)
            ),
            ChargeAccepted accepted => await RunAsync(tool, request.Parameters, fingerprint, charge, accepted, cancellationToken).ConfigureAwait(false),
            Refusal { Code: ErrorCodes.PaymentInsufficient } refusal => Ask(PaymentProblem.Insufficient(refusal.Message)),
            Refusal { Code: ErrorCodes.PayerOwes or ErrorCodes.InvalidAmount } refusal => Ask(PaymentProblem.NotVerified(refusal.Message)),
            Refusal { Code: ErrorCodes.Conflict } refusal when request.IdempotencyKeys.Count == 0 => Ask(PaymentProblem.NotVerified(refusal.Message)),
            Refusal refusal => SaleResponses.Refused(refusal),
            var other => throw new InvalidOperationException($"Unexpected reply from the charges actor: {other.GetType().Name}."),
        };

        async ValueTask<SaleResponse?> ObjectionAsync() =>
            charge.ExpiryProblem is { } late ? Ask(late)
            : await calls.PrepareAsync(tool, cancellationToken).ConfigureAwait(false) is { } unready
                ? SaleResponses.Refused(unready with { Code = ErrorCodes.PeerUnreachable })
            : runs.IsFull
                ? SaleResponses.Refused(
                    new Refusal(ErrorCodes.PeerUnreachable, "This peer has reached its limit of concurrent paid calls. Nothing was charged. Try again later.")
                )
            : null;

        SaleResponse Ask(PaymentProblem why, params IEnumerable<(string, string)> headers)
        {
            var asked = SaleResponses.PaymentRequired(why, desk.CreateChallenge(route, why.Detail));
            return asked with { Headers = [.. asked.Headers, .. headers] };
        }
    }

    private (VerifiedCharge? Charge, PaymentProblem? Problem) Verify(SaleRequest request, ChargeRoute route)
    {
        var mpp = request.Authorization.Where(MppCredential.IsPayment).ToList();
        return (mpp, request.PaymentSignature, request.XPayment) switch
        {
            ([], [], []) => (null, PaymentProblem.Required($"'{route.Path}' costs {route.Price}. Respond to one of the payment challenges.")),
            ([var credential], [], []) => desk.VerifyMpp(credential, route),
            ([], [var payment], []) => desk.VerifyX402(payment, route),
            ([], [], [var payment]) => desk.VerifyX402Version1(payment, route),
            _ => (null, PaymentProblem.Malformed("The request contains more than one payment. Send exactly one Authorization: Payment, PAYMENT-SIGNATURE or X-PAYMENT header.")),
        };
    }

    // Ignores the request's cancellation: the payment may already be persisted, so its outcome must be awaited.
    private async Task<object> TakeAsync(VerifiedCharge charge, string tool, string fingerprint, string? idempotencyKey)
    {
        var authorization = charge.Authorization;
        try
        {
            var held = await funds.GetBalanceAsync(authorization.ChainId, authorization.Value.Currency, authorization.From).ConfigureAwait(false);

            // An x402 payment is fully visible on chain, but the challenge in an MPP credential is not.
            var accept = new ChargeCommands.Accept(authorization.PayerKey, authorization, fingerprint, idempotencyKey, held)
            {
                IsSecret = charge.Protocol == PaymentProtocol.Mpp,
                Tool = tool,
            };
            return await registry.Get<ActorKeys.Charges>().Ask<object>(accept, AcceptTimeout).ConfigureAwait(false);
        }
        catch (IOException)
        {
            return new Refusal(ErrorCodes.PeerUnreachable, "Could not check the payer's balance because the chain is unreachable. Nothing was charged. Try again.");
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.PaymentPending,
                "The payment's outcome is not known yet. Retry with the same credential. Do not sign a new one."
            );
        }
    }

    private async Task<SaleResponse> RunAsync(
        RegisteredTool tool,
        string parameters,
        string fingerprint,
        VerifiedCharge charge,
        ChargeAccepted accepted,
        CancellationToken cancellationToken
    )
    {
        var call = new CallKey(accepted.PayerKey.Value, accepted.PaymentId);
        var outcome = (accepted.IsDuplicate ? await outcomes.FindPaidAsync(call, fingerprint).ConfigureAwait(false) : outcomes.Find(call, fingerprint)).Outcome;
        if (outcome is null && (accepted.WasServed || accepted.WasRefunded))
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.AlreadyServed, "This request was already paid for and served, but its result is no longer stored. You were not charged again.")
            );
        }

        byte[]? body = null;
        IChargeMessage? ended = null;
        outcome ??= await runs.JoinAsync(
                call,
                fingerprint,
                limit => RunWithinAsync(tool, parameters, call, charge.Authorization, limit),
                async ran =>
                {
                    var finished = ran.Ok || !calls.RefundsFailedCalls ? ran : await GiveBackAsync(call, fingerprint, ran).ConfigureAwait(false);
                    body = SaleResponses.BodyOf(finished);
                    ended = finished.Refund.IsEmpty
                        ? new ChargeCommands.Served(new PayerKey(call.Caller), call.RequestId, 200, SaleResponses.HashOf(body))
                        {
                            Outcome = OutcomeCache.ToKeep(call, fingerprint, finished),
                        }
                        : new ChargeCommands.Failed(new PayerKey(call.Caller), call.RequestId, finished.Error, 200, SaleResponses.HashOf(body))
                        {
                            PayerWasNotified = true,
                        };
                    var payer = new PayerId($"eip155:{charge.Authorization.ChainId}:{charge.Authorization.From}");
                    return calls.Served(tool, payer, charge.Authorization.Value, finished);
                },
                finished =>
                {
                    ChargeFaults.Hit(ChargeFaults.Ran);
                    _ = EndAsync(ended!);
                },
                cancellationToken
            )
            .ConfigureAwait(false)
            ?? throw new InvalidOperationException("The same payment was used for two different requests.");
        body ??= SaleResponses.BodyOf(outcome);
        var answer = outcome.Refund.IsEmpty
            ? SaleResponses.Served(body, charge, call.RequestId, time.GetUtcNow())
            : SaleResponses.NotCharged(body, outcome, charge);
        return answer with { Underway = underway.Count(call.Caller, body.Length) };
    }

    /// <summary>Runs the tool and cancels it early enough to settle the payment before its authorization expires.</summary>
    private async Task<ToolOutcome> RunWithinAsync(
        RegisteredTool tool,
        string parameters,
        CallKey call,
        ChargeAuthorization authorization,
        CancellationToken limit
    )
    {
        var left = (long)authorization.ValidBefore - time.GetUtcNow().ToUnixTimeSeconds() - (long)TimeToSettle.TotalSeconds;
        using var end = new CancellationTokenSource(
            left < ToolLimits.RunTime.TotalSeconds ? TimeSpan.FromSeconds(Math.Max(left, 1)) : Timeout.InfiniteTimeSpan,
            time
        );
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit, end.Token);
        try
        {
            return await calls.RunAsync(tool, parameters, call, null, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            return new ToolOutcome
            {
                Ok = false,
                Error =
                    $"{ErrorCodes.Timeout}: The tool did not finish "
                        + $"{(limit.IsCancellationRequested ? $"within {ToolLimits.RunTime.TotalMinutes:0} minutes" : "before its payment expired")}.",
            };
        }
    }

    private static string? DigestOf(ReadOnlySpan<byte> body) => body.IsEmpty ? null : $"sha-256=:{Convert.ToBase64String(SHA256.HashData(body))}:";
}
