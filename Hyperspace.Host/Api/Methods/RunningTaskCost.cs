using System.Globalization;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Reads the cost of a running task from the ledger. The task's own total lags behind, because a step is paid when it starts but is counted only when it
/// ends.
/// </summary>
internal static class RunningTaskCost
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Returns the task with its cost updated to include running steps. Returns the task unchanged if the ledger does not respond in time.</summary>
    public static async Task<TaskView> UpdateAsync(PeerActors actors, TaskView task, CancellationToken cancellationToken)
    {
        if (task.EndedAt is not null || task.Budget.IsZero || !task.Steps.Any(IsRunning))
        {
            return task;
        }

        try
        {
            var spent = await ReadSessionCostAsync(actors, task, cancellationToken);

            // A nested plan pays from its own session.
            foreach (var step in task.Steps.Where(step => step.Subtask is not null))
            {
                spent += step.Cost;
                if (IsRunning(step))
                {
                    var subtask = await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Get(step.Subtask!.Value), QueryTimeout, cancellationToken);
                    spent += (await UpdateAsync(actors, subtask, cancellationToken)).Spent;
                }
            }

            return task.Spent < spent ? task with { Spent = spent } : task;
        }
        catch (JsonRpcException)
        {
            // The task must stay readable while the ledger is being rebuilt or a subtask is starting.
            return task;
        }
    }

    private static async Task<Amount> ReadSessionCostAsync(PeerActors actors, TaskView task, CancellationToken cancellationToken)
    {
        var account = $"session:ses_{task.Id}";
        var currency = task.Budget.Currency;
        var query = new LedgerCommands.GetBalances(account, null, 1);
        var ledger = await actors.AskAsync<ActorKeys.Ledger, LedgerBalances>(query, QueryTimeout, cancellationToken);
        var found = ledger.Balances.FirstOrDefault(entry => entry.Account == account && entry.Balance.Currency == currency.Code);
        var micro = ulong.TryParse(found?.Balance.Units, CultureInfo.InvariantCulture, out var units) ? units : 0;
        return new Amount(micro, currency);
    }

    private static bool IsRunning(TaskStepView step) => step is { Status: WorkStatus.Working } or { Status: WorkStatus.InputRequired, Subtask: not null };
}
