using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace status</c> command.</summary>
internal static class StatusCommand
{
    public static Command Create() =>
        new Command("status", "Show the peer's identity and status.").Asks(
            async (_, client, ct) =>
            {
                var info = await client.CallAsync("node.info", null, ct);
                info!["health"] = await client.CallAsync("node.health", null, ct);
                info["findings"] = JsonSerializer.SerializeToNode((await DoctorCommand.AskAsync(client, ct)).Findings, ApiJson.Options);
                return info;
            },
            Write
        );

    /// <summary>Prints the peer's status. Only unhealthy components are listed.</summary>
    private static void Write(JsonNode? info)
    {
        var health = info!["health"]!;
        info["health"] = health["status"]!.DeepClone();
        foreach (var (name, part) in health["parts"]!.AsObject().Where(part => part.Value!["reason"] is not null))
        {
            info[name] = $"{part!["status"]}: {part["reason"]}";
        }

        var underway = info["underway"].Deserialize<IReadOnlyList<LongWork>>(ApiJson.Options)!;
        var findings = info["findings"]!.AsArray().Count;
        info.AsObject().Remove("underway");
        info.AsObject().Remove("findings");
        if (underway.Count > 0)
        {
            info["underway"] = Underway.InWords(underway);
        }

        if (findings > 0)
        {
            info["problems"] = $"{findings} (run 'hyperspace doctor' for details)";
        }

        Print.Fields(info);
    }
}
