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
        new Command("status", "Show the peer's identity and status.").WithApiCall(
            async (_, client, ct) =>
            {
                var info = await client.CallAsync("node.info", null, ct);
                info!["health"] = await client.CallAsync("node.health", null, ct);
                info["findings"] = JsonSerializer.SerializeToNode((await DoctorCommand.GetDiagnosisAsync(client, ct)).Findings, ApiJson.Options);
                return info;
            },
            PrintStatus
        );

    /// <summary>Prints the peer's status. Only unhealthy components are listed.</summary>
    private static void PrintStatus(JsonNode? info)
    {
        var health = info!["health"]!;
        info["health"] = health["status"]!.DeepClone();
        foreach (var (name, component) in health["parts"]!.AsObject().Where(component => component.Value!["reason"] is not null))
        {
            info[name] = $"{component!["status"]}: {component["reason"]}";
        }

        if (info["circles"] is JsonArray { Count: 0 })
        {
            info["circles"] = "none (run 'hyperspace circle create NAME' to share with your team)";
        }

        var inProgress = info["underway"].Deserialize<IReadOnlyList<LongWork>>(ApiJson.Options)!;
        var findings = info["findings"]!.AsArray().Count;
        info.AsObject().Remove("underway");
        info.AsObject().Remove("findings");
        if (inProgress.Count > 0)
        {
            info["underway"] = LongRunningWork.Format(inProgress);
        }

        if (findings > 0)
        {
            info["problems"] = $"{findings} (run 'hyperspace doctor' for details)";
        }

        Print.Fields(info);
    }
}
