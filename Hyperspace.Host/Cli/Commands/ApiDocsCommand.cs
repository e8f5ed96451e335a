using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// <c>hyperspace api-docs FOLDER</c>: writes docs/api.md and sdk/openrpc.json, the contract that the SDKs are generated from, from the methods that
/// a peer really serves.
/// </summary>
internal static class ApiDocsCommand
{
    public static Command Create()
    {
        var folder = new Argument<DirectoryInfo>("FOLDER") { Description = "The repository." };
        return new Command("api-docs", "Write the documentation and the contract of the local API.") { folder }.Does(
            async (parsed, cancellationToken) =>
            {
                foreach (var (file, text) in await GenerateAsync(cancellationToken))
                {
                    await File.WriteAllTextAsync(Path.Combine(parsed.GetValue(folder)!.FullName, file), text, cancellationToken);
                }

                return 0;
            }
        );
    }

    /// <summary>What is generated from the methods: each file, from the repository's folder on, and its text.</summary>
    public static IReadOnlyList<(string File, string Text)> FilesOf(IReadOnlyCollection<ApiMethod> methods) =>
        [(Path.Combine("docs", "api.md"), ApiPage.ToMarkdown(methods)), (Path.Combine("sdk", "openrpc.json"), OpenRpc.ToText(methods))];

    /// <summary>The files, from a peer that is started for them and stopped again.</summary>
    private static async Task<IReadOnlyList<(string File, string Text)>> GenerateAsync(CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-api-docs-");
        try
        {
            await using var peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, apiPort: 0, cancellationToken);
            return FilesOf(peer.Methods);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
