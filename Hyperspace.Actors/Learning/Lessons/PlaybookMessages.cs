using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The in-process messages of <see cref="PlaybookCuratorActor"/>.</summary>
internal static class PlaybookMessages
{
    /// <summary>A message that asks the playbook actor to retract this peer's <see cref="LessonState.Obsolete"/> reports. There is no reply.</summary>
    public sealed record WithdrawObsolete(string TaskType) : ITaskTypeMessage;

    /// <summary>Saves a lesson that the reflector drew from a run. Replies with <see cref="BulletView"/>, or with a conflict if the lesson is known.</summary>
    public sealed record Derive(ReflectionTopic Topic, string Section, DerivedLesson Lesson, string RunId, ProjectScope Scope) : ILessonCommand
    {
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
