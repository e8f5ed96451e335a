using Akka.Event;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Reports that a curator has published a new snapshot of a playbook.</summary>
internal sealed record PlaybookChanged(PlaybookKey Key) : ITaskTypeMessage, IDeadLetterSuppression
{
    /// <inheritdoc/>
    public string TaskType => Key.TaskType;
}

/// <summary>The in-process messages of <see cref="PlaybookCuratorActor"/>.</summary>
internal static class PlaybookMessages
{
    /// <summary>Publishes a new snapshot if the playbook's records have changed. Replies with <see cref="Akka.Done"/>, if there is a sender.</summary>
    public sealed record Select(string TaskType) : ITaskTypeMessage, IDeadLetterSuppression;

    /// <summary>Publishes this peer's holdout counts without the usual delay. Replies like <see cref="Select"/>.</summary>
    public sealed record PublishCounts(PlaybookKey Key) : ITaskTypeMessage
    {
        /// <inheritdoc/>
        public string TaskType => Key.TaskType;
    }

    /// <summary>A message that asks the playbook actor to retract this peer's <see cref="LessonState.Obsolete"/> reports. There is no reply.</summary>
    public sealed record WithdrawObsolete(string TaskType) : ScopedCommand, ILessonCommand;

    /// <summary>Makes this peer's reports of lessons from errors await a person. Replies with <see cref="Akka.Done"/>.</summary>
    public sealed record Withhold(string TaskType, IReadOnlyList<string> Ids) : ScopedCommand, ILessonCommand;

    /// <summary>Saves a lesson that the reflector drew from a run. Replies with <see cref="LessonInfo"/>, or with a conflict if the lesson is known.</summary>
    public sealed record Derive(ReflectionTopic Topic, string Section, DerivedLesson Lesson, string RunId, ProjectScope Scope) : ILessonCommand
    {
        /// <summary>The runs of other users that had the same error.</summary>
        public IReadOnlyList<string> Witnesses { get; init; } = [];

        /// <inheritdoc/>
        public string TaskType => Topic.TaskType;
    }

    /// <summary>Saves a lesson that the reflector drew from feedback. Replies like <see cref="Derive"/>.</summary>
    /// <param name="Topic">The playbook.</param>
    /// <param name="Text">The lesson.</param>
    /// <param name="Basis">A serialized <see cref="Contracts.Wire.FeedbackBasis"/>.</param>
    /// <param name="Sources">The locators of the runs that the lesson cites.</param>
    public sealed record Propose(ReflectionTopic Topic, string Text, byte[] Basis, IReadOnlyList<string> Sources) : ILessonCommand
    {
        /// <inheritdoc/>
        public string TaskType => Topic.TaskType;

        /// <inheritdoc/>
        public ProjectScope Scope => ProjectScope.Unrestricted;
    }
}
