using System.CommandLine;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>The <c>hyperspace demo</c> command, which shows three local peers discovering a tool, paying for it and learning from each other's runs.</summary>
internal static class DemoCommand
{
    public static Command Create()
    {
        var documents = new Option<DirectoryInfo>("--docs")
        {
            Description = "The folder of documents that peer B offers for search.",
            DefaultValueFactory = _ => new DirectoryInfo(Path.Combine(AppContext.BaseDirectory, "docs")),
        };
        var keep = new Option<bool>("--keep") { Description = "Keep the peers' data directories and logs." };
        var command = new Command("demo", "Run a demo with three local peers. The peers discover a tool, call it, pay for the call and share lessons.")
        {
            documents,
            keep,
        };
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var json = parsed.GetValue(CommonOptions.Json);
                var folder = parsed.GetValue(documents)!;
                if (!folder.Exists)
                {
                    throw new CommandException($"Folder {folder.FullName} does not exist. Specify a folder with --docs.");
                }

                var directory = Directory.CreateTempSubdirectory("hyperspace-demo-");
                try
                {
                    var scenario = new DemoScenario(directory.FullName, folder.FullName, json ? _ => { } : PrintStep);
                    var report = await scenario.RunAsync(cancellationToken);
                    if (json)
                    {
                        Console.Out.WriteLine(report.ToJson().ToJsonString(JsonText.Plain));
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
                        Console.Error.WriteLine($"Data and logs: {directory.FullName}");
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
        AnsiConsole.MarkupLineInterpolated($"[green]✔[/] [bold]{step.Phase, -12}[/] {step.Text} [grey]({step.Milliseconds:0} ms)[/]");
}
