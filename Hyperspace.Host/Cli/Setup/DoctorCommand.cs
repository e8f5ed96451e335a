using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>The <c>hyperspace doctor</c> command, which diagnoses a running or stopped peer and suggests a fix for each problem.</summary>
internal static class DoctorCommand
{
    public static Command Create()
    {
        var command = new Command(
            "doctor",
            "Diagnose problems and suggest fixes. The peer can be running or stopped. "
                + "If the peer fails to start, pass the same options that you passed to 'start' (default: the saved settings)."
        );
        command.WithSettings(PeerSettings.All, isHidden: true);
        return command.Runs(async cli =>
        {
            var diagnosis = await DiagnoseAsync(cli.Parsed, cli.Token);
            await cli.PrintAsync(diagnosis, PrintDiagnosis);

            cli.ExitCode = diagnosis.Findings.Any(Findings.IsBroken) ? 1 : 0;
        });
    }

    private static async Task<Diagnosis> DiagnoseAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        using var waiting = ProgressIndicator.Start("Checking the peer and its dependencies");
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        SavedVariables.Load(data);
        var running = await SetupDiagnosis.AskPeerAsync(data, cancellationToken);
        var stopped = new StoppedPeerDiagnosis(
            data,
            PeerStores.All,
            () => BackgroundPeer.ReadWithFreePorts(Settings.For(parsed)),
            DirectoryFindings.GetFreeBytes
        );
        var peer = running ?? await stopped.DiagnoseAsync(cancellationToken);
        return await SetupDiagnosis.ExtendAsync(peer, data, running is not null, cancellationToken);
    }

    public static void PrintDiagnosis(Diagnosis diagnosis)
    {
        foreach (var finding in diagnosis.Findings)
        {
            Print.Lines($"{finding.Severity, -8} {finding.Part}: {Print.EscapeLine(finding.Problem)}");
            Print.Lines($"{"", -8} {Print.EscapeLine(finding.Remedy)}");
        }

        var healthy = diagnosis.Checked.Except(diagnosis.Findings.Select(finding => finding.Part)).ToList();
        if (healthy.Count > 0)
        {
            Print.Lines($"{"healthy", -8} {string.Join(", ", healthy)}");
        }

        if (diagnosis.Disk is { } disk)
        {
            Print.Lines($"{"disk", -8} {StorageReport.Describe(disk)}");
        }
    }
}
