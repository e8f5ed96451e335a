using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>An operation that its caller gave a name.</summary>
/// <param name="Reserved">What was set aside for it.</param>
/// <param name="Step">Its place in the trace; null while it is under way.</param>
/// <param name="Answer">What it gave; null while it is under way and when that is lost; without outcome when it was too large to be kept.</param>
internal sealed record KeyedOperation(SessionEvents.AmountReserved Reserved, int? Step = null, KeptAnswer? Answer = null);

/// <content>Idempotency keys. Each key's operation runs once, and its result is stored for retries.</content>
internal sealed partial record SessionState
{
    /// <summary>They by their keys.</summary>
    public ImmutableDictionary<string, KeyedOperation> Keyed { get; private init; } =
        ImmutableDictionary.Create<string, KeyedOperation>(StringComparer.Ordinal);

    /// <summary>Bytes of the outcomes in <see cref="Keyed"/>.</summary>
    public int AnswerBytes { get; private init; }

    /// <summary>The keys of those that have an outcome, by their steps: in a long session each call has the oldest give way.</summary>
    private ImmutableSortedDictionary<int, string> WithOutcome { get; init; } = ImmutableSortedDictionary<int, string>.Empty;

    /// <summary>With the operations of a snapshot.</summary>
    public SessionState WithKeyed(IReadOnlyList<KeyedOperation> operations) =>
        this with
        {
            Keyed = operations.ToImmutableDictionary(operation => operation.Reserved.IdempotencyKey!, StringComparer.Ordinal),
            AnswerBytes = operations.Sum(operation => BytesOf(operation.Answer)),
            WithOutcome = operations.Where(o => o.Answer?.Outcome is not null).ToImmutableSortedDictionary(o => o.Step!.Value, o => o.Reserved.IdempotencyKey!),
        };

    /// <summary>The reply to a recall; null when it must wait for an operation that is under way.</summary>
    public object? Find(SessionCommands.Recall recall)
    {
        if (!Keyed.TryGetValue(recall.IdempotencyKey, out var known))
        {
            var nothing = Amount.Zero(Begun.Max.Currency);
            return new Recalled(Begun.Id, null, nothing, nothing, null, null);
        }

        if ((known.Reserved.Operation, known.Reserved.InputHash) != (recall.Operation, recall.InputHash))
        {
            return new Refusal(
                ErrorCodes.Conflict,
                $"The session has another operation, or another input, under the idempotency key '{recall.IdempotencyKey}'; use a new key."
            );
        }

        var reserved = known.Reserved;
        return known.Step is { } step
            ? new Recalled(Begun.Id, reserved.ReservationId, reserved.Amount, Trace[step].Cost, reserved.ChannelKey, known.Answer)
            : null;
    }

    private SessionDecision DecideRestore(SessionCommands.Restore restore)
    {
        if (!Keyed.TryGetValue(restore.IdempotencyKey, out var known) || known.Step is not { } at)
        {
            return new Refusal(ErrorCodes.Conflict, $"The session has no completed operation under the idempotency key '{restore.IdempotencyKey}'.");
        }

        if (known.Answer is not null)
        {
            return SessionDecision.Nothing;
        }

        var lost = Trace[at];
        var step = SessionLimits.Fit(restore.Step, SessionLimits.TraceTextBytes - TraceTextBytes + SessionLimits.TextBytes(lost)) with { Cost = lost.Cost };
        return SessionDecision.Of(new SessionEvents.Restored(restore.IdempotencyKey, step, Fit(restore.Answer)!));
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

    /// <summary>An operation with a key is completed, and its step is the trace's last.</summary>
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

    /// <summary>What an answer counts of <see cref="SessionLimits.AnswersBytes"/>.</summary>
    public static int BytesOf(KeptAnswer? answer) => answer?.Outcome?.CalculateSize() ?? 0;
}
