using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Runs a task for each row that needs one, and records the outcomes in the journal.</summary>
/// <param name="api">The peer.</param>
/// <param name="journal">The table's journal.</param>
/// <param name="setup">The command's setup.</param>
/// <param name="template">The request of every task. Its task is the text that accompanies each row.</param>
/// <param name="cancellationToken">Ends the waits for the tasks.</param>
internal sealed class RowRunner(ApiClient api, BatchJournal journal, AnswerSetup setup, RecursiveRun template, CancellationToken cancellationToken)
{
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(10);

    // Any other error would fail the remaining rows too.
    private static readonly string[] RowErrors = [ErrorCodes.ToolFailed, ErrorCodes.InvalidParams, ErrorCodes.TooLarge, ErrorCodes.Timeout];

    private readonly string _route = BatchJournal.Hash(template);
    private readonly ConcurrentDictionary<int, string> _running = new();
    private volatile string? _stopReason;

    /// <summary>The error after which no further row started, or null.</summary>
    public string? StopReason => _stopReason;

    /// <summary>The ID of a task that is running, or null.</summary>
    public string? RunningTask => _running.Select(running => running.Value).FirstOrDefault();

    /// <summary>Returns a task, or null if it has expired or never reached the peer.</summary>
    public static async Task<TaskResult?> FindAsync(ApiClient peer, RecursiveGet request, CancellationToken stop)
    {
        try
        {
            return await peer.CallAsync(request, stop);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.NotFound)
        {
            return null;
        }
    }

    /// <summary>Lets the running rows finish, and starts no more.</summary>
    public void Stop(string reason) => Interlocked.CompareExchange(ref _stopReason, reason, null);

    /// <summary>Records the tasks that an earlier command left running. Of those that it cannot use, it cancels the waiting ones.</summary>
    public async Task CollectAsync()
    {
        foreach (var attempt in journal.Attempts.Where(attempt => attempt.State == AttemptState.Sent).ToList())
        {
            var task = await FindAsync(attempt, waits: false);
            if (task is { EndedAt: null })
            {
                // The row's turn waits for a task that this command can use.
                if (IsResumable(attempt))
                {
                    continue;
                }

                using var progress = ProgressIndicator.Start("Waiting for the last command's rows");
                await CancelIfWaitingAsync(task.TaskId, cancellationToken);
                task = await FindAsync(attempt, waits: true);
            }

            journal.Save(task is null ? attempt with { State = AttemptState.Stopped } : Record(attempt, task, isEarlier: true));
        }
    }

    /// <summary>Returns a row's next attempt, which continues its last one if it can.</summary>
    public Attempt Plan(BatchRow row)
    {
        var last = row.Attempts.LastOrDefault();
        if (last is { State: AttemptState.Planned })
        {
            return last.Setup == setup.Id ? last : journal.Save(last with { Setup = setup.Id });
        }

        if (last is { State: not AttemptState.Answered } && IsResumable(last))
        {
            return last;
        }

        var number = journal.Attempts.Count;
        var taskId = TaskMethods.DeriveTaskId(GetKey(number), ProjectScope.Unrestricted);
        return journal.Save(new Attempt(number, row.Key, setup.Id, taskId) { Source = last is null ? row.HashCells() : null });
    }

    /// <summary>Runs attempts until all have ended, or one fails for a reason that concerns all.</summary>
    public Task RunAsync(List<(BatchRow Row, Attempt Attempt)> work, int atOnce, Action<Attempt, Attempt> onEnded) =>
        Parallel.ForEachAsync(
            // A row that stops the command must not keep the untried rows waiting forever.
            work.OrderBy(item => item.Attempt.State != AttemptState.Planned).TakeWhile(_ => _stopReason is null),
            new ParallelOptions { MaxDegreeOfParallelism = atOnce, CancellationToken = cancellationToken },
            async (item, _) => onEnded(item.Attempt, await RunAsync(item.Row, item.Attempt))
        );

    /// <summary>Cancels the tasks that wait for a worker. The next command collects the others.</summary>
    public async Task CancelWaitingAsync()
    {
        using var timeout = new TimedCancellation(CancelTimeout, RealTime.Clock, CancellationToken.None);
        foreach (var id in _running.ToArray().OrderByDescending(task => task.Key).Select(task => task.Value))
        {
            await CancelIfWaitingAsync(id, timeout.Token);
        }
    }

    // A running task is paid for, so its answer is worth the wait.
    private async Task CancelIfWaitingAsync(string taskId, CancellationToken stop)
    {
        if (await FindAsync(api, new(taskId, ProgressOnly: true), stop) is { EndedAt: null, Progress.Running: 0 })
        {
            await api.CallAsync(new RecursiveCancel(taskId), stop);
        }
    }

    private string GetKey(int number) => $"batch/{journal.Table.Id}/{number}";

    private bool IsResumable(Attempt attempt) => attempt.Setup == setup.Id && attempt.Route == _route;

    private async Task<Attempt> RunAsync(BatchRow row, Attempt attempt)
    {
        var isNew = attempt.State == AttemptState.Planned;
        attempt = journal.Save(attempt with { State = AttemptState.Sent, Route = _route, Error = null });
        _running[attempt.Number] = attempt.TaskId;
        try
        {
            var task = isNew ? null : await FindAsync(attempt, waits: true);
            if (task is { Status: "failed" or "canceled" })
            {
                task = await api.CallAsync(new RecursiveResume(task.TaskId, Wait: false), cancellationToken);
                attempt = journal.Save(attempt with { TaskId = task.TaskId });
                _running[attempt.Number] = task.TaskId;
                task = await FindAsync(attempt, waits: true);
            }
            else if (task is null && attempt.Cost > 0)
            {
                // The failed task has expired, and the new one does not know its cost.
                attempt = journal.Save(attempt with { ExpiredCost = attempt.Cost });
            }

            task ??= await api.CallAsync(template with { Task = CreateInput(row), IdempotencyKey = GetKey(attempt.Number) }, cancellationToken);
            attempt = Record(attempt, task, isEarlier: false);
        }
        catch (CommandException e)
        {
            // Without a refusal, the task may exist.
            var error = ErrorText.Format(e.Code ?? "", e.Message);
            attempt = Fail(attempt, error, isEarlier: false);
            attempt = e.Code is null || e.IsUnavailable ? attempt with { State = AttemptState.Sent } : attempt;
        }

        _running.TryRemove(attempt.Number, out _);
        return journal.Save(attempt);
    }

    private Task<TaskResult?> FindAsync(Attempt attempt, bool waits) => FindAsync(api, new(attempt.TaskId, waits), cancellationToken);

    private JsonElement CreateInput(BatchRow row)
    {
        var data = row.GetData(setup);
        if (template.Task is not string { Length: > 0 } text)
        {
            return Values.ToElement(data);
        }

        var parts = new JsonArray(new JsonObject { ["content"] = text }, new JsonObject { ["content"] = data });
        return Values.ToElement(new JsonObject { [Contracts.Tasks.TaskMessage.Key] = parts });
    }

    private Attempt Record(Attempt attempt, TaskResult task, bool isEarlier)
    {
        attempt = attempt with { TaskId = task.TaskId, Cost = attempt.ExpiredCost + task.Spent };
        return task.Status switch
        {
            "completed" => attempt with { State = AttemptState.Answered, Answer = task.Output?.GetRawText() ?? "null", Error = null },
            "input-required" => attempt with
            {
                Error = $"The worker asks: {task.Questions[0].Text} Reply with 'hyperspace task answer', and repeat the command.",
            },
            "canceled" => Fail(attempt, ErrorText.Format(CommandException.CanceledCode, "The task was canceled."), isEarlier),
            _ => Fail(attempt, task.Failures is [var step] ? step.Error : task.Error!, isEarlier),
        };
    }

    private Attempt Fail(Attempt attempt, string error, bool isEarlier)
    {
        if (!isEarlier && !RowErrors.Contains(ErrorText.GetCode(error)))
        {
            Stop(error);
        }

        return attempt with
        {
            State = isEarlier || _stopReason is not null ? AttemptState.Stopped : AttemptState.Failed,
            Error = BatchReport.Explain(error),
        };
    }
}
