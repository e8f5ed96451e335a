using System.CommandLine;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Import;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace tools import</c> command, which offers the tools of one MCP server or of all servers in a client's configuration.</summary>
internal sealed class ToolsImportCommand(CommandContext cli, BridgeRegisterMcpServer given)
{
    public static Command Create()
    {
        var server = new Argument<string[]>("SERVER")
        {
            Description = "The MCP server's URL, or -- and the command that starts it in this directory. With --from, the names of the servers to import.",
        };
        var from = new Option<string?>("--from")
        {
            Description =
                $"Import the servers of an MCP client ({string.Join(", ", KnownClients.All.Select(client => client.Name))}) or of a configuration file. "
                + "All enabled tools are imported. They are private unless you pass --audience.",
        };
        var input = new Option<string[]>("--input") { Description = "The value of an ${input:ID} variable, as ID=VALUE. Can be repeated." };
        return new ApiCommand<BridgeRegisterMcpServer>("import", "Offer tools from an MCP server. Importing it again replaces your earlier selection.")
        {
            server,
            from,
            input,
            OfferOptions.CreateYes(),
        }
            .Option(r => r.Tools, help: "A tool to offer. '*' offers all, including tools that write or delete data. Omit it to list the tools.")
            .Option(r => r.Env, help: "An environment variable for the server command, such as TOKEN=….")
            .Option(r => r.Headers, help: ToolsCommand.HeaderHelp)
            .Option(r => r.AllowRead, help: "Let the server command read a file or folder in its sandbox.", parse: Values.FullPath)
            .Option(r => r.AllowWrite, help: "Let the server command read and write a file or folder in its sandbox.", parse: Values.FullPath)
            .Option(r => r.AllowHosts, help: "Let a public server command reach HOST[:PORT] on this machine or a private network, or '*' for all.")
            .Option(r => r.Capabilities, "--capability")
            .With(r => r.Name, r => r.Stateless, r => r.NoSandbox, r => r.Price, r => r.Audience)
            .Runs(
                (cli, r) =>
                {
                    if (cli.Get(from) is { } source)
                    {
                        return new ToolsImportCommand(cli, r).ImportAllAsync(source, cli.Get(server), Values.Pairs(cli.Get(input)!, input.Name));
                    }

                    if (cli.Get(input) is [_, ..])
                    {
                        throw CommandException.Usage("--input requires --from.");
                    }

                    return new ToolsImportCommand(cli, r).ImportOneAsync(cli.Get(server));
                }
            );
    }

    private async Task<BridgedTools> RegisterAsync(BridgeRegisterMcpServer request)
    {
        var progress = $"Starting {Print.EscapeLine(request.Name ?? "the MCP server")} (npx and uvx download it on first use)";
        try
        {
            return await cli.CallAsync(request, progress);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.LoginRequired && !Terminal.IsInputRedirected && !Terminal.IsErrorRedirected)
        {
            await ToolsLoginCommand.LogInAsync(cli.Api, request.Url, new(), link => ToolsLoginCommand.ShowLink(link, open: true), cli.Token);
            return await cli.CallAsync(request, progress);
        }
    }

    private async Task ImportOneAsync(string[] words)
    {
        var server = words.FirstOrDefault() ?? throw CommandException.Usage("Specify the server's URL, a command after --, or a client with --from.");
        var isUrl = server.StartsWith("http://", StringComparison.OrdinalIgnoreCase) || server.StartsWith("https://", StringComparison.OrdinalIgnoreCase);
        var request = given with { Url = isUrl ? server : $"stdio://{server}", Args = words[1..], Cwd = isUrl ? null : Terminal.Folder };
        await OfferOptions.ConfirmAsync(cli, request);
        var result = await RegisterAsync(request);
        await cli.PrintAsync(result, PrintImported);
    }

    private async Task ImportAllAsync(string source, string[] names, Dictionary<string, string> inputs)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);
        var variables = new ClientVariables(home, Terminal.Folder, Terminal.GetVariable, inputs);
        var (configured, note) = new ClientServerReader(variables, cli.Api.Address.Url).Read(source);
        List<Outcome> servers = [];
        foreach (var server in Select(names, configured))
        {
            servers.Add(await ImportAsync(server));
            if (!cli.IsJson)
            {
                PrintOutcome(servers[^1]);
            }
        }

        var imported = servers.Count(outcome => outcome.Result is not null);
        var failed = servers.Count(outcome => outcome.Error is not null);
        cli.ExitCode = failed == 0 ? 0 : 1;
        var summary = $"Servers: {imported} imported, {failed} failed, {servers.Count - imported - failed} skipped. {note}";
        await cli.ReportAsync(new { servers, note }, summary.TrimEnd());
    }

    private List<ConfiguredServer> Select(string[] names, IReadOnlyList<ConfiguredServer> configured)
    {
        if (names.Except(configured.Select(server => server.Name)).FirstOrDefault() is { } unknown)
        {
            throw CommandException.Usage($"The configuration has no server '{unknown}'. Servers: {string.Join(", ", configured.Select(s => s.Name))}.");
        }

        if (names.Length != 1 && given.Audience == PeerDirectoryExtensions.PublicName)
        {
            throw CommandException.Usage("Publish one server at a time. Add the server's name, as in: --from claude NAME --audience public.");
        }

        List<ConfiguredServer> selected = [.. configured.Where(server => names.Length == 0 || names.Contains(server.Name))];
        string[] specific = ["--tool", "--name", "--env", "--header", "--allow-read", "--allow-write"];
        if (selected.Count > 1 && Array.Find(specific, name => cli.Parsed.GetResult(name) is { Tokens.Count: > 0 }) is { } option)
        {
            throw CommandException.Usage($"{option} applies to one server. Add the server's name, as in: --from claude NAME {option} ….");
        }

        return selected;
    }

    private async Task<Outcome> ImportAsync(ConfiguredServer server)
    {
        if (server.Registration is not { } configured)
        {
            return new(server.Name, server.SkipReason, server.Error);
        }

        if (!given.NoSandbox && Path.GetFileName(configured.Url) is "docker" or "podman" && SandboxStatus.UnavailableReason is null)
        {
            return new(server.Name, Error: "Containers cannot be started from the sandbox. Import this server by its name, with --no-sandbox.");
        }

        var request = MergeWithOptions(configured);
        try
        {
            await OfferOptions.ConfirmAsync(cli, request);
            request = await ExcludeDisabledToolsAsync(request, server);
            if (request.Tools is [])
            {
                return new(server.Name, Skipped: "All of its tools are disabled in the configuration.");
            }

            var result = await RegisterAsync(request);
            return new(server.Name, Result: result, AllowRead: request.AllowRead, AllowWrite: request.AllowWrite, UnusedSettings: server.UnusedSettings);
        }
        catch (CommandException e)
        {
            return new(server.Name, Error: CliErrorTranslator.Translate(cli.Parsed, e.Message));
        }
    }

    private async Task<BridgeRegisterMcpServer> ExcludeDisabledToolsAsync(BridgeRegisterMcpServer request, ConfiguredServer server)
    {
        if (server.ExcludedTools.Count == 0 || given.Tools is not null)
        {
            return request;
        }

        var tools = request.Tools ?? [];
        if (tools is ["*"])
        {
            var listing = await RegisterAsync(request with { Tools = null });
            tools = listing.Available ?? [];
        }

        return request with
        {
            Tools = [.. tools.Except(server.ExcludedTools)],
        };
    }

    // The command line takes precedence over a client's configuration.
    private BridgeRegisterMcpServer MergeWithOptions(BridgeRegisterMcpServer configured) =>
        given with
        {
            Url = configured.Url,
            Args = configured.Args,
            Cwd = configured.Cwd,
            Name = given.Name ?? configured.Name,
            Tools = given.Tools ?? configured.Tools,
            Audience = given.Audience ?? PeerDirectoryExtensions.PrivateName,
            AllowRead = MergePaths(configured.AllowRead, given.AllowRead),
            AllowWrite = MergePaths(configured.AllowWrite, given.AllowWrite),
            Env = Merge(given.Env, configured.Env),
            Headers = Merge(given.Headers, configured.Headers),
        };

    private List<string> MergePaths(IReadOnlyList<string>? configured, IReadOnlyList<string>? specified)
    {
        // The configuration sets no limit: its paths only let the server work inside a sandbox.
        List<string> paths = [];
        if (!given.NoSandbox && SandboxStatus.UnavailableReason is null)
        {
            paths.AddRange(configured ?? []);
        }

        paths.AddRange(specified ?? []);
        return paths;
    }

    private static IReadOnlyDictionary<string, string>? Merge(IReadOnlyDictionary<string, string>? first, IReadOnlyDictionary<string, string>? second) =>
        first is null || second is null ? first ?? second : first.UnionBy(second, pair => pair.Key).ToDictionary();

    private void PrintOutcome(Outcome outcome)
    {
        if (outcome.Error is not null)
        {
            Terminal.Error.WriteLine(Print.EscapeIndented($"Failed {outcome.Name}: {outcome.Error}"));
            return;
        }

        if (outcome.Result is null)
        {
            Terminal.Out.WriteLine(Print.EscapeIndented($"Skipped {outcome.Name}: {outcome.Skipped}"));
            return;
        }

        PrintImported(outcome.Result);
        PrintList("can read", outcome.AllowRead);
        PrintList("can read and write", outcome.AllowWrite);
        PrintList("runs without these settings:", outcome.UnusedSettings);

        void PrintList(string text, IReadOnlyList<string>? items)
        {
            if (items is [_, ..])
            {
                Terminal.Out.Write($"{Print.EscapeLine(outcome.Name)} {text} {Print.Format(items)}.\n");
            }
        }
    }

    private void PrintImported(BridgedTools result)
    {
        List<string> lines = [];
        if (result.Available is { } available)
        {
            lines.Add("No tools are offered yet. Use --tool to select the tools that other peers may call:");
            lines.AddRange(available.Select(name => $"  {name}"));
        }
        else
        {
            lines.AddRange(result.ToolIds.Select(id => ToolsCommand.FormatOffer(id, given.Price, result.Audience)));
            lines.Add(result.Access);
        }

        lines.AddRange(result.Withdrawn.Select(id => $"Removed {id}. To keep offering this tool, import the server again and name the tool with --tool."));
        foreach (var line in lines)
        {
            Print.Lines(Print.EscapeLine(line));
        }

        var warning = result.Warning is null ? null : $"Warning: {result.Warning}";
        Print.Notices([.. result.Skipped, warning]);
    }

    private sealed record Outcome(
        string Name,
        string? Skipped = null,
        string? Error = null,
        BridgedTools? Result = null,
        IReadOnlyList<string>? AllowRead = null,
        IReadOnlyList<string>? AllowWrite = null,
        IReadOnlyList<string>? UnusedSettings = null
    );
}
