using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>The <c>hyperspace mcp install CLIENT</c> command, which previews this server's entry and adds it to an MCP client's configuration.</summary>
internal static class McpInstallCommand
{
    public static Command Create()
    {
        var names = string.Join(", ", McpClientConfiguration.All.Select(c => c.Name));
        var client = new Argument<string?>("CLIENT")
        {
            Description = $"The client to configure: {names} (default: print an entry for any client).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var yes = new Option<bool>("--yes", "-y") { Description = "Write the configuration without asking for confirmation." };
        var pin = McpCommand.PinOption();
        return new Command("install", "Add this server to an MCP client's configuration. Shows the change first.") { client, pin, yes }.Does(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                var (command, arguments) = ServerFor(data);
                foreach (var id in parsed.GetValue(pin)!)
                {
                    arguments = [.. arguments, "--pin", await ApproveAsync(data, id, cancellationToken)];
                }

                if (parsed.GetValue(client) is not { } name)
                {
                    Console.Out.WriteLine("Add this entry to your MCP client's configuration, under \"mcpServers\" (\"servers\" in VS Code):");
                    Console.Out.WriteLine($"\"hyperspace\": {McpClientConfiguration.Entry(command, arguments).ToJsonString(JsonText.Plain)}");
                    return 0;
                }

                var known = McpClientConfiguration.All;
                var configuration = known.FirstOrDefault(c => c.Name == name.ToLowerInvariant())
                    ?? throw CommandException.Usage(NameSuggestions.Validate([name], [.. known.Select(c => c.Name)], "MCP client")!);
                var before = File.Exists(configuration.File) ? await File.ReadAllTextAsync(configuration.File, cancellationToken) : null;
                var entry = $"  \"hyperspace\": {McpClientConfiguration.Entry(command, arguments).ToJsonString(JsonText.Plain)}";
                string after;
                try
                {
                    after = configuration.With(before, command, arguments);
                }
                catch (CommandException)
                {
                    Console.Out.WriteLine($"Under \"{configuration.Member}\":\n{entry}");
                    throw;
                }

                if (after == before)
                {
                    Console.Out.WriteLine($"{configuration.Title} is already configured in {configuration.File}.");
                    return 0;
                }

                Console.Out.WriteLine($"This entry will be written to the {(before is null ? "new" : "existing")} file {configuration.File}, under "
                    + $"\"{configuration.Member}\":");
                Console.Out.WriteLine(entry);
                if (!parsed.GetValue(yes) && !Agrees())
                {
                    Console.Out.WriteLine("Nothing was written.");
                    return 1;
                }

                await WriteAsync(configuration.File, after, cancellationToken);
                Console.Out.WriteLine($"Installed. Restart {configuration.Title}, then ask it to find a tool with hyperspace.");
                return 0;
            }
        );
    }

    /// <summary>
    /// Returns the command that the client should run. Prefers the short name if the PATH resolves it to this program. Next is the link created by install.sh,
    /// which outlives the program's own folder, and last the program's full path.
    /// </summary>
    private static (string Command, IReadOnlyList<string> Arguments) ServerFor(string dataDirectory)
    {
        var (file, first) = SelfProcess.Command();
        var onPath = (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Select(folder => Path.Combine(folder, Path.GetFileName(file)))
            .FirstOrDefault(File.Exists);
        var installed = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".local", "bin", Path.GetFileName(file));
        var command =
            first.Count > 0 ? file
            : Leads(onPath) ? "hyperspace"
            : Leads(installed) ? installed
            : file;
        string[] data = Path.GetFullPath(PeerLocation.DefaultDataDirectory) == dataDirectory ? [] : ["--data", dataDirectory];
        return (command, [.. first, McpCommand.Name, .. data]);

        bool Leads(string? path) => File.Exists(path) && (File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path) == file;
    }

    /// <summary>Prints a tool's current description for the user to review, and returns a pin with the fingerprint of exactly that definition.</summary>
    private static async Task<string> ApproveAsync(string dataDirectory, string id, CancellationToken cancellationToken)
    {
        using var api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = dataDirectory });
        try
        {
            var found = (await api.CallAsync(new ToolDiscover(id[(id.LastIndexOf('/') + 1)..], Limit: 100), cancellationToken)).List!;
            var tool = found.FirstOrDefault(t => t.Id == id) ?? throw new CommandException($"Tool '{id}' not found. Run 'hyperspace discover' to list tool IDs.");
            Console.Out.WriteLine($"{tool.Id} ({PinnedTool.PriceOf(tool)}): {Print.OnOneLine(tool.Description)}");
            return $"{id}#{PinnedTool.FingerprintOf(tool)}";
        }
        catch (HyperspaceException e)
        {
            throw new CommandException(e.Message, e.Code);
        }
    }

    private static bool Agrees()
    {
        if (Console.IsInputRedirected)
        {
            throw new CommandException("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to write the configuration.");
        }

        Console.Out.Write("Write this change? [y/N] ");
        return Console.In.ReadLine()?.Trim().ToLowerInvariant() is "y" or "yes";
    }

    /// <summary>Writes a file atomically, because the file belongs to the client and contains other settings.</summary>
    private static async Task WriteAsync(string path, string text, CancellationToken cancellationToken)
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
