using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>The session that pays for a table. If the peer has forgotten it, a new one gets the rest of the table's budget.</summary>
internal sealed class TableSession(ApiClient api, BatchJournal journal)
{
    private const int LastStep = -1;

    public string Id => journal.Table.SessionId!;

    /// <summary>Begins or reopens the session. Without a budget, the table keeps its own.</summary>
    public async Task OpenAsync(decimal? budget, string name, CancellationToken cancellationToken)
    {
        var table = journal.Table with { Budget = budget ?? journal.Table.Budget };
        if (table.SessionId is { } id && await FindAsync(id, cancellationToken) is { Budget: var known })
        {
            // A program can also change the session's budget.
            table = table with { Budget = budget ?? table.EarlierSpent + known.Max };
            var total = Math.Max(table.Budget - table.EarlierSpent, known.Spent + known.Reserved);
            await api.CallAsync(new StateResume(id, total, Tasks: false, LastStep), cancellationToken);
            journal.Save(table);
            return;
        }

        var reflection = table.EarlierReflection + table.Reflection;
        var spent = reflection + journal.Attempts.Sum(attempt => attempt.Cost);
        var begin = new StateBegin(Math.Max(0, table.Budget - spent), $"batch {name}", SessionResumer.TableContext);
        var session = await api.CallAsync(begin, cancellationToken);
        journal.Save(table with { SessionId = session.Id, EarlierSpent = spent, EarlierReflection = reflection, Reflection = 0 });
        journal.Sync();
    }

    /// <summary>Records the spending, and ends the session unless a task is still open. Returns the amount that open tasks have reserved.</summary>
    /// <param name="arguments">The command's arguments, which the dashboard shows as the way to continue.</param>
    /// <param name="cancellationToken">The token that cancels the calls.</param>
    public async Task<decimal> CloseAsync(IEnumerable<string> arguments, CancellationToken cancellationToken)
    {
        var session = await api.CallAsync(new StateGet(Id, LastStep, TaskText: false), cancellationToken);
        var table = journal.Table with { Reflection = session.Budget.Spent - session.Tasks.Cost };
        journal.Save(table);
        if (session is not { RunningTasks: 0, RunningCalls: 0 })
        {
            return session.Budget.Reserved;
        }

        if (journal.Attempts.Sum(attempt => attempt.Cost) != table.EarlierSpent - table.EarlierReflection + session.Tasks.Cost)
        {
            await UpdateCostsAsync(cancellationToken);
        }

        await api.CallAsync(new StateEnd(Id, TableCommandLine.Describe(arguments, table.EarlierSpent), LastStep), cancellationToken);
        return 0;
    }

    // A seller that was lost during a request settles or refunds it after the row has ended.
    private async Task UpdateCostsAsync(CancellationToken cancellationToken)
    {
        foreach (var attempt in journal.Attempts.Where(attempt => attempt.State != AttemptState.Planned).ToList())
        {
            var task = await RowRunner.FindAsync(api, new(attempt.TaskId, ProgressOnly: true), cancellationToken);
            if (task is not null && attempt.ExpiredCost + task.Spent != attempt.Cost)
            {
                journal.Save(attempt with { Cost = attempt.ExpiredCost + task.Spent });
            }
        }
    }

    private async Task<Session?> FindAsync(string id, CancellationToken cancellationToken)
    {
        try
        {
            return await api.CallAsync(new StateGet(id, LastStep, TaskText: false), cancellationToken);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.SessionNotFound)
        {
            return null;
        }
    }
}
