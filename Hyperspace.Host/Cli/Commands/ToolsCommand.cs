using System.CommandLine;
using System.CommandLine.Parsing;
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

/// <summary>The verbs of who sells tools: <c>hyperspace tools</c> and <c>hyperspace income</c>.</summary>
internal static class ToolsCommand
{
    private static readonly string[] Columns = ["name", "price", "currency", "capabilities", "description"];

    public static IEnumerable<Command> All() => [Tools(), Income()];

    private static Command Tools()
    {
        var tools = new Command("tools", "List the tools that this peer offers, and change them.") { List(), Add(), Price(), Remove(), Import() };
        return tools.Asks(AskForList, PrintList);
    }

    private static Command List() => new Command("list", "List the tools that this peer offers.").Asks(AskForList, PrintList);

    private static Command Add()
    {
        var name = new Argument<string>("NAME") { Description = ApiRecord.HelpOf<ToolRegister>(nameof(ToolRegister.Name)) };
        var description = new Argument<string>("DESCRIPTION") { Description = ApiRecord.HelpOf<ToolRegister>(nameof(ToolRegister.Description)) };
        var url = new Option<string?>("--url") { Description = "The HTTP server that carries it out; parameters are posted there (docs/tools.md)." };
        var header = KeyValues("--header", ':', "A header of each request, as 'Authorization: Bearer …'; may be repeated.");
        var builtin = new Option<string?>("--builtin") { Description = ApiRecord.HelpOf<ToolProvider>(nameof(ToolProvider.Tool)) };
        var folder = new Option<DirectoryInfo?>("--folder") { Description = "Of a builtin tool: the folder whose files others may read." };
        var schema = new Option<FileInfo?>("--schema") { Description = "A file with the JSON Schema of its parameters; without it any object is taken." };
        var tokens = new Option<int>("--per-tokens") { Description = ApiRecord.HelpOf<ToolRegister>(nameof(ToolRegister.PerTokens)) };
        var (price, tags) = (PriceOption(), Tags());
        var command = new Command("add", "Offer a tool: an HTTP server of your own, or a builtin one.")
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
        };
        return command.Asks(
            async (parsed, client, ct) =>
            {
                var (server, inside) = (parsed.GetValue(url), parsed.GetValue(builtin));
                if (server is null == inside is null)
                {
                    throw CommandException.Usage(
                        "Give either --url, the server that carries the tool out, or --builtin with the name of a tool that comes with the peer."
                    );
                }

                return await client.CallAsync(
                    "tool.register",
                    new JsonObject
                    {
                        ["name"] = parsed.GetValue(name),
                        ["description"] = parsed.GetValue(description),
                        ["inputSchema"] = parsed.GetValue(schema) is { } file ? SchemaOf(file) : [],
                        ["capabilities"] = Texts(parsed.GetValue(tags)!),
                        ["price"] = parsed.GetValue(price) is { } amount ? Amount(amount) : null,
                        ["perTokens"] = parsed.GetValue(tokens),
                        ["provider"] = new JsonObject
                        {
                            ["type"] = server is null ? "builtin" : "http",
                            ["url"] = server,
                            ["headers"] = Pairs(parsed.GetValue(header)!, ':'),
                            ["tool"] = inside,
                            ["folder"] = parsed.GetValue(folder)?.FullName,
                        },
                    },
                    ct
                );
            },
            (parsed, result) => PrintOffered(result!["toolId"], parsed.GetValue(price))
        );
    }

    private static void PrintOffered(JsonNode? toolId, string? price) =>
        Console.Out.WriteLine($"Offered as {toolId} {(Amount(price ?? "0").GetValue<decimal>() == 0 ? "free of charge" : $"for {price} USDC")}.");

    private static Command Price()
    {
        var (name, price) = (Named(), new Argument<string>("PRICE") { Description = "Per call, or per so many tokens as before; 0: it is free." });
        price.Validators.Add(r => ClientCommands.MustBeAmount(r, r.GetValueOrDefault<string>()));
        return new Command("price", "Change what a tool costs.") { name, price }.Asks(
            (parsed, client, ct) =>
                client.CallAsync("tool.price", new JsonObject { ["name"] = parsed.GetValue(name), ["price"] = Amount(parsed.GetValue(price)) }, ct),
            (parsed, result) => Console.Out.WriteLine($"{result!["toolId"]} costs {parsed.GetValue(price)} now; nobody pays more than was agreed before.")
        );
    }

    private static Command Remove()
    {
        var name = Named();
        return new Command("remove", "Withdraw a tool.") { name }.Asks(
            (parsed, client, ct) => client.CallAsync("tool.unregister", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            result => Console.Out.WriteLine($"{result!["toolId"]} is withdrawn.")
        );
    }

    private static Command Import()
    {
        var server = new Argument<string[]>("SERVER")
        {
            Description = "The MCP server: its URL, or behind -- the command that starts it, as -- npx -y @modelcontextprotocol/server-everything.",
            Arity = ArgumentArity.OneOrMore,
        };
        var tool = new Option<string[]>("--tool")
        {
            Description =
                "A tool that others may run, by its name there; may be repeated. '*': all, also those that write or delete. Without it they are listed.",
            DefaultValueFactory = _ => [],
        };
        var environment = KeyValues("--env", '=', "A variable of the command's environment, as TOKEN=…; may be repeated.");
        var header = KeyValues("--header", ':', "A header of each request to a URL, as 'Authorization: Bearer …'; may be repeated.");
        var stateless = new Option<bool>("--stateless")
        {
            Description = "The command keeps nothing between calls, so processes that stand by for this peer may run it, too.",
        };
        var (price, tags) = (PriceOption(), Tags());
        return new Command("import", "Offer tools of an MCP server; again with other ones, it offers those instead.")
        {
            server,
            tool,
            environment,
            header,
            stateless,
            price,
            tags,
        }.Asks(
            (parsed, client, ct) =>
            {
                var given = parsed.GetValue(server)!;
                var isUrl =
                    given[0].StartsWith("http://", StringComparison.OrdinalIgnoreCase) || given[0].StartsWith("https://", StringComparison.OrdinalIgnoreCase);
                return client.CallAsync(
                    "bridge.registerMCPServer",
                    new JsonObject
                    {
                        ["url"] = isUrl ? given[0] : $"stdio://{given[0]}",
                        ["args"] = Texts(given[1..]),
                        ["env"] = Pairs(parsed.GetValue(environment)!, '='),
                        ["headers"] = Pairs(parsed.GetValue(header)!, ':'),
                        ["tools"] = Texts(parsed.GetValue(tool)!),
                        ["stateless"] = parsed.GetValue(stateless),
                        ["price"] = parsed.GetValue(price) is { } amount ? Amount(amount) : null,
                        ["capabilities"] = Texts(parsed.GetValue(tags)!),
                    },
                    ct
                );
            },
            (parsed, result) => PrintImported(result, parsed.GetValue(price)),
            waiting: "The MCP server is starting; npx and uvx download it the first time"
        );
    }

    private static void PrintImported(JsonNode? result, string? price)
    {
        if (result!["available"] is JsonArray available)
        {
            Console.Out.WriteLine("Nothing is offered yet. Name with --tool what others may run:");
            available.ToList().ForEach(name => Console.Out.WriteLine($"  {Print.OnOneLine(name!.GetValue<string>())}"));
        }

        foreach (var id in result["toolIds"]!.AsArray())
        {
            PrintOffered(id, price);
        }

        foreach (var withdrawn in result["withdrawn"]!.AsArray())
        {
            Console.Out.WriteLine($"{withdrawn} is withdrawn; to keep it, import again and name it with --tool, too.");
        }

        foreach (var skipped in result["skipped"]!.AsArray())
        {
            Console.Error.WriteLine(Print.OnOneLine(skipped!.GetValue<string>()));
        }
    }

    private static Command Income()
    {
        var by = new Option<string>("--by") { Description = "tool, buyer or day.", DefaultValueFactory = _ => "tool" };
        by.AcceptOnlyFromAmong("tool", "buyer", "day");
        var since = new Option<DateOnly?>("--since") { Description = "Only from this day on, as 2026-12-31; days are those of UTC.", CustomParser = DayOf };
        var limit = new Option<int>("--limit") { Description = "Most lines: the largest sums, or the newest days.", DefaultValueFactory = _ => 100 };
        return new Command("income", "What this peer has earned, less what it gave back.") { by, since, limit }.Asks(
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
            result => Print.Table(result, ["name", "amount", "currency", "calls"])
        );
    }

    private static DateOnly? DayOf(ArgumentResult given)
    {
        if (DateOnly.TryParse(given.Tokens[0].Value, CultureInfo.InvariantCulture, out var day))
        {
            return day;
        }

        given.AddError($"'{given.Tokens[0].Value}' is no day; give one as 2026-12-31.");
        return null;
    }

    private static Task<JsonNode?> AskForList(ParseResult parsed, ApiClient client, CancellationToken cancellationToken) =>
        client.CallAsync("tool.list", null, cancellationToken);

    private static void PrintList(JsonNode? result) => Print.Table(result, Columns);

    private static Argument<string> Named() => new("NAME") { Description = ApiRecord.HelpOf<ToolUnregister>(nameof(ToolUnregister.Name)) };

    private static Option<string> PriceOption()
    {
        var price = new Option<string>("--price") { Description = "What a call costs, in USDC; a new tool is free unless given." };
        price.Validators.Add(r => ClientCommands.MustBeAmount(r, r.GetValueOrDefault<string>()));
        return price;
    }

    private static Option<string[]> Tags() =>
        new("--capability") { Description = "A lower-case tag that it is found by; may be repeated.", DefaultValueFactory = _ => [] };

    private static Option<string[]> KeyValues(string name, char separator, string description)
    {
        var option = new Option<string[]>(name) { Description = description, DefaultValueFactory = _ => [] };
        option.Validators.Add(r =>
        {
            // It may hold a secret, so it is not repeated.
            if (r.GetValueOrDefault<string[]>()!.Any(text => text.IndexOf(separator, StringComparison.Ordinal) < 1))
            {
                r.AddError($"{name}: write NAME{separator}VALUE.");
            }
        });
        return option;
    }

    private static JsonNode Amount(string? text) => decimal.Parse(text!, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture);

    private static JsonArray Texts(IEnumerable<string> texts) => [.. texts.Select(text => (JsonNode?)text)];

    private static JsonObject? Pairs(IReadOnlyCollection<string> texts, char separator) =>
        texts.Count == 0
            ? null
            : new JsonObject(
                texts.Select(text =>
                    KeyValuePair.Create(
                        text[..text.IndexOf(separator, StringComparison.Ordinal)].Trim(),
                        (JsonNode?)text[(text.IndexOf(separator, StringComparison.Ordinal) + 1)..].Trim()
                    )
                )
            );

    private static JsonObject SchemaOf(FileInfo file)
    {
        try
        {
            return StrictJson.ParseNode(File.ReadAllText(file.FullName)) as JsonObject
                ?? throw CommandException.Usage($"{file} has no JSON Schema: it is no object.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw CommandException.Usage($"The schema {file} can't be read: {e.Message}");
        }
    }
}
