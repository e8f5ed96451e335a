using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>Internal messages of task actors.</summary>
internal static class TaskMessages
{
    /// <summary>A message that resumes a task that a crash interrupted. No reply is sent.</summary>
    public sealed record Resume(TaskId TaskId) : ITaskMessage;

    /// <summary>Gets the account from which a task pays. The reply is an <see cref="Account"/>.</summary>
    public sealed record GetAccount(TaskId TaskId) : ITaskMessage;

    /// <summary>A task's <see cref="TaskView.Account"/>, and its <see cref="TaskRequest.ServesOtherPeer"/>.</summary>
    public sealed record Account(SessionId Id, bool ServesOtherPeer)
    {
        /// <summary>The status of the local handlers to which the task lends its account.</summary>
        public HandlerStatus Handlers { get; init; }

        /// <summary>Whether the task is open and interrupted.</summary>
        public bool IsInterrupted { get; init; }

        /// <summary>The local task for which this task works, or null.</summary>
        public TaskId? Parent { get; init; }
    }

    /// <summary>Reports the activity of a nested plan to the task that runs it. No reply is sent.</summary>
    public sealed record PlanReported(TaskId TaskId, SessionCommands.ReportTask Report) : ITaskMessage;

    /// <summary>Cancels a task if the handlers that await it were canceled. No reply is sent.</summary>
    public sealed record CheckHandlers(TaskId TaskId) : ITaskMessage;

    /// <summary>Reports the sessions of the handlers that a task follows. A task that has ended reports none. No reply is sent.</summary>
    public sealed record ReportHandlers(TaskId Task, ImmutableHashSet<SessionId> Handlers) : INoSerializationVerificationNeeded, IDeadLetterSuppression;

    /// <summary>Stops the calls of a canceled session or account, and the work that its handlers pay for otherwise. No reply is sent.</summary>
    public sealed record SessionCanceled(SessionId SessionId);

    /// <summary>Waits until a subtask ends or its questions are newer than <paramref name="Version"/>. The reply is a <see cref="TaskView"/>.</summary>
    /// <param name="TaskId">The id of the subtask.</param>
    /// <param name="Version">The last <see cref="TaskView.QuestionsVersion"/> that the parent task received.</param>
    public sealed record WaitForQuestions(TaskId TaskId, int Version) : ITaskMessage;

    /// <summary>A worker's progress report for a step. No reply is sent.</summary>
    /// <param name="TaskId">The id of the task.</param>
    /// <param name="StepId">The id of the step.</param>
    /// <param name="Peer">The id of the worker's peer.</param>
    /// <param name="Progress">A short description of the progress, or empty for a mere sign of life.</param>
    public sealed record Progressed(TaskId TaskId, string StepId, string Peer, string Progress) : ITaskMessage;
}
