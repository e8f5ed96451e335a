using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The in-process messages of <see cref="PlaybookCuratorActor"/>.</summary>
internal static class PlaybookMessages
{
    /// <summary>A message that asks the playbook actor to retract this peer's <see cref="LessonState.Obsolete"/> reports. There is no reply.</summary>
    public sealed record WithdrawObsolete(string TaskType) : ITaskTypeMessage;
}
