using System.Diagnostics;
using System.Runtime.CompilerServices;
using Hyperspace.Host.Cli.Demo;

namespace Hyperspace.Tests.Loop;

public class DemoTests
{
    [ThoroughFact]
    public async Task Demo_discovers_runs_settles_learns_and_gossips_across_three_processes()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-demo-test-");
        try
        {
            var phases = new List<string>();
            using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(3));
            var report = await new DemoScenario(directory.FullName, Path.Combine(Root(), "docs"), step => phases.Add(step.Phase)).RunAsync(deadline.Token);

            Assert.Equal(
                ["start", "start", "start", "circle", "offer", "discover", "fail alone", "discover", "run", "approve", "gossip", "shared", "learned", "ledger"],
                phases
            );
            Assert.True(DemoReport.GetSuccessRate(report.Before) < DemoReport.GetSuccessRate(report.After));
            Assert.Equal(1, DemoReport.GetSuccessRate(report.After));
            Assert.Equal(report.Money.Sum(m => m.PaidOverChannels), report.Money.Sum(m => m.Received));
            Assert.NotEmpty(report.Bullets);
            Skip.IfNot(OperatingSystem.IsLinux(), "The check for leftover processes reads /proc.");
            Assert.DoesNotContain(Process.GetProcesses(), p => CommandLineOf(p).Contains(directory.FullName, StringComparison.Ordinal));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static string CommandLineOf(Process process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process.Id}/cmdline");
        }
        catch (IOException)
        {
            // The process has exited.
            return "";
        }
    }

    private static string Root([CallerFilePath] string thisFile = "") => Path.GetFullPath(Path.Combine(Path.GetDirectoryName(thisFile)!, "..", ".."));
}
