using System.Collections.Concurrent;
using System.Diagnostics;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>One build at one round-trip time.</summary>
/// <param name="IsBaseline">Whether the build is the baseline.</param>
/// <param name="RoundTripMs">The round-trip time of the link, in milliseconds.</param>
internal sealed record TrialVariant(bool IsBaseline, int RoundTripMs)
{
    public override string ToString() => $"{(IsBaseline ? "baseline" : "build")}-{RoundTripMs}";
}

/// <summary>One run of one part of the benchmark: a link, the peers on it and the measured values.</summary>
internal sealed class Trial(string part, TrialVariant variant, DistanceSettings settings, Action<string> progress, CancellationToken cancellationToken)
    : IAsyncDisposable
{
    /// <summary>The number of samples from which a median is taken.</summary>
    public const int Samples = 3;

    /// <summary>The pause before each sample. Agents pause between calls, and TCP restarts its slow start after a pause.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan MaxSettleTime = TimeSpan.FromSeconds(15);
    private static readonly Dictionary<string, string> PeerEnvironment = new() { ["HYPERSPACE_NETWORK"] = "off" };

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-distance-");
    private readonly List<LinkPeer> _peers = [];
    private readonly TaskCompletionSource _prepared = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TrialVariant Variant => variant;

    public DistanceSettings Settings => settings;

    public CancellationToken CancellationToken => cancellationToken;

    public TimeSpan RoundTrip => TimeSpan.FromMilliseconds(variant.RoundTripMs);

    public DelayedLink Link { get; } =
        new(TimeSpan.FromMilliseconds(variant.RoundTripMs), settings.Logs is null ? null : Path.Combine(settings.Logs.FullName, $"{part}-{variant}.packets"));

    /// <summary>The measured value of each row, in the row's unit.</summary>
    public ConcurrentDictionary<DistanceRow, double> Values { get; } = new();

    /// <summary>The messages of the measurements that failed.</summary>
    public ConcurrentQueue<string> Failures { get; } = new();

    /// <summary>Completes when this trial has started and warmed up its peers, or has ended.</summary>
    public Task Prepared => _prepared.Task;

    /// <summary>Completes when all concurrent trials of this part are prepared.</summary>
    public Task AllPrepared { get; set; } = Task.CompletedTask;

    /// <summary>Starts a peer on a new host. The first peer of a trial is the bootstrap peer of all others.</summary>
    /// <param name="name">The name of the host.</param>
    /// <param name="seller">The seller in <see cref="ToolCatalog"/> whose tools the peer offers, or null for no tools.</param>
    public async Task<LinkPeer> StartPeerAsync(string name, int? seller = null) => await StartPeerAsync(await Link.AddHostAsync(name), seller);

    /// <summary>Starts a peer on an existing host.</summary>
    public async Task<LinkPeer> StartPeerAsync(LinkHost host, int? seller = null)
    {
        var options = new ChildPeerOptions(
            host.Name,
            Path.Combine(_directory.FullName, host.Name),
            _peers.FirstOrDefault()?.Listen,
            $"/ip4/{host.Address}/tcp/7421"
        )
        {
            Program = variant.IsBaseline ? settings.Baseline : settings.Build,
            Environment = PeerEnvironment,
            StartTimeout = TimeSpan.FromMinutes(3),
        };

        // StartAsync creates the process before its first await, so the process starts in the host's namespace.
        var peer = new LinkPeer(host, await host.Enter(() => ChildPeer.StartAsync(options, cancellationToken)), cancellationToken);
        _peers.Add(peer);
        Link.Trace($"# {host.Name} is ready as {peer.PeerId}");
        if (seller is { } number)
        {
            await peer.SellAsync(number);
        }

        return peer;
    }

    /// <summary>
    /// Waits until the concurrent trials are prepared, so that their starting processes do not slow the measurements. Then waits for a limited time until the
    /// link is silent, because a connection that still carries the traffic of joining has not paused.
    /// </summary>
    public async Task BeginMeasuringAsync()
    {
        _prepared.TrySetResult();
        await AllPrepared;
        var clock = Stopwatch.StartNew();
        long received;
        do
        {
            received = _peers.Sum(peer => peer.Host.ReceivedBytes);
            await PauseAsync();
        } while (received != _peers.Sum(peer => peer.Host.ReceivedBytes) && clock.Elapsed < MaxSettleTime);
    }

    public Task WaitAsync(TimeSpan duration) => Task.Delay(duration, cancellationToken);

    public Task PauseAsync() => WaitAsync(Pause);

    /// <summary>Returns the duration of an operation.</summary>
    public static async Task<TimeSpan> TimeAsync(Func<Task> operation)
    {
        var clock = Stopwatch.StartNew();
        await operation();
        return clock.Elapsed;
    }

    /// <summary>Records the median duration of an operation, with a pause before each sample. The operation receives the number of the sample.</summary>
    public Task TimeAfterPausesAsync(DistanceRow row, Func<int, Task> operation) => SampleAfterPausesAsync(row, i => TimeAsync(() => operation(i)));

    /// <summary>Records the median of the durations that a function returns, with a pause before each sample.</summary>
    public Task SampleAfterPausesAsync(DistanceRow row, Func<int, Task<TimeSpan>> sample) => RecordAsync(row, async () =>
        {
            var samples = new List<double>();
            for (var i = 0; i < Samples; i++)
            {
                await PauseAsync();
                Link.Trace($"# sample {i + 1}");
                samples.Add((await sample(i)).TotalMilliseconds);
                Link.Trace($"# {samples[^1]:0} ms");
            }

            return Libp2p.Comparison.Median(samples);
        });

    /// <summary>Records the duration of one operation that starts immediately.</summary>
    public Task TimeOnceAsync(DistanceRow row, Func<Task> operation) => RecordAsync(row, async () => (await TimeAsync(operation)).TotalMilliseconds);

    /// <summary>Records the value that a function returns. A failure is recorded instead of thrown, so the remaining rows are still measured.</summary>
    public Task RecordAsync(DistanceRow row, Func<Task<double>> measure) => RunAsync(row.Name, async () =>
        {
            Link.Trace($"# {row.Name}");
            Record(row, await measure());
        });

    public void Record(DistanceRow row, double value)
    {
        Values[row] = value;
        Report($"{row.Name}: {Loop.FigureReport.FormatNumber(value)} {row.Unit}");
    }

    /// <summary>Runs an action, and records its failure under the given name.</summary>
    public async Task RunAsync(string name, Func<Task> action)
    {
        try
        {
            await action();
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            Failures.Enqueue($"{name} ({variant}): {e.Message}");
            Report($"{name} failed: {e.Message}");
        }
    }

    /// <summary>Writes a message to the progress output and the packet trace.</summary>
    public void Report(string message)
    {
        Link.Trace($"# {message}");
        progress($"{part}, {variant}: {message}");
    }

    public async ValueTask DisposeAsync()
    {
        _prepared.TrySetResult();
        await Task.WhenAll(_peers.Select(peer => peer.DisposeAsync().AsTask()));
        Link.Dispose();
        if (settings.Logs is { } logs)
        {
            foreach (var log in _directory.EnumerateFiles("*.log"))
            {
                log.CopyTo(Path.Combine(logs.FullName, $"{part}-{variant}-{log.Name}"), overwrite: true);
            }
        }

        _directory.Delete(recursive: true);
    }
}
