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
    private Refusal? _overtaken;

    /// <summary>The hash of the call's tool id and parameters.</summary>
    protected string Fingerprint { get; } = OutcomeCache.FingerprintOf(command.ToolId.Value, command.Params);

    /// <summary>The advice to append to an error message when the caller did not receive a result.</summary>
    public string WhatNow =>
        command.IdempotencyKey is null
            ? "Check the session's trace for the outcome."
            : "Retry with the same idempotencyKey to get the result. The call will not be run or charged again.";

    /// <summary>
    /// Retrieves the result of the earlier call with id <see cref="RequestId"/> when this peer has not cached it. Returns an <see cref="InvocationResult"/>, or
    /// a refusal if the result is unavailable.
    /// </summary>
    protected virtual Task<object> FindAnswerAsync(IdempotencyLookupResult known, CancellationToken deadline) => Task.FromResult<object>(AlreadyServed(known));

    protected static Refusal AlreadyServed(IdempotencyLookupResult known) =>
        new(
            ErrorCodes.AlreadyServed,
            $"{MadeBefore(known)}, but its result is no longer stored. The call was not run or charged again. Use a new key to run it again."
        );

    protected static string MadeBefore(IdempotencyLookupResult known) =>
        "A call with this idempotencyKey was already made" + (known.Cost.IsZero ? "" : $" and cost {known.Cost}");

    private CallKey OwnKey => new(services.Catalog.Self.ToString(), RequestId);

    /// <summary>
    /// Converts a result to the form that the session stores. A result that is too large for the session is cached temporarily in this process.
    /// </summary>
    private KeptAnswer Keep(InvocationResult result)
    {
        var answer = KeptAnswers.Of(result);
        if (answer.CalculateSize() > OutcomeCache.Large)
        {
            services.Outcomes.Keep(OwnKey, Fingerprint, answer.Outcome, isPaid: true);
        }

        return answer;
    }

    /// <summary>Returns an earlier call's result from the session or this process's cache, or null if neither has it.</summary>
    private InvocationResult? Find(IdempotencyLookupResult known)
    {
        var outcome = known.Result?.Outcome ?? services.Outcomes.Find(OwnKey, Fingerprint).Outcome;
        if (outcome is null)
        {
            return null;
        }

        // A refund may have arrived after the result was stored.
        var receipt = known.Result?.Receipt;
        return KeptAnswers.ToResult(new KeptAnswer { Outcome = outcome, Receipt = receipt }, known.Cost) with
        {
            Refunded = outcome.Ok || receipt is null ? default : known.Amount - known.Cost,
        };
    }

    /// <summary>Stores the recovered result of an earlier call in the session, replacing its "lost" status.</summary>
    protected async Task<object> RestoreAsync(InvocationResult result)
    {
        var restore = new SessionCommands.RestoreResult(command.SessionId, command.IdempotencyKey!, Step(result), Keep(result));
        await services.AskSessionAsync(restore).ConfigureAwait(false);
        return result;
    }

    private async Task RunOnceAsync(string key, Action<object> answer, CancellationToken deadline, CancellationToken stopping)
    {
        do
        {
            switch (
                await services.RecallAsync(new SessionCommands.LookUpIdempotencyKey(command.SessionId, key, command.ToolId.Value, Fingerprint), Left).ConfigureAwait(false)
            )
            {
                case IdempotencyLookupResult { ReservationId: { } requestId } known:
                    RequestId = requestId;
                    answer(Find(known) ?? await FindAnswerAsync(known, deadline).ConfigureAwait(false));
                    return;
                case Refusal refusal:
                    answer(refusal);
                    return;
            }

            // A concurrent call with the same key may reserve first. In that case, loop and wait for its result.
            _overtaken = null;
            await CarryOutAsync(Answer, deadline, stopping).ConfigureAwait(false);
        } while (_overtaken is not null);

        void Answer(object value)
        {
            if (!ReferenceEquals(value, _overtaken))
            {
                answer(value);
            }
        }
    }
}
