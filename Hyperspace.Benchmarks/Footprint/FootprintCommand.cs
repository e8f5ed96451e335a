using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Footprint;

/// <summary>The <c>footprint</c> command, which measures two packed builds and Syncthing at the same time, each idle with one connected partner.</summary>
internal static class FootprintCommand
{
    private const int StatusRuns = 5;
    private static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(2);

    public static Command Create(Option<bool> json)
    {
        var build = new Option<DirectoryInfo>("--build") { Description = "A folder created by build.fsx -- pack.", Required = true }.AcceptExistingOnly();
        var baseline = new Option<DirectoryInfo>("--baseline") { Description = "The packed build to compare with.", Required = true }.AcceptExistingOnly();
        var command = new Command("footprint", "Compare an idle peer with a baseline build and Syncthing. Takes seven minutes.") { build, baseline };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                // With their default settings, the peers would join the public network.
                var isIsolated = NetworkInterface
                    .GetAllNetworkInterfaces()
                    .SelectMany(i => i.GetIPProperties().UnicastAddresses)
                    .All(a => IPAddress.IsLoopback(a.Address));
                if (!OperatingSystem.IsLinux() || !isIsolated || Actors.Runtime.Common.Programs.Find("syncthing") is not { } syncthing)
                {
                    await Console.Error.WriteLineAsync(
                        "Install syncthing, and run this on Linux without a network: unshare -rn sh -c 'ip link set lo up; COMMAND'"
                    );
                    return 2;
                }

                var home = Directory.CreateTempSubdirectory("hyperspace-bench-");
                try
                {
                    var all = await Task.WhenAll(
                        MeasurePeerAsync(parsed.GetValue(build)!, home.CreateSubdirectory("build").FullName, cancellationToken),
                        MeasurePeerAsync(parsed.GetValue(baseline)!, home.CreateSubdirectory("baseline").FullName, cancellationToken),
                        MeasureSyncthingAsync(syncthing, home.FullName, cancellationToken)
                    );
                    var report = new FigureReport([
                        .. all[0].Zip(all[1], (figure, old) => figure with { Peer = old.Value, PeerName = "baseline" }),
                        .. all[0].Zip(all[2], (figure, other) => new Figure(figure.Name, figure.Value, figure.Unit, other.Value, "Syncthing")),
                    ]);
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                    return 0;
                }
                finally
                {
                    home.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    private static async Task<Figure[]> MeasurePeerAsync(DirectoryInfo build, string home, CancellationToken cancellationToken)
    {
        var program = Path.Combine(build.FullName, "hyperspace");
        ChildPeerOptions Options(string name) => new(name, Path.Combine(home, name), Listen: "/ip4/0.0.0.0/tcp/0") { Program = program, HasLocalTools = true };
        await using var partner = await ChildPeer.StartAsync(Options("partner"), cancellationToken);
        await using var peer = await ChildPeer.StartAsync(Options("peer"), cancellationToken);
        await BenchmarkCircle.FormAsync(partner.Api, peer.Api);
        await peer.Api.CallAsync("lessons.add", new JsonObject { ["text"] = "Set TZ=UTC for jest." }, cancellationToken);
        await peer.Api.CallAsync("learning.recall", new JsonObject { ["query"] = "jest fails in another time zone" }, cancellationToken);
        var files = build.EnumerateFiles("*", SearchOption.AllDirectories).Where(file => file.Directory!.Name != "model" && file.Name != "libonnxruntime.so");
        return await MeasureAsync(peer.ProcessId, [program, "status", "--data", Path.Combine(home, "peer")], files.Sum(file => file.Length), cancellationToken);
    }

    private static async Task<Figure[]> MeasureSyncthingAsync(string program, string home, CancellationToken cancellationToken)
    {
        List<(string Home, string Id, string Address)> devices = [];
        foreach (var folder in (string[])[Path.Combine(home, "first"), Path.Combine(home, "second")])
        {
            await RunAsync(program, "generate", "--home", folder, "--no-default-folder");
            devices.Add((folder, await RunAsync(program, "serve", "--home", folder, "--device-id"), $"tcp://{GetFreeEndpoint()}"));
        }

        var members = string.Concat(devices.Select(device => $"<device id='{device.Id}'><address>{device.Address}</address></device>"));
        var processes = devices.ConvertAll(device =>
        {
            var configuration = $"""
                <configuration version="36">
                  <folder id="shared" path="{device.Home}/shared" rescanIntervalS="3600" fsWatcherEnabled="true">{members}</folder>
                  {members}
                  <gui enabled="true"><address>{GetFreeEndpoint()}</address><apikey>{Guid.NewGuid()}</apikey></gui>
                  <options>
                    <listenAddress>{device.Address}</listenAddress>
                    <globalAnnounceEnabled>false</globalAnnounceEnabled><localAnnounceEnabled>false</localAnnounceEnabled>
                    <relaysEnabled>false</relaysEnabled><natEnabled>false</natEnabled><autoUpgradeIntervalH>0</autoUpgradeIntervalH>
                    <urAccepted>-1</urAccepted><crashReportingEnabled>false</crashReportingEnabled>
                  </options>
                </configuration>
                """;
            File.WriteAllText(Path.Combine(device.Home, "config.xml"), configuration);

            // Without the variable, the started process would only monitor a second one.
            return Process.Start(
                new ProcessStartInfo(program, ["serve", "--home", device.Home, "--no-browser", "--no-upgrade"])
                {
                    RedirectStandardOutput = true,
                    Environment = { ["STMONITORED"] = "yes" },
                }
            )!;
        });
        try
        {
            string[] status = [program, "cli", "--home", devices[0].Home, "show", "connections"];
            var figures = await MeasureAsync(processes[0].Id, status, new FileInfo(program).Length, cancellationToken);
            return JsonNode.Parse(await RunAsync(status))!["connections"]![devices[1].Id]!["connected"]!.GetValue<bool>()
                ? figures
                : throw new InvalidOperationException("Syncthing did not connect to its partner.");
        }
        finally
        {
            processes.ForEach(process => process.Kill());
            processes.ForEach(process => process.WaitForExit());
        }
    }

    private static async Task<Figure[]> MeasureAsync(int id, string[] status, long installedBytes, CancellationToken cancellationToken)
    {
        await Task.Delay(IdleTime, cancellationToken);
        using var process = Process.GetProcessById(id);
        var memory = ReadCounters($"/proc/{id}/status", "RssAnon", "RssShmem") / 1024.0;
        var (cpu, written, wakeups) = (process.TotalProcessorTime, ReadCounters($"/proc/{id}/io", "write_bytes"), new Dictionary<string, long>());
        var before = CountWakeups();

        // A thread's counter disappears when the thread ends.
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Window; CountWakeups())
        {
            await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken);
        }

        process.Refresh();
        return
        [
            new("idle CPU time", (process.TotalProcessorTime - cpu).TotalMilliseconds / Window.TotalMinutes, "ms/min", RatioAtMost: 0.45),
            new("wakeups", (CountWakeups() - before) / Window.TotalMinutes, "/min", RatioAtMost: 0.5),
            new("idle writes", (ReadCounters($"/proc/{id}/io", "write_bytes") - written) / 1000.0 / Window.TotalMinutes, "kB/min", AtMost: 0),
            new("private memory", memory, "MiB", RatioAtMost: 0.65),
            new("CPU time of status", await MeasureCommandAsync(status), "ms", RatioAtMost: 0.5),
            new("installed size without the model and its runtime", installedBytes / 1e6, "MB", RatioAtMost: 0.85),
        ];

        long CountWakeups()
        {
            foreach (var thread in Directory.GetDirectories($"/proc/{id}/task"))
            {
                try
                {
                    wakeups[thread] = ReadCounters($"{thread}/status", "voluntary_ctxt_switches");
                }
                catch (IOException) when (!Directory.Exists(thread))
                {
                    // The thread has ended, and its last count stays.
                }
            }

            return wakeups.Values.Sum();
        }
    }

    private static async Task<double> MeasureCommandAsync(string[] command)
    {
        var times = new Latencies();
        for (var run = 0; run < StatusRuns; run++)
        {
            var seconds = await RunAsync(["bash", "-c", "LC_ALL=C TIMEFORMAT='%U %S'; { time \"$@\" &>/dev/null; } 2>&1", "bash", .. command]);
            times.Add(TimeSpan.FromSeconds(seconds.Split(' ').Sum(part => double.Parse(part, CultureInfo.InvariantCulture))));
        }

        return times.Percentile(0.5);
    }

    /// <summary>Returns the sum of some counters in a file under <c>/proc</c>.</summary>
    internal static long ReadCounters(string file, params string[] names) =>
        File.ReadLines(file)
            .Select(line => line.Split([':', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(words => names.Contains(words[0]))
            .Sum(words => long.Parse(words[1], CultureInfo.InvariantCulture));

    private static EndPoint GetFreeEndpoint()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return listener.LocalEndpoint;
    }

    private static async Task<string> RunAsync(params string[] command)
    {
        using var process = Process.Start(new ProcessStartInfo(command[0], command[1..]) { RedirectStandardOutput = true })!;
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0 ? output.Trim() : throw new InvalidOperationException($"{string.Join(' ', command)} failed: {output}");
    }
}
