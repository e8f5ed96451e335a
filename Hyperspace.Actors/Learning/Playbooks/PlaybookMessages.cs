using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// The in-process messages exchanged by three actors: the task type's entity, the actor that maintains its playbook, and the actor that analyzes its runs.
/// </summary>
internal static class PlaybookMessages
{
    /// <summary>
    /// A message that notifies the playbook actor that a local run was recorded. The message lists the lessons that the agent was given for the run. The actor
    /// analyzes the run only once, even if this message is repeated. After persisting the result, the actor sends
    /// <see cref="TrajectoryMessages.LocalRunReflected"/> to its parent.
    /// </summary>
    public sealed record RunFinished(StoredTrajectory Run, IReadOnlyList<string> BulletIds);

    /// <summary>A message that asks the playbook actor to retract this peer's <see cref="LessonState.Obsolete"/> reports. There is no reply.</summary>
    public sealed record WithdrawObsolete(string TaskType) : ITaskTypeMessage;

    /// <summary>A message that delivers a run's analysis to the playbook actor.</summary>
    public sealed record ReflectionCompleted(Reflection Reflection, string TrajectoryId, Audience Audience);
}
