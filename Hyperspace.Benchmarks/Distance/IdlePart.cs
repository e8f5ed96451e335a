using System.Globalization;
using Hyperspace.Benchmarks.Libp2p;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>Counts the IP bytes that twelve sellers receive while they are idle, and then while one of them searches.</summary>
/// <param name="window">The time during which idle traffic is counted.</param>
internal sealed class IdlePart(TimeSpan window) : IDistancePart
{
    private const int Peers = 12;
    private const int Searches = 5;
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan SearchWindow = TimeSpan.FromSeconds(6);
    private static readonly DistanceRow Bystander = new("bytes at a bystander for another peer's search", "kB") { MaxValue = 1 };
    private static readonly DistanceRow Busiest = new("bytes at the peer that receives most for that search", "kB");

    private readonly DistanceRow _idle = new(
        string.Create(
            CultureInfo.InvariantCulture,
            $"idle bytes received, {Peers} peers, {window.TotalMinutes:0.#} min window{(window.TotalHours < 1 ? " (misses hourly timers)" : "")}"
        ),
        "MB/day"
    )
    {
        MaxRatio = 0.01,
    };

    public string Name => "idle";

    public IReadOnlyList<DistanceRow> Rows => [_idle, Bystander, Busiest];

    public async Task RunAsync(Trial trial)
    {
        var peers = new List<LinkPeer>();
        for (var i = 0; i < Peers; i++)
        {
            peers.Add(await trial.StartPeerAsync($"peer{i}", i));
        }

        // A network that has not formed would be quiet too.
        await Task.WhenAll(peers.Select((peer, i) => peer.WaitForToolAsync(peers[(i + 1) % Peers][CatalogToolKind.Paid])));
        await trial.BeginMeasuringAsync();
        await trial.WaitAsync(SettleTime);
        trial.Report("counting idle bytes");
        var bytesPerSecond = (await CountAsync(peers, () => trial.WaitAsync(window))).Average() / window.TotalSeconds;
        trial.Record(_idle, bytesPerSecond * TimeSpan.SecondsPerDay / 1e6);

        var searches = new List<double[]>();
        for (var i = 0; i < Searches; i++)
        {
            var (searcher, wanted) = (peers[i + 1], peers[Peers - 1 - i].Tools[i + 4]);
            trial.Link.Trace($"# {searcher.Host.Name} searches");
            var received = await CountAsync([.. peers.Where(peer => peer != searcher)], () =>
                Task.WhenAll(searcher.FindAsync(wanted, wanted.Tool.Query), trial.WaitAsync(SearchWindow))
            );
            searches.Add([.. received.Select(bytes => Math.Max(0, bytes - (bytesPerSecond * SearchWindow.TotalSeconds)) / 1e3)]);
        }

        // The median ignores a search that coincides with a periodic timer.
        trial.Record(Bystander, Comparison.Median(searches.Select(received => Comparison.Median(received))));
        trial.Record(Busiest, Comparison.Median(searches.Select(received => received.Max())));
    }

    /// <summary>Returns the IP bytes that each peer receives while an action runs.</summary>
    public static async Task<long[]> CountAsync(IReadOnlyList<LinkPeer> peers, Func<Task> action)
    {
        var before = peers.Select(peer => peer.Host.ReceivedBytes).ToList();
        await action();
        return [.. peers.Select((peer, i) => peer.Host.ReceivedBytes - before[i])];
    }
}
