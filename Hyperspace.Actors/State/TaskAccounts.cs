using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <summary>
/// The rules for a session and the accounts of its tasks. An account has a session's shape, with the task's limit, but is a part of its session's state. One
/// decision therefore checks a payment against the task, the task's ancestors and the session.
/// </summary>
/// <remarks>An account's parent has one reservation with the task's ID. It holds the whole limit of a prepaid account, or else the amount in use.</remarks>
internal static class TaskAccounts
{
    /// <summary>The refusal of every new operation in a canceled session and in its accounts.</summary>
    public static Refusal Canceled { get; } =
        new(ErrorCodes.SessionEnded, "The session was canceled, so nothing was run or paid. Begin a new session.") { Data = """{"canceled":true}""" };

    /// <summary>Returns whether a refusal is <see cref="Canceled"/>, to which a caller may have added advice.</summary>
    public static bool IsCanceled(Refusal? refusal) => refusal is { Code: ErrorCodes.SessionEnded, IsFromProvider: false } && refusal.Data == Canceled.Data;

    /// <summary>Returns the IDs of a session's tasks whose cost is not yet charged.</summary>
    public static IEnumerable<string> ListRunningTasks(this SessionState session) =>
        session.Open.Values.Where(open => SessionState.CountTask(open.ChannelKey) > 0).Select(open => open.ReservationId);

    /// <summary>Returns the session itself or one of its accounts, or null.</summary>
    public static SessionState? Find(this SessionState session, SessionId? id) =>
        id switch
        {
            _ when id == session.Begun.Id => session,
            { } known when session.Accounts.GetValueOrDefault(GetTask(known)) is { } account && account.Begun.Id == id => account,
            _ => null,
        };

    /// <summary>Returns the session and all its accounts.</summary>
    public static IEnumerable<SessionState> WithAccounts(this SessionState session) => session.Accounts.Values.Prepend(session);

    /// <summary>Returns the ID of an account's task, which also names its reservation in the parent.</summary>
    public static string GetTask(SessionId account) => account.GetLeaf().Value is ['s', 'e', 's', '_', .. var task] ? task : "";

    /// <summary>Returns the state against which to check a payment: an account's budget ends where its parent's does.</summary>
    public static SessionState Limit(this SessionState session, SessionState account)
    {
        if (account.Begun is not { Parent: { } id, IsPrepaid: false })
        {
            return account;
        }

        if (session.Find(id) is not { } parent || session.FindHold(account) is not { } held)
        {
            return account with { Cap = account.Spent };
        }

        // The cost of an ended task must not grow while it is settled. Any other session pays for the tasks that it began before it ended.
        var isClosed = parent.Ended is not null && TaskCommands.FindOwner(id) is not null;
        return account with { Cap = isClosed ? held.Amount : held.Amount + session.Limit(parent).Remaining };
    }

    /// <summary>Returns a meter's allowance, which is exhausted once the account's parent cannot cover the reported costs.</summary>
    public static MeterAllowance GetAllowance(this SessionState session, SessionState account, string meterId) =>
        (session.Limit(account) is { Cap: { } cap } limited && account.Spent + account.Reserved > cap ? limited : account).GetAllowance(meterId);

    /// <summary>Returns the amount that an account and its subtasks have spent, including the prices of their running calls.</summary>
    public static Amount GetOutlay(this SessionState session, SessionState account) =>
        account.Open.Values.Aggregate(account.Spent, (sum, open) =>
            sum + (session.FindChild(account, open.ReservationId) is { } child ? session.GetOutlay(child) : open.Amount)
        );

    /// <summary>Returns the events of a command for the session or an account, which must be persisted together, or the refusal.</summary>
    public static (ISessionEvent[] Events, Refusal? Refusal) Decide(SessionState? session, ISessionMessage command, GuardPolicy policy, DateTimeOffset now)
    {
        var target = session?.Find(command.SessionId);
        if (target is null && command.SessionId.IsAccount() && (session is null || command is not SessionCommands.Begin { Hold: not null }))
        {
            return ([], SessionState.NotFound(command.SessionId));
        }

        if (session is { Ended.IsCanceled: true } && command is SessionCommands.Reserve reserve && !target!.Open.ContainsKey(reserve.ReservationId))
        {
            return ([], Canceled);
        }

        var own = SessionState.Decide(target is null ? null : session!.Limit(target), command, policy, now);
        ISessionEvent[] events = own.Event is { } evt ? [Address(session, command.SessionId, evt)] : [];
        if (own.Refusal is null && target is null && command is SessionCommands.Begin { Hold: { } hold })
        {
            var (held, refusal) = session!.Accounts.ContainsKey(hold.ReservationId)
                ? ([], new Refusal(ErrorCodes.Conflict, $"Task {hold.ReservationId} already has an account. Use a new task ID."))
                : Decide(session, hold, policy, now);
            return refusal is null ? ([.. held, .. events], null) : ([], refusal);
        }

        if (own.Refusal is null && command is SessionCommands.End { Charge: { } step } && session!.CreateCharge(target!, step) is { } charge)
        {
            var (charged, refusal) = Decide(session, charge, policy, now);
            return refusal is null ? ([.. events, .. charged], null) : ([], refusal);
        }

        return (events, own.Refusal);
    }

    /// <summary>Returns an event of the session or of an account in the form that the journal stores.</summary>
    public static ISessionEvent Address(SessionState? session, SessionId id, ISessionEvent evt) =>
        session is null || session.Begun.Id == id ? evt : new SessionEvents.InAccount(GetTask(id), evt);

    /// <summary>Returns the session after an event of its journal.</summary>
    public static SessionState Apply(SessionState? session, ISessionEvent stored)
    {
        if (stored is SessionEvents.Adopted adopted)
        {
            return session!.Update(adopted.Account);
        }

        var (before, evt) = Unwrap(session, stored);
        var after = SessionState.Apply(before, evt);
        var next = stored is SessionEvents.InAccount ? session!.Update(after) : after;
        var completed = evt switch
        {
            SessionEvents.Committed committed => committed.ReservationId,
            SessionEvents.Released released => released.ReservationId,
            SessionEvents.Refunded refunded => refunded.ReservationId,
            _ => null,
        };
        if (completed is null)
        {
            return next;
        }

        if (next.FindChild(after, completed) is { } child && !after.Refundable.ContainsKey(completed))
        {
            after = after with { Trace = after.Trace.Itemize(completed, child.Trace) };
            next = next.Update(after).CloseIfSettled(child);
        }

        return stored is SessionEvents.InAccount ? next.CloseIfSettled(after) : next;
    }

    /// <summary>Returns an event of the journal without its address, and the session or account to which it applies.</summary>
    public static (SessionState? Target, ISessionEvent Event) Unwrap(SessionState? session, ISessionEvent stored) =>
        stored is SessionEvents.InAccount inner ? (session!.Accounts.GetValueOrDefault(inner.Task), inner.Event) : (session, stored);

    /// <summary>Returns a parent after the reservation of one of its tasks was resized.</summary>
    public static SessionState Resize(this SessionState parent, string task, Amount amount) =>
        parent with
        {
            Reserved = parent.Reserved - parent.Open[task].Amount + amount,
            Open = parent.Open.SetItem(task, parent.Open[task] with { Amount = amount }),
        };

    /// <summary>Returns the parent's open reservation for an account, or null.</summary>
    public static SessionEvents.AmountReserved? FindHold(this SessionState session, SessionState account) =>
        session.Find(account.Begun.Parent)?.Open.GetValueOrDefault(GetTask(account.Begun.Id));

    private static SessionState? FindChild(this SessionState session, SessionState parent, string reservationId) =>
        session.Accounts.GetValueOrDefault(reservationId) is { } child && child.Begun.Parent == parent.Begun.Id ? child : null;

    // A worker's outside costs can exceed both the task's limit and the amount that it could draw.
    private static SessionCommands.Commit? CreateCharge(this SessionState session, SessionState account, TraceStep step) =>
        account.Reserved.IsZero && session.FindHold(account) is { } held
            ? new(account.Begun.Parent!.Value, held.ReservationId, Min(account.Spent, account.Begun.Max), step)
            {
                MayBeRefunded = !account.Refundable.IsEmpty,
                IsBilled = !account.Begun.IsPrepaid,
            }
            : null;

    private static SessionState Update(this SessionState session, SessionState account)
    {
        if (account.Begun.Id == session.Begun.Id)
        {
            return account;
        }

        var next = session with { Accounts = session.Accounts.SetItem(GetTask(account.Begun.Id), account) };
        var used = account.Spent + account.Reserved;
        return !account.Begun.IsPrepaid && next.FindHold(account) is { } held && held.Amount != used
            ? next.Update(next.Find(account.Begun.Parent)!.Resize(held.ReservationId, Min(used, next.Limit(account).Cap!.Value)))
            : next;
    }

    // A closed account keeps its cost for a while, because its task may crash before it has persisted that cost.
    private static SessionState CloseIfSettled(this SessionState session, SessionState account)
    {
        var task = GetTask(account.Begun.Id);
        var isHeld = session.FindHold(account) is not null || session.Find(account.Begun.Parent)?.Refundable.ContainsKey(task) == true;
        if (isHeld || !account.Open.IsEmpty || !account.Refundable.IsEmpty)
        {
            return session;
        }

        // An account that has not ended belongs to a task that was never persisted.
        var summary = new SessionState
        {
            Begun = account.Begun with { Context = null },
            Ended = account.Ended ?? new(null, account.Begun.At),
            Spent = account.Spent,
            Reserved = account.Reserved,
            Trace = new() { Dropped = account.Trace.Count, HasPrivateSteps = account.Trace.HasPrivateSteps },
        };

        // The refund of a lost call can still be claimed with its key, and only the trace names a recovered result.
        var isNeeded = account.GetLostOperations().Any() || account.Trace.Steps.Exists(TraceText.IsRecovered);
        var accounts = session.Accounts.SetItem(task, isNeeded ? account : summary);
        var closed = session.ClosedAccounts.Remove(task).Add(task);
        return closed.Count > SessionLimits.MaxClosedAccounts
            ? session with
            {
                Accounts = accounts.Remove(closed[0]),
                ClosedAccounts = closed.RemoveAt(0),
            }
            : session with
            {
                Accounts = accounts,
                ClosedAccounts = closed,
            };
    }

    private static Amount Min(Amount a, Amount b) => a < b ? a : b;
}
