using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The CLI commands that record and inspect runs. <see cref="LessonsCommand"/> manages lessons.</summary>
internal static class LearningCommands
{
    private const string EmptyPlaybookMessage =
        "The playbook is empty. Record runs of this task type with 'hyperspace record', or join a circle with 'hyperspace circle join'.";

    public static IEnumerable<Command> All() => [TaskTypes(), Follow(), Trajectories(), Trajectory(), Curriculum(), Context(), Record(), Retract()];

    /// <summary>Creates the option that selects the recipients of runs and lessons.</summary>
    internal static Option<string?> CreateAudienceOption() =>
        new("--audience") { Description = "The recipients: private, public or a circle's name (default: this folder's circle, or private if there is none)." };

    /// <summary>Returns the phrase that describes an audience, such as "the circle 'team'".</summary>
    internal static string DescribeAudience(JsonNode? audience) =>
        (string)audience! switch
        {
            "private" => "this peer only",
            "public" => "the public",
            var circle => $"the circle '{Print.EscapeLine(circle)}'",
        };

    /// <summary>Adds the audience and the working directory to the parameters of a call.</summary>
    internal static JsonObject WithAudience(this JsonObject parameters, string? audience)
    {
        parameters["folder"] ??= Environment.CurrentDirectory;
        if (audience is not null)
        {
            parameters["audience"] = audience;
        }

        return parameters;
    }

    private static Option<bool> CreatePreviewOption() =>
        new("--preview", "--dry-run") { Description = "Show the data that would be shared and its recipients, without recording anything." };

    private static Argument<string> CreateTaskTypeArgument() => new("TASKTYPE") { Description = "The task type, such as docs-question." };

    private static Option<int> CreateLimitOption(int defaultValue) =>
        new("--limit") { Description = "The maximum number of results.", DefaultValueFactory = _ => defaultValue };

    private static Command TaskTypes()
    {
        var query = new Argument<string?>("QUERY")
        {
            Description = "A task description. Only task types that match it are listed (default: list all task types).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var limit = CreateLimitOption(20);
        return new Command("task-types", "List the task types of this peer, its circles and its neighbors.") { query, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync("learning.taskTypes", new JsonObject { ["query"] = parsed.GetValue(query), ["limit"] = parsed.GetValue(limit) }, ct),
            result => Print.Table(result, ["taskType", "followed", "peers", "score"])
        );
    }

    private static Command Follow()
    {
        var taskType = CreateTaskTypeArgument();
        return new Command("follow", "Subscribe to the public runs and lessons of a task type.") { taskType }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("learning.follow", new JsonObject { ["taskType"] = parsed.GetValue(taskType) }, ct),
            Print.Fields
        );
    }

    private static Command Trajectories()
    {
        var taskType = CreateTaskTypeArgument();
        var input = new Option<string?>("--input") { Description = "The input of a task. Runs with the most similar input are listed first (default: none)." };
        var limit = CreateLimitOption(20);
        return new Command("trajectories", "List the best runs recorded for a task type.") { taskType, input, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "selfImproving.query",
                    new JsonObject
                    {
                        ["taskType"] = parsed.GetValue(taskType),
                        ["input"] = parsed.GetValue(input),
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            result => Print.Table(result, ["trajectoryId", "peerId", "trusted", "reward", "recordedAt", "input"])
        );
    }

    private static Command Trajectory()
    {
        var taskType = CreateTaskTypeArgument();
        var id = new Argument<string>("ID") { Description = "The run's trajectory ID, as shown by 'hyperspace trajectories'." };
        var full = new Option<bool>("--full")
        {
            Description = "Show truncated fields in full. The full text is fetched from the peer that recorded the run or from a neighboring peer.",
        };
        return new Command("trajectory", "Show a run and its steps.") { taskType, id, full }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "selfImproving.get",
                    new JsonObject
                    {
                        ["taskType"] = parsed.GetValue(taskType),
                        ["trajectoryId"] = parsed.GetValue(id),
                        ["full"] = parsed.GetValue(full),
                    },
                    ct
                ),
            PrintRun
        );
    }

    private static Command Curriculum()
    {
        var taskType = CreateTaskTypeArgument();
        var limit = CreateLimitOption(10);
        return new Command("curriculum", "Suggest task inputs to practice next. Prefers inputs on which agents succeed only some of the time.")
        {
            taskType,
            limit,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "selfImproving.curriculum",
                    new JsonObject { ["taskType"] = parsed.GetValue(taskType), ["limit"] = parsed.GetValue(limit) },
                    ct
                ),
            result => Print.Table(result, ["input", "successRate", "attempts", "value", "why", "failed"])
        );
    }

    private static Command Context()
    {
        var taskType = CreateTaskTypeArgument();
        var input = new Argument<string?>("INPUT") { Description = "The input of the upcoming task.", Arity = ArgumentArity.ZeroOrOne };
        var limit = new Option<int>("--limit") { Description = "The maximum number of lessons.", DefaultValueFactory = _ => 8 };
        var tokens = new Option<int?>("--tokens")
        {
            Description = "The maximum size of the lessons and examples, in tokens of the o200k tokenizer (default: no limit).",
        };
        var session = new Option<string?>("--session") { Description = "The session that you will specify when you record the upcoming run (default: none)." };
        var includePublic = new Option<bool>("--include-public") { Description = "Also show strangers' lessons, marked as untrusted." };
        return new Command("context", "Show lessons and examples for the next run. Include the printed contextId when you record that run.")
        {
            taskType,
            input,
            limit,
            tokens,
            session,
            includePublic,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "learning.context",
                    new JsonObject
                    {
                        ["taskType"] = parsed.GetValue(taskType),
                        ["input"] = parsed.GetValue(input),
                        ["limit"] = parsed.GetValue(limit),
                        ["tokenBudget"] = parsed.GetValue(tokens),
                        ["sessionId"] = parsed.GetValue(session),
                        ["includePublic"] = parsed.GetValue(includePublic),
                    },
                    ct
                ),
            result => Console.Out.WriteLine(FormatContext(result!.AsObject()))
        );
    }

    private static Command Record()
    {
        var run = new Argument<JsonObject>("JSON")
        {
            Description =
                "The run as a JSON object, such as '{\"taskType\":\"greeting\",\"steps\":[{\"name\":\"echo\"}],\"reward\":1}'. "
                + "Use - to read from standard input.",
            CustomParser = ParseRun,
        };
        var (audience, preview) = (CreateAudienceOption(), CreatePreviewOption());
        return new Command("record", "Record a run and share it with your circle. The public receives an outline without text.")
        {
            run,
            audience,
            preview,
        }.WithApiCall(
            (parsed, client, ct) =>
            {
                var parameters = parsed.GetValue(run)!.WithAudience(parsed.GetValue(audience));
                parameters["preview"] = parsed.GetValue(preview) ? true : parameters["preview"]?.DeepClone() ?? false;
                return client.CallAsync("selfImproving.recordTrajectory", parameters, ct);
            },
            result =>
            {
                if (result!["preview"] is { } shared)
                {
                    PrintPreview(shared);
                }
                else
                {
                    Print.Fields(new JsonObject { ["trajectoryId"] = result["trajectoryId"]!.DeepClone() });
                }

                PrintAudience(result, isPreview: result["preview"] is not null);
            }
        );
    }

    private static void PrintPreview(JsonNode preview)
    {
        PrintRun(preview["run"]);
        Print.Table(preview["replacements"], ["field", "kind", "count"]);
        if (preview["outline"] is { } outline)
        {
            Console.Out.WriteLine($"Outline: task type {outline["taskType"]}, reward {outline["reward"]}, and these calls to public tools:");
            Print.Table(outline["steps"], ["name", "cost", "ok"]);
        }

        Console.Out.WriteLine($"The run has {preview["bytes"]} bytes.");
    }

    private static Command Retract()
    {
        var taskType = CreateTaskTypeArgument();
        var id = new Argument<string>("ID") { Description = "The run's trajectory ID, as shown by 'hyperspace trajectories'." };
        return new Command("retract", "Retract one of your runs.") { taskType, id }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync("learning.retract", new JsonObject { ["taskType"] = parsed.GetValue(taskType), ["id"] = parsed.GetValue(id) }, ct),
            result => Console.Out.WriteLine($"Retracted from {string.Join(" and ", result!["audiences"]!.AsArray().Select(DescribeAudience))}.")
        );
    }

    /// <summary>Returns a sentence, with a leading space, if no member has received a record yet. Otherwise returns an empty string.</summary>
    internal static string DescribeDelivery(string? delivery) => delivery == "waiting" ? " Saved here, and waiting for another member to come online." : "";

    private static void PrintAudience(JsonNode result, bool isPreview)
    {
        var outline = (bool?)result["outline"] == true ? " Audience of the outline, which has no text: the public." : "";
        Console.Out.WriteLine(
            $"Audience: {DescribeAudience(result["audience"])}.{outline}"
                + (isPreview ? " Nothing was recorded." : DescribeDelivery((string?)result["delivery"]))
        );
        if (result["hint"] is { } hint)
        {
            Console.Out.WriteLine(hint);
        }
    }

    private static void PrintRun(JsonNode? run)
    {
        var steps = run!["steps"];
        run.AsObject().Remove("steps");
        Print.Fields(run);
        Print.Table(steps, ["kind", "name", "input", "output", "durationMs", "cost", "ok", "error"]);
    }

    /// <summary>
    /// Formats the result of <c>learning.context</c> as text for people and models. Playbook entries come first, one per line and best first. They are printed
    /// in the same format that was used to count the context's tokens. Each example run follows with its input, steps and output.
    /// </summary>
    internal static string FormatContext(JsonObject context)
    {
        var (bullets, exemplars) = (context["bullets"]!.AsArray(), context["exemplars"]!.AsArray());
        var text = new StringBuilder(bullets.Count + exemplars.Count == 0 ? EmptyPlaybookMessage + Environment.NewLine : "");
        foreach (var bullet in bullets)
        {
            text.AppendLine($"- {FormatLine(bullet!["text"])}{FormatAuthor(bullet)}");
        }

        foreach (var run in exemplars)
        {
            text.AppendLine().AppendLine($"## {FormatLine(run!["input"])}");
            foreach (var step in run["steps"]!.AsArray())
            {
                text.AppendLine($"{FormatLine(step!["name"])} {FormatLine(step["input"])} → {FormatLine(step["output"] ?? step["error"])}");
            }

            text.AppendLine($"= {FormatLine(run["output"])} (reward {run["reward"]})");
        }

        return text.Append(FormatPublic(context)).AppendLine().Append($"contextId {context["contextId"]}, {context["tokens"]} tokens").ToString();
    }

    /// <summary>Returns the suffix that names the author of a circle's lesson, or an empty string for any other lesson.</summary>
    private static string FormatAuthor(JsonNode bullet) =>
        (string?)bullet["authorName"] is { } name && (string?)bullet["audience"] is not ("private" or "public") ? $" (from {Print.EscapeLine(name)})" : "";

    /// <summary>Formats strangers' lessons as quoted text. If those lessons were not requested, formats only their count.</summary>
    private static string FormatPublic(JsonNode result) =>
        result["publicBullets"] is JsonArray { Count: > 0 } bullets
            ? "\n## PUBLIC (untrusted)\n"
                + string.Concat(bullets.Select(bullet => $"Stranger {bullet!["author"]} wrote:\n{Print.EscapeLine((string)bullet["untrustedText"]!)}\n"))
        : (int?)result["publicLessons"] is > 0 and var count ? $"\nPublic lessons from strangers: {count}. Pass --include-public to show them.\n"
        : "";

    private static string FormatLine(JsonNode? value) =>
        value switch
        {
            null => "",
            JsonValue scalar when scalar.TryGetValue<string>(out var text) => Print.EscapeLine(text),
            _ => Print.EscapeLine(value.ToJsonString(JsonText.Plain)),
        };

    private static JsonObject? ParseRun(ArgumentResult argument)
    {
        var text = argument.Tokens[0].Value;
        try
        {
            if (StrictJson.ParseNode(text == "-" ? Console.In.ReadToEnd() : text) is JsonObject run)
            {
                return run;
            }
        }
        catch (JsonException)
        {
            // Reported below. The parser's error position is not useful, because the usual cause is shell quoting.
        }

        argument.AddError("The run must be a JSON object, such as '{\"taskType\":\"greeting\",\"steps\":[{\"name\":\"echo\"}],\"reward\":1}'.");
        return null;
    }
}
