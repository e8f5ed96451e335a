using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <content>
/// Calls with an idempotency key. The session knows the key's call: whoever comes second waits for it and gets its answer. What
/// the session doesn't have (a crash lost it, or it is large) is asked of whoever ran the tool, by the same request id.
/// </content>
internal abstract partial class ToolCall
{
    private Refusal? _overtaken;

    /// <summary>Names the tool and its parameters.</summary>
    protected string Fingerprint { get; } = OutcomeCache.FingerprintOf(command.ToolId.Value, command.Params);

    /// <summary>What whoever waited for the call in vain can do.</summary>
    public string WhatNow =>
        command.IdempotencyKey is null
            ? "The session's trace will show what became of it."
            : "Repeat it with the same idempotencyKey for its answer: it is not run or paid again.";

    /// <summary>
    /// What a call gave that ended before, with <see cref="RequestId"/> as its id, and that this peer doesn't have: an
    /// <see cref="InvocationResult"/>, or why it can't be had.
    /// </summary>
    protected virtual Task<object> FindAnswerAsync(Recalled known, CancellationToken deadline) => Task.FromResult<object>(AlreadyServed(known));

    protected static Refusal AlreadyServed(Recalled known) =>
        new(
            ErrorCodes.AlreadyServed,
            $"{MadeBefore(known)}, and its answer is not kept any more. It is not run or charged again; to run it anew, use another key."
        );

    protected static string MadeBefore(Recalled known) =>
        "The call of this idempotencyKey was made before" + (known.Cost.IsZero ? "" : $" and cost {known.Cost}");

    private CallKey OwnKey => new(services.Catalog.Self.ToString(), RequestId);

    /// <summary>The answer for the session to keep; one that is too large for it stays in this process for a while.</summary>
    private KeptAnswer Keep(InvocationResult result)
    {
        var answer = KeptAnswers.Of(result);
        if (answer.CalculateSize() > OutcomeCache.Large)
        {
            services.Outcomes.Keep(OwnKey, Fingerprint, answer.Outcome, isPaid: true);
        }

        return answer;
    }

    /// <summary>What this peer has of the answer: in the session, or in this process.</summary>
    private InvocationResult? Find(Recalled known)
    {
        var outcome = known.Answer?.Outcome ?? services.Outcomes.Find(OwnKey, Fingerprint).Outcome;
        if (outcome is null)
        {
            return null;
        }

        // What was given back may have come after the answer.
        var receipt = known.Answer?.Receipt;
        return KeptAnswers.ToResult(new KeptAnswer { Outcome = outcome, Receipt = receipt }, known.Cost) with
        {
            Refunded = outcome.Ok || receipt is null ? default : known.Amount - known.Cost,
        };
    }

    /// <summary>Has the session say, in the place of "lost", what a call gave that ended before.</summary>
    protected async Task<object> RestoreAsync(InvocationResult result)
    {
        var restore = new SessionCommands.Restore(command.SessionId, command.IdempotencyKey!, Step(result), Keep(result));
        await services.AskSessionAsync(restore).ConfigureAwait(false);
        return result;
    }

    private async Task RunOnceAsync(string key, Action<object> answer, CancellationToken deadline, CancellationToken stopping)
    {
        do
        {
            switch (
                await services.RecallAsync(new SessionCommands.Recall(command.SessionId, key, command.ToolId.Value, Fingerprint), Left).ConfigureAwait(false)
            )
            {
                case Recalled { ReservationId: { } requestId } known:
                    RequestId = requestId;
                    answer(Find(known) ?? await FindAnswerAsync(known, deadline).ConfigureAwait(false));
                    return;
                case Refusal refusal:
                    answer(refusal);
                    return;
            }

            // Another call of the key may be a moment ahead; then its answer is waited for.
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
