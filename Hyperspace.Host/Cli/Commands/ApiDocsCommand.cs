using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace api-docs FOLDER</c> command, which generates docs/reference/command-line.md, docs/reference/api.md and sdk/openrpc.json. The SDKs are
/// generated from sdk/openrpc.json.
/// </summary>
internal static class ApiDocsCommand
{
    public static Command Create()
    {
        var folder = new Argument<DirectoryInfo>("FOLDER") { Description = "The root folder of the repository." };
        var command = new Command("api-docs", "Generate the reference documentation and OpenRPC contract of the local API.") { folder };
        command.Hidden = true;
        return command.Runs(async cli =>
        {
            foreach (var (file, text) in await GenerateAsync((CommandRoot)cli.Parsed.RootCommandResult.Command, cli.Token))
            {
                await File.WriteAllTextAsync(Path.Combine(cli.Get(folder)!.FullName, file), text, cli.Token);
            }
        });
    }

    /// <summary>Generates the files for a set of API methods, and returns each file's repository-relative path and contents.</summary>
    public static IReadOnlyList<(string File, string Text)> GenerateFiles(IReadOnlyCollection<ApiMethod> methods, CommandRoot root) =>
        [
            (Path.Combine("docs", "reference", "api.md"), ApiPage.ToMarkdown(methods)),
            (Path.Combine("sdk", "openrpc.json"), OpenRpc.ToText(methods)),
            (Path.Combine("docs", "reference", "command-line.md"), CommandLinePage.ToMarkdown(root)),
        ];

    /// <summary>Starts a temporary peer, generates the files from its methods, and stops the peer.</summary>
    private static async Task<IReadOnlyList<(string File, string Text)>> GenerateAsync(CommandRoot root, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-api-docs-");
        try
        {
            await using var peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, apiPort: 0, cancellationToken);
            return GenerateFiles(peer.Methods, root);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
