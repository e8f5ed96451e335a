using System.Text.Json.Nodes;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests how circles and the quotas for strangers affect trust, ratings and settlements.</summary>
[ThoroughClass]
public sealed class CircleReputationTests : RealTimeTest
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Me = GoldenKeys.CreateIdentity(1);
    private static readonly PeerIdentity Shop = GoldenKeys.CreateIdentity(2);
    private static readonly string ShopId = Shop.PeerId.ToString();
    private readonly FakePeerDirectory _directory = new(Me.PeerId.ToString(), PeerRelation.Stranger);

    [Theory]
    [InlineData(PeerRelation.Member, 1, true)]
    [InlineData(PeerRelation.Trusted, 1, true)]
    [InlineData(PeerRelation.Stranger, 0, false)]
    public void Trusted_peer_has_full_weight_and_meets_minReputation_despite_disagreement_and_strangers_ratings(
        PeerRelation relation,
        double weight,
        bool passes
    )
    {
        var state = ReputationState.Empty(Me.PeerId.ToString(), 2, _directory);
        state = state.Apply(new ReplaysUpdated(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(ShopId, 2, 40)], Now));
        state = state.Apply(new RatingAccepted(ShopId, "stranger", new RatingEntry("r", -1, 1_000_000, Now, Ratings.EncodeStamp(Time(Now))), Now));
        var trust = new CurrentTrust(state.Self, _directory);
        var version = trust.Version;
        _directory.Set(ShopId, relation);
        Assert.True(trust.Version > version);

        trust.Update(TrustTable.From(state, Now));
        Assert.Equal((weight, weight == 0), (trust.GetWeight(ShopId), ReputationExplainer.Explain(state, trust.Table, ShopId, Now).Quarantined));
        Assert.Equal(passes, MinReputationFilter.MeetsMinimum(trust.GetReputation(ShopId), 0.8, trust.HasNegativeEvidence(ShopId)));
    }

    [Fact]
    public void Blocked_peer_has_no_weight_despite_good_evidence()
    {
        var state = ReputationState.Empty(Me.PeerId.ToString(), 2, _directory);
        var trust = new CurrentTrust(state.Self, _directory);
        trust.Update(TrustTable.From(state.Apply(new ReplaysUpdated(ReplaySources.Predictions(ReplaySources.Matrix), [new Replay(ShopId, 60, 2)], Now)), Now));
        Assert.Equal(1, trust.GetWeight(ShopId));
        _directory.Set(ShopId, PeerRelation.Blocked);
        Assert.Equal((0, 0, 0), (trust.GetWeight(ShopId), trust.GetEarnedWeight(ShopId), trust.GetWitnessWeight(ShopId)));
    }

    [Fact]
    public void Session_tag_depends_on_the_payers_private_key()
    {
        var receipt = RatingsTests.ReceiptOf(Shop, Me, "r", Now) with { SessionId = "guessable" };
        ByteString Tag(PeerIdentity payer) => Rating.Parser.ParseFrom(Ratings.Seal(payer, receipt, 1, Time(Now)).Payload.Span).Session;
        Assert.Equal(Tag(Me), Tag(Me));
        Assert.NotEqual(Tag(Me), Tag(Shop));
    }

    [Fact]
    public async Task Payment_between_members_is_rated_and_settled_within_their_circle()
    {
        var payer = await Network.StartAsync("payer");
        var payee = await Network.StartAsync("payee");
        var member = await Network.StartAsync("member");
        var stranger = await Network.StartAsync("stranger");
        await payer.ConnectAsync(stranger);
        await Network.CreateCircleAsync([payer, payee, member]);
        using var folders = new TemporaryDirectories();
        var folder = folders.Next();
        await File.WriteAllTextAsync(Path.Combine(folder, "tides.md"), "The tide turns twice a day.");
        var definition = JsonNode.Parse("""{"name":"tides","description":"Explains tides.","inputSchema":{"type":"object"},"price":0.01}""")!;
        (definition["provider"], definition["audience"]) = (
            new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = folder,
            },
            TestNetwork.CircleName
        );
        await payee.CallAsync("tool.register", definition);
        await Eventually.PollAsync(() => payer.CallAsync("matrix.search", new { query = "tides" }), hits => hits.AsArray().Count > 0);
        var firstRating = new TaskCompletionSource<SignedEnvelope>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var ratings = member
            .Get<RecordExchange>()
            .Subscribe([EnvelopeTypes.Rating], (records, _) => Task.FromResult(firstRating.TrySetResult(records.Added[0])));
        var session = (string)(await payer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!;
        var result = await payer.CallAsync(
            "tool.invoke",
            new
            {
                toolId = $"{payee.Id}/tides",
                sessionId = session,
                @params = new { query = "tide" },
                maxPrice = 0.01,
            }
        );
        var requestId = (string)result["receipt"]!["requestId"]!;
        var receipt = Rating.Parser.ParseFrom((await firstRating.Task.WaitAsync(HangGuard.Timeout)).Payload.Span).Receipt;
        Assert.Equal(Ratings.HiddenToolName, Ratings.ReadReceipt(receipt.Memory, out _)!.Content.Tool);
        await payer.CallAsync("ledger.closeRound");
        await Eventually.PollAsync(() => member.CallAsync("reputation.get", new { peerId = payee.Id }), view => (double)view["reputation"]! > 0.5);
        await Eventually.PollAsync(() => member.CallAsync("ledger.settlements"), view => view["heard"]!.AsArray().Count == 1);

        // The payment stays in the circle after the payee's removal and a restart.
        await payer.CallAsync("circle.remove", new { name = TestNetwork.CircleName, peerId = payee.Id });
        await payer.RestartAsync();
        await payer.ConnectAsync(stranger);
        await payer.ConnectAsync(member);
        await payer.CallAsync("reputation.rate", new { requestId, value = -1 });
        await Eventually.PollAsync(() => member.CallAsync("reputation.get", new { peerId = payee.Id }), view => (double)view["reputation"]! < 0.5);
        Assert.False(stranger.Wiretap.HasReceived(requestId) || stranger.Wiretap.HasReceived(EnvelopeTypes.Settlement + "\u001a"));
    }

    [Fact]
    public async Task Ten_flooding_strangers_stay_within_the_disk_quota()
    {
        var peer = await Network.StartAsync("peer");
        var (registry, now) = (peer.Get<Akka.Hosting.ActorRegistry>(), DateTimeOffset.UtcNow);
        var (reputation, ledger) = (registry.Get<ActorKeys.Reputation>(), registry.Get<ActorKeys.Ledger>());
        var strangers = Enumerable.Range(10, 10).Select(i => GoldenKeys.CreateIdentity((byte)i)).ToList();

        await peer.CallAsync("ledger.settlements");
        var before = GetDiskBytes();
        for (var round = 0; round < 12; round++)
        {
            foreach (var (i, stranger) in strangers.Index())
            {
                var rated = strangers
                    .Where(payee => payee != stranger)
                    .Select(payee => Ratings.Seal(stranger, RatingsTests.ReceiptOf(payee, stranger, $"{round}".PadRight(128, 'x'), now), 1, Time(now)))
                    .ToList();
                var lines = Enumerable.Range(0, 1 + (i * i * 5)).Select(line => new RoundLine(ShopId, $"C{line}", 1, 1));
                var start = (now.ToUnixTimeSeconds() - 100 + round) * 1000;
                var settled = SettlementRecords.Seal(stranger, new LedgerEvents.RoundClosed(start, 1, [.. lines]), new HybridClock(TimeProvider.System));
                reputation.Tell(
                    new ReputationCommands.Predicted(
                        ReplaySources.Matrix,
                        [.. Enumerable.Range(0, 20).Select(a => new Replay($"{stranger.PeerId}{round}{a}", 1, 0))]
                    )
                );
                await reputation.Ask<Akka.Done>(new ReputationActor.MergeRatings(rated), HangGuard.Timeout);
                await ledger.Ask<Akka.Done>(new LedgerActor.StoreSettlements(settled), HangGuard.Timeout);
            }
        }

        await reputation.Ask<Akka.Done>(new ReputationActor.Flush(), HangGuard.Timeout);
        Assert.InRange(GetDiskBytes() - before, 1, StrangerLimits.MaxRatingBytes);
        Assert.NotEmpty((await peer.CallAsync("ledger.settlements"))["heard"]!.AsArray());

        long GetDiskBytes() => new DirectoryInfo(peer.DataDirectory).GetFiles("*.db*", SearchOption.AllDirectories).Sum(file => file.Length);
    }

    private static HybridTime Time(DateTimeOffset at) => new((ulong)at.ToUnixTimeMilliseconds(), 1);
}
