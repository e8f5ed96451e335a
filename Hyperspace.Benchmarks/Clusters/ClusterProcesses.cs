using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// The processes of the pair's payee: one runs it, and the others stand by. Each that ends is started again, with the build that does not run the peer if
/// there are two.
/// </summary>
internal sealed class ClusterProcesses : IAsyncDisposable
{
    // A process warms up first, beside the load.
    private const int JoinSeconds = 180;

    // A start takes a core for a second, which on a machine of its own it would not take from the process that takes over.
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

    /// <summary>How often this build took over from the older one.</summary>
    public int Upgrades { get; private set; }

    /// <summary>How often the older build took over from this one.</summary>
    public int Downgrades { get; private set; }

    /// <summary>The variables that make a process one of them.</summary>
    public static Dictionary<string, string> Environment(string database) =>
        new()
        {
            ["HYPERSPACE_DATABASE"] = database,
            ["HYPERSPACE_CLUSTER"] = "shop",
            ["HYPERSPACE_MAX_CREDIT"] = "1000",
        };

    /// <summary>Has others stand by for the payee, which runs with <see cref="Environment"/>.</summary>
    /// <param name="pair">Has the payee.</param>
    /// <param name="database">Its database.</param>
    /// <param name="others">How many.</param>
    /// <param name="older">The program of the payee, if that is an older build.</param>
    public static async Task<ClusterProcesses> StartAsync(PaidPair pair, string database, int others, string? older = null)
    {
        var processes = new ClusterProcesses(pair, database, older);
        for (var i = 0; i < others; i++)
        {
            await processes.AddAsync();
        }

        return processes;
    }

    /// <summary>Has one more stand by, with a data directory of its own; before the first is replaced.</summary>
    private Task AddAsync()
    {
        var data = Directory.CreateDirectory($"{_pair.PayeeData}-{_standing.Count + 1}").FullName;
        ClusterKeys.Read(_pair.PayeeData).WriteTo(data);
        return StandByAsync(new Place(data, IsOlder: false));
    }

    /// <summary>Ends the process that runs the peer, and returns when another one does.</summary>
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

    /// <summary>Returns when all that stand by share the work.</summary>
    public Task JoinedAsync() =>
        Eventually.SeenAsync(ReadAsync, all => all.Count(process => process is { IsMember: true, IsSilent: false }) == _standing.Count, JoinSeconds);

    /// <summary>The id of a member that serves buyers just now, as soon as there is one.</summary>
    public async Task<int> BusyMemberAsync()
    {
        var before = (await ReadAsync()).ToLookup(process => process.ProcessId, process => process.Served);
        bool IsBusy(PeerMember process) => process is { IsMember: true, IsSilent: false } && process.Served > before[process.ProcessId].FirstOrDefault();
        return (await Eventually.SeenAsync(ReadAsync, all => all.Any(IsBusy), JoinSeconds)).First(IsBusy).ProcessId;
    }

    /// <summary>Ends a process that shares the work, and starts it again.</summary>
    public async Task ReplaceMemberAsync(int processId, bool isKilled)
    {
        _ended.Add(processId);
        await LocalPostgres.RunAsync("kill", isKilled ? "-KILL" : "-TERM", $"{processId}");

        // It has ended without ever running the peer.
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

    /// <summary>Without those that were killed, which the table has for a while.</summary>
    private async Task<IReadOnlyList<PeerMember>> ReadAsync() =>
        [.. (await PeerMember.ReadAsync(LocalPostgres.Parse(_database), default)).Where(process => !_ended.Contains(process.ProcessId))];
}
