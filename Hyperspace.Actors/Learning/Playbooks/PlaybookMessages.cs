using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>In-process messages between a task type's entity, its playbook actor and its reflector.</summary>
internal static class PlaybookMessages
{
    /// <summary>
    /// Notifies the playbook actor that a local run was recorded, and lists the bullets that were issued for the run. The run is reflected on only once, even
    /// if this message is repeated. The parent receives <see cref="TrajectoryMessages.LocalRunReflected"/> after the reflection is persisted.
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
