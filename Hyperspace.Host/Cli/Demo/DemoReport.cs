using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A completed step of the demo, with its duration in milliseconds.</summary>
internal sealed record DemoStep(string Phase, string Text, double Ms);

/// <summary>One audit of all packages: its duration, the number of right answers, and the number of answers by each worker.</summary>
internal sealed record DemoRound(double Seconds, int Right, int ByBob, int ByCarol)
{
    public int Total => ByBob + ByCarol;
}

/// <summary>The results of the demo. Earnings are in USDC, from each worker's own ledger.</summary>
internal sealed record DemoReport(IReadOnlyList<DemoStep> Steps, DemoRound First, DemoRound Second, decimal BobEarned, decimal CarolEarned)
{
    public double Seconds => Math.Round(Steps.Sum(step => step.Ms) / 1000, 2);

    public void Print()
    {
        var console = Common.Print.Rich;
        console.MarkupLineInterpolated($"\n[bold]Chosen[/]   Bob for {First.ByBob} of {First.Total} packages in round 1, and {Second.ByBob} in round 2");
        console.MarkupLineInterpolated($"[bold]Earned[/]   Bob {BobEarned:0.000} USDC, Carol {CarolEarned:0.000} USDC, on credit");
        console.MarkupLineInterpolated($"[bold]Right[/]    {First.Right} of {First.Total} answers in round 1, and {Second.Right} in round 2");
        console.Write(
            new BarChart().Width(64).WithMaxValue(First.Total).AddItem("round 1", First.Right, Color.Red3).AddItem("round 2", Second.Right, Color.Green3)
        );
        console.MarkupLineInterpolated($"\nThe workers are scripted, and pause {DemoWorker.WorkTime.TotalSeconds} s per package in place of a model call.");
        console.MarkupLineInterpolated($"[green]The demo completed in {Seconds:0.0} s.[/] To build it yourself, follow docs/start/tutorial.md.");
    }
}
