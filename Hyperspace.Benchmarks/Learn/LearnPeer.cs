using System.Collections.Immutable;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// A full in-process peer with its own data directory, keys, journals, actors and loopback TCP listener. The benchmark sends it actor messages, as an
/// in-process agent would.
/// </summary>
internal sealed class LearnPeer : IAsyncDisposable
{
    public const string TaskType = "choose-tool";
    private const int MaxConcurrentRegistrations = 16;
    private const int MaxConcurrentQueries = 32;
    private const int ComparedHits = 10;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan DiscoveryTimeout = TimeSpan.FromMilliseconds(500);
    private readonly PeerOptions _options;
    private IHost _host;

    private LearnPeer(PeerOptions options, IHost host)
    {
        _options = options;
        _host = host;
    }

    public string PeerId => Switch.LocalPeer.ToString();

    /// <summary>The address at which other peers reach this peer.</summary>
    public Multiaddr Address => Switch.ListenAddresses[0].WithPeer(Switch.LocalPeer);

    /// <summary>The peer's gossip counters. They reset when the peer restarts.</summary>
    public PubSubCounters Gossip => _host.Services.GetRequiredService<IPubSub>().Counters;

    /// <summary>A version number that increases whenever the peer changes a trust weight.</summary>
    public long TrustVersion => _host.Services.GetRequiredService<ITrust>().Version;

    private ISwitch Switch => _host.Services.GetRequiredService<ISwitch>();

    /// <summary>Starts a peer with a new data directory. It shares whole runs, because the benchmark measures an open network.</summary>
    public static async Task<LearnPeer> StartAsync(IReadOnlyList<Multiaddr> bootstrap, CancellationToken cancellationToken)
    {
        var options = new PeerOptions
        {
            DataDirectory = Directory.CreateTempSubdirectory("hyperspace-learn-").FullName,
            Bootstrap = bootstrap,
            Share = ShareMode.Public,

            // The benchmark performs months of runs in seconds, so the intervals and daily budgets are scaled too.
            Learning = new LearningOptions { RefreshInterval = TimeSpan.FromSeconds(2), TrafficBudgetFactor = 1e6 },
        };
        return new LearnPeer(options, await StartHostAsync(options, cancellationToken));
    }

    /// <summary>Stops the peer gracefully and restarts it on the same data directory, either connected to its known peers or in isolation.</summary>
    public async Task RestartAsync(bool isIsolated, CancellationToken cancellationToken)
    {
        await StopHostAsync();
        if (isIsolated)
        {
            // Otherwise the peer would dial the peers it has stored.
            File.Delete(Path.Combine(_options.DataDirectory, PeersFile.FileName));
            File.Delete(Path.Combine(_options.DataDirectory, RoutingTableFile.FileName));
        }

        _host = await StartHostAsync(isIsolated ? _options with { Bootstrap = [] } : _options, cancellationToken);
    }

    /// <summary>Registers tools. The benchmark never calls them, so their provider URL is a placeholder.</summary>
    public async Task OfferAsync(IEnumerable<KeyValuePair<string, string>> tools, CancellationToken cancellationToken)
    {
        foreach (var batch in tools.Chunk(MaxConcurrentRegistrations))
        {
            await Task.WhenAll(
                batch.Select(t =>
                    AskAsync<ActorKeys.Tools, ToolRegistered>(
                        new ToolCommands.Register(
                            new ToolDefinition(GetToolName(t.Key), t.Value, [], """{"type":"object"}""", Amount.Zero(Currency.Usdc)),
                            new ToolProvider("http", """{"url":"http://127.0.0.1:9/"}""")
                        )
                        {
                            Audience = new(Audience.Public),
                        },
                        cancellationToken
                    )
                )
            );
        }
    }

    /// <summary>Returns the name under which a tool from the data set is registered.</summary>
    public static string GetToolName(string tool) => ToolDefinitionValidation.SanitizeName(tool);

    /// <summary>Returns the top-ranked tool for a query, or null if no tool matches.</summary>
    /// <param name="query">The query.</param>
    /// <param name="byScore">Whether to return the hit with the highest score, even if the peer lists its own tools ahead of that hit.</param>
    /// <param name="cancellationToken">Cancels the search.</param>
    public async Task<Capability?> GetTopRankedAsync(string query, bool byScore, CancellationToken cancellationToken)
    {
        var found = await AskAsync<ActorKeys.Matrix, MatrixHits>(new MatrixCommands.Search(query, ["tool"], byScore ? ComparedHits : 1), cancellationToken);
        return found.Hits.MaxBy(static hit => hit.Weight)?.Capability;
    }

    /// <summary>Returns the names of the first listed tools for a query.</summary>
    public async Task<List<string>> ListAsync(string query, int limit, CancellationToken ct) =>
        [
            .. (await AskAsync<ActorKeys.Matrix, MatrixHits>(new MatrixCommands.Search(query, ["tool"], limit), ct)).Hits.Select(static hit =>
                hit.Capability.Name
            ),
        ];

    /// <summary>Returns the name of the top-ranked tool for each query.</summary>
    public async Task<ImmutableArray<string?>> GetTopRankedNamesAsync(IEnumerable<LabelledQuery> queries, bool byScore, CancellationToken cancellationToken)
    {
        var topRanked = ImmutableArray.CreateBuilder<string?>();
        foreach (var batch in queries.Chunk(MaxConcurrentQueries))
        {
            topRanked.AddRange((await Task.WhenAll(batch.Select(q => GetTopRankedAsync(q.Text, byScore, cancellationToken)))).Select(static c => c?.Name));
        }

        return topRanked.ToImmutable();
    }

    /// <summary>Returns the IDs of the tools that the peer has discovered, up to the given count.</summary>
    public async Task<IReadOnlyList<string>> GetToolIdsAsync(int count, CancellationToken cancellationToken, string? query = null) =>
        [
            .. (
                await AskAsync<ActorKeys.Tools, DiscoveryResult>(new ToolCommands.Discover(query, [], null, null, count, DiscoveryTimeout), cancellationToken)
            ).Tools.Select(static t => t.Id.Value),
        ];

    /// <summary>Returns a hash of all outcomes that the peer has learned or received. Two peers with the same outcomes have the same hash.</summary>
    public async Task<string> GetDigestAsync(CancellationToken cancellationToken) =>
        Convert.ToHexString((await AskAsync<ActorKeys.Matrix, MatrixMessages.Digest>(new MatrixMessages.GetDigest(), cancellationToken)).Sha256);

    /// <summary>Starts fetching other peers' sums for some tools, unless they were fetched recently.</summary>
    public void FetchSums(IReadOnlyList<string> toolIds) => GetActor<ActorKeys.Matrix>().Tell(new MatrixMessages.Fetch(toolIds));

    /// <summary>Records a run as an agent would. The run is signed, stored and gossiped, and the matrix counts its step.</summary>
    public Task RecordAsync(LabelledQuery query, string toolId, bool ok, CancellationToken cancellationToken)
    {
        var step = new TrajectoryStepView(
            "tool",
            toolId,
            null,
            query.Text,
            ok ? "done" : null,
            Amount.Zero(Currency.Usdc),
            TimeSpan.FromMilliseconds(1),
            ok,
            ok ? null : "This was not the tool for it."
        );
        return AskAsync<ActorKeys.Learning, TrajectoryRecorded>(
            new TrajectoryCommands.Record(TaskType, query.Text, [step], null, ok ? 1 : 0, null),
            cancellationToken
        );
    }

    /// <summary>Reports an outcome to the matrix without recording a trajectory.</summary>
    public void Observe(string query, string toolId, bool ok) =>
        GetActor<ActorKeys.Matrix>()
            .Tell(
                new MatrixCommands.Observe(
                    [new(OutcomeKind.Tool, toolId, Outcome.ResultOf(ok), Audience.Public) { Situation = query, Occasion = Guid.NewGuid().ToString("n") }],
                    PublishesCounts: true
                )
            );

    /// <summary>Trusts another peer, which exempts its tools and outcomes from the quotas for strangers.</summary>
    public Task TrustAsync(LearnPeer other, CancellationToken cancellationToken) =>
        AskAsync<ActorKeys.Circles, CircleList>(new CircleCommands.SetRelation(other.PeerId, PeerRelation.Trusted), cancellationToken);

    public async Task<TResponse> AskAsync<TKey, TResponse>(object message, CancellationToken cancellationToken)
    {
        var response = await GetActor<TKey>().Ask<object>(message, Timeout, cancellationToken);
        return response switch
        {
            TResponse expected => expected,
            Refusal refusal => throw new InvalidOperationException($"{message.GetType().Name} was rejected: {refusal.Message}"),
            Status.Failure failure => throw new InvalidOperationException($"{message.GetType().Name} failed.", failure.Cause),
            _ => throw new InvalidOperationException($"Unexpected response to {message.GetType().Name}: {response.GetType().Name}."),
        };
    }

    public async ValueTask DisposeAsync()
    {
        await StopHostAsync();
        Directory.Delete(_options.DataDirectory, recursive: true);
    }

    private static async Task<IHost> StartHostAsync(PeerOptions options, CancellationToken cancellationToken)
    {
        var builder = new HostApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Logging.AddConsole(o => o.LogToStandardErrorThreshold = LogLevel.Trace).SetMinimumLevel(LogLevel.Error);
        builder.Services.AddHyperspacePeer(options, new LearningModule());
        if (SharedEmbedder.IsEnabled)
        {
            builder.Services.AddSingleton(_ => SharedEmbedder.CreateStore(options.DataDirectory)!);
        }

        var host = builder.Build();
        await host.StartAsync(cancellationToken);
        return host;
    }

    private IActorRef GetActor<TKey>() => _host.Services.GetRequiredService<IReadOnlyActorRegistry>().Get<TKey>();

    private async Task StopHostAsync()
    {
        await _host.StopAsync(CancellationToken.None);
        _host.Dispose();
    }
}
