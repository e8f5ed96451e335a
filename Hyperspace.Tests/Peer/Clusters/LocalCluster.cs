using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Loop;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Clusters;

/// <summary>
/// A leader, its followers and other peers inside the test process, so that a test can check where an entity is located. Each has its own actor system, and
/// they share only network connections and PostgreSQL. The leader and every other peer sell <see cref="Tool"/>.
/// </summary>
internal sealed class LocalCluster : IAsyncDisposable
{
    public const decimal Price = 0.001m;

    // A new entity is placed on a follower unless the follower has more shards or the entity's shard is already allocated.
    private const int Attempts = 8;
    private readonly TemporaryDirectories _directories = new();
    private readonly Stack<IAsyncDisposable> _started = new();
    private PeerOptions _options = null!;

    public CountingTool Tool { get; private set; } = null!;

    /// <summary>The URL of the leader's database.</summary>
    public string Database { get; private init; } = "";

    public Peer Leader { get; private set; } = null!;

    public static Task<LocalCluster> StartAsync(PostgresServer server, params IReadOnlyList<ChainOptions> chains) => StartAsync(server, chains, pay: null);

    public static async Task<LocalCluster> StartAsync(
        PostgresServer server,
        IReadOnlyList<ChainOptions> chains,
        PayOptions? pay,
        RemoteListenerOptions? agents = null
    )
    {
        var cluster = new LocalCluster { Database = await server.CreateAsync() };
        var database = new DatabaseOptions(PostgresServer.Parse(cluster.Database), "shop") { Listen = new ClusterEndpoint("127.0.0.1", 0) };
        cluster._options = new PeerOptions
        {
            DataDirectory = cluster._directories.Next(),
            Database = database,
            Chains = chains,
            Pay = pay,
            RemoteListener = agents,
        };
        cluster._started.Push(cluster.Tool = await CountingTool.StartAsync());
        cluster.Leader = await cluster.StartPeerAsync(cluster._options);
        return cluster;
    }

    /// <summary>Starts a process that tries to join the cluster.</summary>
    public Follower StartFollower(Func<PeerOptions, PeerOptions>? differs = null, Func<LeaderEntry, LeaderEntry>? shown = null)
    {
        var entry = _options.Database!.Status.OwnLeaderEntry!;
        var options = _options with
        {
            DataDirectory = _directories.Next(),
            Database = _options.Database with { Status = new ProcessStatus { LeaderEntry = shown?.Invoke(entry) ?? entry } },
        };
        ClusterKeys.Read(_options.DataDirectory).WriteTo(options.DataDirectory);
        var follower = new Follower(differs?.Invoke(options) ?? options);
        _started.Push(follower);
        return follower;
    }

    /// <summary>Starts a follower and waits until it has joined and is known to all shard regions of the leader.</summary>
    public async Task<Follower> JoinAsync(Func<PeerOptions, PeerOptions>? differs = null)
    {
        var follower = StartFollower(differs);
        await Eventually.TrueAsync(() => follower.Status.IsMember);
        var (sharding, address) = (ClusterSharding.Get(Leader.System), Cluster.Get(follower.System).SelfAddress);
        foreach (var region in sharding.ShardTypeNames.Select(sharding.ShardRegion))
        {
            await Eventually.PollAsync(
                () => region.Ask<CurrentRegions>(GetCurrentRegions.Instance, HangGuard.Timeout),
                known => known.Regions.Contains(address)
            );
        }

        await Eventually.TrueAsync(() => PeerCluster.For(Leader.System)!.Outbound.Followers.Exists(worker => worker.Path.Address == address));
        await WaitForReplicationAsync(follower);
        return follower;
    }

    /// <summary>Waits until a follower has the leader's tools and circles, and a lease. Until then, the leader serves all calls.</summary>
    public Task WaitForReplicationAsync(Follower follower)
    {
        var (original, copy) = (PeerCluster.For(Leader.System)!, PeerCluster.For(follower.System)!);
        return Eventually.TrueAsync(() => copy.Version == original.Version && copy.MaySell);
    }

    /// <summary>Starts another peer that is connected to the leader.</summary>
    public Task<Peer> StartOtherAsync() =>
        StartPeerAsync(
            new PeerOptions
            {
                DataDirectory = _directories.Next(),
                Bootstrap = [Multiaddr.Parse(Leader.Process.Listen[0])],
                Chains = _options.Chains,
            }
        );

    /// <summary>Returns another peer that has paid for one call over a channel hosted on the given follower.</summary>
    public Task<Peer> BuyerAtAsync(Follower follower) => OtherAtAsync(follower, "payee-channels", other => other.BuyAsync(Leader, -Tool.Served - 1));

    /// <summary>Buys a tool until the buyer has followed its referral to a follower.</summary>
    public Task ReferAsync(Peer buyer, Follower follower, string tool = "count") =>
        Eventually.TrueAsync(async () =>
        {
            var served = follower.Status.ServedCallCount;
            Assert.True((await buyer.BuyAsync(Leader, -Tool.Served - 1, tool: tool))["ok"]!.GetValue<bool>());
            return follower.Status.ServedCallCount > served;
        });

    /// <summary>Returns another peer that buys directly from the given follower.</summary>
    public async Task<Peer> DirectBuyerAtAsync(Follower follower)
    {
        var buyer = await BuyerAtAsync(follower);
        await ReferAsync(buyer, follower);
        return buyer;
    }

    /// <summary>Returns another peer that was paid for one call over a channel hosted on the given follower.</summary>
    public Task<Peer> SellerAtAsync(Follower follower) => OtherAtAsync(follower, "payer-channels", other => Leader.BuyAsync(other, -Tool.Served - 1));

    public async ValueTask DisposeAsync()
    {
        while (_started.TryPop(out var part))
        {
            await part.DisposeAsync();
        }

        _directories.Dispose();
    }

    private async Task<Peer> OtherAtAsync(Follower follower, string region, Func<Peer, Task<JsonNode>> trade)
    {
        for (var i = 0; i < Attempts; i++)
        {
            var (other, before) = (await StartOtherAsync(), follower.ChannelsOf(region));
            Assert.True((await trade(other))["ok"]!.GetValue<bool>());
            if (follower.ChannelsOf(region) > before)
            {
                return other;
            }
        }

        throw new InvalidOperationException($"None of {Attempts} channels was placed on the follower.");
    }

    private async Task<Peer> StartPeerAsync(PeerOptions options)
    {
        var peer = new Peer(await PeerProcess.StartAsync(options, 0, default), ApiClient.ForDataDirectory(options.DataDirectory));
        _started.Push(peer);
        await peer.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = Tool.Url.ToString() });
        peer.Session = await peer.BeginAsync();
        return peer;
    }

    /// <summary>A complete peer and its API client.</summary>
    internal sealed class Peer(PeerProcess process, ApiClient api) : IAsyncDisposable
    {
        private bool _isStopped;

        public PeerProcess Process => process;

        public ActorSystem System => process.Services.GetRequiredService<ActorSystem>();

        public ReadOnlyMemory<byte> Wallet => process.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

        /// <summary>The session that pays for the peer's calls.</summary>
        public string Session { get; set; } = "";

        public async Task<JsonNode> CallAsync(string method, JsonObject? parameters = null) => (await api.CallAsync(method, parameters ?? []))!;

        public Task OfferAsync(string name, JsonObject provider, decimal price = Price, int perTokens = 0) =>
            CallAsync(
                "tool.register",
                new JsonObject
                {
                    ["name"] = name,
                    ["description"] = "Is for sale.",
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["price"] = price,
                    ["perTokens"] = perTokens,
                    ["provider"] = provider,
                    ["audience"] = "public",
                }
            );

        public async Task<string> BeginAsync() =>
            (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 5 } }))["id"]!.GetValue<string>();

        /// <summary>Calls a tool, using the number as the idempotency key.</summary>
        public Task<JsonNode> BuyAsync(Peer seller, int number, string? fail = null, string tool = "count", int timeoutMs = 60_000) =>
            CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = $"{seller.Process.PeerId}/{tool}",
                    ["params"] = new JsonObject
                    {
                        ["number"] = number,
                        ["fail"] = fail,
                        ["query"] = "shards",
                    },
                    ["sessionId"] = Session,
                    ["maxPrice"] = 1,
                    ["timeoutMs"] = timeoutMs,
                    ["idempotencyKey"] = $"{number}",
                }
            );

        /// <summary>Returns the sum of a field over all channels on the given side.</summary>
        public async Task<decimal> SumAsync(string side, string field) =>
            (await CallAsync("micropayments.channel.list"))
                .AsArray()
                .Where(c => c!["side"]!.GetValue<string>() == side)
                .Sum(c => c![field]!.GetValue<decimal>());

        public ValueTask DisposeAsync()
        {
            api.Dispose();
            return Interlocked.Exchange(ref _isStopped, true) ? ValueTask.CompletedTask : process.DisposeAsync();
        }
    }

    /// <summary>The follower component of a follower process.</summary>
    internal sealed class Follower : IAsyncDisposable
    {
        private readonly ClusterFollower _follower;

        public Follower(PeerOptions options)
        {
            (Status, _follower) = (options.Database!.Status, new ClusterFollower(options, new LogSettings(LogLevel.Warning), said => JoinProblem = said));
            _follower.Start();
        }

        public ProcessStatus Status { get; }

        /// <summary>The reason why the process cannot join, or null if none was reported.</summary>
        public string? JoinProblem { get; private set; }

        public IServiceProvider Services => _follower.Services!;

        public ActorSystem System => Services.GetRequiredService<ActorSystem>();

        public int ChannelsOf(string region) => PeerCluster.For(System)!.EntitiesWithPendingEvents.Keys.Count(entity => entity.Path.Elements.Contains(region));

        public async Task<bool> HasSessionAsync(string id) =>
            (
                await ClusterSharding.Get(System).ShardRegion("sessions").Ask<CurrentShardRegionState>(GetShardRegionState.Instance, HangGuard.Timeout)
            ).Shards.Any(shard => shard.EntityIds.Contains(id));

        /// <summary>Leaves the cluster gracefully, as on SIGTERM.</summary>
        public Task LeaveAsync() => _follower.StopAsync(hasTermEnded: false);

        public ValueTask DisposeAsync() => _follower.DisposeAsync();
    }
}
