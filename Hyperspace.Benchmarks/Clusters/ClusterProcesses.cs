using System.Diagnostics;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Manages the processes of the payee: one leader and its followers. Each process that exits is restarted. If two builds are in use, the process restarts with
/// the payers' build, because an older build refuses newer journal formats.
/// </summary>
internal sealed class ClusterProcesses : IAsyncDisposable
{
    // A process first warms up, while competing with the workload for CPU.
    private const int JoinTimeoutSeconds = 180;

    // Starting a process uses a core for a second. The delay keeps that from slowing the new leader, which would not be affected on a separate machine.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(2);
    private readonly HashSet<int> _terminated = [];
    private readonly PaidPair _pair;
    private readonly string _database;
    private readonly string? _baselineProgram;
    private readonly CancellationTokenSource _shutdown = new();
    private readonly Dictionary<Task<ChildPeer>, ProcessSlot> _followers = [];
    private Func<Dictionary<string, string>>? _createEnvironment;
    private ProcessSlot _leader;

    private ClusterProcesses(PaidPair pair, string database, string? baselineProgram) =>
        (_pair, _database, _baselineProgram, _leader) = (pair, database, baselineProgram, new ProcessSlot(pair.PayeeData, baselineProgram is not null));

    private sealed record ProcessSlot(string DataDirectory, bool IsBaseline);

    /// <summary>The number of failovers from the older build to this build.</summary>
    public int Upgrades { get; private set; }

    /// <summary>Returns the environment variables that make a process part of the cluster.</summary>
    public static Dictionary<string, string> CreateEnvironment(string database) =>
        new()
        {
            ["HYPERSPACE_DATABASE"] = database,
            ["HYPERSPACE_CLUSTER"] = "shop",
            ["HYPERSPACE_MAX_CREDIT"] = "1000",
        };

    /// <summary>Starts followers for the payee, which must already run with the variables from <see cref="CreateEnvironment"/>.</summary>
    /// <param name="pair">The pair that contains the payee.</param>
    /// <param name="database">The payee's database.</param>
    /// <param name="followerCount">The number of followers to start.</param>
    /// <param name="baselineProgram">The payee's program if the payee runs an older build, or null otherwise.</param>
    /// <param name="createEnvironment">Returns the environment of each follower (default: <see cref="CreateEnvironment"/>).</param>
    public static async Task<ClusterProcesses> StartAsync(
        PaidPair pair,
        string database,
        int followerCount,
        string? baselineProgram = null,
        Func<Dictionary<string, string>>? createEnvironment = null
    )
    {
        var processes = new ClusterProcesses(pair, database, baselineProgram) { _createEnvironment = createEnvironment };
        await Task.WhenAll(Enumerable.Range(0, followerCount).Select(_ => processes.AddFollowerAsync()));
        return processes;
    }

    /// <summary>Starts another follower with its own data directory. Must be called before the first leader is replaced.</summary>
    private Task AddFollowerAsync()
    {
        var data = Directory.CreateDirectory($"{_pair.PayeeData}-{_followers.Count + 1}").FullName;
        ClusterKeys.Read(_pair.PayeeData).WriteTo(data);
        return StartFollowerAsync(new ProcessSlot(data, IsBaseline: false));
    }

    /// <summary>Kills or stops the leader, waits for the failover, and restarts the old leader as a follower.</summary>
    public async Task ReplaceLeaderAsync(bool isKilled)
    {
        var (former, slot) = (_pair.Payee, _leader);
        await LocalPostgres.RunAsync("kill", isKilled ? "-KILL" : "-TERM", $"{former.ProcessId}");
        var next = await Task.WhenAny(_followers.Keys);
        _followers.Remove(next, out _leader!);
        _pair.Payee = await next;
        Upgrades += slot.IsBaseline && !_leader.IsBaseline ? 1 : 0;
        await former.DisposeAsync();
        await Task.Delay(RestartDelay);
        await StartFollowerAsync(slot with { IsBaseline = false });
    }

    /// <summary>Waits until all followers have joined the cluster and share the work.</summary>
    public Task WaitForFollowersAsync() =>
        Eventually.PollAsync(
            ReadProcessesAsync,
            all => all.Count(process => process is { IsMember: true, IsUnresponsive: false }) == _followers.Count,
            JoinTimeoutSeconds
        );

    /// <summary>Returns the total CPU time of the current followers, in milliseconds.</summary>
    public async Task<double> GetFollowerCpuMsAsync() =>
        (await ReadProcessesAsync())
            .Where(follower => follower.IsMember)
            .Sum(follower =>
            {
                using var process = Process.GetProcessById(follower.ProcessId);
                return process.TotalProcessorTime.TotalMilliseconds;
            });

    /// <summary>Waits until a follower is serving buyers, and returns its process ID.</summary>
    public async Task<int> FindBusyFollowerAsync()
    {
        var before = (await ReadProcessesAsync()).ToLookup(process => process.ProcessId, process => process.ServedCallCount);
        bool IsBusy(ProcessInfo process) =>
            process is { IsMember: true, IsUnresponsive: false } && process.ServedCallCount > before[process.ProcessId].FirstOrDefault();
        return (await Eventually.PollAsync(ReadProcessesAsync, all => all.Any(IsBusy), JoinTimeoutSeconds)).First(IsBusy).ProcessId;
    }

    /// <summary>Kills or stops a follower, and then restarts it.</summary>
    public async Task ReplaceFollowerAsync(int processId, bool isKilled) => await StartFollowerAsync(await EndFollowerAsync(processId, isKilled));

    /// <summary>Stops a follower for good.</summary>
    public Task StopFollowerAsync(int processId) => EndFollowerAsync(processId, isKilled: false);

    /// <summary>Returns the process IDs of the current followers.</summary>
    public async Task<int[]> GetFollowerIdsAsync() => [.. (await ReadProcessesAsync()).Where(process => process.IsMember).Select(process => process.ProcessId)];

    private async Task<ProcessSlot> EndFollowerAsync(int processId, bool isKilled)
    {
        _terminated.Add(processId);
        await LocalPostgres.RunAsync("kill", isKilled ? "-KILL" : "-TERM", $"{processId}");

        // The follower's start task ends because the process exited without ever becoming the leader.
        var former = await Task.WhenAny(_followers.Keys);
        await ((Task)former).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _followers.Remove(former, out var slot);
        return slot!;
    }

    public async ValueTask DisposeAsync()
    {
        await _shutdown.CancelAsync();
        foreach (var follower in _followers.Keys)
        {
            await ((Task)follower).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (follower.IsCompletedSuccessfully)
            {
                await (await follower).DisposeAsync();
            }
        }

        _shutdown.Dispose();
    }

    private async Task StartFollowerAsync(ProcessSlot slot)
    {
        var options = new ChildPeerOptions(
            Path.GetFileName(slot.DataDirectory),
            slot.DataDirectory,
            Bootstrap: string.Join(',', _pair.Payers.Select(payer => payer.Listen))
        )
        {
            Program = _baselineProgram is null ? _pair.PayeeProgram : _pair.PayerProgram,
            Environment = _createEnvironment?.Invoke() ?? CreateEnvironment(_database),
            StartTimeout = Timeout.InfiniteTimeSpan,
        };
        var starting = ChildPeer.StartAsync(options, _shutdown.Token);
        _followers.Add(starting, slot);
        await Eventually.PollAsync(
            ReadProcessesAsync,
            all => starting.IsFaulted || all.Count(process => !process.IsLeader) == _followers.Count,
            JoinTimeoutSeconds
        );
        await (starting.IsFaulted ? starting : Task.CompletedTask);
    }

    /// <summary>Reads the process table, excluding killed processes, which stay in the table for a while.</summary>
    private async Task<IReadOnlyList<ProcessInfo>> ReadProcessesAsync() =>
        [.. (await LocalPostgres.ListProcessesAsync(_database)).Where(process => !_terminated.Contains(process.ProcessId))];
}
