using Hyperspace.Contracts;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The size rule for a task and all its subtasks.</summary>
internal static class TaskTree
{
    /// <summary>Returns a refusal if a task has more steps than its tree has left, or null.</summary>
    public static Refusal? ValidateSize(int steps, int left) =>
        steps <= left
            ? null
            : new Refusal(
                ErrorCodes.TooLarge,
                $"A task and its subtasks can have {TaskLimits.MaxSteps} steps in total. This subtask needs {steps}, but {left} are left. "
                    + "Give each step more work, or run several tasks."
            );
}
