using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>In-process messages between a task type's entity, its playbook actor and its reflector.</summary>
internal static class PlaybookMessages
{
    /// <summary>
    /// A message that notifies the playbook actor that a local run was recorded, and lists the lessons that the run was given. The actor reflects on the run
    /// only once, even if this message is repeated. After persisting the reflection, it sends <see cref="TrajectoryMessages.LocalRunReflected"/> to its parent.
    /// </summary>
    public sealed record RunFinished(StoredTrajectory Run, IReadOnlyList<string> BulletIds);

    /// <summary>Instructs the playbook actor to prune ineffective bullets.</summary>
    public sealed class Prune
    {
        /// <summary>The singleton instance.</summary>
        public static Prune Instance { get; } = new();
    }

    /// <summary>Delivers the reflection on a run to the playbook actor.</summary>
    public sealed record ReflectionCompleted(Reflection Reflection, string TrajectoryId);
}
