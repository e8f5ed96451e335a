using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Transport;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Reputation;

public sealed class ReputationActorTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Me = RatingsTests.CreateIdentity(1);
    private static readonly PeerIdentity Shop = RatingsTests.CreateIdentity(2);
    private readonly FakeTimeProvider _time = new(Now);
    private readonly Channel<GossipCommands.Publish> _published = Channel.CreateUnbounded<GossipCommands.Publish>();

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
    public async Task Automatic_ratings_of_paid_calls_are_gossiped_at_most_once_a_minute()
    {
        await using var engine = await StartAsync();
        var actor = engine.Get<ActorKeys.Reputation>();
        foreach (var request in new[] { "r-1", "r-2" })
        {
            actor.Tell(
                new ReputationCommands.CallCompleted(Shop.PeerId.ToString(), false, RatingsTests.Paid(RatingsTests.ReceiptOf(Shop, Me, request, Now)), new("s"))
            );
        }

        var own = await _published.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout);
        var parent = await _published.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout);
        Assert.Equal((Topics.ReputationFor(Shop.PeerId.ToString()), Topics.Reputation), (own.Topic, parent.Topic));
        var received = Ratings.Read(own.Data, Now, out _)!;
        Assert.Equal(("r-1", -1.0), (received.Entry.ReceiptId, received.Entry.Value));

        var rated = await actor.Ask<PeersRated>(new ReputationCommands.Rate(null, new("s"), null, 0.5), EngineFixture.Timeout);
        Assert.Equal([Shop.PeerId.ToString()], rated.Peers);
        Assert.Equal(1, rated.Gossiped);
        var explicitRating = Ratings.Read((await _published.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout)).Data, Now, out _)!;
        Assert.Equal(("r-2", 0.5), (explicitRating.Entry.ReceiptId, explicitRating.Entry.Value));
        Assert.IsType<Refusal>(await actor.Ask<object>(new ReputationCommands.Rate(null, new("another"), null, 0.5), EngineFixture.Timeout));

        await engine.RestartAsync();
        Assert.Equal(
            1,
            (await engine.Get<ActorKeys.Reputation>().Ask<PeersRated>(new ReputationCommands.Rate(null, null, "r-1", -1), EngineFixture.Timeout)).Gossiped
        );
    }

    [Fact]
    public async Task Gossiped_ratings_from_other_peers_affect_reputation()
    {
        var rater = RatingsTests.CreateIdentity(3);
        await using var engine = await StartAsync();
        var actor = engine.Get<ActorKeys.Reputation>();
        actor.Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(rater.PeerId.ToString(), 60, 10)]));
        actor.Tell(new GossipBatch([new GossipReceived(Topics.Reputation, rater.PeerId.ToString(), [1, 2, 3]), Rated(rater, -1)]));
        var view = await Get(engine, Shop.PeerId.ToString());
        Assert.Contains(view.Reasons, r => r is { Kind: "ratings", Against: 0.25 });
        Assert.True(view.Reputation < MinReputationFilter.Unknown);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Negative_rating_overrides_successful_calls_on_all_peers_and_survives_a_restart(bool ofPeer)
    {
        var shop = Shop.PeerId.ToString();
        var published = new List<byte[]>();
        await using (var payer = await StartAsync())
        {
            for (var call = 1; call <= 4; call++)
            {
                var receipt = RatingsTests.ReceiptOf(Shop, Me, $"r-{call}", _time.GetUtcNow());
                payer.Get<ActorKeys.Reputation>().Tell(new ReputationCommands.CallCompleted(shop, true, RatingsTests.Paid(receipt), new("s")));
                published.Add(await PublishedAsync());
                _time.Advance(TimeSpan.FromSeconds(61));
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
            await using var listener = await StartAsync(RatingsTests.CreateIdentity(4));
            var actor = listener.Get<ActorKeys.Reputation>();
            actor.Tell(new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(Me.PeerId.ToString(), 60, 10)]));
            foreach (var rating in order)
            {
                actor.Tell(new GossipBatch([new GossipReceived(Topics.Reputation, Me.PeerId.ToString(), rating)]));
            }

            var elsewhere = await Get(listener, shop);
            Assert.Contains(elsewhere.Reasons, r => r is { Kind: "ratings", For: 0, Against: > 0.99 });
            Assert.InRange(elsewhere.Reputation, 0, 0.4);
            await listener.RestartAsync();
            Assert.Equivalent(elsewhere, await Get(listener, shop));
        }

        async Task<byte[]> PublishedAsync()
        {
            _ = await _published.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout);
            return (await _published.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout)).Data;
        }
    }

    private static GossipReceived Rated(PeerIdentity rater, double value) =>
        new(
            Topics.Reputation,
            rater.PeerId.ToString(),
            Ratings.Seal(rater, RatingsTests.ReceiptOf(Shop, rater, "r-9", Now), value, new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 1)).Bytes.ToArray()
        );

    private static Task<ReputationView> Get(EngineFixture engine, string peerId) =>
        engine.Get<ActorKeys.Reputation>().Ask<ReputationView>(new ReputationCommands.Get(peerId), EngineFixture.Timeout);

    private Task<EngineFixture> StartAsync(PeerIdentity? identity = null) =>
        EngineFixture.StartAsync(
            builder =>
                builder
                    .WithActors((system, registry) => registry.Register<ActorKeys.Gossip>(system.ActorOf(Props.Create(() => new Recorder(_published)))))
                    .WithReputation(),
            services =>
                services
                    .AddSingleton(identity ?? Me)
                    .AddSingleton(new HybridClock(_time))
                    .AddSingleton<TimeProvider>(_time)
                    .AddSingleton<IPeerDirectory>(new FakePeerDirectory(others: PeerRelation.Stranger))
                    .AddTrust()
        );

    private sealed class Recorder : ReceiveActor
    {
        public Recorder(Channel<GossipCommands.Publish> published)
        {
            Receive<GossipCommands.Publish>(publish => published.Writer.TryWrite(publish));
            Receive<GossipCommands.Subscribe>(subscribe => Sender.Tell(new GossipSubscribed(subscribe.Topic)));
        }
    }
}
