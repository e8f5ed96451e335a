using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace task</c> command, which delegates tasks to other agents and runs tasks on their behalf.</summary>
internal static class TaskCommand
{
    /// <summary>The exit code of a command whose work waits for an answer.</summary>
    public const int InputRequiredExitCode = 3;

    private const int MaxNamedFailures = 10;
    private const int MaxOutputLines = 12;

    private static readonly Func<string, JsonNode> ToMilliseconds = Values.Milliseconds(TimeSpan.FromDays(7));
    private static readonly TimeSpan LongPollTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(500);

    private static readonly JsonSerializerOptions Indented = new(ApiJson.Options) { WriteIndented = true };

    public static Command Create()
    {
        var noWait = new Option<bool>("--no-wait") { Description = "Return immediately. Use 'hyperspace task get' to get the result." };
        var folder = ResultFiles.CreateOutOption();
        var copies = ResultFiles.CreateOutOption("The directory in which to save the files of the result or of a question (default: save none).");
        var files = new Option<string[]>("--file") { Description = "A file to send. Repeat the option for several.", HelpName = "PATH" };
        return new("task", "Delegate tasks to other agents, or serve their tasks.")
        {
            new ApiCommand<RecursiveRun>("run", "Delegate a task to other agents.") { noWait, files, folder }
                .Argument(r => r.Task, parse: Values.JsonOrText)
                .Option(r => r.TaskType, "--type")
                .Option(r => r.Plan, help: "A JSON file with the steps of a plan.", parse: Values.JsonFile)
                .Option(r => r.Budget, help: "The maximum cost, in USDC (default: draw on the budget of --session, or else 0).")
                .Option(r => r.TimeoutMs, "--timeout", "The deadline for the whole task, such as 90s or 3d (default: none while it advances).", ToMilliseconds)
                .With(r => r.SessionId, r => r.Audience, r => r.Reward, r => r.ConversationId)
                .Option(r => r.Worker, help: "The only worker that may receive the task: a name such as task.invoices, MEMBER/NAME, or a tool ID.")
                .Option(r => r.IdempotencyKey, help: "A key that makes the command safe to repeat. With a larger budget, a repeat resumes a failed task.")
                .Option(r => r.ShareLessons, help: "Send the task type's lessons to any worker. A stranger can keep them.")
                .Option(r => r.Metadata, help: "A JSON object that describes the task to its worker.", parse: Values.Object)
                .Runs(
                    async (cli, r) =>
                        await FollowAsync(cli, r with { Wait = false, Files = await UploadAsync(cli, cli.Get(files) ?? []) }, waits: !cli.Get(noWait))
                ),
            new ApiCommand<RecursivePlan>("plan", "Generate a plan for 'task run --plan' without starting the task. Requires a peer started with --planner.")
                .Argument(r => r.Task, parse: Values.JsonOrText)
                .With(r => r.Audience)
                .Shows(plan => Print.Verbatim(JsonSerializer.Serialize(plan, Indented))),
            new ApiCommand<RecursiveGet>("get", "Show a task's status and result.") { copies }
                .With(r => r.Wait)
                .Runs((cli, r) => FollowAsync(cli, r with { Wait = false }, r.Wait)),
            new ApiCommand<RecursiveAnswer>("answer", "Answer a task's question, or approve or deny a step.") { noWait, files, copies }
                .Argument(r => r.TaskId)
                .Argument(r => r.Input, "ANSWER", parse: Values.JsonOrText)
                .Option(r => r.StepId, help: "The step that asked (default: the step with the only open question).")
                .Option(r => r.Round, help: "The question's round, which keeps a repeated answer from reaching a later question (default: the open one).")
                .Runs(
                    async (cli, r) =>
                        await FollowAsync(cli, Attach(r with { Wait = false }, await UploadAsync(cli, cli.Get(files) ?? [])), waits: !cli.Get(noWait))
                ),
            new ApiCommand<RecursiveResume>("resume", "Continue a failed or canceled task without repeating its completed steps.") { noWait, folder }
                .With(r => r.Budget, r => r.SessionId)
                .Option(r => r.SessionBudget, help: "Reopen the task's session with this total budget. Its other tasks are not resumed.")
                .Option(r => r.TimeoutMs, "--timeout", "The timeout for the remaining steps, such as 90s or 3d (default: the task's timeout).", ToMilliseconds)
                .Runs((cli, r) => FollowAsync(cli, r with { Wait = false }, waits: !cli.Get(noWait))),
            new ApiCommand<RecursiveList>("list", "List this peer's tasks, newest first.")
                .With(r => r.Status, r => r.SessionId, r => r.Limit)
                .Option(r => r.Before, help: "List the tasks that are older than this task, for the next page.")
                .Runs(ListAsync),
            new ApiCommand<RecursiveCancel>("cancel", "Cancel a task and all its subtasks. For a batch, use 'hyperspace session cancel'.").Runs(
                async (cli, r) => await ShowAsync(cli, await cli.CallAsync(r), saveFiles: () => { })
            ),
            new ApiCommand<RecursiveRate>("rate", "Rate or correct a task's result, so that later tasks get the best worker and its lessons.")
                .Argument(r => r.TaskId)
                .Argument(r => r.Reward, help: "true, false, or a number from 0 to 1.", parse: RunsCommand.ParseReward)
                .Option(r => r.Correction, help: "A remark, or the right answer itself.")
                .Option(r => r.By, help: "'reviewer' for yourself or a check, or 'user' for an end user's or a model's opinion.", initial: "reviewer")
                .With(r => r.StepId, r => r.Rater)
                .Runs((cli, r) => cli.ShowAsync(WithDefaultRater(cli, r), task => $"Recorded the rating. {task.Hint}".TrimEnd())),
            ServeCommand.Create(),
        };

        async Task FollowAsync(CommandContext cli, IRequest<TaskResult> request, bool waits)
        {
            var task = await RequestAsync(cli, request, waits);
            cli.ExitCode = task.Status switch
            {
                "failed" => 1,
                "canceled" when request is RecursiveRun => 1,
                "input-required" => InputRequiredExitCode,
                _ => 0,
            };

            // Only a command that starts work and waits for it has been asked for the result.
            var isResult = request is RecursiveRun or RecursiveResume && waits && task.Status == "completed";
            await ShowAsync(cli, task, await SaveOrListFilesAsync(cli, task, cli.Get(folder) ?? cli.Get(copies), isResult));
        }
    }

    /// <summary>Sends a request, and can wait for its task. Ctrl-C cancels a task that the command has started or continued, and waits for.</summary>
    private static async Task<TaskResult> RequestAsync(CommandContext cli, IRequest<TaskResult> request, bool waits)
    {
        // A task with a key continues, so that a repeat of the command finds it.
        var ownsTask = waits && request is not (RecursiveGet or RecursiveRun { IdempotencyKey: not null });
        request = await cli.ResolveAsync(request);
        cli.OutcomeIfCanceled = "The task may be running and spending its budget. Check 'hyperspace task list'.";
        TaskResult task;
        using (ProgressIndicator.Start("Waiting for the peer"))
        {
            // Only the reply names the task that Ctrl-C must cancel.
            task = await cli.Api.CallAsync(request, ownsTask ? CancellationToken.None : cli.Token);
        }

        var id = ShortIds.ForTask(task.TaskId);
        cli.OutcomeIfCanceled = $"The task keeps running, and can spend up to {task.Budget} USDC. To stop it, run 'hyperspace task cancel {id}'.";
        try
        {
            return waits ? await WaitWithProgressAsync(cli, task) : task;
        }
        catch (OperationCanceledException) when (ownsTask && cli.IsInterrupted)
        {
            await cli.Api.CallAsync(new RecursiveCancel(task.TaskId), CancellationToken.None);
            task = await cli.Api.CallAsync(new RecursiveGet(task.TaskId, Wait: true), CancellationToken.None);
            var next = task.Status == "completed" ? $"For its result, run 'hyperspace task get {id}'." : $"To continue, run 'hyperspace task resume {id}'.";
            throw CommandException.Canceled($"Task {id}: {task.Status}, {task.Spent} USDC spent. {next}");
        }
    }

    // A coding agent may rate a task, but not as a reviewer.
    private static RecursiveRate WithDefaultRater(CommandContext cli, RecursiveRate request) =>
        ApiClient.User == CallerKind.CodingAgent && cli.Parsed.GetResult("--by") is null ? request with { By = "user" } : request;

    /// <summary>Saves the files of a task's output and questions if they were asked for. Returns the action that prints a line for each file.</summary>
    private static async Task<Action> SaveOrListFilesAsync(CommandContext cli, TaskResult task, DirectoryInfo? folder, bool isResult)
    {
        var values = ApiJson.From(task.Questions.Select(question => question.Data).Prepend(task.Output));
        return isResult || folder is not null
            ? await ResultFiles.DownloadAsync(cli, values, task.Blocks, folder)
            : () => ResultFiles.List(values, $"hyperspace task get {ShortIds.ForTask(task.TaskId)} --out .");
    }

    private static async Task<List<JsonElement>> UploadAsync(CommandContext cli, string[] paths)
    {
        var files = new List<JsonElement>();
        foreach (var path in paths.Select(path => Path.Combine(Terminal.Folder, path)))
        {
            files.Add(
                File.Exists(path) ? await cli.Api.UploadAsync(path, mimeType: null, cli.Token) : throw CommandException.Usage($"--file: {path} is not a file.")
            );
        }

        return files;
    }

    private static RecursiveAnswer Attach(RecursiveAnswer answer, List<JsonElement> files)
    {
        var message = Contracts.Tasks.TaskMessage.FromValue(ApiJson.From(answer.Input).GetRawText());
        message = message with { Parts = [.. message.Parts, .. files.Select(file => new Contracts.Tasks.MessagePart(file.GetRawText()))] };
        return files.Count == 0 ? answer : answer with { Input = JsonSerializer.Deserialize<JsonElement>(message.ToValue()) };
    }

    private static async Task<TaskResult> WaitWithProgressAsync(CommandContext cli, TaskResult task)
    {
        var result = WaitForCompletionAsync(cli.Api, task.TaskId, cli.Token);
        if (task.Status != "working" || (cli.IsJson && Terminal.IsErrorRedirected))
        {
            return await result;
        }

        Print.Notices($"Task {ShortIds.ForTask(task.TaskId)} is running.");
        using var line = new TaskProgressLine(Terminal.Error, !Terminal.IsErrorRedirected);
        var started = RealTime.Clock.GetTimestamp();
        while (await Task.WhenAny(result, Task.Delay(ProgressInterval, RealTime.Clock)) != result)
        {
            var current = await GetTaskAsync(cli.Api, new(task.TaskId, ProgressOnly: true), cli.Token);
            line.Show(current.Progress!, current.Spent, RealTime.Clock.GetElapsedTime(started), Print.GetWidth(Terminal.Error));
        }

        return await result;
    }

    /// <summary>Long-polls until a task finishes or asks a question, because a task can outlast the timeout of a single API call.</summary>
    private static async Task<TaskResult> WaitForCompletionAsync(ApiClient client, string taskId, CancellationToken cancellationToken)
    {
        while (true)
        {
            using var pollTimeout = new TimedCancellation(LongPollTimeout, RealTime.Clock, cancellationToken);
            try
            {
                return await GetTaskAsync(client, new(taskId, Wait: true), pollTimeout.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // The task is still running. Poll again.
            }
        }
    }

    /// <summary>Reads a task, and waits while the peer's database is unavailable, because the task continues afterwards.</summary>
    private static async Task<TaskResult> GetTaskAsync(ApiClient client, RecursiveGet request, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await client.CallAsync(request, cancellationToken);
            }
            catch (CommandException e) when (e.IsUnavailable)
            {
                await Task.Delay(ProgressInterval, RealTime.Clock, cancellationToken);
            }
        }
    }

    private static async Task ShowAsync(CommandContext cli, TaskResult task, Action saveFiles)
    {
        var rows = cli.IsJson ? [] : await TaskStepTable.ReadAsync(cli, task);
        await cli.PrintAsync(task, _ => PrintTask(cli.Parsed, task, rows, saveFiles));
    }

    private static void PrintTask(ParseResult parsed, TaskResult task, List<TaskStepTable.Row> rows, Action saveFiles)
    {
        if (task.Steps is not [{ TaskId: null }])
        {
            TaskStepTable.Print(rows);
            Terminal.Out.WriteLine();
        }

        PrintOutput(task, isLargePlan: rows.Exists(row => row.IsSummary));
        saveFiles();

        // Only the result of an older version has links and embedded text beside its output.
        var references = task.Blocks.Select(block => block.FindMember("resource")?.FindString("text") ?? block.FindString("uri"));
        PrintValues(references.Where(text => task.Files.Count == 0 && !$"{task.Text}{task.Output}".Contains(text ?? "", StringComparison.Ordinal)));
        foreach (var question in task.Questions)
        {
            PrintValues([.. WithoutFiles(question.Data), question.Text]);
            var answer = question.Approval ? "yes|no" : "ANSWER";
            var options = $"--step {question.StepId} --round {question.Round}";
            Print.Notices($"To continue, run: hyperspace task answer {ShortIds.ForTask(task.TaskId)} {answer} {options}");
        }

        PrintSummary(parsed, task);
    }

    // One entry for each of many steps would scroll the steps out of the terminal. The output of a single final step is the answer, so it is never cut.
    private static void PrintOutput(TaskResult task, bool isLargePlan)
    {
        var isByStep =
            task.Output is { ValueKind: JsonValueKind.Object } output && (task.Status != "completed" || output.FindMember(task.Steps[^1].Id) is not null);
        var lines = isLargePlan && isByStep && !Terminal.IsOutputRedirected ? JsonSerializer.Serialize(task.Output, Indented).Split(Indented.NewLine) : [];
        if (lines.Length <= MaxOutputLines)
        {
            PrintValues([task.Text, .. WithoutFiles(task.Output)]);
            return;
        }

        PrintValues(lines.Take(MaxOutputLines));
        Print.Notices($"{lines.Length - MaxOutputLines} more lines. For all of them, run: hyperspace task get {ShortIds.ForTask(task.TaskId)} --json");
    }

    // A file has a line of its own.
    private static IEnumerable<object> WithoutFiles(JsonElement? message) =>
        (message is { } value ? Contracts.Tasks.TaskMessage.FromValue(value.GetRawText()).Parts : [])
            .Where(part => part.File is null)
            .Select(part => part.Link?.Url ?? (object)JsonSerializer.Deserialize<JsonElement>(part.Content));

    private static void PrintSummary(ParseResult parsed, TaskResult task)
    {
        var error = task.Error is null ? "" : $". {CliErrorTranslator.FormatError(parsed, task.Error)}";
        var progress = task.Steps is [{ Progress: { } text }] ? $", {Print.EscapeLine(text)}" : "";
        Print.Notices($"{ShortIds.ForTask(task.TaskId)}: {task.Status}, {task.Spent} of {task.Budget} USDC spent{progress}{error}");
        if (task.Status == "failed")
        {
            Print.Notices(GetAdvice(task, error));
        }

        if (task.SharedWith is not (null or "private"))
        {
            var results = task.SharedResults ? "with results" : "without results";
            Print.Notices($"The run was recorded for '{task.SharedWith}', {results}.");
        }
    }

    private static IEnumerable<string> GetAdvice(TaskResult task, string error)
    {
        if (task.Failures.Count > 1)
        {
            var more = task.Failures.Count > MaxNamedFailures ? $" and {task.Failures.Count - MaxNamedFailures} more, which --json lists" : "";
            yield return $"Failed steps: {string.Join(", ", task.Failures.Take(MaxNamedFailures).Select(failure => failure.StepId))}{more}.";
        }

        foreach (var step in task.Steps.Where(step => step is { Status: "failed", Attempts: > 1 }).Take(1))
        {
            yield return $"Step '{step.Id}' failed after {step.Attempts} attempts. To turn off retries, set \"tries\": 1 in a plan's step.";
        }

        // A task without a plan has no completed steps to keep, and a denial is final.
        if (task.Steps.Any(step => step.Id != "task") && !error.Contains(ErrorCodes.OperationDenied, StringComparison.Ordinal))
        {
            var budget = error.Contains(ErrorCodes.BudgetExceeded, StringComparison.Ordinal) ? " --budget AMOUNT" : "";
            yield return $"To continue without repeating completed steps, run: hyperspace task resume {ShortIds.ForTask(task.TaskId)}{budget}";
        }
    }

    private static void PrintValues(params IEnumerable<object?> values)
    {
        foreach (var value in values.OfType<object>())
        {
            Print.Verbatim(value is JsonElement { ValueKind: not JsonValueKind.String } ? JsonSerializer.Serialize(value, Indented) : $"{value}");
        }
    }

    private static async Task ListAsync(CommandContext cli, RecursiveList request)
    {
        var tasks = await cli.CallAsync(request);

        // The list's journal holds no text, so that deleting a task erases its input.
        Dictionary<string, JsonElement?> inputs = [];
        if (!cli.IsJson)
        {
            foreach (var task in tasks)
            {
                inputs[task.TaskId] = (await TaskStepTable.FindAsync(cli, new RecursiveGet(task.TaskId, WithInput: true)))?.Input;
            }
        }

        var isFiltered = (request.Status ?? request.SessionId ?? request.Before) is not null;
        var table = new Table<ListedTask>(isFiltered ? "No tasks match." : "This peer has no tasks. To delegate one, run 'hyperspace task run TASK'.");
        table.Label("ID", task => ShortIds.ForTask(task.TaskId));
        if (request.Status == "failed")
        {
            table.Text("REASON", task => task.Error).Optional("TASK", DescribeInput).Optional("STARTED", task => task.StartedAt);
        }
        else
        {
            table
                .Text("TASK", DescribeInput)
                .Label("STATUS", task => task.Status)
                .Label("STARTED", task => task.StartedAt)
                .Number("TOOK", task => task.EndedAt - task.StartedAt is { } duration ? Quantities.Duration(duration) : null);
        }

        table.Optional("TYPE", task => task.TaskType);
        await cli.PrintAsync(tasks, table.Print);
        if (!cli.IsJson && tasks.Count == request.Limit && await cli.CallAsync(request with { Before = tasks[^1].TaskId, Limit = 1 }) is [_])
        {
            Print.Notices($"Next page: --before {ShortIds.ForTask(tasks[^1].TaskId)}");
        }

        string? DescribeInput(ListedTask task) => inputs[task.TaskId] is { } input ? Print.Shorten(Describe(input)) : null;
    }

    /// <summary>Returns the texts and file names in a task's input, as the dashboard does. Returns the JSON if there are none.</summary>
    private static string Describe(JsonElement input)
    {
        return string.Join(" · ", GetTexts(input)) is { Length: > 0 } texts ? texts : input.GetRawText();

        static IEnumerable<string> GetTexts(JsonElement value) =>
            value.ValueKind switch
            {
                JsonValueKind.String => [value.GetString()!],
                JsonValueKind.Object when Contracts.Tasks.FileRef.Parse(value) is { } file => [ResultFiles.GetName(file)],
                JsonValueKind.Object => value.EnumerateObject().SelectMany(member => GetTexts(member.Value)),
                JsonValueKind.Array => value.EnumerateArray().SelectMany(GetTexts),
                _ => [],
            };
    }
}
