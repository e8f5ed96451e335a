using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The steps of a task and its nested plans. A large plan lists the steps that need attention, and counts the others by status.</summary>
internal static class TaskStepTable
{
    private const int MaxRows = 16;
    private static readonly string[] ByUrgency = ["input-required", "failed", "working"];

    /// <summary>Returns the rows for a task, and reads the nested plans that they show.</summary>
    public static async Task<List<Row>> ReadAsync(CommandContext cli, TaskResult task, string prefix = "", int maxRows = MaxRows)
    {
        var urgent = ByUrgency.SelectMany(status => task.Steps.Where(step => step.Status == status));
        var listed = (task.Steps.Count <= maxRows ? task.Steps : urgent.Take(maxRows / 2)).ToList();
        List<Row> rows = [];
        foreach (var step in listed)
        {
            var nested = step.TaskId is { } id ? await FindAsync(cli, new RecursiveGet(id)) : null;
            var error = nested is { Failures.Count: > 0 } ? null : step.Error;
            var note = step.Progress ?? CliErrorTranslator.Translate(cli.Parsed, error ?? "");
            rows.Add(new(prefix + step.Id, GetStatus(task, step), step.Worker ?? step.Work, step.Attempts, nested?.Spent ?? step.Cost, note));
            if (nested is not null)
            {
                rows.AddRange(await ReadAsync(cli, nested, $"{prefix}{step.Id}.", maxRows / listed.Count(other => other.TaskId is not null)));
            }
        }

        foreach (var rest in task.Steps.Except(listed).GroupBy(step => GetStatus(task, step)))
        {
            var work = rest.Select(step => step.Work).Distinct().ToList() is [var only] ? only : "";
            var note = rest.Select(step => step.Progress).FirstOrDefault(progress => progress is not null) ?? "";
            rows.Add(new($"{prefix}* ({rest.Count()})", rest.Key, work, rest.Sum(step => step.Attempts), rest.Sum(step => step.Cost), note, IsSummary: true));
        }

        return rows;
    }

    /// <summary>Prints the rows.</summary>
    public static void Print(IReadOnlyList<Row> rows) =>
        new Table<Row>()
            .Label("STEP", row => row.Step)
            .Label("STATUS", row => row.Status)
            .Label("WORKER", row => PeerNames.Replace(row.Worker))
            .Number("TRIES", row => row.Tries)
            .Number("COST", row => row.Cost)
            .Text("NOTE", row => row.Note)
            .Print(rows);

    /// <summary>Returns a task, or null if it has not begun or has expired.</summary>
    public static async Task<TaskResult?> FindAsync(CommandContext cli, RecursiveGet request)
    {
        try
        {
            return await cli.Api.CallAsync(request, cli.Token);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.NotFound)
        {
            return null;
        }
    }

    private static string GetStatus(TaskResult task, TaskStepResult step) => task.EndedAt is not null && step.Status == "waiting" ? "not run" : step.Status;

    /// <summary>One step, or the unlisted steps of a plan that have the same status.</summary>
    internal sealed record Row(string Step, string Status, string Worker, int Tries, decimal Cost, string Note, bool IsSummary = false);
}
