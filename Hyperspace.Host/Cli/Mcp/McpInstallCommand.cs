using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary><c>hyperspace mcp install CLIENT</c>: puts this server into an MCP client's configuration, after showing what is written.</summary>
internal static class McpInstallCommand
{
    public static Command Create()
    {
        var names = string.Join(", ", McpClientConfiguration.All.Select(c => c.Name));
        var client = new Argument<string?>("CLIENT")
        {
            Description = $"{names}; without one, what to put into any client is shown.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var yes = new Option<bool>("--yes", "-y") { Description = "Write without asking." };
        var pin = McpCommand.PinOption();
        return new Command("install", "Add this server to an MCP client's configuration, which is shown first.") { client, pin, yes }.Does(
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
                    Console.Out.WriteLine("Put this among the servers of your MCP client (\"mcpServers\", in VS Code \"servers\"):");
                    Console.Out.WriteLine($"\"hyperspace\": {McpClientConfiguration.Entry(command, arguments).ToJsonString(JsonText.Plain)}");
                    return 0;
                }

                var known = McpClientConfiguration.All;
                var configuration = known.FirstOrDefault(c => c.Name == name.ToLowerInvariant())
                    ?? throw CommandException.Usage(KnownNames.Refuse([name], [.. known.Select(c => c.Name)], "MCP client")!);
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
                    Console.Out.WriteLine($"{configuration.Title} has it already, in {configuration.File}.");
                    return 0;
                }

                Console.Out.WriteLine($"{(before is null ? "New file" : "Changed file")} {configuration.File}, under \"{configuration.Member}\":");
                Console.Out.WriteLine(entry);
                if (!parsed.GetValue(yes) && !Agrees())
                {
                    Console.Out.WriteLine("Nothing was written.");
                    return 1;
                }

                await WriteAsync(configuration.File, after, cancellationToken);
                Console.Out.WriteLine($"Done. Start {configuration.Title} again, and ask it to find a tool with hyperspace.");
                return 0;
            }
        );
    }

    /// <summary>
    /// What the client is to start: the short name where the shell finds this very program by it. Otherwise the link that install.sh made, which outlasts
    /// the program's own folder, or the program itself.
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

    /// <summary>The pin with the fingerprint of what the tool says now, which is shown: whoever reads it approves just that.</summary>
    private static async Task<string> ApproveAsync(string dataDirectory, string id, CancellationToken cancellationToken)
    {
        using var api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = dataDirectory });
        try
        {
            var found = (await api.CallAsync(new ToolDiscover(id[(id.LastIndexOf('/') + 1)..], Limit: 100), cancellationToken)).List!;
            var tool = found.FirstOrDefault(t => t.Id == id) ?? throw new CommandException($"No tool '{id}' is found now; 'hyperspace discover' lists ids.");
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
            throw new CommandException("Nobody can be asked here; add --yes to write it.");
        }

        Console.Out.Write("Write it? [y/N] ");
        return Console.In.ReadLine()?.Trim().ToLowerInvariant() is "y" or "yes";
    }

    /// <summary>Whole or not at all: the file is the client's, and has more than this server.</summary>
    private static async Task WriteAsync(string path, string text, CancellationToken cancellationToken)
    {
        // Where it is a link, as in a folder of dot files, its target is written.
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
