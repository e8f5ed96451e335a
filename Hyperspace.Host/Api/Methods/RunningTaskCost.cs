using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Reads the cost of a running task from its account. The task's own total lags behind, because a step is paid when it starts but is counted only when it
/// ends.
/// </summary>
internal static class RunningTaskCost
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Returns the task with its cost updated to include running steps. Returns the task unchanged if its session does not respond.</summary>
    public static async Task<TaskView> UpdateAsync(PeerActors actors, TaskView task, CancellationToken cancellationToken)
    {
        if (task.EndedAt is not null || task.Budget.IsZero || !task.Steps.Any(IsRunning))
        {
            return task;
        }

        try
        {
            var get = new SessionCommands.Get(task.Account, SessionCommands.NoSteps, WithTotals: true);
            var account = await actors.AskAsync<ActorKeys.Sessions, SessionView>(get, QueryTimeout, cancellationToken, ProjectScope.Unrestricted);
            var spent = account.Outlay!.Value;
            return task.Spent < spent ? task with { Spent = spent } : task;
        }
        catch (JsonRpcException)
        {
            // The task must stay readable while its session is loading or its account is opening.
            return task;
        }
    }

    private static bool IsRunning(TaskStepView step) => step is { Status: WorkStatus.Working } or { Status: WorkStatus.InputRequired, Subtask: not null };
}
