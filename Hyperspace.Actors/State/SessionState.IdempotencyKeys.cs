using System.Collections.Immutable;
using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>An operation for which the caller supplied an idempotency key.</summary>
/// <param name="Reserved">The operation's reservation.</param>
/// <param name="Step">The operation's index in the trace, or null while it is in flight.</param>
/// <param name="Answer">
/// The cached result, or null if the operation is in flight or its result was lost. If the result was too large to cache, only its receipt is stored.
/// </param>
internal sealed record IdempotentOperation(SessionEvents.AmountReserved Reserved, int? Step = null, KeptAnswer? Answer = null);

/// <content>Idempotency keys. Each key's operation runs once, and its result is stored for retries.</content>
internal sealed partial record SessionState
{
    /// <summary>The operations that have an idempotency key, indexed by that key.</summary>
    public ImmutableDictionary<string, IdempotentOperation> IdempotentOperations { get; private init; } =
        ImmutableDictionary.Create<string, IdempotentOperation>(StringComparer.Ordinal);

    /// <inheritdoc cref="Contracts.State.Reserved.ServesEndUsers"/>
    public bool ServesEndUsers { get; init; }

    /// <summary>The keys of the settled operations that have left the trace. They have no result, and cannot start another operation.</summary>
    public UsedIds RetiredKeys { get; init; } = UsedIds.Empty;

    private ImmutableDictionary<int, string> KeysByStep { get; init; } = ImmutableDictionary<int, string>.Empty;

    /// <summary>The total size of the cached outcomes in <see cref="IdempotentOperations"/>, in bytes.</summary>
    public int CachedResultBytes { get; private init; }

    /// <summary>
    /// The idempotency keys that have a cached outcome, ordered from the oldest operation to the newest. This order makes it cheap to evict the oldest outcome.
    /// In a long session, every call causes such an eviction.
    /// </summary>
    private ImmutableSortedDictionary<int, string> CachedKeysByStep { get; init; } = ImmutableSortedDictionary<int, string>.Empty;

    /// <summary>Returns the state with the idempotent operations loaded from a snapshot.</summary>
    public SessionState WithIdempotentOperations(IReadOnlyList<IdempotentOperation> operations) =>
        this with
        {
            IdempotentOperations = operations.ToImmutableDictionary(operation => operation.Reserved.IdempotencyKey!, StringComparer.Ordinal),
            KeysByStep = operations.Where(o => o.Step is not null).ToImmutableDictionary(o => o.Step!.Value, o => o.Reserved.IdempotencyKey!),
            CachedResultBytes = operations.Sum(operation => GetResultBytes(operation.Answer)),
            CachedKeysByStep = operations
                .Where(o => GetResultBytes(o.Answer) > 0)
                .ToImmutableSortedDictionary(o => o.Step!.Value, o => o.Reserved.IdempotencyKey!),
        };

    /// <summary>
    /// Returns a state in which only the newest steps keep their inputs, outputs and cached results. Costs and idempotency keys are kept for all steps, so
    /// that a retry is not charged again.
    /// </summary>
    public SessionState WithPayloadsOfNewest(int steps)
    {
        var first = Trace.Count - steps;
        var operations = IdempotentOperations.Values.Select(known =>
            known is { Answer: { } answer } && known.Step < first ? known with { Answer = ToReceiptOnly(answer) } : known
        );

        // A closed account can still hold text. It expires with the step that it became.
        var kept = Trace.Steps.Where(step => step.Index >= first).Select(step => step.Name).ToHashSet();
        var expired = ClosedAccounts
            .Where(task => Accounts[task].Begun.Parent == Begun.Id ? !kept.Contains(task) : steps == 0)
            .Select(task => KeyValuePair.Create(task, Accounts[task].WithPayloadsOfNewest(0)));
        var trimmed = this with { Trace = Trace.ExpireTextBefore(first), Accounts = Accounts.SetItems(expired) };
        return trimmed.WithIdempotentOperations([.. operations]);
    }

    /// <summary>
    /// Returns the reply to a lookup of an idempotency key. Returns null if the operation with that key is still running, in which case the lookup must wait.
    /// </summary>
    public object? GetRecallReply(SessionCommands.LookUpIdempotencyKey recall)
    {
        if (!IdempotentOperations.TryGetValue(recall.IdempotencyKey, out var known))
        {
            var zero = Amount.Zero(Begun.Max.Currency);
            return RetiredKeys.Contains(recall.IdempotencyKey)
                ? new Refusal(
                    ErrorCodes.AlreadyServed,
                    $"Idempotency key '{recall.IdempotencyKey}' was used over {SessionLimits.MaxSteps} steps ago, and its result is no longer stored. "
                        + "Nothing was run or charged again. Use a new key to repeat the operation."
                )
                : new IdempotencyLookupResult(Begun.Id, null, zero, zero, null, null);
        }

        if (known.Reserved.Operation != recall.Operation || known.Reserved.InputHash != recall.InputHash)
        {
            return new Refusal(
                ErrorCodes.Conflict,
                $"Idempotency key '{recall.IdempotencyKey}' was already used in this session with a different operation or input. Use a new key."
            )
            {
                Data = JsonSerializer.Serialize(new { operation = known.Reserved.Operation }),
            };
        }

        var reserved = known.Reserved;
        return known.Step is { } step
            ? new IdempotencyLookupResult(Begun.Id, reserved.ReservationId, reserved.Amount, Trace[step].Cost, reserved.ChannelKey, known.Answer)
            {
                ServesEndUsers = ServesEndUsers,
            }
            : null;
    }

    /// <summary>
    /// Returns the event that makes a fully charged operation refundable. Returns null if the operation is still running, is already refundable or was
    /// already refunded.
    /// </summary>
    public SessionEvents.RefundClaimed? DecideRefundClaim(string idempotencyKey)
    {
        if (IdempotentOperations.GetValueOrDefault(idempotencyKey) is not { Step: { } step, Reserved: { ChannelKey: not null } reserved })
        {
            return null;
        }

        var isFullyCharged = Trace[step].Cost == reserved.Amount;
        return isFullyCharged && !Refundable.ContainsKey(reserved.ReservationId) ? new SessionEvents.RefundClaimed(idempotencyKey) : null;
    }

    /// <summary>Returns the completed operations that are charged although their results were lost.</summary>
    public IEnumerable<SessionEvents.AmountReserved> GetLostOperations() => IdempotentOperations.Values.Where(IsLost).Select(known => known.Reserved);

    private bool IsLost(IdempotentOperation known) => known is { Answer: null, Step: { } step } && Trace[step] is { Ok: false, Cost.IsZero: false };

    /// <summary>Forgets a step that has left the trace, except for its key. Does nothing while the step's result or refund is outstanding.</summary>
    public SessionState Retire(int step)
    {
        var known = KeysByStep.TryGetValue(step, out var key) ? IdempotentOperations.GetValueOrDefault(key) : null;
        if (step >= Trace.Dropped || (known?.Step == step && IsLost(known)) || Refundable.Values.Any(paid => paid.Step == step))
        {
            return this;
        }

        var next = this with { Trace = Trace with { Unsettled = Trace.Unsettled.Remove(step) }, KeysByStep = KeysByStep.Remove(step) };

        // A later operation may have taken over the key.
        return known?.Step != step
            ? next
            : next with
            {
                IdempotentOperations = IdempotentOperations.Remove(key!),
                RetiredKeys = RetiredKeys.Add(key!, Trace[^1].StartedAt),
                CachedKeysByStep = CachedKeysByStep.Remove(step),
                CachedResultBytes = CachedResultBytes - GetResultBytes(known.Answer),
            };
    }

    private SessionState AwaitRefund(IdempotentOperation operation) =>
        this with
        {
            Refundable = Refundable.Add(operation.Reserved.ReservationId, (operation.Reserved.ChannelKey!, operation.Step!.Value, operation.Reserved.TokenId)),
        };

    private SessionDecision DecideRestore(SessionCommands.RestoreResult restore)
    {
        if (!IdempotentOperations.TryGetValue(restore.IdempotencyKey, out var known) || known.Step is not { } at)
        {
            return new Refusal(ErrorCodes.Conflict, $"The session has no completed operation with idempotency key '{restore.IdempotencyKey}'.");
        }

        if (known.Answer is not null)
        {
            return SessionDecision.NoChange;
        }

        var step = ToTraceStep(restore.Step, Trace[at].Cost);
        return SessionDecision.FromEvent(new SessionEvents.Restored(restore.IdempotencyKey, step, ToStoredResult(restore.Result)!));
    }

    private SessionState Restore(SessionEvents.Restored restored)
    {
        var at = IdempotentOperations[restored.IdempotencyKey].Step!.Value;
        return (this with { Trace = Trace.Replace(at, restored.Step) }).CacheResult(restored.IdempotencyKey, at, restored.Answer).Retire(at);
    }

    /// <summary>
    /// Records that an operation has completed. Does nothing unless the operation has an idempotency key. The operation must be the last step in the session's
    /// trace.
    /// </summary>
    private SessionState CompleteIdempotentOperation(SessionEvents.AmountReserved reserved, bool keepKey, KeptAnswer? result)
    {
        if (reserved.IdempotencyKey is not { } key)
        {
            return this;
        }

        if (keepKey)
        {
            return CacheResult(key, Trace.Count - 1, result);
        }

        return this with
        {
            IdempotentOperations = IdempotentOperations.Remove(key),
        };
    }

    private SessionState CacheResult(string key, int step, KeptAnswer? result)
    {
        var keyed = IdempotentOperations.SetItem(key, IdempotentOperations[key] with { Step = step, Answer = result });
        var bytes = CachedResultBytes + GetResultBytes(result);
        var cachedKeysByStep = GetResultBytes(result) == 0 ? CachedKeysByStep : CachedKeysByStep.SetItem(step, key);
        while (bytes > SessionLimits.MaxResultCacheBytes)
        {
            var (at, oldest) = cachedKeysByStep.First();
            var operation = keyed[oldest];
            cachedKeysByStep = cachedKeysByStep.Remove(at);
            keyed = keyed.SetItem(oldest, operation with { Answer = ToReceiptOnly(operation.Answer!) });
            bytes -= GetResultBytes(operation.Answer);
        }

        return this with
        {
            IdempotentOperations = keyed,
            KeysByStep = KeysByStep.SetItem(step, key),
            CachedResultBytes = bytes,
            CachedKeysByStep = cachedKeysByStep,
        };
    }

    private KeptAnswer? ToStoredResult(KeptAnswer? result) =>
        result is not null && (ServesEndUsers || result.CalculateSize() > SessionLimits.MaxCachedResultBytes) ? ToReceiptOnly(result) : result;

    /// <summary>Returns a cached result without its outcome.</summary>
    public static KeptAnswer ToReceiptOnly(KeptAnswer result) => new() { Receipt = result.Receipt };

    /// <summary>Returns the size of a cached result in bytes, as counted against <see cref="SessionLimits.MaxResultCacheBytes"/>.</summary>
    public static int GetResultBytes(KeptAnswer? result) => result?.Outcome?.CalculateSize() ?? result?.EncryptedOutcome.Length ?? 0;
}
