using System.Data.Common;
using System.Security.Cryptography;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Serves priced tools over HTTP. The client makes one payment per call, using the MPP or x402 protocol. A payment is accepted only after the request has
/// passed all checks. A paid call starts only after its payment is persisted. The call runs once and always to completion.
/// </summary>
internal sealed partial class HttpToolSeller(
    InboundToolCalls calls,
    ToolCatalog catalog,
    HttpCharges charges,
    HttpStreamSeller sessions,
    HttpBatchSeller batch,
    ToolResultCache results,
    InFlightToolRuns runs,
    UnsentResponseLimiter responseBudget,
    TimeProvider time
)
{
    /// <summary>The URL path prefix under which tools are sold.</summary>
    public const string PathPrefix = "/pay/";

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
                    "The stored result of this paid call is temporarily unavailable. Retry with the same credential. Do not sign a new one."
                )
            );
        }
    }

    private async Task<SaleResponse> SellAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        using var callScope = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if (callScope is null)
        {
            return SaleResponses.Refused(InboundToolCalls.ShuttingDown);
        }

        var requestedTool = catalog.State.Tools.GetValueOrDefault(request.Tool) is { Definition.Audience.IsPublic: true } publicTool ? publicTool : null;
        if (request.QueryParameters is { } query)
        {
            request = request with { Parameters = catalog.Schemas.ConvertQuery(requestedTool?.Definition.InputSchema ?? "", query) };
        }

        var isMetered = requestedTool is { Definition: { Streams: true, Price.IsZero: false } };
        if (isMetered && request.PaymentSignature is [] && sessions.AcceptsCurrency(requestedTool!.Definition))
        {
            return await ServeSessionAsync(requestedTool, request, cancellationToken).ConfigureAwait(false);
        }

        var (tool, unservable) = calls.Find(request.Tool, request.Parameters, streams: isMetered);
        if (tool is null)
        {
            return requestedTool is { Definition: { Streams: false, Price.IsZero: false } } && unservable!.Code == ErrorCodes.InvalidParams
                ? await batch.ServeWithoutCallAsync(requestedTool, request, unservable, cancellationToken).ConfigureAwait(false)
                : SaleResponses.Refused(await calls.FindBlockAsync(request.Tool, caller: null, cancellationToken).ConfigureAwait(false) ?? unservable!);
        }

        var definition = tool.Definition;
        if (definition.Price.IsZero || !charges.Verifier.Accepts(definition.Price.Currency))
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.ToolNotFound, $"'{definition.Name}' is not sold over HTTP. Call it from a Hyperspace peer instead.")
            );
        }

        if (
            request.IdempotencyKeys is not ([] or [{ Length: >= 1 and <= ChargeState.MaxIdempotencyKeyLength }])
            || request.IdempotencyKeys.Any(key => key.Any(c => c is < '!' or > '~'))
        )
        {
            return SaleResponses.Refused(
                new Refusal(
                    ErrorCodes.InvalidParams,
                    $"Invalid Idempotency-Key: expected a single header with 1 to {ChargeState.MaxIdempotencyKeyLength} visible ASCII characters."
                )
            );
        }

        if (!isMetered && HttpBatchSeller.FindPayment(request) is { } batchPayment)
        {
            return await batch.ServeAsync(tool, request, batchPayment, cancellationToken).ConfigureAwait(false);
        }

        var route = CreateRoute(definition, request);
        var (charge, problem) = Verify(request, route);
        if (charge is null)
        {
            return await ChallengeAsync(problem!);
        }

        var call = new CallKey(charge.Authorization.PayerKey.Value, charge.Authorization.PaymentId);
        if (responseBudget.IsFullFor(call.Caller))
        {
            return SaleResponses.Refused(
                new Refusal(
                    ErrorCodes.RateLimited,
                    "Too many large responses are still being sent. Nothing was charged. "
                        + "Finish reading the responses to your earlier requests, then try again."
                )
            );
        }

        var fingerprint = ToolResultCache.ComputeFingerprint(definition.Name, request.Parameters);
        if (
            results.Find(call, fingerprint).Outcome is null
            && !runs.IsRunning(call)
            && await ValidateAsync().ConfigureAwait(false) is { } errorResponse
            && (await results.FindPaidAsync(call, fingerprint).ConfigureAwait(false)).Outcome is null
        )
        {
            return errorResponse;
        }

        return await charges.AcceptAsync(charge, definition.Name, fingerprint, request.IdempotencyKeys is [var key] ? key : null).ConfigureAwait(false) switch
        {
            { Value.WasRefunded: true } when results.Find(call, fingerprint).Outcome is null => await ChallengeAsync(
                PaymentProblem.NotVerified("This payment was refunded after a failed call and cannot be reused. To pay again, answer a new payment challenge."),
                SaleResponses.CreateRefundHeader(charge)
            ),
            { Value: { } accepted } => await RunAsync(tool, request.Parameters, fingerprint, charge, accepted, cancellationToken).ConfigureAwait(false),
            { Refusal: { Code: ErrorCodes.Conflict } refusal } when request.IdempotencyKeys.Count > 0 => SaleResponses.Refused(refusal),
            { Refusal: { } refusal } when HttpCharges.ToProblem(refusal) is { } unpaid => await ChallengeAsync(unpaid),
            var refused => SaleResponses.Refused(refused.Refusal!),
        };

        async ValueTask<SaleResponse?> ValidateAsync() =>
            charge.ExpiryProblem is { } late ? await ChallengeAsync(late)
            : charge.Authorization.Settler is not null
            && await CheckPermitAsync(charge.Authorization, route, cancellationToken).ConfigureAwait(false) is { } rejected
                ? rejected
            : await calls.PrepareAsync(tool, call.Caller, cancellationToken).ConfigureAwait(false) is { } unready
                ? SaleResponses.Refused(unready with { Code = ErrorCodes.PeerUnreachable })
            : runs.IsFull(isStranger: true)
                ? SaleResponses.Refused(
                    new Refusal(ErrorCodes.PeerUnreachable, "This peer has reached its limit of concurrent paid calls. Nothing was charged. Try again later.")
                )
            : null;

        async Task<SaleResponse> ChallengeAsync(PaymentProblem paymentProblem, params IEnumerable<(string, string)> headers)
        {
            var response = await RequirePaymentAsync(route, paymentProblem, cancellationToken).ConfigureAwait(false);
            return response with { Headers = [.. response.Headers, .. headers] };
        }
    }

    private (VerifiedCharge? Charge, PaymentProblem? Problem) Verify(SaleRequest request, ChargeRoute route)
    {
        var mpp = request.Authorization.Where(MppCredential.IsPayment).ToList();
        return (mpp, request.PaymentSignature, request.XPayment) switch
        {
            ([], [], []) => (
                null,
                PaymentProblem.Required(
                    $"'{route.Path}' costs {(route.IsMetered ? "up to " : "")}{route.Price}. To pay, answer one of the payment challenges in this response."
                )
            ),
            ([var credential], [], []) => charges.Verifier.VerifyMpp(credential, route),
            ([], [var payment], []) => charges.Verifier.VerifyX402(payment, route),
            ([], [], [var payment]) => charges.Verifier.VerifyX402Version1(payment, route),
            _ => (
                null,
                PaymentProblem.Malformed(
                    "The request contains more than one payment. "
                        + "Send exactly one of these headers: 'Authorization: Payment', 'PAYMENT-SIGNATURE' or 'X-PAYMENT'."
                )
            ),
        };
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
        var outcome = (accepted.IsDuplicate ? await results.FindPaidAsync(call, fingerprint).ConfigureAwait(false) : results.Find(call, fingerprint)).Outcome;
        if (outcome is null && (accepted.WasServed || accepted.WasRefunded))
        {
            return SaleResponses.Refused(
                new Refusal(
                    ErrorCodes.AlreadyServed,
                    "This request was already paid for and served, but its result is no longer stored. You were not charged again."
                )
            );
        }

        byte[]? body = null;
        IChargeMessage? completion = null;
        outcome ??= await runs.JoinAsync(
                call,
                fingerprint,
                limit => RunBeforePaymentExpiresAsync(tool, parameters, call, charge.Authorization, limit),
                async runOutcome =>
                {
                    var cost = GetCost(runOutcome);
                    var finished =
                        runOutcome.Ok || !calls.RefundsFailedCalls
                            ? runOutcome
                            : await RefundAsync(call, fingerprint, runOutcome, cost.MicroUnits).ConfigureAwait(false);
                    body = SaleResponses.SerializeBody(finished);
                    completion = finished.Refund.IsEmpty
                        ? new ChargeCommands.Served(new PayerKey(call.Caller), call.RequestId, 200, SaleResponses.ComputeHash(body))
                        {
                            Outcome = ToolResultCache.ToPaidOutcome(call, fingerprint, finished),
                            UsedMicro = cost.MicroUnits,
                        }
                        : new ChargeCommands.Failed(new PayerKey(call.Caller), call.RequestId, finished.Error, 200, SaleResponses.ComputeHash(body))
                        {
                            PayerWasNotified = true,
                        };
                    return calls.ReportServed(tool, parameters, HttpCharges.GetPayerId(charge.Authorization), cost, finished);
                },
                finished =>
                {
                    ChargeFaults.Hit(ChargeFaults.Ran);
                    _ = charges.PersistOutcomeAsync(completion!);
                },
                cancellationToken
            )
            .ConfigureAwait(false)
            ?? throw new InvalidOperationException("The same payment was used for two different requests.");
        body ??= SaleResponses.SerializeBody(outcome);
        var response = outcome.Refund.IsEmpty
            ? SaleResponses.Served(body, charge, GetCost(outcome).MicroUnits, call.RequestId, time.GetUtcNow())
            : SaleResponses.NotCharged(body, outcome, charge);
        return response with { ResponseLease = responseBudget.Track(call.Caller, body.Length) };

        Amount GetCost(ToolOutcome result) =>
            tool.Definition.Streams ? new(MeteredCall.GetCostMicro(tool.Definition, result), tool.Definition.Price.Currency) : charge.Authorization.Value;
    }

    /// <summary>
    /// Runs the tool with a deadline. The deadline leaves enough time to settle the payment on chain before the payer's authorization expires.
    /// </summary>
    private async Task<ToolOutcome> RunBeforePaymentExpiresAsync(
        RegisteredTool tool,
        string parameters,
        CallKey call,
        ChargeAuthorization authorization,
        CancellationToken limit
    )
    {
        var timeLeft = charges.GetTimeLeft(authorization, ToolLimits.MaxRunDuration);
        using var end = new CancellationTokenSource(timeLeft < ToolLimits.MaxRunDuration ? timeLeft : Timeout.InfiniteTimeSpan, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(limit, end.Token);
        try
        {
            return tool.Definition.Streams
                ? await MeteredCall.RunAsync(calls, tool, parameters, call, time, linked.Token).ConfigureAwait(false)
                : await calls.RunAsync(tool, parameters, call, null, linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (linked.IsCancellationRequested)
        {
            return new ToolOutcome
            {
                Ok = false,
                Error = ErrorText.Format(
                    ErrorCodes.Timeout,
                    "The tool did not finish "
                        + $"{(limit.IsCancellationRequested ? $"within {ToolLimits.MaxRunDuration.TotalMinutes:0} minutes" : "before its payment expired")}."
                ),
            };
        }
    }

    private static string? ComputeDigest(ReadOnlySpan<byte> body) => body.IsEmpty ? null : $"sha-256=:{Convert.ToBase64String(SHA256.HashData(body))}:";
}
