using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>
/// Creates the outline of a run, which is the part that is shared publicly. An outline contains no text written by the agent, the user or a tool.
/// </summary>
internal static class RunOutline
{
    /// <summary>The maximum number of steps in an outline. The last steps are kept.</summary>
    public const int MaxSteps = 32;

    /// <summary>Returns a run's outline, or null if none is published.</summary>
    public static Trajectory? Create(Trajectory run, RunSharing sharing, IPublicTools tools)
    {
        if (!sharing.HasOutline)
        {
            return null;
        }

        var publicCalls = run.Steps.Where(step => step.Kind == "tool" && tools.Contains(step.Name));
        return new Trajectory
        {
            IsOutline = true,
            TaskType = sharing.RevealsTaskType ? run.TaskType : Topics.UntypedTaskType,
            Reward = run.Reward,
            RecordedMs = run.RecordedMs,
            Steps = { publicCalls.TakeLast(MaxSteps).Select(ToOutline) },
        };
    }

    // A currency code is text that the caller chose, so only costs in the default currency are included.
    private static TrajectoryStep ToOutline(TrajectoryStep step) =>
        new()
        {
            Kind = step.Kind,
            Name = step.Name,
            Ok = step.Ok,
            CostMicro = step.Currency == Currency.Usdc.Code ? step.CostMicro : 0,
        };
}
