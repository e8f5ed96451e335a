using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>The <c>hyperspace mcp install</c> and <c>uninstall</c> commands. Both show their changes to a client's configuration first.</summary>
internal static class McpInstallCommand
{
    private static string ClientNames => string.Join(", ", KnownClients.All.Select(c => c.Name));

    public static Command CreateInstall()
    {
        var name = new Argument<string?>("CLIENT")
        {
            Description = $"The MCP client to configure: {ClientNames}. If omitted, prints a generic configuration entry that works with any client.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var budget = McpCommand.CreateBudgetOption();
        var pin = McpCommand.CreatePinOption();
        var yes = CreateYesOption();
        var noHooks = new Option<bool>("--no-hooks") { Description = "Omit the hooks and the skill that add lessons to a coding agent's context." };
        var hooks = new Option<bool>("--hooks") { Description = "Add the hooks and the skill after an earlier install with --no-hooks." };
        return new Command("install", "Add Hyperspace to an MCP client's configuration. Shows the change first, and keeps the settings of an earlier install.")
        {
            name,
            budget,
            pin,
            noHooks,
            hooks,
            yes,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var withHooks = ChooseHooks(parsed.GetValue(hooks), parsed.GetValue(noHooks));
                var client = parsed.GetValue(name) is { } given ? FindClient(given) : null;
                var server = GetServerCommand(parsed, client);
                var data = server.DataDirectory ?? PeerLocation.DefaultDataDirectory;
                if (McpCommand.ParseBudget(parsed.GetValue(budget)) is not null)
                {
                    server = server.WithOption(budget.Name, parsed.GetValue(budget)!);
                }

                foreach (var id in parsed.GetValue(pin)!)
                {
                    server = server.WithPin(await CreatePinAsync(data, id, cancellationToken));
                }

                PrintNetworkNotice(GetPatchDirectory(server));
                if (client is null)
                {
                    Print.Lines("Add this entry to your MCP client's configuration, under \"mcpServers\" (\"servers\" in VS Code):");
                    Print.Verbatim($"\"hyperspace\": {McpClientConfiguration.CreateCommonEntry(server.Line).ToJsonString(JsonText.Plain)}");
                    return 0;
                }

                return await InstallAsync(client, server, withHooks, parsed.GetValue(yes), cancellationToken);
            }
        );
    }

    public static Command CreateUninstall()
    {
        var name = new Argument<string>("CLIENT") { Description = $"The MCP client to remove Hyperspace from: {ClientNames}." };
        var yes = CreateYesOption();
        return new Command("uninstall", "Remove Hyperspace from an MCP client's configuration. The peer and its data are not affected.")
        {
            name,
            yes,
        }.WithHandler((parsed, cancellationToken) => UninstallAsync(FindClient(parsed.GetValue(name)!), parsed.GetValue(yes), cancellationToken));
    }

    // Returns null to keep the choice of an earlier install.
    private static bool? ChooseHooks(bool isRequested, bool isDeclined) =>
        (isRequested, isDeclined) switch
        {
            (true, true) => throw CommandException.Usage("--hooks and --no-hooks cannot be combined. Pass one of them."),
            (true, false) => true,
            (false, true) => false,
            (false, false) => null,
        };

    private static async Task<int> InstallAsync(
        McpClientConfiguration client,
        ServerCommand server,
        bool? withHooks,
        bool isConfirmed,
        CancellationToken cancellationToken
    )
    {
        var installer = new ClientInstaller(client, GetPatchDirectory(server)) { WithHooks = withHooks };
        var changes = installer.PlanInstall(server);
        if (changes.Changed.Count == 0)
        {
            Print.Lines($"{client.Title} is already configured.");
            return 0;
        }

        changes.Notes.ForEach(Print.Lines);
        var done = $"Installed. Restart {client.Title}, then ask it to find a tool with hyperspace.";
        return await ApplyAsync(isConfirmed, () => installer.Install(server), done, cancellationToken);
    }

    private static Task<int> UninstallAsync(McpClientConfiguration client, bool isConfirmed, CancellationToken cancellationToken)
    {
        var installer = new ClientInstaller(client, GetPatchDirectory(ServerEntryFeature.ReadCommand(client, [])));
        var changed = installer.PlanUninstall().Changed;
        if (changed.Count == 0)
        {
            Print.Lines($"Hyperspace is not installed in {client.Title}. Checked {string.Join(" and ", client.Files)}.");
            return Task.FromResult(0);
        }

        foreach (var change in changed)
        {
            Print.Lines(change.DescribeRemoval("Hyperspace"));
        }

        return ApplyAsync(isConfirmed, installer.Uninstall, $"Uninstalled. Restart {client.Title}.", cancellationToken);
    }

    // HYPERSPACE_NETWORK is ignored, because the client may start the peer without this shell's variables.
    private static void PrintNetworkNotice(string dataDirectory)
    {
        var mode = SettingTypes.NetworkModes.Parse(ConfigurationFile.Read(dataDirectory).Get(PeerSettings.Network));
        Print.Lines(string.Join(Environment.NewLine, new NetworkNotice(dataDirectory).Describe(mode)));
        Print.Lines("");
    }

    private static Option<bool> CreateYesOption() => new("--yes", "-y") { Description = "Write the configuration without asking for confirmation." };

    private static McpClientConfiguration FindClient(string name) =>
        KnownClients.All.FirstOrDefault(c => c.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        ?? throw CommandException.Usage(NameSuggestions.Validate([name], [.. KnownClients.All.Select(c => c.Name)], "MCP client")!);

    /// <summary>Returns the server command. Precedence for the data directory: the command line, the client's current entry, the environment.</summary>
    private static ServerCommand GetServerCommand(ParseResult parsed, McpClientConfiguration? client)
    {
        if (parsed.GetValue(CommonOptions.Circle) is { } circle)
        {
            throw CommandException.Usage($"A client works in many projects. To bind one, run 'hyperspace circle use {circle} --folder DIR'.");
        }

        var program = SelfProcess.GetInstalledCommand();
        var server = client is null ? new ServerCommand(program, []) : ServerEntryFeature.ReadCommand(client, program);

        // The directory is written out, because a client that is started from the desktop does not have the shell's variables.
        var needsDefault = client is not null || Terminal.GetVariable("HYPERSPACE_DATA") is { Length: > 0 };
        var isSet = parsed.GetResult(CommonOptions.Data) is { Implicit: false } || (server.DataDirectory is null && needsDefault);
        return isSet ? server.WithDataDirectory(parsed.GetValue(CommonOptions.Data)!.FullName) : server;
    }

    // A handwritten entry can contain a placeholder such as ${HOME}, which only the client expands.
    private static string GetPatchDirectory(ServerCommand server) =>
        server.DataDirectory is { } data && Path.IsPathFullyQualified(data) ? data : PeerLocation.DefaultDataDirectory;

    /// <summary>
    /// Prints a tool's current description for the user to review, and returns the value for <c>--pin</c>. The value includes a fingerprint of the tool's
    /// definition, so the user's approval covers only that definition.
    /// </summary>
    private static async Task<string> CreatePinAsync(string dataDirectory, string id, CancellationToken cancellationToken)
    {
        using var api = ApiClient.ForDataDirectory(dataDirectory);
        var name = new Contracts.Tools.ToolId(id).GetName();
        var discovery = await api.CallAsync(new ToolDiscover(name, Limit: 100), cancellationToken);
        var found = discovery.List!;
        var tool = found.FirstOrDefault(t => t.Id == id) ?? throw new CommandException($"Tool '{id}' not found. Run 'hyperspace discover' to list tool IDs.");
        Print.Lines($"{tool.Id} ({PinnedTool.FormatPrice(tool)}): {Print.EscapeLine(tool.Description)}");
        return $"{id}#{PinnedTool.ComputeFingerprint(tool)}";
    }

    private static async Task<int> ApplyAsync(bool isConfirmed, Action write, string doneMessage, CancellationToken cancellationToken)
    {
        if (!isConfirmed)
        {
            await Confirmation.ConfirmAsync("Write this change?", "Nothing was written.", "write the configuration", cancellationToken);
        }

        write();
        Print.Lines(doneMessage);
        return 0;
    }
}
