using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Decides where each step of a resumed task continues: with its result, at its open question, with its answers, or from the start.</summary>
internal static class TaskResumption
{
    /// <summary>The end of the error of a step whose answer the budget cannot pay.</summary>
    public const string KeptAnswerAdvice = "The answer is kept. To send it, resume the task with a larger budget.";

    /// <summary>Returns the events that carry an earlier task's steps over to a task that has just begun, at no cost.</summary>
    public static IEnumerable<TaskEvent> CarryOver(IEnumerable<TaskStepView> earlier, TaskState task) =>
        earlier.SelectMany(step => Inherit(step, task).Concat(CarryOver(step, task)));

    /// <summary>Returns the point from which a step of an ended task can continue, or null.</summary>
    public static StepCheckpoint? FindCheckpoint(StepState step) =>
        step switch
        {
            { Status: WorkStatus.Completed } => null,

            // Any other agent holds its question in a task of its own, which has ended with this one.
            { Status: WorkStatus.InputRequired, Question: { } open, Worker: { } worker, Input: { } input } when WorkerInput.HasOrigin(input) => new(
                worker,
                input,
                open.ToJson(),
                step.PriceMicro
            ),
            { LastAnswer: ({ } worker, var input) } when CanSendAnswer(step) => new(worker, input, PriceMicro: FindAskingPrice(step)),
            _ => null,
        };

    /// <summary>Returns the worker that has a step's answers and has not failed that step, or null.</summary>
    public static ToolId? FindAskingWorker(StepState step) =>
        step is { Status: WorkStatus.Waiting, LastAnswer.Worker: { } worker } && CanSendAnswer(step) && !step.FailedWorkers.Contains(worker) ? worker : null;

    /// <summary>Returns the price in micro-units at which the worker with a step's answers was selected, or null.</summary>
    public static ulong? FindAskingPrice(StepState step) => step.Worker is null || step.Worker == step.LastAnswer?.Worker ? step.PriceMicro : null;

    /// <summary>Returns whether a step's last answer can be sent. An agent that holds the task itself would take a repeat for its next answer.</summary>
    public static bool CanSendAnswer(StepState step) =>
        step.LastAnswer is { } answer && (WorkerInput.HasAskedTask(answer.Input) || step is { IsAnswerPending: true, Status: not WorkStatus.Working });

    /// <summary>Returns whether an attempt ended before its worker could read it.</summary>
    public static bool IsUnsent(TaskEvents.StepEnded ended) => ended.End == StepOutcome.Declined || (ended.IsExcused && IsOverLimit(ended.Error));

    /// <summary>Returns the result of a call. If it carried an answer for which no money is left, the error says so.</summary>
    public static StepResult ExplainUnpaidAnswer(TaskState task, StepState step, StepResult result)
    {
        if (step.Question is null || result.Error is not { IsFromProvider: false } error)
        {
            return result;
        }

        // The call's maximum price is the lower of the worker's price and the task's remaining budget.
        var left = task.Cost < task.Begun.Budget ? task.Begun.Budget - task.Cost : Amount.Zero(task.Cost.Currency);
        var isPriceCovered = step.PriceMicro <= left.MicroUnits;
        if (result.End == StepOutcome.Declined && error.Code == ErrorCodes.PriceChanged && !isPriceCovered)
        {
            error = new(ErrorCodes.BudgetExceeded, $"The worker charges for each answer, and only {left} of the task's {task.Begun.Budget} budget remains.");
            result = result with { End = StepOutcome.Fatal, IsExcused = true };
        }

        return result.IsExcused && IsOverLimit(error) ? result with { Error = error with { Message = $"{error.Message} {KeptAnswerAdvice}" } } : result;
    }

    private static bool IsOverLimit(Refusal? error) => error?.Code is ErrorCodes.BudgetExceeded or ErrorCodes.DailyLimitExceeded;

    private static TaskEvent[] Inherit(TaskStepView step, TaskState task)
    {
        var currency = task.Begun.Budget.Currency;
        var cost = step.Cost.Currency == currency ? step.Cost : Amount.Zero(currency);
        var worker = step.Status == WorkStatus.Completed ? step.Worker : null;
        return cost.IsZero && worker is null ? [] : [new TaskEvents.StepInherited(step.Id, cost, worker)];
    }

    private static TaskEvent[] CarryOver(TaskStepView step, TaskState task)
    {
        var zero = Amount.Zero(task.Begun.Budget.Currency);
        var ended = new TaskEvents.StepEnded(step.Id, Attempt: 0, StepOutcome.Done, step.Output, Error: null, zero, task.Begun.At)
        {
            Text = step.Text,
            Workers = step.Workers,
            RelaysStranger = step.RelaysStranger,
            Blocks = step.Blocks,
        };
        if (step.Status == WorkStatus.Completed || step.IsDenied)
        {
            var error = step.Error is null ? null : ErrorText.Parse(step.Error);
            return [ended with { End = step.IsDenied ? StepOutcome.Denied : StepOutcome.Done, Error = error }];
        }

        if (step.Checkpoint is not { } checkpoint)
        {
            return [];
        }

        // A local worker pays from the account of the task that its parameters name.
        var input = WorkerInput.WithTask(checkpoint.Input, task.Begun.Id, task.SubtaskLineage);
        if (checkpoint.Question is null)
        {
            return [new TaskEvents.AnswerKept(step.Id, checkpoint.Worker, input, checkpoint.PriceMicro)];
        }

        var started = new TaskEvents.StepStarted(step.Id, Attempt: 1, checkpoint.Worker, input, task.Begun.At) { PriceMicro = checkpoint.PriceMicro };
        return [started, ended with { Attempt = 1, End = StepOutcome.Asked, Output = checkpoint.Question }];
    }
}
