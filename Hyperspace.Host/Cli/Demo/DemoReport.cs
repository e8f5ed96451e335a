using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A completed step of the demo, with its duration in milliseconds.</summary>
internal sealed record DemoStep(string Phase, string Text, double Ms);

/// <summary>The results of the demo. The success rates are C's, from 0 to 1, and the amount paid is in USDC.</summary>
internal sealed record DemoReport(IReadOnlyList<DemoStep> Steps, IReadOnlyList<string> Lessons, double SuccessBefore, double SuccessAfter, decimal Paid)
{
    public double Seconds => Math.Round(Steps.Sum(step => step.Ms) / 1000, 2);

    public void Print()
    {
        Common.Print.Rich.WriteLine();
        Common.Print.Rich.Write(
            new BarChart()
                .Width(64)
                .Label("[bold]C's success rate, one paid call per question[/]")
                .WithMaxValue(100)
                .AddItem("alone", Math.Round(100 * SuccessBefore), Color.Red3)
                .AddItem("with A's runs", Math.Round(100 * SuccessAfter), Color.Green3)
        );
        Common.Print.Rich.MarkupLineInterpolated($"\n[bold]C's lessons from A[/]\n  • {string.Join("\n  • ", Lessons)}");
        Common.Print.Rich.MarkupLineInterpolated($"[green]The demo completed in {Seconds:0.0} s.[/] To connect your own agents, run: hyperspace setup");
    }
}
