using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>
/// The <c>hyperspace mcp install CLIENT</c> command, which adds the Hyperspace MCP server to a client's configuration. The change is shown before it is made.
/// </summary>
internal static class McpInstallCommand
{
    public static Command Create()
    {
        var names = string.Join(", ", McpClientConfiguration.All.Select(c => c.Name));
        var client = new Argument<string?>("CLIENT")
        {
            Description = $"The MCP client to configure: {names}. If omitted, prints a generic configuration entry that works with any client.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var yes = new Option<bool>("--yes", "-y") { Description = "Write the configuration without asking for confirmation." };
        var pin = McpCommand.CreatePinOption();
        return new Command("install", "Add Hyperspace to an MCP client's configuration. Shows the change first.") { client, pin, yes }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                var (command, arguments) = GetServerCommand(data);
                foreach (var id in parsed.GetValue(pin)!)
                {
                    arguments = [.. arguments, "--pin", await CreatePinAsync(data, id, cancellationToken)];
                }

                if (parsed.GetValue(client) is not { } name)
                {
                    Console.Out.WriteLine("Add this entry to your MCP client's configuration, under \"mcpServers\" (\"servers\" in VS Code):");
                    Console.Out.WriteLine($"\"hyperspace\": {McpClientConfiguration.CreateEntry(command, arguments).ToJsonString(JsonText.Plain)}");
                    return 0;
                }

                var clients = McpClientConfiguration.All;
                var configuration = clients.FirstOrDefault(c => c.Name == name.ToLowerInvariant())
                    ?? throw CommandException.Usage(NameSuggestions.Validate([name], [.. clients.Select(c => c.Name)], "MCP client")!);
                var before = File.Exists(configuration.File) ? await File.ReadAllTextAsync(configuration.File, cancellationToken) : null;
                var entry = $"  \"hyperspace\": {McpClientConfiguration.CreateEntry(command, arguments).ToJsonString(JsonText.Plain)}";
                string after;
                try
                {
                    after = configuration.AddServer(before, command, arguments);
                }
                catch (CommandException)
                {
                    Console.Out.WriteLine($"Under \"{configuration.ServersProperty}\":\n{entry}");
                    throw;
                }

                if (after == before)
                {
                    Console.Out.WriteLine($"{configuration.Title} is already configured in {configuration.File}.");
                    return 0;
                }

                Console.Out.WriteLine(
                    $"This entry will be written to the {(before is null ? "new" : "existing")} file {configuration.File}, under "
                        + $"\"{configuration.ServersProperty}\":"
                );
                Console.Out.WriteLine(entry);
                if (!parsed.GetValue(yes) && !Confirm())
                {
                    Console.Out.WriteLine("Nothing was written.");
                    return 1;
                }

                await WriteAtomicallyAsync(configuration.File, after, cancellationToken);
                Console.Out.WriteLine($"Installed. Restart {configuration.Title}, then ask it to find a tool with hyperspace.");
                return 0;
            }
        );
    }

    /// <summary>
    /// Returns the command that the MCP client should run. Uses the name <c>hyperspace</c> if that name on the PATH refers to this program. Otherwise uses the
    /// link that install.sh created, which stays valid when the program's folder is replaced. If neither is available, uses the program's full path.
    /// </summary>
    private static (string Command, IReadOnlyList<string> Arguments) GetServerCommand(string dataDirectory)
    {
        var (file, leadingArguments) = SelfProcess.GetCommand();
        var onPath = (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Select(folder => Path.Combine(folder, Path.GetFileName(file)))
            .FirstOrDefault(File.Exists);
        var installed = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".local", "bin", Path.GetFileName(file));
        var command =
            leadingArguments.Count > 0 ? file
            : ResolvesToThisProgram(onPath) ? "hyperspace"
            : ResolvesToThisProgram(installed) ? installed
            : file;
        string[] data = Path.GetFullPath(PeerLocation.DefaultDataDirectory) == dataDirectory ? [] : ["--data", dataDirectory];
        return (command, [.. leadingArguments, McpCommand.Name, .. data]);

        bool ResolvesToThisProgram(string? path) => File.Exists(path) && (File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path) == file;
    }

    /// <summary>
    /// Prints a tool's current description for the user to review, and returns the value for <c>--pin</c>. The value includes a fingerprint of the tool's
    /// definition, so the user's approval covers only that definition.
    /// </summary>
    private static async Task<string> CreatePinAsync(string dataDirectory, string id, CancellationToken cancellationToken)
    {
        using var api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = dataDirectory });
        try
        {
            var found = (await api.CallAsync(new ToolDiscover(id[(id.LastIndexOf('/') + 1)..], Limit: 100), cancellationToken)).List!;
            var tool = found.FirstOrDefault(t => t.Id == id)
                ?? throw new CommandException($"Tool '{id}' not found. Run 'hyperspace discover' to list tool IDs.");
            Console.Out.WriteLine($"{tool.Id} ({PinnedTool.FormatPrice(tool)}): {Print.EscapeLine(tool.Description)}");
            return $"{id}#{PinnedTool.ComputeFingerprint(tool)}";
        }
        catch (HyperspaceException e)
        {
            throw new CommandException(e.Message, e.Code);
        }
    }

    private static bool Confirm()
    {
        if (Console.IsInputRedirected)
        {
            throw new CommandException("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to write the configuration.");
        }

        Console.Out.Write("Write this change? [y/N] ");
        return Console.In.ReadLine()?.Trim().ToLowerInvariant() is "y" or "yes";
    }

    /// <summary>Writes an MCP client's configuration file atomically, so that a failed write cannot destroy the client's other settings.</summary>
    private static async Task WriteAtomicallyAsync(string path, string text, CancellationToken cancellationToken)
    {
        // If the file is a symbolic link, as in a dotfiles repository, write to its target.
        var target = (File.Exists(path) ? File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName : null) ?? path;
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        var temporary = target + ".new";
        if (File.Exists(target))
        {
            File.Copy(target, temporary, overwrite: true);
        }

        await File.WriteAllTextAsync(temporary, text, cancellationToken);
        File.Move(temporary, target, overwrite: true);
    }
}
