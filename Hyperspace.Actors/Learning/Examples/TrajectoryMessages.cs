using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>The in-process messages of <see cref="TrajectoryActor"/>.</summary>
internal static class TrajectoryMessages
{
    /// <summary>Gets the runs that are held in memory, including all that were stored before. Replies with <see cref="WorkingSet"/> or a refusal.</summary>
    public sealed record GetWorkingSet(string TaskType) : ITaskTypeMessage;

    /// <summary>The runs that are held in memory, best first.</summary>
    public sealed record WorkingSet(IReadOnlyList<StoredTrajectory> BestFirst);
}
