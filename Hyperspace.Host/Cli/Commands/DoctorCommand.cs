using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace doctor</c> command, which diagnoses a running or stopped peer and suggests a fix for each problem.</summary>
internal static class DoctorCommand
{
    private static readonly TimeSpan DiagnoseTimeout = TimeSpan.FromSeconds(20);

    public static Command Create()
    {
        var command = new Command(
            "doctor",
            "Diagnose problems and suggest fixes. The peer can be running or stopped. "
                + "If the peer fails to start, pass the same options that you passed to 'start' (default: the saved settings)."
        );
        command.WithSettings(PeerSettings.All, isHidden: true);
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var diagnosis = await DiagnoseAsync(parsed, cancellationToken);
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine(JsonSerializer.Serialize(diagnosis, ApiJson.Options));
                }
                else
                {
                    PrintDiagnosis(diagnosis);
                }

                return diagnosis.Findings.Any(Findings.IsBroken) ? 1 : 0;
            }
        );
    }

    private static async Task<Diagnosis> DiagnoseAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        using var waiting = ProgressIndicator.Start("Checking the peer and its dependencies");
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        return await GetDiagnosisAsync(data, cancellationToken)
            ?? await new StoppedPeerDiagnosis(data, PeerStores.All, () => Settings.For(parsed).Read(), DirectoryFindings.GetFreeBytes).DiagnoseAsync(
                cancellationToken
            );
    }

    /// <summary>Requests a diagnosis from a running peer.</summary>
    /// <exception cref="CommandException">The peer does not respond.</exception>
    public static async Task<Diagnosis> GetDiagnosisAsync(ApiClient client, CancellationToken cancellationToken) =>
        (await client.CallAsync("node.diagnose", null, cancellationToken)).Deserialize<Diagnosis>(ApiJson.Options)!;

    /// <summary>Requests a diagnosis from the peer that uses a data directory. Returns null if there is no valid response.</summary>
    private static async Task<Diagnosis?> GetDiagnosisAsync(string data, CancellationToken cancellationToken)
    {
        try
        {
            if (PeerLocation.Read(data) is not { } peer)
            {
                return null;
            }

            using var client = new ApiClient(peer.Url, peer.Token, DiagnoseTimeout, data);
            return await GetDiagnosisAsync(client, cancellationToken);
        }
        catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException or FormatException)
        {
            return null;
        }
    }

    private static void PrintDiagnosis(Diagnosis diagnosis)
    {
        foreach (var finding in diagnosis.Findings)
        {
            Console.Out.WriteLine($"{finding.Severity, -8} {finding.Part}: {Print.EscapeLine(finding.Problem)}");
            Console.Out.WriteLine($"{"", -8} {Print.EscapeLine(finding.Remedy)}");
        }

        var healthy = diagnosis.Checked.Except(diagnosis.Findings.Select(finding => finding.Part)).ToList();
        if (healthy.Count > 0)
        {
            Console.Out.WriteLine($"{"healthy", -8} {string.Join(", ", healthy)}");
        }

        if (diagnosis.Disk is { } disk)
        {
            Console.Out.WriteLine($"{"disk", -8} {StorageReport.Describe(disk)}");
        }
    }
}
