using System.CommandLine;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The confirmation of the commands that offer a tool or model.</summary>
internal static class OfferOptions
{
    // The pattern errs toward asking: user information or a query in a URL, the name of a secret, or a long random word.
    private const string PossibleCredential = @"(?i)://\S*[@?]|key|token|secret|pass|pwd|auth|credential|\w{20}|^-[pa]";

    public static Option<bool> CreateYes() =>
        new("--yes") { Description = "Publish an offer that holds credentials or grants without asking for confirmation." };

    /// <summary>Asks for confirmation if a request publishes an offer that holds credentials or grants.</summary>
    public static async Task ConfirmAsync(CommandContext cli, object request)
    {
        const string Public = PeerDirectoryExtensions.PublicName;
        string?[] risks = request switch
        {
            ModelsSell { Audience: Public, BackendKey: not null } => ["your backend key"],
            ToolRegister { Audience: Public, Provider: var tool } =>
            [
                .. FindCredentials(tool.Headers, [tool.Url ?? ""]),
                tool.Folder is null ? null : "the files in its folder",
            ],
            BridgeRegisterMcpServer { Audience: Public } server =>
            [
                .. FindCredentials(server.Headers, [server.Url, .. server.Args ?? []]),
                server.Env?.Count > 0 ? "the credentials in its environment" : null,
                server.AllowRead?.Count > 0 ? "the files that it can read" : null,
                server.AllowWrite?.Count > 0 ? "the files that it can write" : null,
                server.AllowHosts?.Count > 0 ? "the hosts that it can reach" : null,
                server.NoSandbox ? "all of your files and your local network" : null,
                // The peer may hold an OAuth login for a remote MCP server, or obtain one during the import.
                server.Url.StartsWith("http", StringComparison.OrdinalIgnoreCase)
                    ? "any login that you have for the server"
                    : null,
            ],
            _ => [],
        };
        if (!cli.Parsed.GetValue<bool>("--yes") && string.Join(", and ", risks.OfType<string>()) is [_, ..] text)
        {
            Print.Notices($"Anyone on the network will be able to call this offer, and through it use {text}.");
            await Confirmation.ConfirmAsync("Publish?", "Nothing was published.", "publish", cli.Token);
        }
    }

    private static string?[] FindCredentials(IReadOnlyDictionary<string, string>? headers, string[] words) =>
        [
            headers?.Count > 0 ? "the credentials in its headers" : null,
            words.Any(word => Regex.IsMatch(word, PossibleCredential)) ? "any credentials in its URL or arguments" : null,
        ];
}
