using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Transport;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Records;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Reputation;

public sealed class ReputationActorTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Me = GoldenKeys.CreateIdentity(1);
    private static readonly PeerIdentity Shop = GoldenKeys.CreateIdentity(2);
    private static readonly string ShopId = Shop.PeerId.ToString();
    private readonly FakeTimeProvider _time = new(Now);
    private readonly FakePubSub _gossip;
    private readonly FakePeerDirectory _directory = new(others: PeerRelation.Stranger);
    private InMemoryIndex _index;

    public ReputationActorTests() => (_index, _gossip) = (new(_time, Ratings.Kind.Types[0]), new(_time, Ratings.Kind));

    [Fact]
    public async Task Reputation_is_exposed_through_ITrust_and_survives_a_restart()
    {
        await using var engine = await StartAsync();
        var trust = engine.Services.GetRequiredService<ITrust>();
        var version = trust.Version;
        engine
            .Get<ActorKeys.Reputation>()
            .Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay("honest", 60, 10), new Replay("liar", 2, 40)]));
        engine.Get<ActorKeys.Reputation>().Tell(new ReputationCommands.CallCompleted("honest", true));
        var before = await Get(engine, "honest");
        Assert.Equal((1, false), (before.Weight, before.Quarantined));
        Assert.Contains(before.Reasons, r => r is { Kind: "replay", For: 60, Against: 10 });
        Assert.Contains(before.Reasons, r => r.Kind == "calls" && r.Text.Contains("1 calls to the peer succeeded", StringComparison.Ordinal));
        Assert.Equal((1, 0, 1), (trust.GetWeight("honest"), trust.GetWeight("liar"), trust.GetWeight(Me.PeerId.ToString())));
        Assert.True(trust.Version > version);
        Assert.True(trust.GetReputation("honest") > MinReputationFilter.Unknown);

        await engine.RestartAsync();
        Assert.Equivalent(before, await Get(engine, "honest"));
        var liar = await Get(engine, "liar");
        Assert.True(liar.Quarantined);
        Assert.Contains(liar.Reasons, r => r.Kind == "caught");
        Assert.Equal(0, engine.Services.GetRequiredService<ITrust>().GetWeight("liar"));
    }

    [Fact]
    public async Task Burst_of_calls_is_applied_before_the_next_query_and_also_without_a_query()
    {
        await using var engine = await StartAsync();
        var actor = engine.Get<ActorKeys.Reputation>();
        for (var i = 0; i < 25; i++)
        {
            actor.Tell(new ReputationCommands.CallCompleted("busy", true));
        }

        Assert.Contains((await Get(engine, "busy")).Reasons, r => r.Text.Contains("25 calls to the peer succeeded", StringComparison.Ordinal));
        actor.Tell(new ReputationCommands.CallCompleted("busy", true));
        actor.Tell(new ReputationCommands.CallCompleted("last", false));
        await Eventually.TrueAsync(() => engine.Services.GetRequiredService<ITrust>().GetReputation("last") < MinReputationFilter.Unknown);
    }

    [Fact]
    public async Task Last_report_of_a_burst_is_applied()
    {
        await using var engine = await StartAsync();
        for (var i = 0; i <= 50; i++)
        {
            engine.Get<ActorKeys.Reputation>().Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay("a", i, 0)]));
        }

        ReputationView view;
        using var timeout = new CancellationTokenSource(EngineFixture.Timeout);
        do
        {
            view = await Get(engine, "a");
            timeout.Token.ThrowIfCancellationRequested();
        } while (view.Reasons.All(r => r is not { Kind: "replay", For: 50 }));
    }

    [Fact]
    public async Task First_paid_call_and_agent_ratings_are_published_and_reach_a_new_index_after_a_restart()
    {
        await using var engine = await StartAsync();
        var actor = engine.Get<ActorKeys.Reputation>();
        foreach (var request in new[] { "r-1", "r-2" })
        {
            var paid = RatingsTests.Paid(RatingsTests.ReceiptOf(Shop, Me, request, _time.GetUtcNow()));
            actor.Tell(new ReputationCommands.CallCompleted(ShopId, false, paid, new("s")));
            await Get(engine, "the call is recorded first");
            _time.Advance(TimeSpan.FromHours(1));
        }

        var rated = await actor.Ask<PeersRated>(new ReputationCommands.Rate(null, new("s"), null, 0.5), EngineFixture.Timeout);
        Assert.Equal((ShopId, 1), (rated.Peers.Single(), rated.Gossiped));
        foreach (var expected in new[] { ("r-1", -1.0), ("r-2", 0.5) })
        {
            var gossiped = await _gossip.NextAsync<GossipCommands.Publish>();
            var entry = Ratings.Read(gossiped.Data, out _)!.Entry;
            Assert.Equal((Topics.ReputationFor(ShopId), expected), (gossiped.Topic, (entry.ReceiptId, entry.Value)));
        }

        Assert.IsType<Refusal>(await actor.Ask<object>(new ReputationCommands.Rate(null, new("another"), null, 0.5), EngineFixture.Timeout));
        var published = _index.Published.Select(record => record.Id).Order(StringComparer.Ordinal).ToList();
        Assert.Equal(4, published.Count);

        _index = new InMemoryIndex(_time, Ratings.Kind.Types[0]);
        await engine.RestartAsync();
        await Eventually.TrueAsync(() => _index.Published.Count == published.Count);
        Assert.Equal(published, _index.Published.Select(record => record.Id).Order(StringComparer.Ordinal));
        Assert.Equal(
            1,
            (await engine.Get<ActorKeys.Reputation>().Ask<PeersRated>(new ReputationCommands.Rate(null, null, "r-1", -1), EngineFixture.Timeout)).Gossiped
        );
    }

    [Fact]
    public async Task Public_rating_is_also_a_circle_record_and_a_members_key_is_never_used()
    {
        var member = GoldenKeys.CreateIdentity(5);
        var (memberId, circle) = (member.PeerId.ToString(), _directory.AddCircle("team", member.PeerId.ToString()));
        await using var engine = await StartAsync();
        var stored = new List<SignedEnvelope>();
        engine.Services.GetRequiredService<RecordExchange>().Published += stored.Add;
        foreach (var payee in new[] { member, Shop })
        {
            var paid = RatingsTests.Paid(RatingsTests.ReceiptOf(payee, Me, "r", Now));
            engine.Get<ActorKeys.Reputation>().Tell(new ReputationCommands.CallCompleted(payee.PeerId.ToString(), true, paid));
        }

        Assert.False(await engine.Services.GetRequiredService<ITrust>().FetchRatingsAsync([memberId]));
        await Get(engine, memberId);
        Assert.Equal([(circle.Audience, memberId), (circle.Audience, ShopId)], stored.Where(r => !r.Audience.IsPublic).Select(r => (r.Audience, GetRatee(r))));
        Assert.Equal([ShopId, ShopId], _index.Published.Select(GetRatee));
        Assert.Equal([Ratings.GetKey(ShopId)], _index.Queries.SelectMany(query => query.Keys));

        static string GetRatee(SignedEnvelope record) => Ratings.ReadVerified(record)!.Ratee;
    }

    [Fact]
    public async Task Ratings_of_the_best_candidates_are_fetched_once_in_the_background_and_updated_by_the_local_index()
    {
        var available = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _index.Publish(Rated(GoldenKeys.CreateIdentity(3), -1));
        _index.Available = available.Task;
        await using var engine = await StartAsync();
        var trust = engine.Services.GetRequiredService<ITrust>();
        var fetched = trust.FetchRatingsAsync([Me.PeerId.ToString(), ShopId, ShopId, "b", "c", "d", "e"]);
        await Get(engine, "the actor does not wait for the read");
        Assert.Equal(MinReputationFilter.Unknown, trust.GetReputation(ShopId));

        available.SetResult();
        Assert.True(await fetched && trust.GetReputation(ShopId) < MinReputationFilter.Unknown);
        var friend = GoldenKeys.CreateIdentity(4);
        _directory.Set(friend.PeerId.ToString(), PeerRelation.Trusted);
        _index.Publish(Rated(friend, 1, "r-10"));
        _index.Publish(Rated(friend, 1, "r-11"));
        Assert.False(await trust.FetchRatingsAsync([ShopId]));
        await Eventually.PollAsync(() => Get(engine, ShopId), view => view.Reasons.Any(r => r is { Kind: "ratings", For: > 0.24 }));
        Assert.Equal([.. ((string[])[ShopId, "b", "c", "d"]).Select(Ratings.GetKey)], Assert.Single(_index.Queries).Keys);
    }

    [Fact]
    public async Task Get_answers_from_the_known_ratings_when_the_index_does_not_respond()
    {
        _index.Available = new TaskCompletionSource().Task;
        await using var engine = await StartAsync();
        var view = Get(engine, ShopId);
        await Eventually.TrueAsync(() => !_index.Queries.IsEmpty);
        Assert.False(view.IsCompleted);
        _time.Advance(ReputationLimits.FetchTimeout);
        Assert.Equal(MinReputationFilter.Unknown, (await view).Reputation);
    }

    [Fact]
    public async Task Ratings_by_trusted_authors_are_found_although_free_identities_fill_the_payees_key()
    {
        var rater = GoldenKeys.CreateIdentity(3);
        var honest = Rated(rater, -1);
        _index.Publish(honest);
        _index.Publish(Ratings.SealAuthorCopy(rater, honest));
        _time.Advance(TimeSpan.FromMinutes(1));
        for (var i = 0; i < ReputationLimits.MaxRatingsPerKey; i++)
        {
            _index.Publish(Rated(GoldenKeys.CreateIdentity((byte)(100 + i)), 1));
        }

        Assert.DoesNotContain(honest.Id, (await _index.GetAsync(new IndexQuery([Ratings.GetKey(ShopId)], 1 << 20), default)).Items.Select(r => r.Id));
        await using var engine = await StartAsync();
        engine
            .Get<ActorKeys.Reputation>()
            .Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(rater.PeerId.ToString(), 60, 10)]));
        Assert.Contains((await Get(engine, ShopId)).Reasons, r => r is { Kind: "ratings", Against: > 0.99 });
    }

    [Fact]
    public async Task Topic_of_a_provider_in_use_is_followed_until_its_budget_is_spent()
    {
        var topic = Topics.ReputationFor(ShopId);
        await using var engine = await StartAsync();
        Assert.Equal(Topics.ReputationFor(Me.PeerId.ToString()), (await _gossip.NextAsync<GossipCommands.Subscribe>()).Topic);
        var actor = engine.Get<ActorKeys.Reputation>();
        actor.Tell(new ReputationCommands.CallCompleted(ShopId, true));
        Assert.Equal(topic, (await _gossip.NextAsync<GossipCommands.Subscribe>()).Topic);

        var rating = Rated(GoldenKeys.CreateIdentity(3), -1).Bytes;
        for (var bytes = 0; bytes < ReputationLimits.MaxTopicBytesPerDay; bytes += rating.Length)
        {
            _gossip.Deliver(topic, rating);
        }

        Assert.Equal(topic, (await _gossip.NextAsync<GossipCommands.Unsubscribe>()).Topic);
        await Eventually.PollAsync(() => Get(engine, ShopId), view => view.Reasons.Any(r => r is { Kind: "ratings", For: 0, Against: > 0 }));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Negative_rating_overrides_successful_calls_on_all_peers_and_survives_a_restart(bool ofPeer)
    {
        var shop = Shop.PeerId.ToString();
        var published = new List<SignedEnvelope>();
        await using (var payer = await StartAsync())
        {
            for (var call = 1; call <= 4; call++)
            {
                var receipt = RatingsTests.ReceiptOf(Shop, Me, $"r-{call}", _time.GetUtcNow());
                payer.Get<ActorKeys.Reputation>().Tell(new ReputationCommands.CallCompleted(shop, true, RatingsTests.Paid(receipt), new("s")));
                published.Add(await PublishedAsync());
                _time.Advance(ReputationLimits.AutomaticRatingInterval);
            }

            var rate = ofPeer ? new ReputationCommands.Rate(shop, null, null, -1) : new ReputationCommands.Rate(null, new("s"), null, -1);
            Assert.Equal(1, (await payer.Get<ActorKeys.Reputation>().Ask<PeersRated>(rate, EngineFixture.Timeout)).Gossiped);
            published.Add(await PublishedAsync());
            var here = await Get(payer, shop);
            Assert.Contains(here.Reasons, r => r is { Kind: "calls", For: < 0.01, Against: > 3.9 });
            Assert.InRange(here.Reputation, 0, 0.2);
            await payer.RestartAsync();
            Assert.Equivalent(here, await Get(payer, shop));
        }

        foreach (var order in new[] { published, Enumerable.Reverse(published) })
        {
            _index = new InMemoryIndex(_time, Ratings.Kind.Types[0]);
            await using var listener = await StartAsync(GoldenKeys.CreateIdentity(4));
            var actor = listener.Get<ActorKeys.Reputation>();
            actor.Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(Me.PeerId.ToString(), 60, 10)]));
            foreach (var rating in order)
            {
                await actor.Ask<Akka.Done>(new ReputationActor.MergeRatings([rating]), EngineFixture.Timeout);
            }

            var elsewhere = await Get(listener, shop);
            Assert.Contains(elsewhere.Reasons, r => r is { Kind: "ratings", For: 0, Against: > 0.99 });
            Assert.InRange(elsewhere.Reputation, 0, 0.4);
            await listener.RestartAsync();
            Assert.Equivalent(elsewhere, await Get(listener, shop));
        }

        async Task<SignedEnvelope> PublishedAsync() => SignedEnvelope.OpenAsSigned((await _gossip.NextAsync<GossipCommands.Publish>()).Data, out _)!;
    }

    private SignedEnvelope Rated(PeerIdentity rater, double value, string requestId = "r-9") =>
        Ratings.Seal(rater, RatingsTests.ReceiptOf(Shop, rater, requestId, Now), value, new HybridTime((ulong)_time.GetUtcNow().ToUnixTimeMilliseconds(), 1));

    private static Task<ReputationView> Get(EngineFixture engine, string peerId) =>
        engine.Get<ActorKeys.Reputation>().Ask<ReputationView>(new ReputationCommands.Get(peerId), EngineFixture.Timeout);

    private Task<EngineFixture> StartAsync(PeerIdentity? identity = null) =>
        EngineFixture.StartAsync(
            builder => builder.WithReputation().WithPublicExchange(),
            services =>
                services
                    .AddSingleton(identity ?? Me)
                    .AddSingleton(new HybridClock(_time))
                    .AddSingleton<TimeProvider>(_time)
                    .AddSingleton<IPeerDirectory>(_directory)
                    .AddSingleton<IIndex>(_index)
                    .AddExchange(_gossip)
                    .AddTrust()
        );
}
