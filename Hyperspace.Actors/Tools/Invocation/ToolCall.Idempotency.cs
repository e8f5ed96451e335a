using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <content>
/// Calls with an idempotency key. The session tracks the call for each key, so a duplicate waits for the original and gets its result. If the session has
/// no result (lost in a crash, or too large), the provider is queried with the same request id.
/// </content>
internal abstract partial class ToolCall
{
    private Refusal? _keyConflict;

    /// <summary>The hash of the call's tool id and parameters.</summary>
    protected string Fingerprint { get; } = ToolResultCache.ComputeFingerprint(command.ToolId.Value, command.Params);

    /// <summary>The advice to append to an error message when the caller did not receive a result.</summary>
    public string RetryAdvice =>
        command.IdempotencyKey is null
            ? "Check the session's trace for the outcome."
            : "Retry with the same idempotencyKey to get the result. The call will not be run or charged again. "
                + $"Without a retry within {ToolCommands.RetryWindow.TotalSeconds} s, a tool that is still running is canceled.";

    /// <summary>
    /// Retrieves the result of the earlier call with id <see cref="RequestId"/>. Used when that result is not in this peer's cache. Returns an
    /// <see cref="InvocationResult"/>, or a refusal if the result is unavailable.
    /// </summary>
    protected virtual Task<Reply<InvocationResult>> FetchEarlierResultAsync(IdempotencyLookupResult earlierCall, CancellationToken deadline) =>
        Task.FromResult<Reply<InvocationResult>>(AlreadyServed(earlierCall));

    protected static Refusal AlreadyServed(IdempotencyLookupResult earlierCall) =>
        new(
            ErrorCodes.AlreadyServed,
            $"{DescribeEarlierCall(earlierCall)}, but its result is no longer stored. The call was not run or charged again. Use a new key to run it again."
        );

    protected static string DescribeEarlierCall(IdempotencyLookupResult earlierCall) =>
        "A call with this idempotencyKey was already made" + (earlierCall.Cost.IsZero ? "" : $" and cost {earlierCall.Cost}");

    private CallKey LocalCallKey => new(services.Catalog.Self.ToString(), RequestId);

    /// <summary>
    /// Converts a result to the form that the session stores. If the result is too large for the session to store, it is kept temporarily in this process's
    /// cache.
    /// </summary>
    private KeptAnswer CacheResult(InvocationResult result)
    {
        var stored = CachedResultConverter.FromResult(result);
        if (stored.CalculateSize() > ToolResultCache.LargeThresholdBytes)
        {
            services.Results.Add(LocalCallKey, Fingerprint, stored.Outcome, isPaid: true);
        }

        return stored;
    }

    /// <summary>Returns the result of an earlier call, taken from the session or from this process's cache. Returns null if neither has it.</summary>
    private InvocationResult? FindCachedResult(IdempotencyLookupResult earlierCall)
    {
        var outcome = earlierCall.Result?.Outcome ?? services.Results.Find(LocalCallKey, Fingerprint).Outcome;
        if (outcome is null)
        {
            return null;
        }

        // A refund may have arrived after the result was stored.
        var receipt = earlierCall.Result?.Receipt;
        return CachedResultConverter.ToResult(new KeptAnswer { Outcome = outcome, Receipt = receipt }, earlierCall.Cost) with
        {
            Refunded = outcome.Ok || receipt is null ? default : earlierCall.Amount - earlierCall.Cost,
        };
    }

    /// <summary>Stores a recovered result in the session. Used when the session recorded a call's result as lost, but the result was retrieved later.</summary>
    protected async Task<InvocationResult> RestoreAsync(InvocationResult result)
    {
        var restore = new SessionCommands.RestoreResult(command.SessionId, command.IdempotencyKey!, CreateTraceStep(result), CacheResult(result));
        await services.AskSessionAsync<SessionView>(restore).ConfigureAwait(false);
        return result;
    }

    private async Task RunIdempotentAsync(string key, Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping)
    {
        do
        {
            switch (
                await services
                    .RecallAsync(
                        new SessionCommands.LookUpIdempotencyKey(command.SessionId, key, command.ToolId.Value, Fingerprint) { Scope = command.Scope },
                        RemainingTime
                    )
                    .ConfigureAwait(false)
            )
            {
                case { Value: { ReservationId: { } requestId } earlierCall }:
                    RequestId = requestId;
                    respond(FindCachedResult(earlierCall) is { } cached ? cached : await FetchEarlierResultAsync(earlierCall, deadline).ConfigureAwait(false));
                    return;
                case { Refusal: { } refusal, IsUnexpected: false }:
                    respond(refusal);
                    return;
            }

            if (command.CancelsEarlierCall)
            {
                respond(new Refusal(ErrorCodes.NotFound, "The call was never sent, so nothing was run or paid."));
                return;
            }

            // A concurrent call with the same key may reserve first. In that case, loop and wait for its result.
            _keyConflict = null;
            await ExecuteAsync(RespondUnlessConflict, deadline, stopping).ConfigureAwait(false);
        } while (_keyConflict is not null);

        void RespondUnlessConflict(Reply<InvocationResult> reply)
        {
            if (!ReferenceEquals(reply.ToMessage(), _keyConflict))
            {
                respond(reply);
            }
        }
    }
}
