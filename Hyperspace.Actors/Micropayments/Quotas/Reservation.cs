using Akka.Hosting;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>
/// The part of a session's budget that one operation may spend. A reservation is opened before anything is signed. It ends with a step in the session's trace:
/// it is committed, released, or handed over to the session while its payment is in doubt. Without a session, every method succeeds and does nothing.
/// </summary>
internal sealed class Reservation(IReadOnlyActorRegistry registry, TimeProvider time, SessionId? sessionId, string kind, string operation, string? inputHash)
{
    /// <summary>The maximum length of a step's input and output, in characters.</summary>
    public const int MaxTraceLength = 16 * 1024;

    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(10);
    private static readonly Amount Free = Amount.Zero(Currency.Usdc);

    /// <summary>The reservation's ID, which is also the request ID of its payment. Each ID can be opened once.</summary>
    public string Id { get; set; } = NewId();

    public SessionId? SessionId => sessionId;

    public string? IdempotencyKey { get; init; }

    /// <inheritdoc cref="SessionCommands.Reserve.Replaces"/>
    public string? Replaces { get; set; }

    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>The cluster that lists the operation as running, so that a session that moves to another process does not resolve it.</summary>
    public PeerCluster? Cluster { get; init; }

    /// <summary>The step's kind, which is one of <see cref="StepKinds"/>.</summary>
    public string Kind { get; set; } = kind;

    /// <summary>The step's name, or null for the name of the operation.</summary>
    public string? Name { get; init; }

    public string? Input { get; init; }

    /// <inheritdoc cref="SessionCommands.Commit.Tokens"/>
    public long Tokens { get; set; }

    /// <inheritdoc cref="SessionCommands.Commit.IsBilled"/>
    public bool IsBilled { get; set; }

    /// <inheritdoc cref="SessionCommands.Commit.IsTaskStep"/>
    public bool IsTaskStep { get; init; }

    public DateTimeOffset StartedAt { get; init; } = time.GetUtcNow();

    /// <summary>Whether the last <see cref="OpenAsync"/> failed because another operation holds the ID or the idempotency key.</summary>
    public bool HasConflict { get; private set; }

    /// <summary>The scoped token whose limit pays for the operation, or null. <see cref="OpenAsync"/> sets it if the session names one.</summary>
    public string? TokenId { get; set; }

    /// <inheritdoc cref="Reserved.ServesEndUsers"/>
    public bool ServesEndUsers { get; private set; }

    public static string NewId() => Guid.CreateVersion7().ToString("N");

    /// <summary>Returns the earlier operation with the idempotency key. Waits while that operation is in flight.</summary>
    public async Task<Reply<IdempotencyLookupResult>> LookUpAsync(TimeSpan? timeout = null)
    {
        var reply = await AskAsync<IdempotencyLookupResult>(LookUp, timeout).ConfigureAwait(false);
        ServesEndUsers |= reply.Value is { ServesEndUsers: true };
        return reply;

        ISessionMessage LookUp(SessionId id) => new SessionCommands.LookUpIdempotencyKey(id, IdempotencyKey!, operation, inputHash!) { Scope = Scope };
    }

    /// <summary>Returns whether the session would allow the operation, and its remaining budget.</summary>
    public Task<Reply<GuardVerdict>> CheckAsync(Amount cost) => AskAsync<GuardVerdict>(id => new SessionCommands.Check(id, operation, cost));

    /// <summary>Returns the session without its steps.</summary>
    public Task<Reply<SessionView>> GetSessionAsync() => AskAsync<SessionView>(id => new SessionCommands.Get(id, SessionCommands.NoSteps) { Scope = Scope });

    /// <summary>Reserves an amount that a channel will pay, or nothing by default. Returns the refusal of the session or another limit, or null.</summary>
    public async Task<Refusal?> OpenAsync(Amount? amount = null, string? channel = null)
    {
        Cluster?.RunningCalls.TryAdd(Id, true);
        var reply = await AskAsync<Reserved>(Reserve).ConfigureAwait(false);
        var refusal = reply.Refusal;
        ServesEndUsers |= reply.Value is { ServesEndUsers: true };
        HasConflict = refusal?.Code == ErrorCodes.Conflict;
        if (refusal is not null)
        {
            // After a timeout, the session may still reserve the amount.
            if (refusal.Code == ErrorCodes.PaymentPending)
            {
                _ = ReleaseAsync(refusal);
            }

            Unlist();
        }

        if (reply.Value is not { } reserved)
        {
            return refusal;
        }

        var overLimit = await ReserveLimitsAsync(reserved).ConfigureAwait(false);
        if (overLimit is not null)
        {
            await ReleaseAsync(overLimit).ConfigureAwait(false);
        }

        return overLimit;

        ISessionMessage Reserve(SessionId id) =>
            new SessionCommands.Reserve(id, Id, amount ?? Free, operation, channel, inputHash)
            {
                IdempotencyKey = IdempotencyKey,
                Replaces = Replaces,
                Scope = Scope,
            };
    }

    /// <summary>Charges the cost. Returns the session, or null if the session could not record the step.</summary>
    public Task<SessionView?> CommitAsync(Amount cost, string? error, string? output = null, KeptAnswer? result = null, bool mayBeRefunded = false) =>
        EndAsync(cost, id => new SessionCommands.Commit(id, Id, cost, CreateStep(cost, error, output))
        {
            MayBeRefunded = mayBeRefunded,
            Result = result,
            Tokens = Tokens,
            IsBilled = IsBilled,
            IsTaskStep = IsTaskStep,
        });

    /// <summary>Returns the amount to the budget, and returns <paramref name="reason"/>. The key stays in use only if the operation may have run.</summary>
    public async Task<Refusal> ReleaseAsync(Refusal reason, bool mayHaveRun = false)
    {
        await EndAsync(Free, id => new SessionCommands.Release(id, Id, CreateStep(Free, reason.ToErrorText(), null)) { MayHaveRun = mayHaveRun })
            .ConfigureAwait(false);
        return reason;
    }

    /// <summary>Returns the amount to the budget without a step in the trace, because the operation has not run and is tried again.</summary>
    public Task WithdrawAsync() =>
        EndAsync(Free, id => new SessionCommands.Release(id, Id, CreateStep(Free, null, null) with { Input = null }) { IsDeferred = true });

    /// <summary>Records an operation that failed before the reservation was opened. Returns the session's refusal, or else <paramref name="reason"/>.</summary>
    public async Task<Refusal> RejectAsync(Refusal reason)
    {
        // The reservation is opened only so that its release records the failure in the trace.
        var refusal = await OpenAsync().ConfigureAwait(false);
        if (refusal is not null)
        {
            return refusal;
        }

        return await ReleaseAsync(reason).ConfigureAwait(false);
    }

    /// <summary>Leaves a payment with an unknown outcome to the session, which polls the channel, also after a restart.</summary>
    public Task HandOverAsync()
    {
        Unlist();
        return AskAsync<SessionView>(id => new SessionCommands.Resolve(id, Id));
    }

    /// <summary>Replaces the step of an earlier operation whose lost result has been recovered.</summary>
    public Task RestoreAsync(Amount cost, string? error, string output, KeptAnswer result) =>
        AskAsync<SessionView>(id => new SessionCommands.RestoreResult(id, IdempotencyKey!, CreateStep(cost, error, output), result));

    /// <summary>Removes the operation from the cluster's running calls.</summary>
    public void Unlist() => Cluster?.RunningCalls.TryRemove(Id, out _);

    // The session reports the cost to the shared budget and the token, because only the session learns of a late outcome or refund.
    private async Task<Refusal?> ReserveLimitsAsync(Reserved reserved)
    {
        if (reserved.Share is { } share)
        {
            var shared = await AskAsync<Reserved>(_ => share).ConfigureAwait(false);
            if (shared.IsRefused)
            {
                return shared.Refusal;
            }
        }

        if (reserved.TokenId is not { } tokenId)
        {
            return null;
        }

        TokenId = tokenId;
        var reserve = new ScopedTokenCommand.Reserve(tokenId, ScopedTokenCommand.GetRequestId(reserved.SessionId, Id), reserved.Amount);
        return await ScopedTokens.ReserveAsync(registry, reserve).ConfigureAwait(false);
    }

    private async Task<SessionView?> EndAsync(Amount cost, Func<SessionId, ISessionMessage> end)
    {
        var reply = await AskAsync<SessionView>(end).ConfigureAwait(false);

        // A session that restarts, for example after a failed write, forgets the reservations of free operations.
        var mayBeForgotten = reply.Refusal?.Code == ErrorCodes.Conflict && cost.IsZero && IdempotencyKey is null;
        if (mayBeForgotten)
        {
            var refusal = await OpenAsync().ConfigureAwait(false);
            if (refusal is null)
            {
                reply = await AskAsync<SessionView>(end).ConfigureAwait(false);
            }
        }

        Unlist();
        return reply.Value;
    }

    private TraceStep CreateStep(Amount cost, string? error, string? output) =>
        new(0, Kind, Name ?? operation, StartedAt, time.GetUtcNow() - StartedAt, cost, error is null, error, Truncate(Input), Truncate(output));

    private static string? Truncate(string? text) => text is null ? null : Truncation.ToLength(text, MaxTraceLength);

    private Task<Reply<T>> AskAsync<T>(Func<SessionId, ISessionMessage> create, TimeSpan? timeout = null)
        where T : class =>
        sessionId is { } id
            ? registry.Get<ActorKeys.Sessions>().AskEntityAsync<T>(create(id), timeout ?? SessionTimeout, TimedOut)
            : Task.FromResult<Reply<T>>(default);

    private static Refusal TimedOut(object message, TimeSpan timeout) =>
        new(
            ErrorCodes.PaymentPending,
            $"The session reported no outcome within {timeout.TotalSeconds:0} s. Check whether it was charged before you pay again."
        );
}
