using System.CommandLine;
using BenchmarkDotNet.Running;
using Hyperspace.Benchmarks;
using Hyperspace.Benchmarks.Circle;
using Hyperspace.Benchmarks.Clusters;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Fleet;
using Hyperspace.Benchmarks.Footprint;
using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Lessons;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Payments;
using Hyperspace.Benchmarks.Profiles;
using Hyperspace.Benchmarks.Scale;
using Hyperspace.Benchmarks.Services;
using Hyperspace.Benchmarks.Soak;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Benchmarks.Workloads;

BenchmarkCircle.LiftDailyLimits();

// BenchmarkDotNet measures individual functions, and scenarios measure the whole system. Each is a separate command.
var json = new Option<bool>("--json") { Description = "Print one line of JSON instead of tables.", Recursive = true };
var seconds = new Option<int>("--seconds") { Description = "The duration of each throughput measurement, in seconds.", DefaultValueFactory = _ => 3 };

var loop = new Command("loop", "Measure sessions, calls, gossip, startup time and memory of real peer processes, and the cost of signature verification.")
{
    seconds,
};
loop.SetAction(
    async (parsed, cancellationToken) =>
    {
        var report = await LoopScenario.RunAsync(
            TimeSpan.FromSeconds(parsed.GetValue(seconds)),
            parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
            cancellationToken
        );
        Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
        return 0;
    }
);

var only = new Option<string[]>("--only")
{
    Description = $"The parts to run: {string.Join(", ", Libp2pScenario.PartNames)}. Can be repeated (default: all).",
    AllowMultipleArgumentsPerToken = true,
}.AcceptOnlyFromAmong([.. Libp2pScenario.PartNames]);
var libp2p = new Command(
    "libp2p",
    "Compare Hyperspace's libp2p with js-libp2p 3 on dials, round trips, throughput, gossip, the DHT and memory. Show each result with its target."
)
{
    only,
};
libp2p.SetAction(
    async (parsed, cancellationToken) =>
    {
        var report = await Libp2pScenario.RunAsync(parsed.GetValue(only) ?? [], parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine, cancellationToken);
        Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
        return 0;
    }
);

var paymentParts = new Option<string[]>("--only")
{
    Description = $"The parts to run: {string.Join(", ", PaymentsScenario.PartNames)}. Can be repeated (default: all).",
    AllowMultipleArgumentsPerToken = true,
}.AcceptOnlyFromAmong([.. PaymentsScenario.PartNames]);
var payments = new Command(
    "payments",
    "Compare vouchers, paid requests over HTTP and channels, and paid token streams with viem, ethers and mppx. Show each result with its target."
)
{
    seconds,
    paymentParts,
};
payments.SetAction(
    async (parsed, cancellationToken) =>
    {
        var report = await PaymentsScenario.RunAsync(
            parsed.GetValue(paymentParts) ?? [],
            TimeSpan.FromSeconds(parsed.GetValue(seconds)),
            parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
            cancellationToken
        );
        Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
        return 0;
    }
);

var minutes = new Option<double>("--minutes") { Description = "The duration of the run, in minutes.", DefaultValueFactory = _ => 10 };
var functions = new Command("functions", "Benchmark individual functions with BenchmarkDotNet. Arguments after -- are passed to BenchmarkDotNet.")
{
    TreatUnmatchedTokensAsErrors = false,
};
functions.SetAction(parsed =>
{
    BenchmarkSwitcher.FromAssembly(typeof(LoopScenario).Assembly).Run([.. parsed.UnmatchedTokens]);
    return 0;
});

var root = new RootCommand("Run the Hyperspace benchmarks.")
{
    loop,
    CompareCommand.Create(json, seconds),
    FleetCommand.Create(json),
    ServiceCommands.CreateJobs(json),
    ScriptCommand.Create("Gateway", "Measure the model gateway, and replay recorded exchanges through it.", json),
    ScriptCommand.Create("Circle", "Measure a circle's traffic, disk writes and CPU time beside an older build and Hypercore.", json),
    ScriptCommand.Create("Lists", "Time every read method and listing command on a usual and a large peer.", json, "main.mts"),
    LargeCircleCommand.Create(json),
    FootprintCommand.Create(json),
    SpeedCommand.Create(json),
    ProfileCommand.Create(json),
    libp2p,
    payments,
    LearnCommand.Create(json),
    LessonsCommand.Create(json),
    SoakCommand.Create(json),
    ServiceCommands.CreateSessions(json),
    ServiceCommands.CreateDeployments(json),
    WorkloadCommand.Create(json),
    ClusterCommand.Create(json, minutes),
    ScaleCommand.Create(json),
    functions,
    SimCommand.Create(json),
};
root.Options.Add(json);

// Gives a benchmark time to stop the processes it started, even after Ctrl-C.
return await root.Parse(args).InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromMinutes(1) });
