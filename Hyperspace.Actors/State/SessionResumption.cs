using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <summary>The rules by which a session continues: it reopens, changes its budget, and counts a resumed task in place of its earlier attempt.</summary>
internal static class SessionResumption
{
    /// <summary>Decides a <see cref="SessionCommands.Begin"/> for a session that exists. Only a larger budget changes it.</summary>
    public static SessionDecision DecideRepeatedBegin(this SessionState session, SessionCommands.Begin begin)
    {
        var begun = session.Begun;

        // A task derives its session's context from the current limits, which an upgrade can change.
        var hasSameContext = begin.Context == begun.Context || begun.Context == TraceErasure.ErasedJson || TaskCommands.FindOwner(begun.Id) is not null;
        if (!hasSameContext || (begin.AgentId, begin.MaxTokens) != (begun.AgentId, begun.MaxTokens))
        {
            return new Refusal(ErrorCodes.Conflict, $"Session '{begun.Id}' already exists with a different agent, token limit or context. Use another id.");
        }

        // A program keeps working with its first budget after a person has changed it.
        if (begin.Max == begun.Max || begin.Max == session.FirstBudget)
        {
            return SessionDecision.NoChange;
        }

        if (begin.Max.Currency == begun.Max.Currency && begin.Max > begun.Max && !BelongsToWork(begun.Id))
        {
            return session.DecideResume(begin.Max);
        }

        return new Refusal(
            ErrorCodes.Conflict,
            $"Session '{begun.Id}' already exists with a budget of {begun.Max}. Repeat it with at least that budget, or lower it with state.resume."
        );
    }

    /// <summary>Decides whether a session can be active with a total budget.</summary>
    public static SessionDecision DecideResume(this SessionState session, Amount max)
    {
        var current = session.Begun.Max;
        if (BelongsToWork(session.Begun.Id))
        {
            return new Refusal(
                ErrorCodes.OperationDenied,
                $"Session '{session.Begun.Id}' belongs to a task, whose caller sets its budget. Nothing was changed. Resume that task or its session instead."
            );
        }

        if (max.Currency != current.Currency)
        {
            return new Refusal(ErrorCodes.InvalidAmount, $"The session's budget is in {current.Currency}. Pass the new budget in that currency.");
        }

        if (SessionState.ValidateBudget(max) is { } tooLarge)
        {
            return tooLarge;
        }

        var used = session.Spent + session.Reserved;
        if (max < current && max < used)
        {
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The session has already spent or reserved {used}, which exceeds a budget of {max}. Nothing was changed. Pass a total of at least {used}."
            );
        }

        return max == current && session.Ended is null ? SessionDecision.NoChange : SessionDecision.FromEvent(new SessionEvents.Resumed(max));
    }

    /// <summary>Returns the active session with a new total budget.</summary>
    public static SessionState Resume(this SessionState session, Amount max) =>
        session with
        {
            Begun = session.Begun with { Max = max },
            Ended = null,
            FirstBudget = session.FirstBudget ?? session.Begun.Max,
            BudgetRaises = session.BudgetRaises + (max > session.Begun.Max ? 1 : 0),
        };

    /// <summary>Decides a <see cref="SessionCommands.ReplaceTask"/>. The event has no text, so an erasure need not find it.</summary>
    public static SessionDecision DecideReplace(this SessionState session, SessionCommands.ReplaceTask replace, DateTimeOffset now)
    {
        if (session.IsReplaced(replace.Task))
        {
            return SessionDecision.NoChange;
        }

        var zero = Amount.Zero(session.Spent.Currency);
        var step = session.ToTraceStep(new(0, StepKinds.Task, replace.Task, now, TimeSpan.Zero, zero, Ok: false, replace.Error, null, null), zero);
        var code = ErrorText.GetKnownCode(step.Error ?? "");
        return SessionDecision.FromEvent(new SessionEvents.TaskReplaced(replace.Task, TaskTally.HashReason(step), code, now));
    }

    /// <summary>Returns the session without a task in its counts. A task whose cost is not yet charged is never counted.</summary>
    public static SessionState Replace(this SessionState session, SessionEvents.TaskReplaced replaced) =>
        session with
        {
            Completed = session.Completed.Add(GetReplacementId(replaced.Task), replaced.At),
            FinishedTasks = session.Completed.Contains(replaced.Task) ? session.FinishedTasks.Remove(replaced) : session.FinishedTasks,
        };

    /// <summary>Returns a session's totals with one more finished task, or with only its cost if it was already resumed.</summary>
    public static TaskTally AddToTally(this SessionState session, TraceStep task) =>
        !task.Ok && session.IsReplaced(task.Name) ? session.FinishedTasks.AddCost(task) : session.FinishedTasks.Add(task);

    /// <summary>Returns whether another task resumes one of a session's tasks.</summary>
    public static bool IsReplaced(this SessionState session, string task) => session.Completed.Contains(GetReplacementId(task));

    private static string GetReplacementId(string task) => $"replaced {task}";

    // A task's account, or the session of a handler that works for another peer.
    private static bool BelongsToWork(SessionId id) => TaskCommands.FindOwner(id) is not null || id.Value.StartsWith("ses_work_", StringComparison.Ordinal);
}
