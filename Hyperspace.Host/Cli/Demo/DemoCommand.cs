using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>The <c>hyperspace demo</c> command, in which three strangers split a job, pay for it and do better the next time.</summary>
internal static class DemoCommand
{
    public static Command Create()
    {
        var keep = new Option<bool>("--keep") { Description = "Keep the peers' data directories." };
        var dashboard = new Option<bool>("--dashboard") { Description = "Open the buyer's dashboard at the end, and keep the peers running until Ctrl-C." };
        var command = new Command("demo", "Run a demo with three local peers. As strangers, they split a job, pay for it and do better the next time.")
        {
            dashboard,
            keep,
        };
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var json = parsed.GetValue(CommonOptions.Json);
                var directory = Directory.CreateTempSubdirectory("hyperspace-demo-");
                try
                {
                    var scenario = new DemoScenario(directory.FullName, json ? _ => { } : PrintStep, cancellationToken);
                    await scenario.RunAsync(
                        (report, buyer) =>
                        {
                            PrintReport(report, json);
                            return parsed.GetValue(dashboard) ? StayOpenAsync(buyer, directory.FullName, cancellationToken) : Task.CompletedTask;
                        }
                    );
                    return 0;
                }
                finally
                {
                    if (parsed.GetValue(keep))
                    {
                        Terminal.Error.WriteLine($"Data: {directory.FullName}");
                    }
                    else
                    {
                        directory.Delete(recursive: true);
                    }
                }
            }
        );
    }

    private static async Task StayOpenAsync(ApiClient buyer, string directory, CancellationToken cancellationToken)
    {
        var url = (await buyer.CallAsync(new DashboardLink(), cancellationToken)).Url;

        // Strangers publish no names, so the link gives the browser their nicknames.
        foreach (var name in (string[])["bob", "carol"])
        {
            using var worker = ApiClient.ForDataDirectory(Path.Combine(directory, name));
            url += $"&{(await worker.CallAsync(new NodeNames(), cancellationToken)).Single(peer => peer.IsSelf).PeerId}={name}";
        }

        Terminal.Error.WriteLine(Browser.TryOpen(url) ? $"Opened Alice's dashboard: {url}" : $"Open Alice's dashboard: {url}");
        Terminal.Error.WriteLine(
            $"The link works once. For any peer's dashboard, name its folder: hyperspace dashboard --data {Path.Combine(directory, "bob")}"
        );
        Terminal.Error.WriteLine("Press Ctrl-C to stop the peers.");
        await Task.Delay(Timeout.InfiniteTimeSpan, RealTime.Clock, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static void PrintReport(DemoReport report, bool isJson)
    {
        if (isJson)
        {
            Terminal.Out.WriteLine(JsonSerializer.Serialize(report, ApiJson.Options));
        }
        else
        {
            report.Print();
        }
    }

    private static void PrintStep(DemoStep step) =>
        Print.Rich.MarkupLineInterpolated($"[green]✔[/] [bold]{step.Phase, -9}[/] {step.Text} [grey]({step.Ms:0} ms)[/]");
}
