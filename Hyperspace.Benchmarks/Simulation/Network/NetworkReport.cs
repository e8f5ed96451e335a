using System.Globalization;
using System.Text.Json;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>The results of a <see cref="NetworkScenario"/>. Traffic is in megabytes (10^6 bytes) of IP packets per day online.</summary>
internal sealed record NetworkReport
{
    private const double DayMs = 86_400_000;
    private const int Neighbors = 16;
    private const int SearchTimeoutMs = 10_000;

    public required NetworkSettings Settings { get; init; }

    /// <summary>The mean traffic that a peer behind NAT receives, by purpose.</summary>
    public required IReadOnlyDictionary<Purpose, double> LaptopByPurpose { get; init; }

    /// <summary>The mean simulated traffic that a peer behind NAT receives.</summary>
    public double LaptopSimulated => LaptopByPurpose.Values.Sum();

    /// <summary>The simulated traffic plus the calculated traffic of keep-alives, relays and the public rendezvous.</summary>
    public double Laptop => LaptopSimulated + Fixed;

    /// <summary>The same as <see cref="Laptop"/>, for the peers that sell tools.</summary>
    public required double Seller { get; init; }

    public required double IndexPeerReceived { get; init; }

    public required double IndexPeerSent { get; init; }

    /// <summary>The highest traffic that an index peer sent, among those that were online for an hour or half of the run.</summary>
    public required double BusiestIndexPeerSent { get; init; }

    /// <summary>The mean size of an index peer's records, in megabytes.</summary>
    public required double IndexPeerStored { get; init; }

    public required int Searches { get; init; }

    /// <summary>The fraction of searches that found the tool within the default timeout of a search.</summary>
    public required double Found { get; init; }

    public required long SearchP50Ms { get; init; }

    public required long SearchP99Ms { get; init; }

    /// <summary>The 99th percentile of the time from a price change until one of the tool's users has the new record.</summary>
    public required long PriceChangeP99Ms { get; init; }

    public required double WallSeconds { get; init; }

    private static double Fixed => (WireSizes.PublicNetworkPerDay + (Neighbors * WireSizes.KeepAlivePerDay)) / 1e6;

    public static NetworkReport Create(
        NetworkSettings settings,
        SimulatedInternet internet,
        List<(bool IsFound, long Ms)> searches,
        List<long> priceDelays,
        TimeSpan wall
    )
    {
        var laptops = internet.Peers.FindAll(peer => !peer.IsServer);
        var servers = internet.Peers.FindAll(peer => peer is { IsServer: true, Behavior: IndexBehavior.Honest });
        var lasting = servers.Where(peer => GetOnlineMs(peer) >= Math.Min(DayMs / 24, internet.Time.Now / 2));
        return new NetworkReport
        {
            Settings = settings,
            LaptopByPurpose = Enum.GetValues<Purpose>().ToDictionary(purpose => purpose, purpose => PerDay(laptops, peer => peer.Received[(int)purpose])),
            Seller = PerDay(laptops.FindAll(peer => peer.Tools.Count > 0), peer => peer.Received.Sum()) + Fixed,
            IndexPeerReceived = PerDay(servers, peer => peer.Received.Sum()),
            IndexPeerSent = PerDay(servers, peer => peer.Sent),
            BusiestIndexPeerSent = lasting.Select(peer => PerDay([peer], p => p.Sent)).DefaultIfEmpty().Max(),
            IndexPeerStored = servers.Where(peer => peer.IsOnline).Average(peer => peer.Node.Store.Bytes) / 1e6,
            Searches = searches.Count,
            Found = searches.Count(search => search is { IsFound: true, Ms: <= SearchTimeoutMs }) / (double)Math.Max(1, searches.Count),
            SearchP50Ms = GetPercentile(searches.Select(search => search.Ms), 0.5),
            SearchP99Ms = GetPercentile(searches.Select(search => search.Ms), 0.99),
            PriceChangeP99Ms = GetPercentile(priceDelays, 0.99),
            WallSeconds = wall.TotalSeconds,
        };

        long GetOnlineMs(SimulatedPeer peer) => (peer.LeftAt ?? internet.Time.Now) - peer.JoinedAt;

        double PerDay(List<SimulatedPeer> peers, Func<SimulatedPeer, long> bytes) => peers.Sum(bytes) / 1e6 * DayMs / Math.Max(1, peers.Sum(GetOnlineMs));
    }

    /// <summary>Formats the reports as a Markdown table with one column per run.</summary>
    public static string ToMarkdown(IReadOnlyList<NetworkReport> reports)
    {
        (string Name, string Format, Func<NetworkReport, double> Value)[] rows =
        [
            ("Virtual hours", "0.#", r => r.Settings.Hours),
            ("**Laptop receives, MB/day** (target: 50)", "0.0", r => r.Laptop),
            ("- not simulated: keep-alives, relays, rendezvous", "0.0", _ => Fixed),
            ("- searches, with ratings and sums", "0.0", r => r.LaptopByPurpose[Purpose.Search]),
            ("- paid calls and their records", "0.0", r => r.LaptopByPurpose[Purpose.Calls] + r.LaptopByPurpose[Purpose.Serving]),
            ("- runs", "0.0", r => r.LaptopByPurpose[Purpose.Runs]),
            ("- publishing", "0.0", r => r.LaptopByPurpose[Purpose.Publishing]),
            ("- DHT", "0.0", r => r.LaptopByPurpose[Purpose.Dht]),
            ("Laptop that sells receives, MB/day", "0.0", r => r.Seller),
            ("Index peer receives, MB/day", "#,0", r => r.IndexPeerReceived),
            ("Index peer sends, MB/day", "#,0", r => r.IndexPeerSent),
            ("Busiest index peer sends, MB/day", "#,0", r => r.BusiestIndexPeerSent),
            ("Index peer stores, MB", "0.0", r => r.IndexPeerStored),
            ("Searches", "#,0", r => r.Searches),
            ("**Found, %** (target: 99)", "0.00", r => 100 * r.Found),
            ("Uncached search, median, ms", "#,0", r => r.SearchP50Ms),
            ("Uncached search, p99, ms", "#,0", r => r.SearchP99Ms),
            ("**Price change, p99, ms** (target: 5,000)", "#,0", r => r.PriceChangeP99Ms),
        ];
        return string.Join(
            '\n',
            [
                FormatRow("Peers", "#,0", r => r.Settings.Peers),
                "|---|" + string.Concat(reports.Select(_ => "--:|")),
                .. rows.Select(row => FormatRow(row.Name, row.Format, row.Value)),
            ]
        );

        string FormatRow(string name, string format, Func<NetworkReport, double> value) =>
            $"| {name} | {string.Join(" | ", reports.Select(report => value(report).ToString(format, CultureInfo.InvariantCulture)))} |";
    }

    /// <summary>Plots traffic and search time against the number of peers, as SVG.</summary>
    public static string Plot(IReadOnlyList<NetworkReport> reports)
    {
        return SvgPlot.Render(
            "peers",
            [
                new("Laptop receives, MB/day", [Line("mean", r => r.Laptop), Line("seller", r => r.Seller), Line("target", _ => 50)]),
                new("Index peer, MB/day", [Line("received", r => r.IndexPeerReceived), Line("sent", r => r.IndexPeerSent)]),
                new("Uncached search, ms", [Line("median", r => r.SearchP50Ms), Line("p99", r => r.SearchP99Ms)]),
            ]
        );

        PlotSeries Line(string name, Func<NetworkReport, double> value) => new(name, [.. reports.Select(r => ((double)r.Settings.Peers, value(r)))]);
    }

    public string ToJson() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);

    private static long GetPercentile(IEnumerable<long> values, double fraction) =>
        values.Order().ToList() is { Count: > 0 } sorted ? sorted[(int)(fraction * (sorted.Count - 1))] : 0;
}
