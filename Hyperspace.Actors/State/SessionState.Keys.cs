using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>An operation for which the caller supplied an idempotency key.</summary>
/// <param name="Reserved">The operation's reservation.</param>
/// <param name="Step">The operation's index in the trace, or null while it is in flight.</param>
/// <param name="Answer">
/// The cached result, or null if the operation is in flight or its result was lost. A result that was too large to cache has no outcome.
/// </param>
internal sealed record KeyedOperation(SessionEvents.AmountReserved Reserved, int? Step = null, KeptAnswer? Answer = null);

/// <content>Idempotency keys. Each key's operation runs once, and its result is stored for retries.</content>
internal sealed partial record SessionState
{
    /// <summary>The operations that have an idempotency key, indexed by that key.</summary>
    public ImmutableDictionary<string, KeyedOperation> Keyed { get; private init; } =
        ImmutableDictionary.Create<string, KeyedOperation>(StringComparer.Ordinal);

    /// <summary>The total size of the cached outcomes in <see cref="Keyed"/>, in bytes.</summary>
    public int AnswerBytes { get; private init; }

    /// <summary>
    /// The idempotency keys that have a cached outcome, ordered by step. The order makes eviction cheap, because in a long session every call evicts the oldest
    /// outcome.
    /// </summary>
    private ImmutableSortedDictionary<int, string> WithOutcome { get; init; } = ImmutableSortedDictionary<int, string>.Empty;

    /// <summary>Returns the state with the idempotent operations loaded from a snapshot.</summary>
    public SessionState WithKeyed(IReadOnlyList<KeyedOperation> operations) =>
        this with
        {
            Keyed = operations.ToImmutableDictionary(operation => operation.Reserved.IdempotencyKey!, StringComparer.Ordinal),
            AnswerBytes = operations.Sum(operation => BytesOf(operation.Answer)),
            WithOutcome = operations.Where(o => o.Answer?.Outcome is not null).ToImmutableSortedDictionary(o => o.Step!.Value, o => o.Reserved.IdempotencyKey!),
        };

    /// <summary>Returns the reply to a recall, or null if the recall must wait for an in-flight operation.</summary>
    public object? Find(SessionCommands.LookUpIdempotencyKey recall)
    {
        if (!Keyed.TryGetValue(recall.IdempotencyKey, out var known))
        {
            var nothing = Amount.Zero(Begun.Max.Currency);
            return new IdempotencyLookupResult(Begun.Id, null, nothing, nothing, null, null);
        }

        if ((known.Reserved.Operation, known.Reserved.InputHash) != (recall.Operation, recall.InputHash))
        {
            return new Refusal(
                ErrorCodes.Conflict,
                $"Idempotency key '{recall.IdempotencyKey}' was already used in this session with a different operation or input. Use a new key."
            );
        }

        var reserved = known.Reserved;
        return known.Step is { } step
            ? new IdempotencyLookupResult(Begun.Id, reserved.ReservationId, reserved.Amount, Trace[step].Cost, reserved.ChannelKey, known.Answer)
            : null;
    }

    private SessionDecision DecideRestore(SessionCommands.RestoreResult restore)
    {
        if (!Keyed.TryGetValue(restore.IdempotencyKey, out var known) || known.Step is not { } at)
        {
            return new Refusal(ErrorCodes.Conflict, $"The session has no completed operation with idempotency key '{restore.IdempotencyKey}'.");
        }

        if (known.Answer is not null)
        {
            return SessionDecision.Nothing;
        }

        var lost = Trace[at];
        var step = SessionLimits.Fit(restore.Step, SessionLimits.TraceTextBytes - TraceTextBytes + SessionLimits.TextBytes(lost)) with { Cost = lost.Cost };
        return SessionDecision.Of(new SessionEvents.Restored(restore.IdempotencyKey, step, Fit(restore.Result)!));
    }

    private SessionState Restore(SessionEvents.Restored restored)
    {
        var at = Keyed[restored.IdempotencyKey].Step!.Value;
        return (
            this with
            {
                Trace = Trace.SetItem(at, restored.Step with { Index = at }),
                TraceTextBytes = TraceTextBytes - SessionLimits.TextBytes(Trace[at]) + SessionLimits.TextBytes(restored.Step),
            }
        ).Keep(restored.IdempotencyKey, at, restored.Answer);
    }

    /// <summary>Records the completion of an operation if it has an idempotency key. The operation's step must be the last in the trace.</summary>
    private SessionState CompleteKey(SessionEvents.AmountReserved reserved, bool isTaken, KeptAnswer? answer) =>
        reserved.IdempotencyKey is not { } key ? this
        : isTaken ? Keep(key, Trace.Count - 1, answer)
        : this with { Keyed = Keyed.Remove(key) };

    private SessionState Keep(string key, int step, KeptAnswer? answer)
    {
        var (keyed, bytes) = (Keyed.SetItem(key, Keyed[key] with { Step = step, Answer = answer }), AnswerBytes + BytesOf(answer));
        var withOutcome = answer?.Outcome is null ? WithOutcome : WithOutcome.SetItem(step, key);
        while (bytes > SessionLimits.AnswersBytes)
        {
            var (at, oldest) = withOutcome.First();
            var operation = keyed[oldest];
            withOutcome = withOutcome.Remove(at);
            (keyed, bytes) = (keyed.SetItem(oldest, operation with { Answer = Small(operation.Answer!) }), bytes - BytesOf(operation.Answer));
        }

        return this with
        {
            Keyed = keyed,
            AnswerBytes = bytes,
            WithOutcome = withOutcome,
        };
    }

    private static KeptAnswer? Fit(KeptAnswer? answer) => answer?.CalculateSize() > SessionLimits.AnswerBytes ? Small(answer) : answer;

    private static KeptAnswer Small(KeptAnswer answer) => new() { Receipt = answer.Receipt };

    /// <summary>Returns the number of bytes that a cached result counts toward <see cref="SessionLimits.AnswersBytes"/>.</summary>
    public static int BytesOf(KeptAnswer? answer) => answer?.Outcome?.CalculateSize() ?? 0;
}
