using FsCheck;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Reputation;

public sealed class RatingsTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly ulong Stamp = Ratings.EncodeStamp(new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 1));
    private static readonly PeerIdentity Payer = GoldenKeys.CreateIdentity(1);
    private static readonly PeerIdentity Payee = GoldenKeys.CreateIdentity(2);

    [Fact]
    public void Rating_with_a_receipt_is_accepted_only_on_the_ratee_topic()
    {
        var rating = Ratings.Seal(Payer, Receipt(), -0.5, Time(1));
        var received = Ratings.Read(rating.Bytes, Now, out _)!;
        Assert.Equal((Payee.PeerId.ToString(), Payer.PeerId.ToString()), (received.Ratee, received.Rater));
        Assert.Equal(("r-1", -0.5, 250_000ul), (received.Entry.ReceiptId, received.Entry.Value, received.Entry.PaidMicroUnits));
        var validate = CreateValidator(new FakeTimeProvider(Now));
        Assert.Equal(Validation.Ignore, validate(Message("hyperspace/reputation", rating)));
        Assert.Equal(Validation.Accept, validate(Message(Topics.ReputationFor(received.Ratee), rating)));
        Assert.Equal(Validation.Ignore, validate(Message(Topics.ReputationFor(received.Rater), rating)));
    }

    [Fact]
    public void Rating_not_signed_by_both_payer_and_payee_is_rejected()
    {
        var stranger = GoldenKeys.CreateIdentity(3);
        Assert.Null(Ratings.Read(Ratings.Seal(stranger, Receipt(), 1, Time(1)).Bytes, Now, out var reason));
        Assert.Contains("different payer", reason, StringComparison.Ordinal);
        Assert.Null(Ratings.Read(Ratings.Seal(Payee, Receipt(), 1, Time(1)).Bytes, Now, out _));
        var toItself = Ratings.SealReceipt(Payee, Payee.PeerId, "r", "t", Amount.MicroUsdc(1), Time(0));
        Assert.Null(Ratings.ReadReceipt(toItself.Bytes, out reason));
        Assert.Contains("the payer and the payee are the same", reason, StringComparison.Ordinal);
        var good = Ratings.Seal(Payer, Receipt(), 1, Time(1)).Bytes.ToArray();
        Assert.All(GoldenKeys.EachBitFlipped(good), bytes => Assert.Null(Ratings.Read(bytes, Now, out _)));
        Assert.Null(Ratings.Read(new byte[Ratings.MaxBytes + 1], Now, out _));
    }

    [Property]
    public void Rating_book_is_independent_of_order_and_duplication((byte, byte, sbyte, byte, byte)[] ratings, int seed)
    {
        var all = ratings
            .Select(r =>
                (
                    Rater: $"p{r.Item1 % 5}",
                    Entry: new RatingEntry($"r{r.Item2 % 24}", Math.Max((sbyte)-100, r.Item3) / 100.0, 1000, Now.AddHours(r.Item2 % 24), r.Item5)
                )
            )
            .ToList();
        var twice = all.Concat(all).ToArray();
        new System.Random(seed).Shuffle(twice);
        var (one, other) = (Book(all), Book(twice));
        Assert.Equal(one.Raters.SelectMany(r => r.Value.Values.Select(e => (r.Key, e))), other.Raters.SelectMany(r => r.Value.Values.Select(e => (r.Key, e))));
    }

    [Fact]
    public void Untrusted_raters_do_not_evict_trusted_or_local_ratings()
    {
        var state = ReputationState.Empty("me", 2);
        state = state.Apply(
            state.Decide(
                new ReputationCommands.Replayed(ReplaySources.Predictions(ReplaySources.Matrix), [new Contracts.Reputation.Replay("friend", 60, 5)]),
                Now
            )!
        );
        state = state.Apply(state.Decide(new ReputationCommands.Rate("shop", null, null, -1), Stamp, Now).Events[0]);
        state = state.Apply(state.Decide(new VerifiedRating("shop", "friend", new RatingEntry("r", -1, 1_000_000, Now, Stamp), null!), Now)!);
        var before = TrustTable.From(state, Now).GetReputation("shop");
        for (var i = 0; i < 2 * RatingBook.MaxTrustedRaters; i++)
        {
            var junk = new VerifiedRating("shop", $"junk{i}", new RatingEntry("r", 1, 2_000_000, Now, Stamp), null!);
            state = state.Decide(junk, Now) is { } taken ? state.Apply(taken) : state;
        }

        var raters = state.GetEvidence("shop").Ratings.Raters;
        Assert.Equal((true, true, 2 + RatingBook.MaxUntrustedRaters), (raters.ContainsKey("me"), raters.ContainsKey("friend"), raters.Count));
        Assert.InRange(TrustTable.From(state, Now).GetReputation("shop"), before, MinReputationFilter.Unknown);

        // The oldest rating is not accepted and therefore not persisted.
        Assert.Null(state.Decide(new VerifiedRating("shop", "a", new RatingEntry("r", 1, 100_000_000, Now, 1), null!), Now));
    }

    [Fact]
    public void Book_full_of_strangers_is_restored_completely_and_trimmed_by_the_next_rating()
    {
        var full = Enumerable.Range(0, 255).Select(i => ($"p{i:000}", (IEnumerable<RatingEntry>)[new RatingEntry("r", 1, 2_000_000, Now, 1)]));
        var book = RatingBook.Restore([.. full, ("me", [new RatingEntry("own", -1, 1_000_000, Now, 1)])]);
        Assert.Equal(256, book.Count);
        book = book.With("friend", new RatingEntry("r", -1, 1, Now, 1), "me", rater => rater is "me" or "friend");
        Assert.Equal((RatingBook.MaxUntrustedRaters + 2, true, true), (book.Count, book.Raters.ContainsKey("me"), book.Raters.ContainsKey("friend")));
    }

    [Fact]
    public void Rater_has_one_vote_whatever_it_paid()
    {
        RatingEntry Rated(string id, ulong micros) => new(id, -1, micros, Now.AddDays(-89), Stamp);
        // The payee sets the receipt's date, so that date must not affect the weight of a rating.
        Assert.Equal(1, Book([("p", Rated("a", 2_000_000)), ("p", Rated("b", 2_000_000))]).GetVotes(Now).Single().Tally.Against);
        Assert.Equal(1, Book([("p", Rated("a", 1))]).GetVotes(Now).Single().Tally.Against);
        Assert.Equal(0.5, Book([("p", Rated("a", 2_000_000))]).GetVotes(Now + EvidenceDecay.HalfLife).Single().Tally.Against, 9);
    }

    [Fact]
    public void Self_ratings_are_rejected_and_a_paid_provider_can_be_rated()
    {
        var (me, shop) = (Payer.PeerId.ToString(), Payee.PeerId.ToString());
        var state = ReputationState.Empty(me, 2);
        Assert.Null(state.Decide(new VerifiedRating("x", "x", new RatingEntry("r", 1, 1, Now, 1), null!), Now));
        Assert.Null(state.Decide(new VerifiedRating(me, "x", new RatingEntry("r", 1, 1, Now, 1), null!), Now));
        Assert.NotNull(state.Decide(new ReputationCommands.Rate(null, null, null, 1), 1, Now).Refusal);
        Assert.NotNull(state.Decide(new ReputationCommands.Rate(shop, new("s"), null, 1), 1, Now).Refusal);
        Assert.NotNull(state.Decide(new ReputationCommands.Rate(shop, null, null, 1.5), 1, Now).Refusal);
        Assert.NotNull(state.Decide(new ReputationCommands.Rate(me, null, null, 1), 1, Now).Refusal);
        Assert.NotNull(state.Decide(new ReputationCommands.Rate(null, new("s"), null, 1), 1, Now).Refusal);

        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted(shop, true, Paid(Receipt()), new("s")), Now)!);
        Assert.Single(state.Receipts);
        var again = state.Decide(new ReputationCommands.CallCompleted(shop, true, Paid(Receipt()), new("s")), Now)!;
        Assert.Null(again.Receipt);
        foreach (var rate in new[] { new ReputationCommands.Rate(shop, null, null, -1), new(null, new("s"), null, -1), new(null, null, "r-1", -1) })
        {
            var (events, receipts, refusal) = state.Decide(rate, 7, Now);
            Assert.Null(refusal);
            Assert.Equal(shop, Assert.Single(events).Ratee);
            Assert.Single(receipts);
        }

        var before = TrustTable.From(state, Now).GetReputation(shop);
        var (own, _, _) = state.Decide(new ReputationCommands.Rate(shop, null, null, -1), Stamp, Now);
        Assert.True(TrustTable.From(state.Apply(own[0]), Now).GetReputation(shop) < before);
    }

    [Fact]
    public void Invalid_receipts_and_receipts_of_other_peers_are_not_stored()
    {
        var state = ReputationState.Empty(GoldenKeys.CreateIdentity(3).PeerId.ToString(), 2);
        Assert.Null(state.Decide(new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, Paid(Receipt())), Now)!.Receipt);
        var payer = ReputationState.Empty(Payer.PeerId.ToString(), 2);
        Assert.Null(payer.Decide(new ReputationCommands.CallCompleted("another", true, Paid(Receipt())), Now)!.Receipt);
        Assert.Null(
            payer.Decide(new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, new PaidCall(Amount.MicroUsdc(1), Now, [1, 2])), Now)!.Receipt
        );
    }

    [Theory]
    [InlineData(250_000, 0, false, true)]
    [InlineData(250_000, -60, false, true)]
    [InlineData(250_001, 0, false, false)]
    [InlineData(5_000_000, 0, false, false)]
    [InlineData(5_000_000, 0, true, true)]
    [InlineData(1, 0, true, false)]
    [InlineData(250_000, -89 * 86_400, false, false)]
    [InlineData(250_000, -299, false, false)]
    [InlineData(250_000, 299, false, false)]
    public void Receipt_is_stored_only_if_its_amount_and_time_match_the_payment(ulong cost, int secondsLater, bool inParts, bool held)
    {
        var receipt = ReceiptOf(Payee, Payer, "r", Now.AddSeconds(secondsLater));
        var called = new ReputationCommands.CallCompleted(
            Payee.PeerId.ToString(),
            false,
            new PaidCall(Amount.MicroUsdc(cost), Now.AddSeconds(-5), receipt.Bytes.ToArray(), inParts)
        );
        Assert.Equal(held, ReputationState.Empty(Payer.PeerId.ToString(), 2).Decide(called, Now)!.Receipt is not null);
    }

    [Fact]
    public void Receipt_with_an_expiry_is_not_stored()
    {
        var content = new Contracts.Wire.ServiceReceipt
        {
            Payer = Payer.PeerId.ToString(),
            RequestId = "r",
            Tool = "t",
            AmountMicro = 250_000,
            Currency = "USDC",
        };
        var expiring = SignedEnvelope.Seal(Payee.Keys, EnvelopeTypes.ServiceReceipt, content.ToByteArray(), Time(0), TimeSpan.FromMinutes(1));
        var receipt = Ratings.ReadReceipt(expiring.Bytes, out _)!;
        Assert.Null(
            ReputationState.Empty(Payer.PeerId.ToString(), 2).Decide(new ReputationCommands.CallCompleted(receipt.Payee, true, Paid(receipt)), Now)!.Receipt
        );
        Assert.Equal(
            Validation.Ignore,
            CreateValidator(new FakeTimeProvider(Now))(Message(Topics.ReputationFor(Payee.PeerId.ToString()), Ratings.Seal(Payer, receipt, 1, Time(1))))
        );
    }

    [Theory]
    [InlineData(-300, 0, Validation.Accept)]
    [InlineData(-301, 0, Validation.Ignore)]
    [InlineData(0, 301, Validation.Ignore)]
    [InlineData(0, -90 * 86_400, Validation.Accept)]
    [InlineData(1, -90 * 86_400, Validation.Ignore)]
    [InlineData((90 * 86_400) + 1, 0, Validation.Ignore)]
    public void Stale_or_future_rating_is_ignored_without_penalizing_the_forwarder(int secondsLater, int receiptAhead, Validation expected)
    {
        var rating = Ratings.Seal(Payer, ReceiptOf(Payee, Payer, "r", Now.AddSeconds(receiptAhead)), -1, Time(0));
        var (time, message) = (new FakeTimeProvider(Now.AddSeconds(secondsLater)), Message(Topics.ReputationFor(Payee.PeerId.ToString()), rating));
        Assert.Equal(expected, CreateValidator(time)(message));
        Assert.Equal(expected == Validation.Accept, Ratings.Read(rating.Bytes, time.GetUtcNow(), out _) is not null);

        // A forged rating is dropped regardless of its timestamp.
        var forged = Ratings.Seal(GoldenKeys.CreateIdentity(3), ReceiptOf(Payee, Payer, "r", Now.AddSeconds(receiptAhead)), -1, Time(0));
        Assert.Equal(Validation.Ignore, CreateValidator(time)(Message(Topics.ReputationFor(Payee.PeerId.ToString()), forged)));
    }

    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(253_402_300_800_000)]
    [InlineData(253_402_300_799_999)]
    public void Out_of_range_timestamps_are_rejected_without_throwing(ulong wallMs)
    {
        var receipt = Ratings.SealReceipt(Payee, Payer.PeerId, "r", "t", Amount.MicroUsdc(1), new HybridTime(wallMs, uint.MaxValue));
        var held = Ratings.ReadReceipt(receipt.Bytes, out _);
        Assert.Equal(wallMs == 253_402_300_799_999, held is not null);
        var rating = Ratings.Seal(Payer, held ?? Receipt(), 1, new HybridTime(wallMs, uint.MaxValue));
        Assert.NotEqual(Validation.Accept, CreateValidator(new FakeTimeProvider(Now))(Message(Topics.ReputationFor(Payee.PeerId.ToString()), rating)));
        Assert.Null(
            ReputationState
                .Empty(Payer.PeerId.ToString(), 2)
                .Decide(
                    new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, new PaidCall(Amount.MicroUsdc(1), Now, receipt.Bytes.ToArray())),
                    Now
                )!
                .Receipt
        );
    }

    [Fact]
    public void Receipts_older_than_the_maximum_age_are_not_gossiped()
    {
        var state = ReputationState.Empty(Payer.PeerId.ToString(), 2);
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, Paid(Receipt()), new("s")), Now)!);
        Assert.Single(state.Decide(new ReputationCommands.Rate(null, new("s"), null, -1), 7, Now.AddDays(80)).Receipts);
        var (events, receipts, refusal) = state.Decide(new ReputationCommands.Rate(null, new("s"), null, -1), 7, Now.AddDays(91));
        Assert.Equal((1, 0, null), (events.Count, receipts.Count, refusal));
    }

    [Fact]
    public void Receipt_with_a_bad_signature_is_never_published_and_does_not_hide_a_valid_one()
    {
        var forged = Contracts.Wire.Envelope.Parser.ParseFrom(ReceiptOf(Payee, Payer, "forged", Now).Bytes.Span);
        forged.Signature = ByteString.CopyFrom(new byte[64]);
        PaidCall[] calls = [Paid(Receipt()), Paid(Receipt()) with { Receipt = forged.ToByteArray() }];
        var state = ReputationState.Empty(Payer.PeerId.ToString(), 2);
        var batch = state.Decide(calls.Select(paid => new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, paid)), Now);
        Assert.Equal([true, false], batch.Select(call => call.Receipt is not null));
        foreach (var paid in calls)
        {
            state = state.Apply(state.Decide(new ReputationCommands.CallCompleted(Payee.PeerId.ToString(), true, paid, new("s")), Now)!);
        }

        Assert.NotNull(state.Decide(new ReputationCommands.Rate(null, null, "forged", 1), 7, Now).Refusal);
        Assert.Equal("r-1", Assert.Single(state.Decide(new ReputationCommands.Rate(null, new("s"), null, -1), 7, Now).Receipts).Content.RequestId);
    }

    internal static PaidCall Paid(SignedReceipt receipt) => new(Amount.MicroUsdc(receipt.Content.AmountMicro), receipt.PaidAt, receipt.Bytes.ToArray());

    internal static SignedReceipt ReceiptOf(PeerIdentity payee, PeerIdentity payer, string requestId, DateTimeOffset at) =>
        Ratings.ReadReceipt(
            Ratings.SealReceipt(payee, payer.PeerId, requestId, "echo", Amount.MicroUsdc(250_000), new HybridTime((ulong)at.ToUnixTimeMilliseconds(), 0)).Bytes,
            out _
        )!;

    private static SignedReceipt Receipt() => ReceiptOf(Payee, Payer, "r-1", Now);

    private static HybridTime Time(uint counter) => new((ulong)Now.ToUnixTimeMilliseconds(), counter);

    private static PubSubMessage Message(string topic, SignedEnvelope envelope) =>
        new(topic, Payer.PeerId, Payer.PeerId, 1, envelope.Bytes, ReadOnlyMemory<byte>.Empty);

    private static RatingBook Book(IEnumerable<(string Rater, RatingEntry Entry)> ratings) =>
        ratings.Aggregate(RatingBook.Empty, (book, r) => book.With(r.Rater, r.Entry, "me", _ => false));

    private static TopicValidator CreateValidator(TimeProvider time) => message => Ratings.Kind.Validate(message, time.GetUtcNow());
}
