using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Reports that a task type has a new local run or lesson, so that the peer lists it. There is no reply.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="IsPublic">Whether to also subscribe to the task type, which reveals its name to strangers.</param>
internal sealed record TaskTypeUsed(string TaskType, bool IsPublic);

/// <summary>The in-process messages of <see cref="TrajectoryActor"/>.</summary>
internal static class TrajectoryMessages
{
    /// <summary>Gets the runs that are held in memory, including all that were stored before. Replies with <see cref="WorkingSet"/> or a refusal.</summary>
    public sealed record GetWorkingSet(string TaskType) : ITaskTypeMessage;

    /// <summary>The runs that are held in memory, best first.</summary>
    public sealed record WorkingSet(IReadOnlyList<StoredTrajectory> BestFirst);

    /// <summary>Starts the actor, which finishes processing the runs that were recorded before a crash. There is no reply.</summary>
    public sealed record Resume(string TaskType) : ITaskTypeMessage;

    /// <summary>Ranks the runs again if the trust in their authors has changed.</summary>
    public sealed class CheckTrust
    {
        /// <summary>The singleton instance.</summary>
        public static CheckTrust Instance { get; } = new();
    }
}
