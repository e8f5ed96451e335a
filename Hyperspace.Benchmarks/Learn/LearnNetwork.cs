using System.Diagnostics;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// A network of peers that learn together over the mesh. Each peer offers its share of the tools, discovers the other tools, and chooses, runs and records
/// independently.
/// </summary>
internal sealed class LearnNetwork : IAsyncDisposable
{
    private const int BootstrapPeerCount = 3;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan SettleDuration = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan FetchInterval = TimeSpan.FromMilliseconds(400);
    private readonly List<LearnPeer> _peers = [];
    private readonly List<BanditAgent> _agents = [];
    private readonly Dictionary<string, string> _ids = new(StringComparer.Ordinal);

    private LearnNetwork(LearnSettings settings, QuerySplit split)
    {
        Settings = settings;
        Split = split;
    }

    public LearnSettings Settings { get; }

    public QuerySplit Split { get; }

    public IReadOnlyList<LearnPeer> Peers => _peers;

    /// <summary>The total gossip bytes sent by all peers.</summary>
    public long GossipBytes => _peers.Sum(static p => p.Gossip.BytesOut);

    /// <summary>Starts the peers and waits until they have discovered each other's tools.</summary>
    /// <param name="settings">The size of the experiment.</param>
    /// <param name="seed">The seed for the data split and the agents' choices.</param>
    /// <param name="peers">The number of peers. A single peer offers all tools itself.</param>
    /// <param name="firstAgent">The index of the first peer's agent. Agents with the same index make the same random choices.</param>
    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <param name="areStrangers">Whether the peers must earn each other's trust. By default, all peers trust each other.</param>
    public static async Task<LearnNetwork> StartAsync(
        LearnSettings settings,
        int seed,
        int peers,
        int firstAgent,
        CancellationToken cancellationToken,
        bool areStrangers = false
    )
    {
        var network = new LearnNetwork(settings, settings.Data.Split(seed, Math.Min(ToolQueries.HeldOut, settings.Data.Queries.Length / 4)))
        {
            AreStrangers = areStrangers,
        };
        try
        {
            for (var i = 0; i < peers; i++)
            {
                network._agents.Add(
                    new BanditAgent(network.Split.Train, [.. settings.Data.Tools.Keys.Select(LearnPeer.GetToolName)], BanditAgent.GetSeed(seed, firstAgent + i))
                );
                await network.JoinAsync(cancellationToken);
            }

            await Task.WhenAll(network._peers.Select((peer, i) => peer.OfferAsync(settings.Data.Tools.Where((_, t) => t % peers == i), cancellationToken)));
            foreach (var (tool, i) in settings.Data.Tools.Keys.Select(static (tool, i) => (LearnPeer.GetToolName(tool), i)))
            {
                network._ids[tool] = $"{network._peers[i % peers].PeerId}/{tool}";
            }

            foreach (var peer in network._peers)
            {
                await network.WaitForAllToolsAsync(peer, cancellationToken);
            }

            return network;
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts another peer that offers no tools, and appends it to the network's peers.</summary>
    public async Task<LearnPeer> JoinAsync(CancellationToken cancellationToken)
    {
        var bootstrapPeers =
            _peers.Count <= BootstrapPeerCount ? _peers : [.. Enumerable.Range(0, BootstrapPeerCount).Select(d => _peers[(_peers.Count - 1) / (1 << d)])];
        var peer = await LearnPeer.StartAsync([.. bootstrapPeers.Select(static p => p.Address)], cancellationToken);
        foreach (var other in AreStrangers ? [] : _peers)
        {
            await Task.WhenAll(peer.TrustAsync(other, cancellationToken), other.TrustAsync(peer, cancellationToken));
        }

        _peers.Add(peer);
        return peer;
    }

    /// <summary>Performs the same number of runs on every peer, with all peers running concurrently.</summary>
    /// <param name="runs">The number of runs per peer.</param>
    /// <param name="onRun">Reports a run to the peer with the given index.</param>
    /// <param name="cancellationToken">Cancels the runs.</param>
    public Task RunAsync(int runs, Func<int, BanditRun, Task> onRun, CancellationToken cancellationToken) => RunAsync(_ => runs, onRun, cancellationToken);

    /// <summary>
    /// Works like <see cref="RunAsync(int, Func{int, BanditRun, Task}, CancellationToken)"/>, but <paramref name="getRunCount"/> returns the number of runs for
    /// each peer index.
    /// </summary>
    public Task RunAsync(Func<int, int> getRunCount, Func<int, BanditRun, Task> onRun, CancellationToken cancellationToken) =>
        Task.WhenAll(
            _agents.Select(
                (agent, i) =>
                    Task.Run(
                        async () =>
                        {
                            for (var run = 0; run < getRunCount(i); run++)
                            {
                                var query = agent.NextQuery();
                                var listed = await _peers[i].ListAsync(query.Text, Settings.Tries, cancellationToken);
                                foreach (var attempt in agent.Run(query with { Tool = LearnPeer.GetToolName(query.Tool) }, listed, Settings.Tries))
                                {
                                    await onRun(i, attempt);
                                }
                            }
                        },
                        cancellationToken
                    )
            )
        );

    /// <summary>The names of all tools.</summary>
    public IReadOnlyList<string> Tools => [.. Settings.Data.Tools.Keys.Select(LearnPeer.GetToolName)];

    private bool AreStrangers { get; init; }

    /// <summary>Returns the ID of the tool with the given name in this network.</summary>
    public string GetToolId(string tool) => _ids[tool];

    /// <summary>Fetches every tool's sums until all peers have the same model. Returns the elapsed time, or null on timeout.</summary>
    public async Task<TimeSpan?> WaitForConvergenceAsync(CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        for (var turn = 0; clock.Elapsed < Timeout; turn++)
        {
            // The peers take turns, because all of them reading every tool together would saturate a small machine.
            _peers[turn % _peers.Count].FetchSums([.. _ids.Values]);
            var models = await Task.WhenAll(_peers.Select(p => p.GetDigestAsync(cancellationToken)));
            if (models.Distinct().Count() == 1)
            {
                return clock.Elapsed;
            }

            await Task.Delay(FetchInterval, cancellationToken);
        }

        return null;
    }

    /// <summary>Fetches every tool's sums at the given peers until their models and trust weights stop changing. Returns without an error on timeout.</summary>
    public async Task WaitForStableModelsAsync(List<LearnPeer> peers, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var (since, versions) = (TimeSpan.Zero, "");
        while (clock.Elapsed - since < SettleDuration && clock.Elapsed < Timeout)
        {
            peers.ForEach(p => p.FetchSums([.. _ids.Values]));
            var states = await Task.WhenAll(peers.Select(async p => (await p.GetDigestAsync(cancellationToken), p.TrustVersion)));
            if (string.Join(' ', states) is var now && now != versions)
            {
                (since, versions) = (clock.Elapsed, now);
            }

            await Task.Delay(FetchInterval, cancellationToken);
        }
    }

    /// <summary>Evaluates a peer's ranking on the held-out queries.</summary>
    public async Task<Evaluation> EvaluateAsync(LearnPeer peer, CancellationToken cancellationToken, bool byScore = false)
    {
        var queries = Split.HeldOut[..Settings.EvaluatedQueries];
        return Evaluation.Create(queries, await peer.GetTopRankedNamesAsync(queries, byScore, cancellationToken));
    }

    /// <summary>Returns the mean accuracy of an evenly spaced sample of the peers.</summary>
    public async Task<double> GetMeanAccuracyAsync(int sample, CancellationToken cancellationToken)
    {
        var accuracies = new List<double>();
        for (var i = 0; i < Math.Min(sample, _peers.Count); i++)
        {
            accuracies.Add((await EvaluateAsync(_peers[i * _peers.Count / Math.Min(sample, _peers.Count)], cancellationToken)).Accuracy);
        }

        return accuracies.Average();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }
    }

    /// <summary>Waits until a peer has discovered every tool.</summary>
    /// <exception cref="TimeoutException">The peer did not discover every tool within three minutes.</exception>
    public async Task WaitForAllToolsAsync(LearnPeer peer, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var missing = "";
        while (clock.Elapsed < Timeout)
        {
            var known = (await peer.GetToolIdsAsync(_ids.Count, cancellationToken)).ToHashSet(StringComparer.Ordinal);
            if (_ids.Values.All(known.Contains))
            {
                return;
            }

            missing = _ids.Values.First(id => !known.Contains(id));

            // Browsing lists only some of the strangers, so the others are found by name.
            await peer.GetToolIdsAsync(_ids.Count, cancellationToken, _ids.Where(tool => !known.Contains(tool.Value)).Shuffle().First().Key);
            await Task.Delay(PollInterval, cancellationToken);
        }

        throw new TimeoutException($"A peer did not discover {missing} within {Timeout.TotalSeconds:0} s.");
    }
}
