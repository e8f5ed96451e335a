using System.CommandLine;

namespace Hyperspace.Benchmarks.Scale;

/// <summary>The <c>scale</c> command, which measures how one peer performs with a large amount of data.</summary>
internal static class ScaleCommand
{
    public static Command Create(Option<bool> json)
    {
        var records = new Option<int>("--records") { Description = "The number of signed records to ingest.", DefaultValueFactory = _ => 1_000_000 };
        var taskTypes = new Option<int>("--task-types")
        {
            Description = "The number of task types that the records belong to (at most 1,024).",
            DefaultValueFactory = _ => 1_000,
        };
        var capabilities = new Option<int>("--capabilities")
        {
            Description = "The number of remote capabilities to ingest in addition to the records.",
            DefaultValueFactory = _ => 10_000,
        };
        var command = new Command(
            "scale",
            "Load one peer with many signed records and capabilities while querying it, then restart and query it again. "
                + "Show speed, memory and disk usage with their targets."
        )
        {
            records,
            taskTypes,
            capabilities,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var scenario = new ScaleScenario(
                    parsed.GetValue(records),
                    parsed.GetValue(taskTypes),
                    parsed.GetValue(capabilities),
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine
                );
                var report = await scenario.RunAsync(cancellationToken);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return report.Figures.All(figure => figure.Met != false) ? 0 : 1;
            }
        );
        return command;
    }
}
