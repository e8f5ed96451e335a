using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>The <c>hyperspace demo</c> command, which shows three local peers discovering a tool, paying for it and learning from each other's runs.</summary>
internal static class DemoCommand
{
    public static Command Create()
    {
        var keep = new Option<bool>("--keep") { Description = "Keep the peers' data directories." };
        var command = new Command("demo", "Run a demo with three local peers. Feedback at one improves another, and agents buy a tool and learn to use it.")
        {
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
                    var report = await scenario.RunAsync();
                    if (json)
                    {
                        Terminal.Out.WriteLine(JsonSerializer.Serialize(report, ApiJson.Options));
                    }
                    else
                    {
                        report.Print();
                    }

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

    private static void PrintStep(DemoStep step) =>
        Print.Rich.MarkupLineInterpolated($"[green]✔[/] [bold]{step.Phase, -12}[/] {step.Text} [grey]({step.Ms:0} ms)[/]");
}
