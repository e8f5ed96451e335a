using System.CommandLine;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>The <c>cluster</c> command, which checks that a peer with three processes loses no data while the processes are killed and stopped.</summary>
internal static class ClusterCommand
{
    public static Command Create(Option<bool> json, Option<double> minutes)
    {
        var baseline = new Option<DirectoryInfo?>("--baseline")
        {
            Description =
                "A checkout with a release build of an older commit, or a folder that contains its hyperspace.dll. "
                + "The cluster is upgraded from it under load.",
        };
        var build = new Option<DirectoryInfo?>("--build")
        {
            Description = "The seller's build, such as the folder created by build.fsx -- pack (default: this build).",
        };
        var tools = new Option<bool>("--tools")
        {
            Description = "Measure only the throughput of a single-threaded, CPU-bound MCP server when run by one process and by two.",
        };
        var throughput = new Option<bool>("--throughput")
        {
            Description = "Measure only paid calls per second and CPU time per sale, with four followers, two and none. CPU quotas need root and cgroup v1.",
        };
        var http = new Option<bool>("--http") { Description = "Measure only the CPU time per HTTP 402 sale, with one process and with three." };
        var faults = new Option<ClusterFault[]>("--faults")
        {
            Description = "The faults to inject. Isolation uses iptables, so run it as root in a new network namespace.",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = _ => ClusterScenario.DefaultFaults,
        };
        var interval = new Option<int>("--interval") { Description = "The seconds between faults.", DefaultValueFactory = _ => 15 };
        var command = new Command(
            "cluster",
            "Run paid calls, sessions, runs and notes against a three-process peer on PostgreSQL while killing and stopping its processes and "
                + "restarting the database. Exit with code 1 if a target is missed."
        )
        {
            minutes,
            baseline,
            build,
            tools,
            throughput,
            http,
            faults,
            interval,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                DirectoryInfo?[] folders = [parsed.GetValue(baseline), parsed.GetValue(build)];
                if (folders.OfType<DirectoryInfo>().FirstOrDefault(given => BuildLocator.FindProgram(given) is null) is { } folder)
                {
                    Console.Error.WriteLine($"No release build of Hyperspace.Host was found in {folder}.");
                    return 1;
                }

                var program = FindProgram(parsed.GetValue(build));
                var server = new LocalPostgres();
                try
                {
                    if (!await server.TryBeginAsync())
                    {
                        Console.Error.WriteLine(LocalPostgres.Missing);
                        return 1;
                    }

                    Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
                    var scenario = new ClusterScenario(server, progress, FindProgram(parsed.GetValue(baseline)))
                    {
                        Program = program,
                        Faults = parsed.GetValue(faults)!,
                        FaultInterval = TimeSpan.FromSeconds(parsed.GetValue(interval)),
                        IsolateAsync = NetworkPartition.IsolateAsync,
                    };
                    var mode = (Tools: parsed.GetValue(tools), Http: parsed.GetValue(http), Throughput: parsed.GetValue(throughput));
                    var report = mode switch
                    {
                        { Tools: true } => await new SharedToolsPart(server).RunAsync(cancellationToken),
                        { Http: true } => await new HttpSalesPart(server, progress, program).RunAsync(cancellationToken),
                        { Throughput: true } => await new ThroughputPart(server, progress, program).RunAsync(cancellationToken),
                        _ => await scenario.RunAsync(TimeSpan.FromMinutes(parsed.GetValue(minutes)), cancellationToken),
                    };
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                    var missed = report.Figures.Where(figure => figure.Met == false).ToList();
                    missed.ForEach(figure =>
                        Console.Error.WriteLine($"Target missed: {figure.Name}: {FigureReport.FormatNumber(figure.Value)} {figure.Unit}, target {figure.Bar}")
                    );
                    return missed.Count == 0 ? 0 : 1;
                }
                finally
                {
                    await server.EndAsync();
                }
            }
        );
        return command;
    }

    private static string? FindProgram(DirectoryInfo? folder) => folder is null ? null : BuildLocator.FindProgram(folder);
}
