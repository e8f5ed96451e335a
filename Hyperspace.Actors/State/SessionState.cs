using System.Collections.Immutable;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>The outcome of a session command: an event to persist, a refusal, or neither if the command changes nothing.</summary>
internal readonly record struct SessionDecision(ISessionEvent? Event, Refusal? Refusal)
{
    public static readonly SessionDecision NoChange;

    public static implicit operator SessionDecision(Refusal refusal) => new(null, refusal);

    public static SessionDecision FromEvent(ISessionEvent evt) => new(evt, null);
}

/// <summary>
/// The immutable state of a session. <see cref="Decide"/> validates a command without side effects, and <see cref="Apply"/> applies an event without validating
/// it. No operation of the peer exceeds the budget: an amount is reserved before each operation, and is afterward either charged (committed) or released.
/// Outside costs are reported after they were paid, so they can exceed it.
/// </summary>
internal sealed partial record SessionState
{
    /// <summary>The event that began the session, with the current budget.</summary>
    public required SessionEvents.Begun Begun { get; init; }

    /// <summary>The budget with which the session began, or null if it was never resumed.</summary>
    public Amount? FirstBudget { get; init; }

    /// <inheritdoc cref="SessionView.BudgetRaises"/>
    public int BudgetRaises { get; init; }

    /// <summary>The event that ended the session, or null if the session is active.</summary>
    public SessionEvents.Ended? Ended { get; init; }

    /// <summary>The total cost of all committed operations and all meters.</summary>
    public required Amount Spent { get; init; }

    /// <summary>The total tokens of all committed model requests and all meters.</summary>
    public long Tokens { get; init; }

    /// <summary>The highest totals that each source of outside usage has reported, by meter ID.</summary>
    public ImmutableDictionary<string, SessionEvents.UsageReported> Meters { get; init; } = ImmutableDictionary<string, SessionEvents.UsageReported>.Empty;

    /// <summary>The IDs of <see cref="Meters"/>, ordered by their last report.</summary>
    public ImmutableSortedSet<(DateTimeOffset? At, string Id)> MetersByAge { get; init; } = [];

    /// <summary>The total amount of the open reservations.</summary>
    public required Amount Reserved { get; init; }

    /// <summary>The budget reservations that have not yet been charged or released.</summary>
    public ImmutableDictionary<string, SessionEvents.AmountReserved> Open { get; init; } = ImmutableDictionary<string, SessionEvents.AmountReserved>.Empty;

    /// <summary>The number of open reservations that belong to tasks. Most of those wait, so they have a limit of their own.</summary>
    public int OpenTasks { get; init; }

    /// <summary>The totals of the tasks that are no longer open.</summary>
    public TaskTally FinishedTasks { get; init; } = TaskTally.Empty;

    /// <summary>The <see cref="TaskAccounts">accounts</see> of the session's tasks and their subtasks, by task ID.</summary>
    public ImmutableDictionary<string, SessionState> Accounts { get; init; } = ImmutableDictionary<string, SessionState>.Empty;

    /// <summary>The tasks whose accounts are settled, oldest first.</summary>
    public ImmutableList<string> ClosedAccounts { get; init; } = [];

    /// <summary>The ids of the budget reservations that have been charged or released.</summary>
    public UsedIds Completed { get; init; } = UsedIds.Empty;

    /// <summary>The completed operations, in order.</summary>
    public SessionTrace Trace { get; init; } = new();

    /// <summary>
    /// The operations that were charged but may still be refunded. Each entry identifies the payment channel to poll for the refund. It also holds the
    /// operation's index in <see cref="Trace"/>.
    /// </summary>
    public ImmutableDictionary<string, (string ChannelKey, int Step, string? TokenId)> Refundable { get; init; } =
        ImmutableDictionary.Create<string, (string, int, string?)>(StringComparer.Ordinal);

    /// <summary>The counters that are used to rate-limit the session's operations and to detect loops.</summary>
    public SessionRateLimitState Guard { get; init; } = SessionRateLimitState.Empty;

    /// <summary>The lower budget that applies to one decision, because the parent session grants no more. It is never persisted.</summary>
    public Amount? Cap { get; init; }

    /// <summary>The part of the budget that is neither spent nor reserved.</summary>
    public Amount Remaining => GetBudgetAfter(Spent + Reserved);

    /// <summary>Returns whether a scope may use the session. A task hands its session to workers in other folders, which have no bound token.</summary>
    public bool IsUsableIn(ProjectScope scope) =>
        Begun.Owner is null || scope.Includes(Begun.Owner) || (!scope.IsTokenBound && TaskCommands.FindOwner(Begun.Id) is not null);

    /// <summary>Returns whether a scope is that of another tenant, to which the session is not lent.</summary>
    public bool IsHiddenFrom(ProjectScope scope) => !scope.Owns(Begun.Tenant) && !scope.LentSessions.Contains(Begun.Id.Value);

    /// <summary>Returns 1 for the channel key of a task's reservation, or else 0.</summary>
    public static int CountTask(string? channelKey) => channelKey?.StartsWith(TaskCommands.ChannelPrefix, StringComparison.Ordinal) == true ? 1 : 0;

    /// <summary>Creates the refusal for a session that does not exist, or that belongs to another tenant.</summary>
    public static Refusal NotFound(SessionId id) =>
        new(
            ErrorCodes.SessionNotFound,
            $"Session '{id}' was not found on this peer. Begin a session first. A session from another peer or another tenant's token is not valid here."
        );

    /// <summary>Validates a command and returns the resulting event or refusal. <paramref name="state"/> is null before the session begins.</summary>
    public static SessionDecision Decide(SessionState? state, ISessionMessage command, GuardPolicy policy, DateTimeOffset now) =>
        (state, command) switch
        {
            (null, SessionCommands.Begin begin) => DecideFirstBegin(begin, now),
            (null, _) => NotFound(command.SessionId),
            (_, SessionCommands.Begin begin) => state.DecideRepeatedBegin(begin),
            (_, SessionCommands.Resume resume) => state.DecideResume(resume.Max is { } max ? state.NormalizeCurrency(max) : state.Begun.Max),
            (_, SessionCommands.ReplaceTask replace) => state.DecideReplace(replace, now),
            (_, SessionCommands.Reserve reserve) => state.DecideReserve(reserve with { Amount = state.NormalizeCurrency(reserve.Amount) }, policy, now),
            (_, SessionCommands.Commit commit) => state.DecideCommit(commit with { Cost = state.NormalizeCurrency(commit.Cost) }),
            (_, SessionCommands.Release release) => state.DecideRelease(release),
            (_, SessionCommands.CountRefusedTask refused) => state.DecideRefusedTask(refused.Step),
            (_, SessionCommands.RestoreResult restore) => state.DecideRestore(restore),
            (_, SessionCommands.ReportUsage usage) => state.DecideUsage(usage with { Cost = state.NormalizeCurrency(usage.Cost) }, now),
            (_, SessionCommands.End { Cancels: true } cancel) => state.DecideCancel(cancel, now),
            (_, SessionCommands.End end) => state.DecideEnd(end, now),
            _ => SessionDecision.NoChange,
        };

    /// <summary>Returns the state after applying an event.</summary>
    public static SessionState Apply(SessionState? state, ISessionEvent evt) =>
        (state, evt) switch
        {
            (null, SessionEvents.Begun begun) => new SessionState
            {
                Begun = begun,
                Spent = Amount.Zero(begun.Max.Currency),
                Reserved = Amount.Zero(begun.Max.Currency),
            },
            (null, _) => throw new InvalidOperationException($"Invalid session journal: unexpected first event {evt.GetType().Name}."),
            (_, SessionEvents.AmountReserved reserved) => state with
            {
                Reserved = state.Reserved + reserved.Amount,
                OpenTasks = state.OpenTasks + CountTask(reserved.ChannelKey),
                Open = state.Open.Add(reserved.ReservationId, reserved),
                IdempotentOperations = reserved.IdempotencyKey is { } key
                    ? state.IdempotentOperations.SetItem(key, new IdempotentOperation(reserved))
                    : state.IdempotentOperations,
                Guard = state.Guard.RecordStart(reserved.At),
            },
            (_, SessionEvents.Resized resized) => state.Resize(resized.ReservationId, resized.Amount),
            (_, SessionEvents.Committed committed) => state.Commit(committed),
            (_, SessionEvents.TaskRefused { Step: var task }) => state with
            {
                Completed = state.Completed.Add(task.Name, task.StartedAt),
                FinishedTasks = state.AddToTally(task),
            },
            (_, SessionEvents.TaskReplaced replaced) => state.Replace(replaced),
            (_, SessionEvents.Resumed resumed) => state.Resume(resumed.Max),
            (_, SessionEvents.UsageReported usage) => state.AddUsage(usage),
            (_, SessionEvents.RefundClaimed claimed) => state.AwaitRefund(state.IdempotentOperations[claimed.IdempotencyKey]),
            (_, SessionEvents.Refunded refunded) => state.Refund(refunded),
            (_, SessionEvents.Released { IsDeferred: true } deferred) => state.Withdraw(state.Open[deferred.ReservationId]),
            (_, SessionEvents.Released released) => state.Complete(released.ReservationId, released.Step, released.MayHaveRun, result: null),
            (_, SessionEvents.Restored restored) => state.Restore(restored),
            (_, SessionEvents.Ended ended) => state with { Ended = ended },
            _ => throw new InvalidOperationException($"Invalid session journal: duplicate {evt.GetType().Name} event."),
        };

    /// <summary>Handles a <see cref="SessionCommands.Check"/> command by returning whether the session's budget and policy would allow the operation.</summary>
    public GuardVerdict Check(SessionCommands.Check check, GuardPolicy policy, DateTimeOffset now) =>
        ValidateOperation(check.Operation, NormalizeCurrency(check.EstimatedCost), null, policy, now) is { } refusal
            ? new GuardVerdict(false, refusal.Code, refusal.Message, Remaining)
            : new GuardVerdict(true, null, null, Remaining);

    /// <summary>Returns the totals at which a meter exhausts the budget. Reservations do not count, because they may still be released.</summary>
    public MeterAllowance GetAllowance(string meterId)
    {
        var meter = GetMeter(meterId);
        return new(GetBudgetAfter(Spent - meter.Cost), Begun.MaxTokens is { } max ? Math.Max(0, max - (Tokens - meter.Tokens)) : null);
    }

    /// <summary>Returns the view of the session that is sent to callers.</summary>
    public SessionView View(bool withTrace) =>
        new(
            Begun.Id,
            Begun.AgentId,
            Ended is null ? SessionStatus.Active : SessionStatus.Ended,
            new BudgetView(Begun.Max, Spent, Reserved, Remaining) { Tokens = Tokens, MaxTokens = Begun.MaxTokens },
            Begun.At,
            Ended?.At,
            Begun.Context,
            Ended?.Result,
            withTrace ? Trace.Steps : []
        )
        {
            StepCount = Trace.Count,
            IsCanceled = Ended is { IsCanceled: true },
            BudgetRaises = BudgetRaises,
            RunningTasks = OpenTasks,
            RunningCalls = Open.Count - OpenTasks,
            HasPrivateSteps = Trace.HasPrivateSteps,
            AwaitsRefunds = !Refundable.IsEmpty,
            Owner = Begun.Owner,
            TokenId = Begun.TokenId,
        };

    /// <summary>Returns the refusal for a budget that no session can have, or null.</summary>
    public static Refusal? ValidateBudget(Amount max) =>
        max.MicroUnits > Amount.MaxMicroUnits
            ? new(ErrorCodes.InvalidAmount, $"The budget exceeds the maximum amount of {Amount.MaxMicroUnits} micro-units. Use a smaller budget.")
            : null;

    private static SessionDecision DecideFirstBegin(SessionCommands.Begin begin, DateTimeOffset now)
    {
        if (begin.SessionId.GetRoot().Value.Length is 0 or > SessionLimits.MaxNameLength || begin.AgentId?.Length > SessionLimits.MaxNameLength)
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid id: a session id must have 1 to {SessionLimits.MaxNameLength} characters, and an agent id at most "
                    + $"{SessionLimits.MaxNameLength}."
            );
        if (ValidateBudget(begin.Max) is { } tooLarge)
            return tooLarge;
        if (TraceText.GetByteCount(begin.Context) > SessionLimits.MaxContextBytes)
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The context exceeds {SessionLimits.MaxContextBytes} bytes. Store large data elsewhere and reference it in the context."
            );
        Audience? owner = begin.Scope.IsUnrestricted ? null : begin.Scope.Audience;
        return SessionDecision.FromEvent(
            new SessionEvents.Begun(begin.SessionId, begin.AgentId, begin.Max, begin.Context, now, owner)
            {
                MaxTokens = begin.MaxTokens,
                TokenId = begin.TokenId,
                Tenant = begin.Scope.Tenant,
                IsPrepaid = begin.Hold?.Amount == begin.Max,
                Parent = begin.Parent,
                SharedBudget = begin.SharedBudget,
            }
        );
    }

    // A zero amount is valid against a budget in any currency.
    private Amount NormalizeCurrency(Amount amount) => amount.IsZero ? Amount.Zero(Begun.Max.Currency) : amount;

    private SessionDecision DecideReserve(SessionCommands.Reserve reserve, GuardPolicy policy, DateTimeOffset now)
    {
        if (Open.TryGetValue(reserve.ReservationId, out var open))
        {
            return IsRepeat(reserve, open)
                ? SessionDecision.NoChange
                : new Refusal(
                    ErrorCodes.Conflict,
                    $"Budget reservation '{reserve.ReservationId}' is already open with a different amount, operation or channel. Use another id."
                );
        }

        if (Completed.Contains(reserve.ReservationId))
            return new Refusal(ErrorCodes.Conflict, $"Budget reservation '{reserve.ReservationId}' is already completed. Use another id.");
        if (reserve.IdempotencyKey is { } key && IsKeyTaken(key, reserve))
            return new Refusal(
                ErrorCodes.Conflict,
                $"Idempotency key '{key}' is already in use in this session. Look up the result of the earlier operation, or use a new key."
            );
        if (ValidateOperation(reserve.Operation, reserve.Amount, GetLoopKey(reserve), policy, now) is { } refusal)
            return refusal;
        if (
            IsInvalidName(reserve.ReservationId)
            || IsInvalidName(reserve.Operation)
            || (reserve.IdempotencyKey is not null && IsInvalidName(reserve.IdempotencyKey))
            || reserve.ChannelKey?.Length > SessionLimits.MaxNameLength
            || reserve.InputHash?.Length > SessionLimits.MaxNameLength
        )
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid reservation: the id, operation and idempotency key must each have 1 to {SessionLimits.MaxNameLength} characters. "
                    + $"The channel key and input hash can each have at most {SessionLimits.MaxNameLength} characters."
            );
        }

        var (count, max, kind) =
            CountTask(reserve.ChannelKey) > 0
                ? (OpenTasks, SessionLimits.MaxOpenTasks, "tasks")
                : (Open.Count - OpenTasks, SessionLimits.MaxOpenReservations, "operations");
        if (count >= max)
            return new Refusal(ErrorCodes.RateLimited, $"The session has reached the maximum of {max} in-flight {kind}. Wait for some to complete.");
        return SessionDecision.FromEvent(
            new SessionEvents.AmountReserved(reserve.ReservationId, reserve.Amount, reserve.Operation, reserve.ChannelKey, reserve.InputHash, now)
            {
                IdempotencyKey = reserve.IdempotencyKey,
                TokenId = this.GetPayingToken(reserve),
            }
        );
    }

    private bool IsKeyTaken(string key, SessionCommands.Reserve reserve) =>
        IdempotentOperations.TryGetValue(key, out var used) ? !ReplacesLostFreeCall(reserve, used) : RetiredKeys.Contains(key);

    private static bool IsRepeat(SessionCommands.Reserve reserve, SessionEvents.AmountReserved open) =>
        (open.Operation, open.ChannelKey) == (reserve.Operation, reserve.ChannelKey) && (open.Amount == reserve.Amount || CountTask(open.ChannelKey) > 0);

    // A plan's identical steps are no loop, because each has its own limit of attempts.
    private string? GetLoopKey(SessionCommands.Reserve reserve) =>
        TaskCommands.FindOwner(Begun.Id) is not null && ToolCommands.IsCallersKey(reserve.IdempotencyKey) ? null : reserve.InputHash;

    private static bool ReplacesLostFreeCall(SessionCommands.Reserve reserve, IdempotentOperation earlier) =>
        earlier is { Step: not null, Answer: null, Reserved.ChannelKey: null } && earlier.Reserved.ReservationId == reserve.Replaces;

    private SessionDecision DecideCommit(SessionCommands.Commit commit)
    {
        if (Completed.Contains(commit.ReservationId))
            return SessionDecision.NoChange;
        if (!Open.TryGetValue(commit.ReservationId, out var open))
            return ReservationNotFound(commit.ReservationId);
        if (commit.Cost.Currency != open.Amount.Currency)
            return CurrencyMismatch(commit.Cost);
        var maxExcess = commit.IsBilled ? Amount.MaxMicroUnits - (Spent + Reserved).MicroUnits : 0;
        if (commit.Cost.MicroUnits > open.Amount.MicroUnits + maxExcess)
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The operation cost {commit.Cost}, but only {open.Amount} was reserved. Reserve the full price first."
            );
        return SessionDecision.FromEvent(
            new SessionEvents.Committed(commit.ReservationId, ToTraceStep(commit.Step, commit.Cost))
            {
                MayBeRefunded = commit.MayBeRefunded && open.ChannelKey is not null,
                Answer = open.IdempotencyKey is null ? null : ToStoredResult(commit.Result),
                Tokens = commit.Tokens,
            }
        );
    }

    private SessionDecision DecideUsage(SessionCommands.ReportUsage usage, DateTimeOffset now)
    {
        if (Ended is not null)
            return HasEnded();
        if (usage.Cost.Currency != Begun.Max.Currency)
            return CurrencyMismatch(usage.Cost);
        var known = GetMeter(usage.MeterId);
        var highest = known with { Cost = usage.Cost > known.Cost ? usage.Cost : known.Cost, Tokens = Math.Max(usage.Tokens, known.Tokens) };
        if (highest == known && (!usage.ServesEndUsers || ServesEndUsers))
            return SessionDecision.NoChange;
        if ((highest.Cost - known.Cost).MicroUnits > Amount.MaxMicroUnits - (Spent + Reserved).MicroUnits)
            return new Refusal(ErrorCodes.InvalidAmount, $"The session's total cost would exceed {Amount.MaxMicroUnits} micro-units. Check the cost's unit.");
        return SessionDecision.FromEvent(highest with { At = now, ServesEndUsers = usage.ServesEndUsers });
    }

    private SessionDecision DecideRelease(SessionCommands.Release release)
    {
        if (Completed.Contains(release.ReservationId))
            return SessionDecision.NoChange;
        if (!Open.TryGetValue(release.ReservationId, out var open))
            return ReservationNotFound(release.ReservationId);
        var step = ToTraceStep(release.Step, Amount.Zero(Begun.Max.Currency));
        var mayHaveRun = release.MayHaveRun && open.IdempotencyKey is not null;
        return SessionDecision.FromEvent(new SessionEvents.Released(release.ReservationId, step) { MayHaveRun = mayHaveRun, IsDeferred = release.IsDeferred });
    }

    private SessionDecision DecideRefusedTask(TraceStep task) =>
        Completed.Contains(task.Name) || Open.ContainsKey(task.Name)
            ? SessionDecision.NoChange
            : SessionDecision.FromEvent(new SessionEvents.TaskRefused(ToTraceStep(task with { Input = null, Output = null }, Amount.Zero(Spent.Currency))));

    private SessionDecision DecideEnd(SessionCommands.End end, DateTimeOffset now)
    {
        if (Ended is not null)
            return SessionDecision.NoChange;
        return TraceText.GetByteCount(end.Result) > SessionLimits.MaxContextBytes
            ? new Refusal(
                ErrorCodes.TooLarge,
                $"The result exceeds {SessionLimits.MaxContextBytes} bytes. Store large data elsewhere and reference it in the result."
            )
            : SessionDecision.FromEvent(new SessionEvents.Ended(end.Result, now));
    }

    private SessionDecision DecideCancel(SessionCommands.End cancel, DateTimeOffset now)
    {
        if (TaskCommands.FindOwner(Begun.Id) is { } task)
            return new Refusal(ErrorCodes.InvalidParams, $"Session '{Begun.Id}' belongs to task {task}. Nothing was changed. Cancel that task instead.");
        if (cancel.Scope.TokenId is { } token && this.ListRunningTasks().Any(running => Accounts.GetValueOrDefault(running)?.Begun.TokenId != token))
            return new Refusal(
                ErrorCodes.OperationDenied,
                "The session has a task that this token did not start. Nothing was changed. Cancel your own tasks, or ask the user to cancel the session."
            );
        return Ended is { IsCanceled: true } ? SessionDecision.NoChange : SessionDecision.FromEvent((Ended ?? new(null, now)) with { IsCanceled = true });
    }

    private Refusal? ValidateOperation(string operation, Amount cost, string? inputHash, GuardPolicy policy, DateTimeOffset now)
    {
        if (Ended is not null)
            return HasEnded();
        if (cost.Currency != Begun.Max.Currency)
            return CurrencyMismatch(cost);
        if (policy.Check(Guard, operation, inputHash, now) is { } refusal)
            return refusal;
        if (operation == SessionCommands.ModelOperation && Tokens >= Begun.MaxTokens)
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The session has used {Tokens} of its {Begun.MaxTokens} tokens. Begin a session with a higher limit."
            );
        return cost > Remaining
            ? new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The operation requires {cost}, but only {Remaining} of the session's {Begun.Max} budget remains. "
                    + "Raise the budget, or use a cheaper operation."
            )
            : null;
    }

    private Amount GetBudgetAfter(Amount used)
    {
        var max = Cap is { } cap && cap < Begun.Max ? cap : Begun.Max;
        return used < max ? max - used : Amount.Zero(max.Currency);
    }

    private SessionEvents.UsageReported GetMeter(string id) => Meters.GetValueOrDefault(id) ?? new(id, Amount.Zero(Begun.Max.Currency), 0);

    private SessionState AddUsage(SessionEvents.UsageReported usage)
    {
        var known = GetMeter(usage.MeterId);

        // Each cold start of a function is a new meter, so the longest-idle one makes way. Its usage stays in the totals.
        var isFull = Meters.Count >= SessionLimits.MaxMeters && !Meters.ContainsKey(usage.MeterId);
        var replaced = isFull ? MetersByAge.Min : (known.At, Id: known.MeterId);
        return this with
        {
            Spent = Spent - known.Cost + usage.Cost,
            Tokens = Tokens - known.Tokens + usage.Tokens,
            Meters = Meters.Remove(replaced.Id).SetItem(usage.MeterId, usage),
            MetersByAge = MetersByAge.Remove(replaced).Add((usage.At, usage.MeterId)),
            ServesEndUsers = ServesEndUsers || usage.ServesEndUsers,
        };
    }

    private SessionState Commit(SessionEvents.Committed committed)
    {
        var isTask = CountTask(Open[committed.ReservationId].ChannelKey) > 0;
        var next = Complete(committed.ReservationId, committed.Step, keepKey: true, committed.Answer) with
        {
            Tokens = Tokens + committed.Tokens,
            FinishedTasks = isTask ? this.AddToTally(committed.Step) : FinishedTasks,
        };
        if (!committed.MayBeRefunded || Open[committed.ReservationId].ChannelKey is not { } channel)
            return next;
        return next with { Refundable = Refundable.Add(committed.ReservationId, (channel, Trace.Count, Open[committed.ReservationId].TokenId)) };
    }

    private SessionState Complete(string reservationId, TraceStep step, bool keepKey, KeptAnswer? result)
    {
        var reservation = Open[reservationId];
        var next = this with
        {
            Spent = Spent + step.Cost,
            Reserved = Reserved - reservation.Amount,
            OpenTasks = OpenTasks - CountTask(reservation.ChannelKey),
            Open = Open.Remove(reservationId),
            Completed = Completed.Add(reservationId, reservation.At),
            Trace = Trace.Add(step),
            Guard = Guard.RecordCompletion(reservation.Operation, reservation.InputHash, step),
        };
        return next.CompleteIdempotentOperation(reservation, keepKey, result).Retire(Trace.Dropped);
    }

    private SessionState Withdraw(SessionEvents.AmountReserved reservation)
    {
        var next = this with
        {
            Reserved = Reserved - reservation.Amount,
            Open = Open.Remove(reservation.ReservationId),
            Completed = Completed.Add(reservation.ReservationId, reservation.At),
        };
        return next.CompleteIdempotentOperation(reservation, keepKey: false, result: null);
    }

    /// <summary>Returns a step as the session stores it.</summary>
    public TraceStep ToTraceStep(TraceStep step, Amount cost) => TraceText.TruncateStep(Conceal(step)) with { Cost = cost };

    private TraceStep Conceal(TraceStep step) =>
        ServesEndUsers
            ? step with
            {
                Input = null,
                Output = null,
                Error = step.Error == TraceStep.TaskCanceled ? step.Error : ErrorText.Conceal(step.Error),
            }
            : step with
            {
                Input = TraceText.Redact(step.Input),
                Output = TraceText.Redact(step.Output),
                Error = TraceText.Redact(step.Error),
            };

    private Refusal HasEnded() => new(ErrorCodes.SessionEnded, $"Session '{Begun.Id}' has ended. Begin a new session.");

    private Refusal CurrencyMismatch(Amount amount) =>
        new(
            ErrorCodes.InvalidAmount,
            $"The session's budget is in {Begun.Max.Currency}, but the amount is in {amount.Currency}. "
                + $"Use an operation that is priced in {Begun.Max.Currency}."
        );

    private static Refusal ReservationNotFound(string id) =>
        new(ErrorCodes.Conflict, $"Reservation '{id}' was not found in this session. Reserve an amount before committing or releasing it.");

    private static bool IsInvalidName(string name) => name.Length is 0 or > SessionLimits.MaxNameLength;
}
