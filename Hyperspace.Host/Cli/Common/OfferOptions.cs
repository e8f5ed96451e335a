using System.CommandLine;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The options and the confirmation prompt of the commands that offer a tool, worker, skill or model.</summary>
internal static class OfferOptions
{
    // The pattern errs toward asking: user information or a query in a URL, the name of a secret, or a long random word.
    private const string PossibleCredential = @"(?i)://\S*[@?]|key|token|secret|pass|pwd|auth|credential|\w{20}|^-[pa]";

    private static readonly (string Parameter, string Risk)[] Risks =
    [
        ("headers", "the credentials in its headers"),
        ("env", "the credentials in its environment"),
        ("backendKey", "your backend key"),
        ("folder", "the files in its folder"),
        ("allowRead", "the files that it can read"),
        ("allowWrite", "the files that it can write"),
        ("allowHosts", "the hosts that it can reach"),
        ("noSandbox", "all of your files and your local network"),
    ];

    public static Option<string?> CreateAudience() =>
        new("--audience") { Description = "The peers that can use the offer: public, private or a circle's name (default: your circle, or else private)." };

    public static Option<bool> CreateYes() =>
        new("--yes") { Description = "Publish an offer that holds credentials or grants without asking for confirmation." };

    /// <summary>Asks for confirmation if a request publishes an offer that holds credentials or grants. Returns the request.</summary>
    public static async Task<JsonObject> ConfirmAsync(bool isConfirmed, JsonObject request, CancellationToken cancellationToken)
    {
        if (!isConfirmed && (string?)request["audience"] == PeerDirectoryExtensions.PublicName && FindRisks(request) is [_, ..] risks)
        {
            await Console.Error.WriteLineAsync($"Anyone on the network will be able to call this offer, and through it use {string.Join(", and ", risks)}.");
            await Confirmation.ConfirmAsync("Publish?", "Nothing was published.", "publish", cancellationToken);
        }

        return request;
    }

    private static List<string> FindRisks(JsonObject request)
    {
        var backend = request["provider"] ?? request;
        List<string> risks =
        [
            .. Risks.Where(risk => backend[risk.Parameter]?.ToJsonString() is not (null or "[]" or "{}" or "false")).Select(risk => risk.Risk),
        ];
        if ((backend["args"] as JsonArray ?? []).Append(backend["url"]).Any(text => Regex.IsMatch($"{text}", PossibleCredential)))
        {
            risks.Add("any credentials in its URL or arguments");
        }

        // The peer may hold an OAuth login for a remote MCP server, or obtain one during the import.
        return $"{request["url"]}".StartsWith("http", StringComparison.OrdinalIgnoreCase) ? [.. risks, "any login that you have for the server"] : risks;
    }
}
