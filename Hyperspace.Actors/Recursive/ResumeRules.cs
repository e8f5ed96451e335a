using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Decides whether a task is resumed, and with which request. Each attempt is a task whose ID is derived from the one before it.</summary>
public static class ResumeRules
{
    /// <summary>The context of a table's session. Only its own command has its model, and knows the rows that have no task yet.</summary>
    public const string TableContext = "hyperspace batch";

    /// <summary>The error message of a denied approval.</summary>
    internal const string DenialMessage = "The approval was denied. The decision is final, so the steps that depend on it were not run.";

    /// <summary>The end of the error of a step whose own budget is below every price.</summary>
    internal const string StepBudgetAdvice = "Raise it in the plan, and start a new task.";

    /// <summary>The end of the error of a step that exceeded its own timeout.</summary>
    internal const string StepTimeoutAdvice = "To wait longer, increase the timeoutMs of the step.";

    /// <summary>Returns the number of a session's failed tasks that have a denied approval.</summary>
    public static int CountDenied(TaskCounts tasks)
    {
        var denial = ErrorText.Format(ErrorCodes.OperationDenied, DenialMessage);
        return tasks.Failures.Where(group => group.Reason.StartsWith(denial, StringComparison.Ordinal)).Sum(group => group.Count);
    }

    /// <summary>Explains a limit in a task's plan that made a step fail, and that resuming keeps. Returns null if there is none.</summary>
    public static string? ExplainStepLimit(TaskView task)
    {
        var plan = task.Failures.Count == 0 ? null : TaskState.ParsePlan(task.Request, task.Budget.Currency).Plan;
        var (stepId, field) = task.Failures.Select(failure => (failure.StepId, Field: FindLimit(failure))).FirstOrDefault(step => step.Field is not null);
        return field is null
            ? null
            : $"Step '{stepId}' failed because of a '{field}' in the plan, which resuming cannot change. Raise it in the plan, and start a new task.";

        string? FindLimit(StepFailure failure)
        {
            var outer = plan is not null && plan.Positions.TryGetValue(failure.StepId.Split('.')[0], out var at) ? plan.Steps[at] : null;
            bool Has(string code, string text) => ErrorText.HasCode(failure.Error, code) && failure.Error.Contains(text, StringComparison.Ordinal);

            // The budget of a nested plan is its subtask's budget. If all of it was available, another attempt has no more.
            var exceedsPlan = outer is { Kind: StepKind.Plan, Budget: { } budget } && Has(ErrorCodes.BudgetExceeded, $"only {budget} is available");
            if (exceedsPlan || Has(ErrorCodes.BudgetExceeded, StepBudgetAdvice))
            {
                return "budget";
            }

            return Has(ErrorCodes.Timeout, StepTimeoutAdvice) ? "timeoutMs" : null;
        }
    }

    /// <summary>Returns the reason that the peer cannot continue a session's tasks by itself, or null.</summary>
    public static Refusal? ValidateSession(SessionView session) =>
        session.Context == TableContext
            ? new(
                ErrorCodes.InvalidParams,
                "This session belongs to a table, and was not changed. Repeat its 'hyperspace batch' command, with any larger --budget."
            )
            : null;

    /// <summary>Returns the reason that a task cannot be resumed in a session, or null.</summary>
    public static Refusal? Validate(TaskView task, SessionView? session)
    {
        if (task.Steps.FirstOrDefault(step => step.IsDenied) is { } denied)
        {
            return new(
                ErrorCodes.OperationDenied,
                $"Task {task.Id} cannot be resumed, because the approval in step '{denied.Id}' was denied. Start a new task."
            );
        }

        if (!IsUnfinished(task))
        {
            var state = task.Status == WorkStatus.Completed ? "has completed" : "has not ended";
            return new(ErrorCodes.Conflict, $"Only a failed or canceled task can be resumed. Task {task.Id} {state}.");
        }

        return session is { Status: SessionStatus.Ended }
            ? new(ErrorCodes.SessionEnded, $"Session '{session.Id}' has ended, so nothing was resumed. Call state.resume, or pass another 'sessionId'.")
            : null;
    }

    /// <summary>Returns whether a task has failed or was canceled.</summary>
    public static bool IsUnfinished(TaskView task) => task.Status is WorkStatus.Failed or WorkStatus.Canceled;

    /// <summary>Returns the command that resumes a task with its own request.</summary>
    /// <param name="earlier">The task.</param>
    /// <param name="session">The session that pays, or null.</param>
    /// <param name="budget">The budget of the remaining steps, or null for the task's unspent budget.</param>
    public static TaskCommands.Run Resume(TaskView earlier, SessionView? session, Amount? budget)
    {
        var request = earlier.Request with { SessionId = session?.Id, DrawsOnSession = earlier.Request.HasOwnLimit };
        if (budget is not null || earlier.Request is { DrawsOnSession: true, HasOwnLimit: false })
        {
            return CreateRun(earlier, request with { Budget = budget });
        }

        var unspent = Subtract(earlier.Budget, earlier.Spent);
        var available = session is null || request.DrawsOnSession ? unspent : session.Budget.Remaining;
        return CreateRun(earlier, request with { Budget = IsLarger(unspent, available) ? available : unspent });
    }

    /// <summary>Returns the command that resumes one of many tasks at once. It reserves nothing, because the session may not hold all their budgets.</summary>
    /// <param name="earlier">The task.</param>
    /// <param name="budget">The budget of the remaining steps, or null for the unspent part of any budget of its own.</param>
    /// <param name="timeoutMs">The timeout of the remaining steps in milliseconds, or null for the task's own.</param>
    public static TaskCommands.Run ResumeInBatch(TaskView earlier, Amount? budget = null, int? timeoutMs = null)
    {
        var hasLimit = earlier.Request.HasOwnLimit || !earlier.Request.DrawsOnSession;
        var request = WithTimeout(earlier.Request, timeoutMs) with
        {
            Budget = budget ?? (hasLimit ? Subtract(earlier.Budget, earlier.Spent) : null),
            DrawsOnSession = true,
            HandlerSessionId = null,
        };
        return CreateRun(earlier, request);
    }

    /// <summary>
    /// Returns the command with which a repeated request resumes its task, or null. It needs more money than the last attempt had, so a plain retry never
    /// starts another one.
    /// </summary>
    /// <param name="attempts">The task's attempts, oldest first.</param>
    /// <param name="repeat">The repeated request. Its budget covers all attempts.</param>
    /// <param name="session">The request's session, or null.</param>
    public static TaskCommands.Run? ResumeRepeated(IReadOnlyList<TaskView> attempts, TaskRequest repeat, SessionView? session)
    {
        var last = attempts[^1];
        var isSessionLarger = session?.BudgetRaises > last.Request.BudgetRaises;
        var isTaskLarger = repeat.Budget is { } budget && attempts.All(attempt => IsLarger(budget, attempt.TotalBudget));
        if (!(isSessionLarger || isTaskLarger) || last.Request.SessionId != repeat.SessionId || Validate(last, session) is not null)
        {
            return null;
        }

        var first = attempts[0].Request;
        var request = repeat with
        {
            Budget = repeat.Budget is { } total ? Subtract(total, last.TotalSpent) : null,
            Owner = first.Owner,
            Tenant = first.Tenant,
            TokenId = last.Request.TokenId,
            IsShared = repeat.IsShared && first.IsShared,
        };
        return CreateRun(last, request);
    }

    /// <summary>Returns a request with a new deadline, or unchanged if the timeout is null.</summary>
    public static TaskRequest WithTimeout(TaskRequest request, int? timeoutMs) =>
        timeoutMs is { } timeout ? request with { Timeout = TimeSpan.FromMilliseconds(timeout), HasDeadline = true } : request;

    private static TaskCommands.Run CreateRun(TaskView earlier, TaskRequest request)
    {
        var reusesWork = earlier.Steps.Any(step => step is { Status: WorkStatus.Completed } or { Checkpoint: not null } or { Subtask: not null });
        var resumed = request with
        {
            Context = null,
            RepeatKey = null,
            ResumedFrom = earlier.Id,
            EarlierCost = earlier.TotalSpent,

            // The run would lack the reused steps, and their outputs may come from private files.
            IsShared = request.IsShared && !reusesWork,
            Sharing = request.Sharing with { Audience = request.RunAudience },
        };
        return new(TaskIds.GetSuccessor(earlier.Id), resumed) { EarlierSteps = earlier.Steps };
    }

    private static bool IsLarger(Amount amount, Amount other) => amount.Currency == other.Currency && amount > other;

    private static Amount Subtract(Amount budget, Amount spent) =>
        spent.Currency == budget.Currency ? new(budget.MicroUnits - Math.Min(spent.MicroUnits, budget.MicroUnits), budget.Currency) : budget;
}
