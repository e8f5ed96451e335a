using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>A command that changes the lessons of a task type's playbook. Any command can be answered with a <see cref="Refusal"/>.</summary>
public interface ILessonCommand : ITaskTypeMessage
{
    /// <inheritdoc cref="ScopedCommand.Scope"/>
    ProjectScope Scope { get; }
}

/// <summary>Commands for single lessons. Each ID is a complete bullet ID.</summary>
public static class LessonCommands
{
    /// <summary>Records a lesson and sends it to its audience. Replies with <see cref="LessonInfo"/>.</summary>
    public sealed record Add(string TaskType, string Text) : ScopedCommand, ILessonCommand
    {
        /// <summary>The ID of the lesson that this lesson corrects, or null if there is none.</summary>
        public string? Replaces { get; init; }

        /// <summary>Whether a new lesson counts as an approved lesson from feedback. Set it only for a person. A correction keeps its kind.</summary>
        public bool IsConvention { get; init; }

        /// <inheritdoc cref="LessonInfo.Reviewer"/>
        public string Reviewer { get; init; } = "";

        /// <summary>Phrases that name the task or symptom to which the lesson applies.</summary>
        public IReadOnlyList<string> AppliesWhen { get; init; } = [];

        /// <summary>The actions before which the lesson applies. If null, a correction keeps the triggers of the lesson that it replaces.</summary>
        public IReadOnlyList<LessonTrigger>? Before { get; init; }

        /// <summary>The network tools that the lesson is about.</summary>
        public IReadOnlyList<LessonTool> Tools { get; init; } = [];

        /// <summary>
        /// The requested audience. If null, a new lesson uses the audience of its run if that is private or a circle, and otherwise the default audience. A
        /// correction uses the audience of the lesson that it replaces. For a public lesson, it is refused unless the default audience is public.
        /// </summary>
        public Audience? Audience { get; init; }

        /// <summary>The name of the repository in which the lesson was learned, or null if it is unknown.</summary>
        public string? Project { get; init; }

        /// <inheritdoc cref="LessonInfo.Source"/>
        public string Source { get; init; } = "";

        /// <summary>The ID of the run in which the lesson was learned, or null if there is none.</summary>
        public string? TrajectoryId { get; init; }
    }

    /// <summary>Reports that a lesson helped or was wrong. Replies with <see cref="LessonInfo"/>.</summary>
    public sealed record Rate(string TaskType, string Id, bool IsHelpful) : ScopedCommand, ILessonCommand;

    /// <summary>Resolves a lesson's conflicts with earlier lessons by keeping all of them. Replies with <see cref="LessonInfo"/>.</summary>
    public sealed record Confirm(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Retracts this peer's lesson, or hides any other lesson on this peer. Replies with <see cref="Retracted"/>.</summary>
    public sealed record Delete(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Hides a lesson on this peer until it is restored, and sends nothing. Replies with <see cref="Retracted"/>.</summary>
    public sealed record Hide(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Signs a lesson with the scope's origin, and shares it if it was held. Replies with <see cref="LessonInfo"/>.</summary>
    public sealed record Approve(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Keeps a lesson, and a derived lesson's rewordings, out of use in its audience. Replies with <see cref="Retracted"/>.</summary>
    public sealed record Reject(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Withdraws this peer's rejections of a lesson, and ends its hiding. Replies with <see cref="Retracted"/>.</summary>
    public sealed record Restore(string TaskType, string Id) : ScopedCommand, ILessonCommand;

    /// <summary>Keeps a playbook as it is now, or as it was at an earlier time, at every member. Replies with <c>Akka.Done</c>.</summary>
    public sealed record Freeze(string TaskType, DateTimeOffset? At) : ScopedCommand, ILessonCommand;

    /// <summary>Ends a freeze or a suspension at every member, and starts a new comparison. Replies with <c>Akka.Done</c>.</summary>
    public sealed record Resume(string TaskType) : ScopedCommand, ILessonCommand;

    /// <summary>Adds another task type's active lessons to this one, as approved lessons. Replies with <see cref="BulletsReflected"/>.</summary>
    public sealed record Copy(string TaskType, string From) : ScopedCommand, ILessonCommand;

    /// <summary>Shares one of this peer's lessons with an additional audience. Replies with <see cref="LessonInfo"/>.</summary>
    public sealed record Publish(string TaskType, string Id, Audience Audience) : ScopedCommand, ILessonCommand;
}
