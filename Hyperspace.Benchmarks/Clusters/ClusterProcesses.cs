using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Manages the processes of the payee: one leader and its followers. Each process that exits is restarted. If two builds are in use, the process restarts with
/// the build that the leader does not run.
/// </summary>
internal sealed class ClusterProcesses : IAsyncDisposable
{
    // // A process first warms up, while competing with the workload for CPU.
    private const int JoinSeconds = 180;

    // // Starting a process uses a core for a second. The delay keeps that from slowing the new leader, which would not be affected on a separate machine.
    private static readonly TimeSpan BeforeRestart = TimeSpan.FromSeconds(2);
    private readonly HashSet<int> _ended = [];
    private readonly PaidPair _pair;
    private readonly string _database;
    private readonly string? _older;
    private readonly CancellationTokenSource _end = new();
    private readonly Dictionary<Task<ChildPeer>, Place> _standing = [];
    private Place _active;

    private ClusterProcesses(PaidPair pair, string database, string? older) =>
        (_pair, _database, _older, _active) = (pair, database, older, new Place(pair.PayeeData, older is not null));

    private sealed record Place(string Data, bool IsOlder);

    /// <summary>The number of failovers from the older build to this build.</summary>
    public int Upgrades { get; private set; }

    /// <summary>The number of failovers from this build to the older build.</summary>
    public int Downgrades { get; private set; }

    /// <summary>Returns the environment variables that make a process part of the cluster.</summary>
    public static Dictionary<string, string> Environment(string database) =>
        new()
        {
            ["HYPERSPACE_DATABASE"] = database,
            ["HYPERSPACE_CLUSTER"] = "shop",
            ["HYPERSPACE_MAX_CREDIT"] = "1000",
        };

    /// <summary>Starts followers for the payee, which must already run with the variables from <see cref="Environment"/>.</summary>
    /// <param name="pair">The pair that contains the payee.</param>
    /// <param name="database">The payee's database.</param>
    /// <param name="others">The number of followers to start.</param>
    /// <param name="older">The payee's program if the payee runs an older build, or null otherwise.</param>
    public static async Task<ClusterProcesses> StartAsync(PaidPair pair, string database, int others, string? older = null)
    {
        var processes = new ClusterProcesses(pair, database, older);
        for (var i = 0; i < others; i++)
        {
            await processes.AddAsync();
        }

        return processes;
    }

    /// <summary>Starts another follower with its own data directory. Must be called before the first leader is replaced.</summary>
    private Task AddAsync()
    {
        var data = Directory.CreateDirectory($"{_pair.PayeeData}-{_standing.Count + 1}").FullName;
        ClusterKeys.Read(_pair.PayeeData).WriteTo(data);
        return StandByAsync(new Place(data, IsOlder: false));
    }

    /// <summary>Kills or stops the leader, waits for the failover, and restarts the old leader as a follower.</summary>
    public async Task ReplaceAsync(bool isKilled)
    {
        var (former, place) = (_pair.Payee, _active);
        await LocalPostgres.RunAsync("kill", isKilled ? "-KILL" : "-TERM", $"{former.ProcessId}");
        var next = await Task.WhenAny(_standing.Keys);
        _standing.Remove(next, out _active!);
        _pair.Payee = await next;
        Upgrades += place.IsOlder && !_active.IsOlder ? 1 : 0;
        Downgrades += _active.IsOlder && !place.IsOlder ? 1 : 0;
        await former.DisposeAsync();
        await Task.Delay(BeforeRestart);
        await StandByAsync(place with { IsOlder = _older is not null && !_active.IsOlder });
    }

    /// <summary>Waits until all followers have joined the cluster as members that share the work.</summary>
    public Task JoinedAsync() =>
        Eventually.SeenAsync(ReadAsync, all => all.Count(process => process is { IsMember: true, IsSilent: false }) == _standing.Count, JoinSeconds);

    /// <summary>Waits until a member is serving buyers, and returns its process ID.</summary>
    public async Task<int> BusyMemberAsync()
    {
        var before = (await ReadAsync()).ToLookup(process => process.ProcessId, process => process.Served);
        bool IsBusy(PeerMember process) => process is { IsMember: true, IsSilent: false } && process.Served > before[process.ProcessId].FirstOrDefault();
        return (await Eventually.SeenAsync(ReadAsync, all => all.Any(IsBusy), JoinSeconds)).First(IsBusy).ProcessId;
    }

    /// <summary>Kills or stops a cluster member, and then restarts it.</summary>
    public async Task ReplaceMemberAsync(int processId, bool isKilled)
    {
        _ended.Add(processId);
        await LocalPostgres.RunAsync("kill", isKilled ? "-KILL" : "-TERM", $"{processId}");

        // // The member's start task ends because the process exited without ever becoming the leader.
        var former = await Task.WhenAny(_standing.Keys);
        await ((Task)former).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _standing.Remove(former, out var place);
        await StandByAsync(place!);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        foreach (var standing in _standing.Keys)
        {
            await ((Task)standing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (standing.IsCompletedSuccessfully)
            {
                await (await standing).DisposeAsync();
            }
        }

        _end.Dispose();
    }

    private async Task StandByAsync(Place place)
    {
        var options = new ChildPeerOptions(Path.GetFileName(place.Data), place.Data, Bootstrap: string.Join(',', _pair.Payers.Select(payer => payer.Listen)))
        {
            Program = place.IsOlder ? _older : null,
            Environment = Environment(_database),
            StartTimeout = Timeout.InfiniteTimeSpan,
        };
        _standing.Add(ChildPeer.StartAsync(options, _end.Token), place);
        await Eventually.SeenAsync(ReadAsync, all => all.Count(process => !process.IsActive) == _standing.Count, JoinSeconds);
    }

    /// <summary>Reads the process table, excluding killed processes, which stay in the table for a while.</summary>
    private async Task<IReadOnlyList<PeerMember>> ReadAsync() =>
        [.. (await PeerMember.ReadAsync(LocalPostgres.Parse(_database), default)).Where(process => !_ended.Contains(process.ProcessId))];
}
