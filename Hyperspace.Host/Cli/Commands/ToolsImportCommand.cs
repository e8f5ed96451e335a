using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Import;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace tools import</c> command, which offers the tools of one MCP server or of all servers in a client's configuration.</summary>
internal sealed class ToolsImportCommand
{
    private const string Method = "bridge.registerMCPServer";

    private readonly Argument<string[]> _server = new("SERVER")
    {
        Description =
            "The MCP server's URL, or the command that starts the server in the current directory. "
            + "Put -- before a command, as in: -- npx -y @modelcontextprotocol/server-everything. With --from, the names of the servers to import.",
        Arity = ArgumentArity.ZeroOrMore,
    };
    private readonly Option<string?> _from = new("--from")
    {
        Description =
            "Import the servers of an MCP client (claude, cursor, vscode, codex, gemini, opencode, windsurf) or of a configuration file. "
            + "All enabled tools are imported. They are private unless you pass --audience.",
        HelpName = "CLIENT|FILE",
    };
    private readonly Option<string[]> _tool = new("--tool")
    {
        Description =
            "The name of one of the MCP server's tools to offer to other peers. Can be repeated. "
            + "'*' offers all tools, including tools that write or delete data. Omit this option to list the available tools.",
        DefaultValueFactory = _ => [],
    };
    private readonly Option<string?> _name = new("--name")
    {
        Description = "The server's name, which prefixes its tools. An import replaces the server with the same name.",
    };
    private readonly Option<string[]> _environment = ToolsCommand.CreateKeyValueOption(
        "--env",
        '=',
        "An environment variable for the server command, such as TOKEN=…. Can be repeated."
    );
    private readonly Option<string[]> _header = ToolsCommand.CreateKeyValueOption(
        "--header",
        ':',
        "A header to send with each request to the server's URL, such as 'Authorization: Bearer …'. Can be repeated."
    );
    private readonly Option<string[]> _input = ToolsCommand.CreateKeyValueOption(
        "--input",
        '=',
        "The value of an ${input:ID} variable in the configuration, as ID=VALUE. Can be repeated."
    );
    private readonly Option<bool> _stateless = new("--stateless")
    {
        Description = "Declare that the MCP server keeps no state between calls. All buyers then share one instance instead of each getting their own.",
    };
    private readonly Option<FileSystemInfo[]> _allowRead = CreateGrantOption(
        "--allow-read",
        "Let the server command read a file or folder in its sandbox. Can be repeated."
    );
    private readonly Option<FileSystemInfo[]> _allowWrite = CreateGrantOption(
        "--allow-write",
        "Let the server command read and write a file or folder in its sandbox. Can be repeated."
    );
    private readonly Option<string[]> _allowHost = new("--allow-host")
    {
        Description = "Let a public server command reach a host on this machine or a private network, or '*' for all hosts. Can be repeated.",
        HelpName = "HOST[:PORT]",
        DefaultValueFactory = _ => [],
    };
    private readonly Option<bool> _noSandbox = new("--no-sandbox")
    {
        Description = "Run the server command without a sandbox. The server can then read all of your files, including the peer's keys.",
    };
    private readonly Option<string> _price = ToolsCommand.CreatePriceOption();
    private readonly Option<string[]> _tags = ToolsCommand.CreateCapabilityOption();
    private readonly Option<string?> _audience = OfferOptions.CreateAudience();
    private readonly Option<bool> _yes = OfferOptions.CreateYes();

    public static Command Create()
    {
        var import = new ToolsImportCommand();
        return new Command("import", "Offer tools from an MCP server. Importing the same server again replaces the tools that you selected before.")
        {
            import._server,
            import._from,
            import._tool,
            import._name,
            import._environment,
            import._header,
            import._input,
            import._stateless,
            import._allowRead,
            import._allowWrite,
            import._allowHost,
            import._noSandbox,
            import._price,
            import._tags,
            import._audience,
            import._yes,
        }.WithHandler(
            (parsed, ct) => parsed.GetValue(import._from) is { } source ? import.ImportAllAsync(parsed, source, ct) : import.ImportOneAsync(parsed, ct)
        );
    }

    private static Option<FileSystemInfo[]> CreateGrantOption(string name, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "PATH",
            DefaultValueFactory = _ => [],
        };

    private static async Task<JsonNode> RegisterAsync(ApiClient client, JsonObject registration, CancellationToken cancellationToken)
    {
        try
        {
            return await CallAsync();
        }
        catch (CommandException e) when (e.Code == ErrorCodes.LoginRequired && !Console.IsInputRedirected && !Console.IsErrorRedirected)
        {
            await ToolsLoginCommand.LogInAsync(
                client,
                $"{registration["url"]}",
                new(),
                link => ToolsLoginCommand.ShowLink(link, open: true),
                cancellationToken
            );
            return await CallAsync();
        }

        async Task<JsonNode> CallAsync()
        {
            using var progress = ProgressIndicator.Start(
                $"Starting {Print.EscapeLine($"{registration["name"] ?? "the MCP server"}")} (npx and uvx download it on first use)"
            );
            return (await client.CallAsync(Method, registration.DeepClone().AsObject(), cancellationToken))!;
        }
    }

    private static List<string> ToList(JsonNode? array) => [.. (array as JsonArray ?? []).Select(item => $"{item}")];

    private async Task<int> ImportOneAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        if (parsed.GetValue(_server) is not [var server, .. var arguments])
        {
            throw CommandException.Usage("Specify the server's URL, a command after --, or a client's configuration with --from.");
        }

        if (parsed.GetValue(_input) is [_, ..])
        {
            throw CommandException.Usage("--input requires --from.");
        }

        var isUrl = server.StartsWith("http://", StringComparison.OrdinalIgnoreCase) || server.StartsWith("https://", StringComparison.OrdinalIgnoreCase);
        var registration = new JsonObject
        {
            ["url"] = isUrl ? server : $"stdio://{server}",
            ["args"] = ToolsCommand.ToJsonArray(arguments),
            ["cwd"] = isUrl ? null : Environment.CurrentDirectory,
        };
        ApplyOptions(parsed, registration);
        using var client = ApiClient.ForDataDirectory(parsed.GetValue(CommonOptions.Data)!.FullName);
        await OfferOptions.ConfirmAsync(parsed.GetValue(_yes), registration, cancellationToken);
        var result = await RegisterAsync(client, registration, cancellationToken);
        if (parsed.GetValue(CommonOptions.Json))
        {
            await Console.Out.WriteLineAsync(result.ToJsonString(JsonText.Plain));
        }
        else
        {
            await PeerNames.PrintAsync(client, result, () => PrintImported(parsed, result), cancellationToken);
        }

        return 0;
    }

    private async Task<int> ImportAllAsync(ParseResult parsed, string source, CancellationToken cancellationToken)
    {
        using var client = ApiClient.ForDataDirectory(parsed.GetValue(CommonOptions.Data)!.FullName);
        var variables = new ClientVariables(
            Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify),
            Environment.CurrentDirectory,
            Environment.GetEnvironmentVariable,
            (ToolsCommand.ParseKeyValues(parsed.GetValue(_input)!, '=') ?? []).ToDictionary(input => input.Key, input => $"{input.Value}")
        );
        var (configured, note) = new ClientServerReader(variables, client.Address.Url).Read(source);
        var (isJson, outcomes) = (parsed.GetValue(CommonOptions.Json), new JsonArray());
        foreach (var server in Select(parsed, configured))
        {
            var outcome = await ImportAsync(parsed, client, server, cancellationToken);
            outcomes.Add(outcome);
            if (!isJson)
            {
                await PeerNames.PrintAsync(client, outcome, () => PrintOutcome(parsed, outcome), cancellationToken);
            }
        }

        var (imported, failed) = (outcomes.Count(o => o!["result"] is not null), outcomes.Count(o => o!["error"] is not null));
        await Console.Out.WriteLineAsync(
            isJson
                ? new JsonObject { ["servers"] = outcomes, ["note"] = note }.ToJsonString(JsonText.Plain)
                : $"Servers: {imported} imported, {failed} failed, {outcomes.Count - imported - failed} skipped. {note}".TrimEnd()
        );
        return failed == 0 ? 0 : 1;
    }

    private List<ConfiguredServer> Select(ParseResult parsed, IReadOnlyList<ConfiguredServer> configured)
    {
        var names = parsed.GetValue(_server) ?? [];
        if (names.Except(configured.Select(server => server.Name)).FirstOrDefault() is { } unknown)
        {
            throw CommandException.Usage($"The configuration has no server '{unknown}'. Servers: {string.Join(", ", configured.Select(s => s.Name))}.");
        }

        List<ConfiguredServer> selected = [.. configured.Where(server => names.Length == 0 || names.Contains(server.Name))];
        if (names.Length != 1 && parsed.GetValue(_audience) == PeerDirectoryExtensions.PublicName)
        {
            throw CommandException.Usage("Publish one server at a time. Add the server's name, as in: --from claude NAME --audience public.");
        }

        Option[] specific = [_tool, _name, _environment, _header, _allowRead, _allowWrite];
        return selected.Count > 1 && Array.Find(specific, option => parsed.GetResult(option) is { Implicit: false }) is { } given
            ? throw CommandException.Usage($"{given.Name} applies to one server. Add the server's name, as in: --from claude NAME {given.Name} ….")
            : selected;
    }

    private async Task<JsonObject> ImportAsync(ParseResult parsed, ApiClient client, ConfiguredServer server, CancellationToken cancellationToken)
    {
        var outcome = new JsonObject
        {
            ["name"] = server.Name,
            ["skipped"] = server.SkipReason,
            ["error"] = server.Error,
        };
        if (server.Registration is not { } registration)
        {
            return outcome;
        }

        if (parsed.GetValue(_noSandbox))
        {
            (registration["allowRead"], registration["allowWrite"]) = (null, null);
        }
        else if (Path.GetFileName($"{registration["url"]}") is "docker" or "podman" && SandboxStatus.UnavailableReason is null)
        {
            outcome["error"] = "Containers cannot be started from the sandbox. Import this server by its name, with --no-sandbox.";
            return outcome;
        }

        ApplyOptions(parsed, registration);
        registration["audience"] ??= PeerDirectoryExtensions.PrivateName;
        try
        {
            await OfferOptions.ConfirmAsync(parsed.GetValue(_yes), registration, cancellationToken);
            if (server.ExcludedTools.Count > 0 && parsed.GetValue(_tool) is [])
            {
                var tools = ToList(registration["tools"]);
                registration["tools"] = null;
                tools = tools is ["*"] ? ToList((await RegisterAsync(client, registration, cancellationToken))["available"]) : tools;
                registration["tools"] = ToolsCommand.ToJsonArray(tools.Except(server.ExcludedTools));
            }

            if (registration["tools"] is JsonArray { Count: 0 })
            {
                outcome["skipped"] = "All of its tools are disabled in the configuration.";
                return outcome;
            }

            outcome["result"] = await RegisterAsync(client, registration, cancellationToken);
            (outcome["allowRead"], outcome["allowWrite"]) = (registration["allowRead"]!.DeepClone(), registration["allowWrite"]!.DeepClone());
            outcome["unusedSettings"] = ToolsCommand.ToJsonArray(server.UnusedSettings);
        }
        catch (CommandException e)
        {
            outcome["error"] = CliErrorTranslator.Translate(parsed, e.Message);
        }

        return outcome;
    }

    // The command line takes precedence over a client's configuration.
    private void ApplyOptions(ParseResult parsed, JsonObject registration)
    {
        registration["name"] = parsed.GetValue(_name) ?? registration["name"]?.ToString();
        registration["tools"] = ToolsCommand.ToJsonArray(parsed.GetValue(_tool) is [_, ..] tools ? tools : ToList(registration["tools"]));
        registration["stateless"] = parsed.GetValue(_stateless);
        registration["allowHosts"] = ToolsCommand.ToJsonArray(parsed.GetValue(_allowHost)!);
        registration["noSandbox"] = parsed.GetValue(_noSandbox);
        registration["price"] = parsed.GetValue(_price) is { } amount ? ToolsCommand.ParseAmount(amount) : null;
        registration["capabilities"] = ToolsCommand.ToJsonArray(parsed.GetValue(_tags)!);
        registration["audience"] = parsed.GetValue(_audience);
        foreach (var (name, option) in new[] { ("allowRead", _allowRead), ("allowWrite", _allowWrite) })
        {
            registration[name] = ToolsCommand.ToJsonArray(ToList(registration[name]).Concat(parsed.GetValue(option)!.Select(path => path.FullName)));
        }

        foreach (var (name, option, separator) in new[] { ("env", _environment, '='), ("headers", _header, ':') })
        {
            foreach (var (key, value) in ToolsCommand.ParseKeyValues(parsed.GetValue(option)!, separator) ?? [])
            {
                (registration[name] ??= new JsonObject())[key] = $"{value}";
            }
        }
    }

    private void PrintOutcome(ParseResult parsed, JsonObject outcome)
    {
        var name = outcome["name"];
        if (outcome["result"] is not { } result)
        {
            var (writer, text) = outcome["error"] is { } error
                ? (Console.Error, $"Failed {name}: {error}")
                : (Console.Out, $"Skipped {name}: {outcome["skipped"]}");
            writer.WriteLine(Print.EscapeIndented(text));
            return;
        }

        PrintImported(parsed, result);
        foreach (
            var (list, text) in new[] { ("allowRead", "can read"), ("allowWrite", "can read and write"), ("unusedSettings", "runs without these settings:") }
        )
        {
            if (ToList(outcome[list]) is [_, ..] items)
            {
                Console.Out.WriteLine(Print.EscapeLine($"{name} {text} {string.Join(", ", items)}."));
            }
        }
    }

    private void PrintImported(ParseResult parsed, JsonNode result)
    {
        if (result["available"] is { } available)
        {
            Console.Out.WriteLine("No tools are offered yet. Use --tool to select the tools that other peers may call:");
            ToList(available).ForEach(name => Console.Out.WriteLine($"  {Print.EscapeLine(name)}"));
        }
        else
        {
            ToolsCommand.PrintOffered(result, ToList(result["toolIds"]), parsed.GetValue(_price));
        }

        foreach (var withdrawn in result["withdrawn"]!.AsArray())
        {
            Console.Out.WriteLine($"Removed {withdrawn}. To keep offering this tool, import the server again and name the tool with --tool.");
        }

        ToList(result["skipped"]).ForEach(skipped => Console.Error.WriteLine(Print.EscapeLine(skipped)));
        if (result["warning"] is { } warning)
        {
            Console.Error.WriteLine($"Warning: {Print.EscapeLine($"{warning}")}");
        }
    }
}
