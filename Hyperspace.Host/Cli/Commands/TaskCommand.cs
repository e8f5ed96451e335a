using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace task</c> command, which delegates tasks to other agents and runs tasks on their behalf.</summary>
internal static class TaskCommand
{
    private const string OutOptionName = "--out";
    private const int InputRequiredExitCode = 3;
    private static readonly TimeSpan LongPollTimeout = TimeSpan.FromMinutes(5);
    private static readonly JsonSerializerOptions Indented = new(JsonText.Plain) { WriteIndented = true };

    public static Command Create() =>
        new("task", "Delegate tasks to other agents, or serve their tasks.")
        {
            Run(),
            Plan(),
            Get(),
            Answer(),
            Resume(),
            List(),
            Cancel(),
            Rate(),
            ServeCommand.Create(),
        };

    private static Command Run()
    {
        var task = new Argument<string>("TASK") { Description = "The task, as text or JSON." };
        var type = new Option<string?>("--type")
        {
            Description =
                "The task type, such as research. Only agents that serve this type can get the task. "
                + "Without this option or --plan, the task goes to the agent that matches it best.",
        };
        var plan = new Option<FileInfo?>("--plan") { Description = "A JSON file with the steps of a plan (default: none)." };
        var budget = new Option<string?>("--budget")
        {
            Description = "The maximum cost, in USDC. The default is the session's remaining budget if you pass --session, and 0 otherwise.",
        };
        budget.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        var session = new Option<string?>("--session") { Description = "The session that pays for the task (default: none)." };
        var timeout = new Option<int>("--timeout") { Description = "The timeout for the whole task, in seconds.", DefaultValueFactory = _ => 600 };
        var noWait = CreateNoWaitOption();
        var audience = new Option<string?>("--audience")
        {
            Description = "Use only the workers of this audience: private, a circle's name, or public (default: trusted peers and the circle in use).",
        };
        var reward = new Option<double?>("--reward")
        {
            Description = "Record the task with this reward, from 0 to 1, if it completes (default: not recorded).",
        };
        return new Command("run", "Delegate a task to other agents.")
        {
            task,
            type,
            plan,
            budget,
            session,
            timeout,
            noWait,
            audience,
            reward,
            ResultFiles.CreateOutOption(),
        }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var started = await client.CallAsync(
                    "recursive.run",
                    new JsonObject
                    {
                        ["task"] = ParseJsonOrString(parsed.GetValue(task)!),
                        ["taskType"] = parsed.GetValue(type),
                        ["plan"] = parsed.GetValue(plan) is { } file ? ReadPlan(file) : null,
                        ["budget"] = parsed.GetValue(budget) is { } maxCost ? decimal.Parse(maxCost, CultureInfo.InvariantCulture) : null,
                        ["sessionId"] = parsed.GetValue(session),
                        ["timeoutMs"] = parsed.GetValue(timeout) * 1000,
                        ["wait"] = false,
                        ["audience"] = parsed.GetValue(audience),
                        ["reward"] = parsed.GetValue(reward),
                        ["folder"] = Environment.CurrentDirectory,
                    },
                    ct
                );
                return parsed.GetValue(noWait) ? started : await WaitForCompletionAsync(client, started!["taskId"]!.GetValue<string>(), ct);
            },
            PrintTask,
            GetExitCode
        );
    }

    private static Command Plan()
    {
        var task = new Argument<string>("TASK") { Description = "The task, as text or JSON." };
        var audience = new Option<string?>("--audience")
        {
            Description = "Use only the mesh model sellers of this audience: private, a circle's name, or public (default: the circle in use, or private).",
        };
        return new Command(
            "plan",
            "Generate a plan without starting the task. Requires a peer started with --planner. Save the output and pass it to 'task run --plan'."
        )
        {
            task,
            audience,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "recursive.plan",
                    new JsonObject
                    {
                        ["task"] = ParseJsonOrString(parsed.GetValue(task)!),
                        ["audience"] = parsed.GetValue(audience),
                        ["folder"] = Environment.CurrentDirectory,
                    },
                    ct
                ),
            plan => Print.Lines(plan!.ToJsonString(Indented))
        );
    }

    private static Command Get()
    {
        var (id, wait) = (CreateTaskIdArgument(), new Option<bool>("--wait") { Description = "Wait until the task finishes or asks a question." });
        return new Command("get", "Show a task's status and result.") { id, wait, ResultFiles.CreateOutOption() }.WithApiCall(
            (parsed, client, ct) =>
                parsed.GetValue(wait)
                    ? WaitForCompletionAsync(client, parsed.GetValue(id)!, ct)
                    : client.CallAsync("recursive.get", new JsonObject { ["taskId"] = parsed.GetValue(id) }, ct),
            PrintTask,
            GetExitCode
        );
    }

    private static Command Answer()
    {
        var (id, noWait) = (CreateTaskIdArgument(), CreateNoWaitOption());
        var answer = new Argument<string>("ANSWER") { Description = "The answer, as text or JSON. For an approval, yes or no." };
        var step = new Option<string?>("--step") { Description = "The step that asked (default: the step with the only open question)." };
        return new Command("answer", "Answer a task's question, or approve or deny a step.")
        {
            id,
            answer,
            step,
            noWait,
            ResultFiles.CreateOutOption(),
        }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var parameters = new JsonObject
                {
                    ["taskId"] = parsed.GetValue(id),
                    ["input"] = ParseJsonOrString(parsed.GetValue(answer)!),
                    ["stepId"] = parsed.GetValue(step),
                    ["wait"] = false,
                };
                var answered = await client.CallAsync("recursive.answer", parameters, ct);
                return parsed.GetValue(noWait) ? answered : await WaitForCompletionAsync(client, parsed.GetValue(id)!, ct);
            },
            PrintTask,
            GetExitCode
        );
    }

    private static Command Resume()
    {
        var (id, noWait) = (CreateTaskIdArgument(), CreateNoWaitOption());
        var budget = new Option<string?>("--budget") { Description = "The maximum cost of the remaining steps, in USDC (default: the task's unspent budget)." };
        budget.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        var session = new Option<string?>("--session") { Description = "The session that pays for the remaining steps (default: the task's session)." };
        var timeout = new Option<int?>("--timeout") { Description = "The timeout for the remaining steps, in seconds (default: the task's timeout)." };
        return new Command("resume", "Continue a failed or canceled task without repeating its completed steps.")
        {
            id,
            budget,
            session,
            timeout,
            noWait,
            ResultFiles.CreateOutOption(),
        }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var parameters = new JsonObject
                {
                    ["taskId"] = parsed.GetValue(id),
                    ["budget"] = parsed.GetValue(budget) is { } maxCost ? decimal.Parse(maxCost, CultureInfo.InvariantCulture) : null,
                    ["sessionId"] = parsed.GetValue(session),
                    ["timeoutMs"] = parsed.GetValue(timeout) * 1000L,
                    ["wait"] = false,
                };
                var resumed = await client.CallAsync("recursive.resume", parameters, ct);
                return parsed.GetValue(noWait) ? resumed : await WaitForCompletionAsync(client, resumed!["taskId"]!.GetValue<string>(), ct);
            },
            PrintTask,
            GetExitCode
        );
    }

    private static Command List() =>
        new Command("list", "List this peer's tasks, newest first.").WithApiCall(
            (_, client, ct) => client.CallAsync("recursive.list", null, ct),
            tasks => Print.Table(tasks, ["taskId", "status", "taskType", "startedAt", "endedAt"])
        );

    private static Command Rate()
    {
        var (id, reward) = (CreateTaskIdArgument(), new Argument<double>("REWARD") { Description = ApiHelp.For<RecursiveRate>(nameof(RecursiveRate.Reward)) });
        var step = new Option<string?>("--step") { Description = "The step to judge (default: all steps)." };
        return new Command("rate", "Judge a task's result, so that later tasks go to the best worker.") { id, reward, step }.WithRequest(
            parsed => new RecursiveRate(parsed.GetValue(id)!, parsed.GetValue(reward), parsed.GetValue(step)),
            (_, _) => "Recorded the reward."
        );
    }

    private static Command Cancel()
    {
        var id = CreateTaskIdArgument();
        return new Command("cancel", "Cancel a task and all its subtasks.") { id }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("recursive.cancel", new JsonObject { ["taskId"] = parsed.GetValue(id) }, ct),
            PrintTask
        );
    }

    /// <summary>Long-polls until a task finishes or asks a question, because a task can outlast the timeout of a single API call.</summary>
    private static async Task<JsonNode?> WaitForCompletionAsync(ApiClient client, string taskId, CancellationToken cancellationToken)
    {
        while (true)
        {
            using var pollTimeout = new TimedCancellation(LongPollTimeout, RealTime.Clock, cancellationToken);
            try
            {
                return await client.CallAsync("recursive.get", new JsonObject { ["taskId"] = taskId, ["wait"] = true }, pollTimeout.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // The task is still running. Poll again.
            }
        }
    }

    private static Argument<string> CreateTaskIdArgument() => new("TASK") { Description = "The task ID, as printed by 'hyperspace task run'." };

    private static Option<bool> CreateNoWaitOption() => new("--no-wait") { Description = "Return immediately. Use 'hyperspace task get' to get the result." };

    private static int GetExitCode(JsonNode? task) =>
        task!["status"]!.GetValue<string>() switch
        {
            "failed" => 1,
            "input-required" => InputRequiredExitCode,
            _ => 0,
        };

    private static void PrintTask(ParseResult parsed, JsonNode? task)
    {
        var (status, steps) = (task!["status"]!.GetValue<string>(), task["steps"]!.AsArray());
        if (steps.Count > 1)
        {
            foreach (var step in steps.Where(step => step!["error"] is not null))
            {
                step!["error"] = CliErrorTranslator.Translate(parsed, step["error"]!.GetValue<string>());
            }

            Print.Table(steps, ["id", "status", "work", "worker", "attempts", "cost", "error"]);
            Console.Out.WriteLine();
        }

        PrintValue(task["text"]);
        PrintValue(task["output"]);
        if (parsed.CommandResult.Command.Options.Any(option => option.Name == OutOptionName))
        {
            ResultFiles.SaveBlocks(task["blocks"], parsed.GetValue<DirectoryInfo?>(OutOptionName));
        }

        PrintReferences(task["blocks"]!.AsArray(), $"{task["text"]}{task["output"]}");
        foreach (var question in task["questions"]!.AsArray())
        {
            PrintValue(question!["data"]);
            PrintValue(question["text"]);
            var answer = question["approval"]!.GetValue<bool>() ? "yes|no" : "ANSWER";
            Console.Error.WriteLine($"To continue, run: hyperspace task answer {task["taskId"]} {answer} --step {question["stepId"]}");
        }

        var error = task["error"]?.GetValue<string>();
        Console.Error.WriteLine(
            $"{task["taskId"]}: {status}, {task["spent"]} of {task["budget"]} USDC "
                + $"spent{(error is null ? "" : $". {CliErrorTranslator.FormatError(parsed, error)}")}"
        );
        if (status == "failed")
        {
            PrintFailureAdvice(task, steps, error ?? "");
        }

        if (task["sharedWith"]?.GetValue<string>() is { } audience and not "private")
        {
            var results = task["sharedResults"]!.GetValue<bool>() ? "with" : "without";
            Console.Error.WriteLine($"The run was recorded for '{Print.EscapeLine(audience)}', {results} results.");
        }
    }

    private static void PrintFailureAdvice(JsonNode task, JsonArray steps, string error)
    {
        foreach (var step in steps.Where(step => (string?)step!["status"] == "failed" && (int)step["attempts"]! > 1))
        {
            Console.Error.WriteLine(
                $"Step '{Print.EscapeLine($"{step!["id"]}")}' failed after {step["attempts"]} attempts. To turn off retries, set \"tries\": 1 in a plan's step."
            );
        }

        // A task without a plan has no completed steps to keep, and a denial is final.
        if (steps.Any(step => (string?)step!["id"] != "task") && !error.Contains(ErrorCodes.OperationDenied, StringComparison.Ordinal))
        {
            var budget = error.Contains(ErrorCodes.BudgetExceeded, StringComparison.Ordinal) ? " --budget AMOUNT" : "";
            Console.Error.WriteLine($"To continue without repeating completed steps, run: hyperspace task resume {task["taskId"]}{budget}");
        }
    }

    private static void PrintValue(JsonNode? value)
    {
        if (value is not null)
        {
            Print.Lines(value.GetValueKind() == JsonValueKind.String ? value.GetValue<string>() : value.ToJsonString(Indented));
        }
    }

    // Links and embedded text are not saved as files. The output of many workers already includes them.
    private static void PrintReferences(JsonArray blocks, string printed)
    {
        foreach (var block in blocks)
        {
            if (((block!["resource"] as JsonObject)?["text"] ?? block["uri"]) is { } value && !printed.Contains(value.ToString(), StringComparison.Ordinal))
            {
                PrintValue(value);
            }
        }
    }

    private static JsonNode? ReadPlan(FileInfo file)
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
    private static JsonNode? ParseJsonOrString(string text)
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
