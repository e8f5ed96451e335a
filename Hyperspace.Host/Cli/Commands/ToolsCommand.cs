using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The commands for tool providers: <c>hyperspace tools</c> and <c>hyperspace income</c>.</summary>
internal static class ToolsCommand
{
    private static readonly string[] Columns = ["name", "price", "currency", "audience", "capabilities", "description"];

    public static IEnumerable<Command> All() => [Tools(), Income()];

    private static Command Tools()
    {
        var tools = new Command("tools", "List and manage the tools that this peer offers.")
        {
            List(),
            Add(),
            Price(),
            Remove(),
            Calls(),
            ToolsImportCommand.Create(),
            ToolsLoginCommand.Create(),
        };
        return tools.WithApiCall(ListToolsAsync, PrintList);
    }

    private static Command List() => new Command("list", "List the tools that this peer offers.").WithApiCall(ListToolsAsync, PrintList);

    private static Command Add()
    {
        var name = new Argument<string>("NAME") { Description = ApiHelp.For<ToolRegister>(nameof(ToolRegister.Name)) };
        var description = new Argument<string>("DESCRIPTION") { Description = ApiHelp.For<ToolRegister>(nameof(ToolRegister.Description)) };
        var url = new Option<string?>("--url")
        {
            Description =
                "The URL of the HTTP server that implements the tool. Parameters are posted to this URL (see docs/tools.md). "
                + "Required unless --builtin is specified.",
        };
        var header = CreateKeyValueOption("--header", ':', "A header to send with each request, such as 'Authorization: Bearer …'. Can be repeated.");
        var builtin = new Option<string?>("--builtin") { Description = ApiHelp.For<ToolProvider>(nameof(ToolProvider.Tool)) };
        var folder = new Option<DirectoryInfo?>("--folder")
        {
            Description = "The folder whose files callers may read through the built-in tool. Applies only with --builtin (default: none).",
        };
        var schema = new Option<FileInfo?>("--schema") { Description = "A file with the JSON Schema of the tool's parameters (default: accept any object)." };
        var tokens = new Option<int>("--per-tokens") { Description = ApiHelp.For<ToolRegister>(nameof(ToolRegister.PerTokens)) };
        var (price, tags, audience, yes) = (CreatePriceOption(), CreateCapabilityOption(), OfferOptions.CreateAudience(), OfferOptions.CreateYes());
        var command = new Command("add", "Offer a tool that is backed by your HTTP server or by a built-in tool.")
        {
            name,
            description,
            url,
            header,
            builtin,
            folder,
            schema,
            tokens,
            price,
            tags,
            audience,
            yes,
        };
        return command.WithApiCall(
            async (parsed, client, ct) =>
            {
                var (server, builtinName) = (parsed.GetValue(url), parsed.GetValue(builtin));
                if (server is null == builtinName is null)
                {
                    throw CommandException.Usage(
                        "Specify exactly one of --url (the HTTP server that implements the tool) or --builtin (the name of a built-in tool)."
                    );
                }

                var request = new JsonObject
                {
                    ["name"] = parsed.GetValue(name),
                    ["description"] = parsed.GetValue(description),
                    ["inputSchema"] = parsed.GetValue(schema) is { } file ? ReadSchema(file) : [],
                    ["capabilities"] = ToJsonArray(parsed.GetValue(tags)!),
                    ["audience"] = parsed.GetValue(audience),
                    ["price"] = parsed.GetValue(price) is { } amount ? ParseAmount(amount) : null,
                    ["perTokens"] = parsed.GetValue(tokens),
                    ["provider"] = new JsonObject
                    {
                        ["type"] = server is null ? "builtin" : "http",
                        ["url"] = server,
                        ["headers"] = ParseKeyValues(parsed.GetValue(header)!, ':'),
                        ["tool"] = builtinName,
                        ["folder"] = parsed.GetValue(folder)?.FullName,
                    },
                };
                return await client.CallAsync("tool.register", await OfferOptions.ConfirmAsync(parsed.GetValue(yes), request, ct), ct);
            },
            (parsed, result) => PrintOffered(result!, [$"{result!["toolId"]}"], parsed.GetValue(price))
        );
    }

    internal static void PrintOffered(JsonNode result, List<string> toolIds, string? price)
    {
        var terms = ParseAmount(price ?? "0").GetValue<decimal>() == 0 ? "free of charge" : $"for {price} USDC";
        toolIds.ForEach(id => Console.Out.WriteLine($"Offered as {id} {terms} (audience: {result["audience"]})."));
        Print.Lines($"{result["access"]}");
    }

    private static Command Price()
    {
        var (name, price) = (
            CreateNameArgument(),
            new Argument<string>("PRICE")
            {
                Description = "The new price. The unit stays the same: per call or per a fixed number of tokens. Use 0 to make the tool free.",
            }
        );
        price.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        return new Command("price", "Change a tool's price.") { name, price }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync("tool.price", new JsonObject { ["name"] = parsed.GetValue(name), ["price"] = ParseAmount(parsed.GetValue(price)) }, ct),
            (parsed, result) =>
                Console.Out.WriteLine(
                    $"{result!["toolId"]} now costs {parsed.GetValue(price)}. Callers are never charged more than the price that they approved."
                )
        );
    }

    private static Command Remove()
    {
        var name = CreateNameArgument();
        return new Command("remove", "Stop offering a tool.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("tool.unregister", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            result => Console.Out.WriteLine($"Removed {result!["toolId"]}.")
        );
    }

    private static Command Calls()
    {
        var tool = new Option<string?>("--tool") { Description = "Only show the calls of one tool, worker (task.TYPE) or model (model:NAME)." };
        var caller = new Option<string?>("--caller") { Description = "Only show the calls of one peer ID or payer." };
        var limit = new Option<int>("--limit") { Description = ApiHelp.For<ToolCalls>(nameof(ToolCalls.Limit)), DefaultValueFactory = _ => 20 };
        var offset = new Option<int>("--offset") { Description = ApiHelp.For<ToolCalls>(nameof(ToolCalls.Offset)) };
        return new Command("calls", "List the calls that this peer served, with their callers and arguments.") { tool, caller, limit, offset }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "tool.calls",
                    new JsonObject
                    {
                        ["tool"] = parsed.GetValue(tool),
                        ["caller"] = parsed.GetValue(caller),
                        ["limit"] = parsed.GetValue(limit),
                        ["offset"] = parsed.GetValue(offset),
                    },
                    ct
                ),
            calls => Print.Lines(string.Join('\n', calls!.AsArray().Select(call => FormatCall(call!)).DefaultIfEmpty("No matching calls were served.")))
        );
    }

    private static string FormatCall(JsonNode call) =>
        $"{call["at"]}  {call["tool"]} for {PeerNames.Replace($"{call["caller"]}")} ({call["trust"]}), {call["earned"]} {call["currency"]}, "
        + $"{call["inputTokens"]} tokens in, {call["outputTokens"]} out: {Print.EscapeLine($"{call["error"] ?? "ok"}")}\n"
        + $"    {Print.EscapeLine($"{call["arguments"]}")}";

    private static Command Income()
    {
        var by = new Option<string>("--by") { Description = "Group the income by tool, buyer or day.", DefaultValueFactory = _ => "tool" };
        by.AcceptOnlyFromAmong("tool", "buyer", "day");
        var since = new Option<DateOnly?>("--since")
        {
            Description = "Only include income earned on or after this UTC date, such as 2026-12-31 (default: all time).",
            CustomParser = ParseDate,
        };
        var limit = new Option<int>("--limit")
        {
            Description = "The maximum number of rows. Shows the rows with the largest amounts, or the newest days with --by day.",
            DefaultValueFactory = _ => 100,
        };
        return new Command("income", "Show your earnings, and how much of them you have received.") { by, since, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger.income",
                    new JsonObject
                    {
                        ["by"] = parsed.GetValue(by),
                        ["since"] = parsed.GetValue(since)?.ToDateTime(TimeOnly.MinValue, DateTimeKind.Utc),
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            result => Print.Table(result, ["name", "paid", "claimable", "owed", "currency", "calls"])
        );
    }

    /// <summary>Parses an option's value as a date.</summary>
    internal static DateOnly? ParseDate(ArgumentResult argument)
    {
        if (DateOnly.TryParse(argument.Tokens[0].Value, CultureInfo.InvariantCulture, out var day))
        {
            return day;
        }

        argument.AddError($"Invalid date '{argument.Tokens[0].Value}'. Specify a date such as 2026-12-31.");
        return null;
    }

    private static Task<JsonNode?> ListToolsAsync(ParseResult parsed, ApiClient client, CancellationToken cancellationToken) =>
        client.CallAsync("tool.list", null, cancellationToken);

    private static void PrintList(JsonNode? result) => Print.Table(result, Columns);

    private static Argument<string> CreateNameArgument() => new("NAME") { Description = ApiHelp.For<ToolUnregister>(nameof(ToolUnregister.Name)) };

    internal static Option<string> CreatePriceOption()
    {
        var price = new Option<string>("--price") { Description = "The price per call, in USDC. Without this option, a new tool is free." };
        price.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        return price;
    }

    internal static Option<string[]> CreateCapabilityOption() =>
        new("--capability") { Description = "A lowercase search tag. Can be repeated.", DefaultValueFactory = _ => [] };

    internal static Option<string[]> CreateKeyValueOption(string name, char separator, string description)
    {
        var option = new Option<string[]>(name) { Description = description, DefaultValueFactory = _ => [] };
        option.Validators.Add(r =>
        {
            // Do not echo the value, because it may contain a secret.
            if (r.GetValueOrDefault<string[]>()!.Any(text => text.IndexOf(separator, StringComparison.Ordinal) < 1))
            {
                r.AddError($"{name}: invalid value. Use the format NAME{separator}VALUE.");
            }
        });
        return option;
    }

    internal static JsonNode ParseAmount(string? text) => decimal.Parse(text!, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture);

    internal static JsonArray ToJsonArray(IEnumerable<string> values) => [.. values.Select(text => (JsonNode?)text)];

    internal static JsonObject? ParseKeyValues(IReadOnlyCollection<string> values, char separator) =>
        values.Count == 0
            ? null
            : new JsonObject(
                values.Select(text =>
                    KeyValuePair.Create(
                        text[..text.IndexOf(separator, StringComparison.Ordinal)].Trim(),
                        (JsonNode?)text[(text.IndexOf(separator, StringComparison.Ordinal) + 1)..].Trim()
                    )
                )
            );

    private static JsonObject ReadSchema(FileInfo file)
    {
        try
        {
            return StrictJson.ParseNode(File.ReadAllText(file.FullName)) as JsonObject
                ?? throw CommandException.Usage($"Invalid JSON Schema in {file}: expected a JSON object.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw CommandException.Usage($"Cannot read the schema {file}: {e.Message}");
        }
    }
}
