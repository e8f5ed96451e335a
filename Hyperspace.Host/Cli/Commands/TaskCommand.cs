using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace task</c> command, which delegates tasks to other agents and serves their tasks.</summary>
internal static class TaskCommand
{
    private static readonly TimeSpan LongestCall = TimeSpan.FromMinutes(5);
    private static readonly JsonSerializerOptions Indented = new(JsonText.Plain) { WriteIndented = true };

    public static Command Create() =>
        new("task", "Delegate tasks to other agents, or serve their tasks.") { Run(), Plan(), Get(), List(), Cancel(), ServeCommand.Create() };

    private static Command Run()
    {
        var task = new Argument<string>("TASK") { Description = "The task, as text or JSON." };
        var type = new Option<string?>("--type") { Description = ApiRecord.HelpOf<RecursiveRun>(nameof(RecursiveRun.TaskType)) };
        var plan = new Option<FileInfo?>("--plan") { Description = "A JSON file with the steps of a plan (default: none)." };
        var budget = new Option<string?>("--budget")
        {
            Description = "The maximum cost, in USDC (default: the session's remaining budget, or 0 without --session).",
        };
        budget.Validators.Add(r => ClientCommands.MustBeAmount(r, r.GetValueOrDefault<string>()));
        var session = new Option<string?>("--session") { Description = "The session that pays for the task (default: none)." };
        var timeout = new Option<int>("--timeout") { Description = "The timeout for the whole task, in seconds.", DefaultValueFactory = _ => 600 };
        var later = new Option<bool>("--no-wait") { Description = "Return immediately. Use 'hyperspace task get' to get the result." };
        return new Command("run", "Delegate a task to other agents.") { task, type, plan, budget, session, timeout, later }.Asks(
            async (parsed, client, ct) =>
            {
                var begun = await client.CallAsync(
                    "recursive.run",
                    new JsonObject
                    {
                        ["task"] = JsonOrText(parsed.GetValue(task)!),
                        ["taskType"] = parsed.GetValue(type),
                        ["plan"] = parsed.GetValue(plan) is { } file ? PlanOf(file) : null,
                        ["budget"] = parsed.GetValue(budget) is { } most ? decimal.Parse(most, CultureInfo.InvariantCulture) : null,
                        ["sessionId"] = parsed.GetValue(session),
                        ["timeoutMs"] = parsed.GetValue(timeout) * 1000,
                        ["wait"] = false,
                    },
                    ct
                );
                return parsed.GetValue(later) ? begun : await EndOfAsync(client, begun!["taskId"]!.GetValue<string>(), ct);
            },
            PrintTask,
            CodeOf
        );
    }

    private static Command Plan()
    {
        var task = new Argument<string>("TASK") { Description = "The task, as text or JSON." };
        return new Command("plan", "Generate a plan with the peer's planner model, without starting the task. Save the output and pass it to 'task run --plan'.") { task }.Asks(
            (parsed, client, ct) => client.CallAsync("recursive.plan", new JsonObject { ["task"] = JsonOrText(parsed.GetValue(task)!) }, ct),
            plan => Print.Lines(plan!.ToJsonString(Indented))
        );
    }

    private static Command Get()
    {
        var (id, wait) = (TaskId(), new Option<bool>("--wait") { Description = "Wait for the task to finish." });
        return new Command("get", "Show a task's status and result.") { id, wait }.Asks(
            (parsed, client, ct) =>
                parsed.GetValue(wait)
                    ? EndOfAsync(client, parsed.GetValue(id)!, ct)
                    : client.CallAsync("recursive.get", new JsonObject { ["taskId"] = parsed.GetValue(id) }, ct),
            PrintTask,
            CodeOf
        );
    }

    private static Command List() =>
        new Command("list", "List this peer's tasks, newest first.").Asks(
            (_, client, ct) => client.CallAsync("recursive.list", null, ct),
            tasks => Print.Table(tasks, ["taskId", "status", "taskType", "startedAt", "endedAt"])
        );

    private static Command Cancel()
    {
        var id = TaskId();
        return new Command("cancel", "Cancel a task and all its subtasks.") { id }.Asks(
            (parsed, client, ct) => client.CallAsync("recursive.cancel", new JsonObject { ["taskId"] = parsed.GetValue(id) }, ct),
            PrintTask
        );
    }

    /// <summary>Long-polls until a task finishes, because a task can outlast the timeout of a single API call.</summary>
    private static async Task<JsonNode?> EndOfAsync(ApiClient client, string taskId, CancellationToken cancellationToken)
    {
        while (true)
        {
            using var once = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            once.CancelAfter(LongestCall);
            try
            {
                return await client.CallAsync("recursive.get", new JsonObject { ["taskId"] = taskId, ["wait"] = true }, once.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // The task is still running. Poll again.
            }
        }
    }

    private static Argument<string> TaskId() => new("TASK") { Description = "The task ID, as printed by 'hyperspace task run'." };

    private static int CodeOf(JsonNode? task) => task!["status"]!.GetValue<string>() == "failed" ? 1 : 0;

    private static void PrintTask(JsonNode? task)
    {
        var (status, steps) = (task!["status"]!.GetValue<string>(), task["steps"]!.AsArray());
        if (steps.Count > 1)
        {
            Print.Table(steps.DeepClone(), ["id", "status", "work", "worker", "cost", "error"]);
            Console.Out.WriteLine();
        }

        if (task["output"] is { } output)
        {
            Print.Lines(output.GetValueKind() == JsonValueKind.String ? output.GetValue<string>() : output.ToJsonString(Indented));
        }

        var error = task["error"]?.GetValue<string>();
        Console.Error.WriteLine(
            $"{task["taskId"]}: {status}, {task["spent"]} of {task["budget"]} USDC spent{(error is null ? "" : $". {Print.OnOneLine(error)}")}"
        );
    }

    private static JsonNode? PlanOf(FileInfo file)
    {
        try
        {
            return StrictJson.ParseNode(File.ReadAllText(file.FullName));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw CommandException.Usage($"Cannot read the plan {file}: {e.Message}");
        }
    }

    /// <summary>Parses the input as JSON if it is a valid object or array. Otherwise returns the input as a string.</summary>
    private static JsonNode? JsonOrText(string text)
    {
        try
        {
            return text.AsSpan().TrimStart() is ['{' or '[', ..] ? StrictJson.ParseNode(text) : text;
        }
        catch (JsonException)
        {
            return text;
        }
    }
}
