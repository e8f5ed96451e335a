using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Guard;

/// <summary>The result of erasing a run's trace steps or its task.</summary>
/// <param name="Tasks">The tasks that the erasure covers, including subtasks and resumed tasks.</param>
/// <param name="IsComplete">False if one of them stays until its payments are settled. Repeat the erasure later.</param>
internal sealed record ErasedWork(IReadOnlyList<TaskId> Tasks, bool IsComplete);

/// <summary>Returns the steps to erase, given all steps of a session or account.</summary>
internal delegate IEnumerable<TraceStep> StepSelector(IReadOnlyList<TraceStep> trace);

/// <summary>Erases trace steps and tasks, with their stored results and files. Amounts and receipts stay. A failure is thrown, and a repeat is safe.</summary>
internal interface IWorkEraser
{
    /// <summary>Erases some steps of a session, and deletes the tasks among them.</summary>
    /// <param name="session">The session or account.</param>
    /// <param name="select">Selects the steps.</param>
    /// <param name="includesContext">Whether to also erase the session's context and result.</param>
    Task<ErasedWork> EraseStepsAsync(SessionId session, StepSelector select, bool includesContext);

    /// <summary>Deletes a task with its subtasks and its chain of resumed tasks, and erases their steps.</summary>
    Task<ErasedWork> EraseTaskAsync(TaskId task);
}
