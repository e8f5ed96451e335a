using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The verbs that talk to a running peer.</summary>
internal static class ClientCommands
{
    public static IEnumerable<Command> All() =>
        [
            StatusCommand.Create(),
            Peers(),
            .. ToolsCommand.All(),
            Discover(),
            Invoke(),
            FetchCommand.Create(),
            Session(),
            ChannelCommands.Channel(),
            PlaybookCommand.Create(),
            ImportCommand.Create(),
            .. LearningCommands.All(),
            MatrixCommand.Create(),
            MemoryCommand.Create(),
            TaskCommand.Create(),
            .. RatingCommands.All(),
        ];

    private static Command Peers() =>
        new Command("peers", "List connected peers.").Asks(
            (_, client, ct) => client.CallAsync("node.peers", null, ct),
            result => Print.Table(result, ["peerId", "latencyMs", "agentVersion", "addresses"])
        );

    private static Command Discover()
    {
        var query = new Argument<string?>("QUERY")
        {
            Description = ApiRecord.HelpOf<ToolDiscover>(nameof(ToolDiscover.Query)),
            Arity = ArgumentArity.ZeroOrOne,
        };
        var capability = new Option<string[]>("--capability")
        {
            Description = "A tag, of which a tool needs one; may be repeated.",
            DefaultValueFactory = _ => [],
        };
        var limit = new Option<int>("--limit") { Description = ApiRecord.HelpOf<ToolDiscover>(nameof(ToolDiscover.Limit)), DefaultValueFactory = _ => 10 };
        var minScore = Share("--min-score", ApiRecord.HelpOf<ToolDiscover>(nameof(ToolDiscover.MinScore)));
        var minReputation = Share("--min-reputation", ApiRecord.HelpOf<ToolDiscover>(nameof(ToolDiscover.MinReputation)));
        var maxPrice = new Option<string?>("--max-price") { Description = "Most that a call may cost, in USDC." };
        maxPrice.Validators.Add(r => MustBeAmount(r, r.GetValueOrDefault<string>()));
        var command = new Command("discover", "Find tools: local registry, then DHT, then gossip.")
        {
            query,
            capability,
            limit,
            minScore,
            minReputation,
            maxPrice,
        };
        string? reason = null;
        return command.Asks(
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
                    await Console.Error.WriteLineAsync(Print.OnOneLine(reason));
                }

                return found["tools"]!.DeepClone();
            },
            result =>
            {
                if (reason is null)
                {
                    Print.Table(result, ["id", "price", "currency", "tier", "score", "description"]);
                }
                else
                {
                    Console.Out.WriteLine(Print.OnOneLine(reason));
                }
            }
        );
    }

    private static Command Invoke()
    {
        var tool = new Argument<string>("TOOL") { Description = "The tool's id, as discover gives it." };
        var parameters = new Argument<JsonObject>("JSON") { Description = "The tool's parameters, a JSON object.", CustomParser = ParseObject };
        var session = new Option<string?>("--session") { Description = "The session that pays; without it one is begun and ended around the call." };
        var budget = new Option<string>("--budget") { Description = "Budget of that session, in USDC.", DefaultValueFactory = _ => "0.1" };
        budget.Validators.Add(r => MustBeAmount(r, r.GetValueOrDefault<string>()));
        var maxPrice = new Option<string?>("--max-price")
        {
            Description = "The most that the call may cost; without it no more than discover last showed, or the last call paid.",
        };
        maxPrice.Validators.Add(r => MustBeAmount(r, r.GetValueOrDefault<string>()));
        var key = new Option<string?>("--idempotency-key") { Description = ApiRecord.HelpOf<ToolInvoke>(nameof(ToolInvoke.IdempotencyKey)) };
        var timeout = new Option<int>("--timeout-ms")
        {
            Description = ApiRecord.HelpOf<ToolInvoke>(nameof(ToolInvoke.TimeoutMs)),
            DefaultValueFactory = _ => 30_000,
        };
        var folder = ResultFiles.OutOption();
        var command = new Command("invoke", "Run a tool, paying for it when it has a price.")
        {
            tool,
            parameters,
            session,
            budget,
            maxPrice,
            key,
            timeout,
            folder,
        };
        return command.Asks(
            (parsed, client, ct) =>
                client.InSessionAsync(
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
                    Console.Error.WriteLine(Print.OnOneLine(leftOut.GetValue<string>()));
                }

                if (result["error"] is { } error)
                {
                    Console.Error.WriteLine(Print.OnOneLine(error.GetValue<string>()));
                }

                Console.Error.WriteLine($"{(IsOk(result) ? "ok" : "failed")} in {result["durationMs"]} ms for {result["cost"]}");
            },
            result => IsOk(result) ? 0 : 1
        );
    }

    private static Command Session()
    {
        var command = new Command("session", "Begin, look at and end sessions.");
        var budget = new Argument<string>("BUDGET") { Description = "What it may spend, as 5 or 0.25." };
        budget.Validators.Add(r => MustBeAmount(r, r.GetValueOrDefault<string>()));
        var currency = new Option<string>("--currency") { Description = "The budget's currency; USDC unless given.", DefaultValueFactory = _ => "USDC" };
        currency.Validators.Add(r =>
        {
            if (!Currency.TryParse(r.GetValueOrDefault<string>(), out _))
            {
                r.AddError("--currency: a currency code has 2 to 12 capital letters or digits, as USDC.");
            }
        });
        var agent = new Option<string?>("--agent") { Description = "Whose session it is." };
        command.Subcommands.Add(
            new Command("begin", "Begin a session with a budget.") { budget, currency, agent }.Asks(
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
        var id = new Argument<string>("ID") { Description = "The session's id." };
        command.Subcommands.Add(
            new Command("get", "Show a session and its trace.") { id }.Asks(
                (parsed, client, ct) => client.CallAsync("state.get", new JsonObject { ["sessionId"] = parsed.GetValue(id) }, ct),
                PrintSession
            )
        );
        command.Subcommands.Add(
            new Command("end", "End a session.") { id }.Asks(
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

    /// <summary>Adds an error unless the text is an amount.</summary>
    internal static void MustBeAmount(SymbolResult result, string? text)
    {
        // What is wrong with an amount is the same in every currency.
        if (!Amount.TryParse(text, Currency.Usdc, out _, out var error))
        {
            result.AddError(error);
        }
    }

    /// <summary>An option with a number from 0 to 1.</summary>
    private static Option<double?> Share(string name, string description) =>
        new(name)
        {
            Description = description,
            CustomParser = argument =>
            {
                // The point of JSON, whatever the shell's language writes.
                if (double.TryParse(argument.Tokens[0].Value, NumberStyles.Float, CultureInfo.InvariantCulture, out var share) && share is >= 0 and <= 1)
                {
                    return share;
                }

                argument.AddError($"{name}: '{argument.Tokens[0].Value}' is no number from 0 to 1.");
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
            // Told below: where its reader stumbled says little about what the shell made of the quotes.
        }

        argument.AddError("The tool's parameters must be a JSON object, as '{\"query\":\"channels\"}'.");
        return null;
    }
}
