using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Records;
using Hyperspace.Tests.Reputation;
using Microsoft.Extensions.Time.Testing;
using static Hyperspace.Tests.Tools.ToolRegistryStateTests;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests publication and search with a fake clock, an in-memory index and no network.</summary>
public sealed class ProviderDiscoveryTests
{
    private static readonly ToolDefinition Weather = Tool("weather", "Returns the hourly forecast for a city.");
    private readonly FakeTimeProvider _time = new(DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000));
    private readonly FakePeerDirectory _directory = new(others: PeerRelation.Stranger);
    private readonly FakeNetwork _network = new();
    private readonly InMemoryIndex _index;
    private readonly CapabilityStore _store;
    private readonly CapabilityFetcher _fetcher;
    private readonly CapabilityFollower _follower;
    private readonly ProviderSearch _providers;
    private readonly ToolDiscovery _discovery;
    private byte _seed = 1;

    public ProviderDiscoveryTests()
    {
        _index = new InMemoryIndex(_time, ProviderIndex.Records, ProviderIndex.Digests, ProviderIndex.TermLists);
        var options = new PeerOptions { DataDirectory = "", Bootstrap = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/1")] };
        var identity = GoldenKeys.CreateIdentity(1);
        var peer = new PeerServices(identity, options, _network, _network, _index, new HybridClock(_time), _time, new FixedTrust(_ => 1), _directory);
        _store = new CapabilityStore(_time, _directory);
        _fetcher = new CapabilityFetcher(peer, _store);
        _follower = new CapabilityFollower(peer, _store, _fetcher, _network, CreateExchange(peer));
        _providers = new ProviderSearch(peer, _store, _fetcher, _follower.IsCurrent, _network, salt: 0);
        _discovery = new ToolDiscovery(peer, CreateCatalog(identity.PeerId), _store, _follower, _providers, new Akka.Hosting.ActorRegistry());
    }

    [Fact]
    public void Idle_provider_publishes_only_hourly_digests_and_a_daily_term_list()
    {
        var provider = CreateProvider();
        Assert.Empty(provider.Own.TakeIndexUpdates());
        provider.Offer(Weather);
        Assert.Equal([EnvelopeTypes.Capabilities, EnvelopeTypes.CapabilityTerms], provider.Own.TakeIndexUpdates().Select(update => update.Type));

        var day = new List<SignedEnvelope>();
        for (var minute = 0; minute < 24 * 60; minute++)
        {
            _time.Advance(TimeSpan.FromMinutes(1));
            day.AddRange(provider.Own.TakeIndexUpdates());
        }

        Assert.Equal([new(EnvelopeTypes.CapabilityDigest, 24), new(EnvelopeTypes.CapabilityTerms, 1)], day.CountBy(update => update.Type).ToList());
        Assert.All(day, update => Assert.InRange(update.Bytes.Length, 1, 256));
    }

    [Fact]
    public void Price_change_publishes_only_the_record_and_a_private_tool_publishes_nothing()
    {
        var provider = Publish(Weather);
        provider.Offer(Weather, Tool("diary") with { Audience = Audience.Private });
        Assert.Empty(provider.Own.TakeIndexUpdates());
        provider.Offer(Weather with { Price = Amount.MicroUsdc(5) });
        Assert.Equal(EnvelopeTypes.Capabilities, Assert.Single(provider.Own.TakeIndexUpdates()).Type);

        provider.Offer();
        Assert.Empty(CapabilityRecords.Read(Assert.Single(provider.Own.TakeIndexUpdates()), out _)!.Tools);
        _time.Advance(DiscoveryLimits.RecordLifetime);
        Assert.Empty(provider.Own.TakeIndexUpdates());
    }

    [Fact]
    public void Circle_record_is_renewed_by_a_digest_that_may_arrive_first()
    {
        var provider = CreateProvider();
        var circle = _directory.AddCircle("team", provider.Id.ToString()).Audience;
        provider.Offer(Weather with { Audience = circle });
        var record = Assert.Single(provider.Own.TakeCircleUpdates());
        Assert.Empty(provider.Own.TakeCircleUpdates().Concat(provider.Own.TakeIndexUpdates()));
        _time.Advance(DiscoveryLimits.DigestLifetime);
        var digest = Assert.Single(provider.Own.TakeCircleUpdates());
        Assert.Equal(circle, digest.Audience);
        Assert.NotEqual(record.Slot, digest.Slot);

        _store.AddCircleDigest(CapabilityDigests.Read(digest)!, circle);
        _store.AddCircleRecord(CapabilityRecords.Read(record, out _)!, circle);
        Assert.Single(_store.CircleRecords);
        _time.Advance(DiscoveryLimits.DigestLifetime);
        Assert.Empty(_store.CircleRecords);
    }

    [Fact]
    public async Task Unknown_tool_needs_one_search_and_one_read_and_is_then_found_without_the_network()
    {
        Connect(CreateProvider());
        Publish(Weather);
        Publish(Tool("translate", "Translates text."));
        Assert.Equal(DiscoveryTiers.Dht, Assert.Single(await SearchAsync("hourly forecasts")).Tier);
        await WaitForLookupAsync("hourly forecasts");
        var searches = _index.Searches.Count;
        Assert.Single(Assert.Single(_index.Queries).Keys);

        _index.Available = new TaskCompletionSource().Task;
        Assert.Equal(DiscoveryTiers.Gossip, Assert.Single(await SearchAsync("hourly forecasts")).Tier);
        Assert.Equal(searches, _index.Searches.Count);
    }

    [Fact]
    public async Task Sole_provider_is_found_before_the_slower_index_peers_respond()
    {
        Connect(CreateProvider());
        Publish(Weather);
        _index.Quorum = new TaskCompletionSource().Task;

        Assert.Single(await SearchAsync("hourly forecasts"));
    }

    [Fact]
    public async Task Answered_search_is_refreshed_in_the_background()
    {
        Connect(CreateProvider());
        var friend = Publish(Weather).Id;
        _directory.Set(friend.ToString(), PeerRelation.Trusted);
        await _fetcher.ReadIndexAsync(friend);
        Publish(Weather);
        var network = new TaskCompletionSource();
        _index.Available = network.Task;
        Assert.Single(await SearchAsync("weather"));
        network.SetResult();
        await Eventually.TrueAsync(() => _store.LiveRecords.Count(record => record.Tools.Count > 0) == 2);
    }

    [Fact]
    public async Task First_search_waits_for_the_competitors_of_an_unknown_stranger_but_only_briefly()
    {
        Connect(CreateProvider());
        await _fetcher.ReadIndexAsync(Publish(Weather).Id);
        Publish(Weather);
        Assert.Equal(2, (await SearchAsync("weather")).Count);

        _index.Available = new TaskCompletionSource().Task;
        var search = SearchAsync("hourly forecast");
        Assert.False(search.IsCompleted);
        _time.Advance(Actors.Matrix.MatrixExchangeLimits.ComparisonWait);
        Assert.Equal(2, (await search).Count);
    }

    [Fact]
    public async Task Search_for_an_absent_tool_ends_with_the_response_and_reads_no_record()
    {
        Connect(CreateProvider());
        Publish(Weather);
        Assert.Empty(await SearchAsync("quokka"));
        Assert.Empty(await SearchAsync(""));
        Assert.Equal((1, 0), (_index.Searches.Count, _index.Queries.Count));
    }

    [Fact]
    public async Task First_search_waits_for_the_record_of_the_bootstrap_peer()
    {
        var bootstrap = CreateProvider();
        bootstrap.Offer(Weather);
        var search = SearchAsync("weather");
        Assert.False(search.IsCompleted);
        Connect(bootstrap);
        Assert.Single(await search);
    }

    [Fact]
    public async Task Provider_without_a_live_digest_leaves_the_results_and_a_digest_restores_it()
    {
        Connect(CreateProvider());
        var provider = Publish(Weather);
        Assert.NotNull(await _fetcher.ReadIndexAsync(provider.Id));
        _time.Advance(DiscoveryLimits.DigestLifetime + TimeSpan.FromSeconds(1));
        Assert.Empty(await SearchAsync("weather"));

        _index.Publish(Assert.Single(provider.Own.TakeIndexUpdates()));
        Assert.Single(await SearchAsync("weather"));
        Assert.Equal([provider.Own.Current().Envelope.Id], _index.Queries.Last().KnownIds);
    }

    [Fact]
    public async Task Offline_providers_with_better_postings_do_not_hide_an_online_provider()
    {
        Connect(CreateProvider());
        Enumerable.Range(0, DiscoveryLimits.MaxProvidersPerRead).ToList().ForEach(_ => Publish(Weather));
        _time.Advance(DiscoveryLimits.DigestLifetime + TimeSpan.FromSeconds(1));
        var online = Publish(Tool("forecast"));
        Assert.Equal(online.Id.ToString(), Assert.Single(await SearchAsync("hourly forecast")).PeerId);
    }

    [Fact]
    public async Task Cached_stranger_does_not_hide_a_trusted_peer_that_is_not_connected()
    {
        Connect(CreateProvider());
        await _fetcher.ReadIndexAsync(Publish(Weather).Id);
        var friend = Publish(Weather).Id.ToString();
        _directory.Set(friend, PeerRelation.Trusted);
        Assert.Equal(friend, (await SearchAsync("weather"))[0].PeerId);
    }

    [Fact]
    public async Task Record_of_an_unreachable_provider_comes_from_the_index_unless_it_is_a_circle_member()
    {
        var (stranger, member) = (Publish(Weather), Publish(Weather));
        _directory.AddCircle("team", member.Id.ToString());
        Assert.NotNull(await _fetcher.FetchAsync(stranger.Id, CancellationToken.None));
        Assert.Null(await _fetcher.FetchAsync(member.Id, CancellationToken.None));
        Assert.Single(_index.Queries);
    }

    [Fact]
    public async Task Follower_receives_a_changed_record_once_and_an_unchanged_record_never()
    {
        var provider = CreateProvider();
        provider.Offer(Weather);
        Connect(provider);
        await Eventually.TrueAsync(() => _follower.IsCurrent(provider.Id));

        provider.Offer(Weather with { Price = Amount.MicroUsdc(5) });
        var changed = provider.Own.Current();
        Assert.Single(provider.Followers.TakeOutdated(changed.Sequence, _ => true, _time.GetUtcNow()));
        var digest = CapabilityDigests.Read(provider.Own.SealDigest(changed))!;
        _follower.OnDigest(digest);
        _follower.OnDigest(digest);
        await Eventually.TrueAsync(() => _follower.IsCurrent(provider.Id));
        Assert.Equal(Amount.MicroUsdc(5), _store.Find(provider.Id)!.Record.Tools[0].Price);

        _time.Advance(DiscoveryLimits.FollowInterval);
        _follower.OnTick();
        await Eventually.TrueAsync(() => _follower.IsCurrent(provider.Id));
        Assert.Equal([true, true, false], _network.ResponseSizes.Select(size => size > 0));
    }

    [Fact]
    public void Digest_renews_only_its_own_record_and_outdates_older_records()
    {
        var (provider, other) = (Publish(Weather), Publish(Weather));
        var old = provider.Own.Current();
        _time.Advance(DiscoveryLimits.DigestLifetime);
        var forged = other.Own.SealDigest(old);
        Assert.Equal(_time.GetUtcNow(), Assert.Single(ProviderIndex.Resolve([old.Envelope, forged], [])).LiveUntil);

        provider.Offer(Tool("other"));
        Assert.Empty(ProviderIndex.Resolve([old.Envelope, provider.Own.SealDigest(provider.Own.Current())], []));
    }

    [Fact]
    public void Topic_accepts_only_intact_digests_of_its_peer()
    {
        var (provider, other) = (Publish(Weather), Publish(Weather));
        var (record, topic) = (provider.Own.Current(), Topics.CapabilitiesFor(provider.Id.ToString()));
        var digest = provider.Own.SealDigest(record).Bytes.ToArray();
        var garbage = SignedEnvelope.Seal(provider.Identity.Keys, EnvelopeTypes.CapabilityDigest, new byte[] { 0xff }, record.Envelope.Time);
        Assert.Equal(Validation.Accept, Read(digest));
        Assert.All([record.Envelope, garbage, other.Own.SealDigest(other.Own.Current())], envelope => Assert.Equal(Validation.Ignore, Read(envelope.Bytes)));
        for (var i = 0; i < digest.Length; i += 7)
        {
            var damaged = digest.ToArray();
            damaged[i] ^= 0x55;
            Assert.Equal(Validation.Reject, Read(damaged));
        }

        _time.Advance(DiscoveryLimits.DigestLifetime + TimeSpan.FromSeconds(1));
        Assert.Equal(Validation.Reject, Read(digest));

        Validation Read(ReadOnlyMemory<byte> data) => ProviderIndex.Kind.Validate(topic, data, _time.GetUtcNow());
    }

    private static PublicExchange CreateExchange(ProviderServices peer) =>
        ExchangeFixture.Create(peer.Identity.Keys, new InMemoryIndex(peer.Time), new FakePubSub(peer.Time, ProviderIndex.Kind), peer.Directory);

    private static ToolCatalog CreateCatalog(PeerId id) => new(id, new ToolRunners([]), new SchemaCache()) { State = ToolRegistryState.Empty };

    private Provider CreateProvider() =>
        new(new ProviderServices(GoldenKeys.CreateIdentity(++_seed), new PeerOptions { DataDirectory = "" }, new HybridClock(_time), _time, _directory));

    private Provider Publish(ToolDefinition tool)
    {
        var provider = CreateProvider();
        provider.Offer(tool);
        provider.Own.TakeIndexUpdates().ToList().ForEach(record => _index.Publish(record));
        return provider;
    }

    private void Connect(Provider provider)
    {
        _network.Neighbors[provider.Id] = provider.Server;
        ((ISwitchObserver)_follower).PeerIdentified(new PeerRecord(provider.Id, [], [], null));
    }

    private async Task<IReadOnlyList<DiscoveredTool>> SearchAsync(string query)
    {
        var command = new ToolCommands.Discover(query, [], null, null, 10, TimeSpan.FromSeconds(10));
        return (await _discovery.RunAsync(command, CancellationToken.None).WaitAsync(HangGuard.Timeout)).Value!.Tools;
    }

    private Task WaitForLookupAsync(string query) => Eventually.TrueAsync(() => _providers.IsRecent(DiscoveryTerms.ForQuery(query, [])));

    private sealed class Provider
    {
        private readonly ToolCatalog _catalog;

        public Provider(ProviderServices services)
        {
            (Identity, _catalog) = (services.Identity, CreateCatalog(services.Identity.PeerId));
            Own = new OwnRecord(services, CreateExchange(services).Records, () => _catalog.State, () => []);
            Server = new CapabilityServer(services, _catalog, Own, Followers);
        }

        public PeerIdentity Identity { get; }

        public PeerId Id => Identity.PeerId;

        public OwnRecord Own { get; }

        public FollowerTable Followers { get; } = new();

        public CapabilityServer Server { get; }

        public void Offer(params ToolDefinition[] tools) =>
            _catalog.State = ToolRegistryState.Empty with
            {
                Tools = ToolRegistryState.Empty.Tools.AddRange(tools.ToDictionary(t => t.Name, t => new RegisteredTool(t, new ToolProvider("http", "{}")))),
            };
    }

    private sealed class FakeNetwork : ISwitch, IRpc, ITrafficBudget
    {
        public ConcurrentDictionary<PeerId, CapabilityServer> Neighbors { get; } = new();

        public ConcurrentQueue<int> ResponseSizes { get; } = new();

        public bool IsExhausted => false;

        public PeerId LocalPeer { get; } = GoldenKeys.CreateIdentity(1).PeerId;

        public IReadOnlyList<Multiaddr> ListenAddresses => [];

        public IReadOnlyCollection<PeerId> ConnectedPeers => [.. Neighbors.Keys];

        public async IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
            PeerId peer,
            string method,
            ReadOnlyMemory<byte> payload,
            TimeSpan deadline,
            [EnumeratorCancellation] CancellationToken cancellationToken = default
        )
        {
            var server = Neighbors.GetValueOrDefault(peer) ?? throw new RpcException(RpcStatus.Unavailable, "The peer is unreachable.");
            await foreach (var frame in server.ServeAsync(new RpcCall(LocalPeer, method, payload, DateTimeOffset.MaxValue), cancellationToken))
            {
                ResponseSizes.Enqueue(frame.Length);
                yield return frame;
            }
        }

        public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) { }

        public void Handle(string method, RpcHandler handler) => throw new NotSupportedException();

        public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) => throw new NotSupportedException();

        public void Unhandle(string protocol) => throw new NotSupportedException();

        public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default) => throw new NotSupportedException();

        public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        public Task DisconnectAsync(PeerId peer) => throw new NotSupportedException();

        public PeerRecord? Find(PeerId peer) => null;

        public IDisposable Observe(ISwitchObserver observer) => throw new NotSupportedException();
    }
}
