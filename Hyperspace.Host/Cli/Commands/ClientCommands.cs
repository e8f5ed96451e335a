using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Cli.Options;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The commands that call a running peer.</summary>
internal static class ClientCommands
{
    private const int MaxStrangerDescriptionLength = 200;

    public static IEnumerable<Command> All() =>
        [
            StatusCommand.Create(),
            Peers(),
            .. CircleCommand.All(),
            SharedCommand.Create(),
            .. ToolsCommand.All(),
            Discover(),
            Invoke(),
            FetchCommand.Create(),
            Session(),
            ChannelCommands.Channel(),
            LessonsCommand.Create(),
            PlaybookCommand.Create(),
            SkillsCommand.Create(),
            ImportCommand.Create(),
            .. LearningCommands.All(),
            MatrixCommand.Create(),
            MemoryCommand.Create(),
            TaskCommand.Create(),
            .. RatingCommands.All(),
        ];

    private static Command Peers() =>
        new Command("peers", "List connected peers with their path and round-trip time.").WithApiCall(
            (_, client, ct) => client.CallAsync("node.peers", null, ct),
            result =>
            {
                foreach (var peer in result!.AsArray())
                {
                    peer!["path"] = NetworkText.DescribePath(peer);
                }

                Print.Table(result, ["displayName", "relation", "peerId", "path", "latencyMs", "agentVersion"]);
            }
        );

    private static Command Discover()
    {
        var query = new Argument<string?>("QUERY") { Description = ApiHelp.For<ToolDiscover>(nameof(ToolDiscover.Query)), Arity = ArgumentArity.ZeroOrOne };
        var capability = new Option<string[]>("--capability")
        {
            Description = "Only show tools that have at least one of the specified tags. Can be repeated.",
            DefaultValueFactory = _ => [],
        };
        var limit = new Option<int>("--limit") { Description = ApiHelp.For<ToolDiscover>(nameof(ToolDiscover.Limit)), DefaultValueFactory = _ => 10 };
        var minScore = CreateFractionOption("--min-score", ApiHelp.For<ToolDiscover>(nameof(ToolDiscover.MinScore)));
        var minReputation = CreateFractionOption("--min-reputation", ApiHelp.For<ToolDiscover>(nameof(ToolDiscover.MinReputation)));
        var maxPrice = new Option<string?>("--max-price") { Description = "The maximum price per call, in USDC (default: no limit)." };
        maxPrice.Validators.Add(r => ValidateAmount(r, r.GetValueOrDefault<string>()));
        var command = new Command(
            "discover",
            "Find tools on this peer, in your circles and on the network. Strangers' tools are listed last. The query is never sent to other peers."
        )
        {
            query,
            capability,
            limit,
            minScore,
            minReputation,
            maxPrice,
        };
        string? reason = null;
        return command.WithApiCall(
            async (parsed, client, ct) =>
            {
                var found = await client.CallAsync(
                    "tool.discover",
                    new JsonObject
                    {
                        ["query"] = parsed.GetValue(query),
                        ["capabilities"] = new JsonArray([.. parsed.GetValue(capability)!.Select(c => (JsonNode?)c)]),
                        ["limit"] = parsed.GetValue(limit),
                        ["minScore"] = parsed.GetValue(minScore),
                        ["minReputation"] = parsed.GetValue(minReputation),
                        ["maxPrice"] = parsed.GetValue(maxPrice),
                        ["explain"] = true,
                    },
                    ct
                );
                reason = found!["reason"]?.GetValue<string>();
                if (reason is not null && parsed.GetValue(CommonOptions.Json))
                {
                    await Console.Error.WriteLineAsync(Print.EscapeLine(reason));
                }

                return found["tools"]!.DeepClone();
            },
            (parsed, result) =>
            {
                if (reason is null)
                {
                    PrintDiscovered(result!.AsArray());
                }
                else
                {
                    Console.Out.WriteLine(CliErrorTranslator.FormatError(parsed, reason));
                }
            }
        );
    }

    private static void PrintDiscovered(JsonArray tools)
    {
        foreach (var tool in tools)
        {
            var trust = tool!["trust"]!.GetValue<string>();
            tool["from"] = trust == "circle" && tool["providerName"]?.GetValue<string>() is { Length: > 0 } name ? $"{name} (circle)" : trust;
            if (trust == "stranger")
            {
                tool["description"] = UntrustedText.ToLine(tool["description"]!.GetValue<string>(), MaxStrangerDescriptionLength);
            }
        }

        Print.Table(tools, ["id", "from", "price", "currency", "score", "description"]);
    }

    private static Command Invoke()
    {
        var tool = new Argument<string>("TOOL") { Description = "The tool ID, as shown by 'hyperspace discover'." };
        var parameters = new Argument<JsonObject>("JSON") { Description = "The tool's parameters, as a JSON object.", CustomParser = ParseObject };
        var session = new Option<string?>("--session")
        {
            Description = "The session that pays for the call (default: a temporary session whose budget is set by --budget).",
        };
        var budget = new Option<string>("--budget")
        {
            Description = "The budget, in USDC, of the temporary session that pays for the call when --session is omitted.",
            DefaultValueFactory = _ => "0.1",
        };
        budget.Validators.Add(r => ValidateAmount(r, r.GetValueOrDefault<string>()));
        var maxPrice = new Option<string?>("--max-price")
        {
            Description = "The maximum price of the call (default: the price that you last paid for the tool or saw in 'hyperspace discover').",
        };
        maxPrice.Validators.Add(r => ValidateAmount(r, r.GetValueOrDefault<string>()));
        var key = new Option<string?>("--idempotency-key")
        {
            Description =
                "A key of 1 to 256 characters that makes the call safe to retry (default: none). A retry with the same key, tool and parameters "
                + "returns the same result and is not charged again. If the result is no longer stored, the retry fails with ALREADY_SERVED.",
        };
        var timeout = new Option<int>("--timeout-ms")
        {
            Description = ApiHelp.For<ToolInvoke>(nameof(ToolInvoke.TimeoutMs)),
            DefaultValueFactory = _ => 30_000,
        };
        var folder = ResultFiles.CreateOutOption();
        var command = new Command("invoke", "Call a tool and pay its price, if any.") { tool, parameters, session, budget, maxPrice, key, timeout, folder };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallInSessionAsync(
                    parsed.GetValue(session),
                    parsed.GetValue(budget)!,
                    id =>
                        client.CallAsync(
                            "tool.invoke",
                            new JsonObject
                            {
                                ["toolId"] = parsed.GetValue(tool),
                                ["params"] = parsed.GetValue(parameters)!.DeepClone(),
                                ["maxPrice"] = parsed.GetValue(maxPrice),
                                ["idempotencyKey"] = parsed.GetValue(key),
                                ["timeoutMs"] = parsed.GetValue(timeout),
                                ["folder"] = LocalToolsOption.WorkingFolder,
                                ["sessionId"] = id,
                            },
                            ct
                        ),
                    ct,
                    parsed.GetValue(key)
                ),
            (parsed, result) =>
            {
                if (result!["content"]!.GetValue<string>() is { Length: > 0 } content)
                {
                    Print.Lines(content);
                }

                ResultFiles.SaveBlocks(result["blocks"], parsed.GetValue(folder));
                if (result["leftOut"] is { } leftOut)
                {
                    Console.Error.WriteLine(Print.EscapeLine(leftOut.GetValue<string>()));
                }

                if (result["error"] is { } error)
                {
                    Console.Error.WriteLine(CliErrorTranslator.FormatError(parsed, error.GetValue<string>()));
                }

                Console.Error.WriteLine($"{(IsOk(result) ? "ok" : "failed")} in {result["durationMs"]} ms, cost {result["cost"]}");
            },
            result => IsOk(result) ? 0 : 1
        );
    }

    private static Command Session()
    {
        var command = new Command("session", "Manage sessions and their budgets. A session limits the total cost of its calls and records them in a trace.");
        var budget = new Argument<string>("BUDGET") { Description = "The maximum amount that the session may spend, such as 5 or 0.25." };
        budget.Validators.Add(r => ValidateAmount(r, r.GetValueOrDefault<string>()));
        var currency = new Option<string>("--currency") { Description = "The budget's currency.", DefaultValueFactory = _ => "USDC" };
        currency.Validators.Add(r =>
        {
            if (!Currency.TryParse(r.GetValueOrDefault<string>(), out _))
            {
                r.AddError("--currency: invalid currency code. Use 2 to 12 uppercase letters or digits, such as USDC.");
            }
        });
        var agent = new Option<string?>("--agent") { Description = "The ID of the agent that owns the session (default: none)." };
        command.Subcommands.Add(
            new Command("begin", "Begin a session with a budget.") { budget, currency, agent }.WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync(
                        "state.begin",
                        new JsonObject
                        {
                            ["agentId"] = parsed.GetValue(agent),
                            ["budget"] = new JsonObject { ["max"] = parsed.GetValue(budget), ["currency"] = parsed.GetValue(currency) },
                        },
                        ct
                    ),
                Print.Fields
            )
        );
        var id = new Argument<string>("ID") { Description = "The session ID." };
        command.Subcommands.Add(
            new Command("get", "Show a session and its trace.") { id }.WithApiCall(
                (parsed, client, ct) => client.CallAsync("state.get", new JsonObject { ["sessionId"] = parsed.GetValue(id) }, ct),
                PrintSession
            )
        );
        command.Subcommands.Add(
            new Command("end", "End a session.") { id }.WithApiCall(
                (parsed, client, ct) => client.CallAsync("state.end", new JsonObject { ["sessionId"] = parsed.GetValue(id) }, ct),
                PrintSession
            )
        );
        return command;
    }

    private static void PrintSession(JsonNode? session)
    {
        var trace = session!["trace"];
        session.AsObject().Remove("trace");
        Print.Fields(session);
        Print.Table(trace, ["index", "kind", "name", "durationMs", "cost", "ok", "error"]);
    }

    private static bool IsOk(JsonNode? result) => result!["ok"]!.GetValue<bool>();

    /// <summary>Adds a parse error if the string is not a valid amount.</summary>
    internal static void ValidateAmount(SymbolResult result, string? text)
    {
        // Amounts have the same syntax in every currency, so any currency works for validation.
        if (!Amount.TryParse(text, Currency.Usdc, out _, out var error))
        {
            result.AddError(error);
        }
    }

    /// <summary>Creates an option that accepts a number from 0 to 1.</summary>
    private static Option<double?> CreateFractionOption(string name, string description) =>
        new(name)
        {
            Description = description,
            CustomParser = argument =>
            {
                // Always use a decimal point, as in JSON, regardless of the shell's locale.
                if (double.TryParse(argument.Tokens[0].Value, NumberStyles.Float, CultureInfo.InvariantCulture, out var fraction) && fraction is >= 0 and <= 1)
                {
                    return fraction;
                }

                argument.AddError($"{name}: invalid value '{argument.Tokens[0].Value}'. Specify a number from 0 to 1.");
                return null;
            },
        };

    private static JsonObject? ParseObject(ArgumentResult argument)
    {
        try
        {
            if (StrictJson.ParseNode(argument.Tokens[0].Value) is JsonObject parameters)
            {
                return parameters;
            }
        }
        catch (JsonException)
        {
            // Reported below. The parser's error position is not useful, because the usual cause is shell quoting.
        }

        argument.AddError("The tool's parameters must be a JSON object, such as '{\"query\":\"channels\"}'.");
        return null;
    }
}
