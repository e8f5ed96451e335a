using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Network;
using SimpleBase;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Tests ratings between two peers. Only the payer can rate a payment, using the payee's receipt, and each payment counts once.
/// </summary>
public sealed class RatedCallTests : VirtualTimeTest
{
    private const string Stranger = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_payer, _payee, _) = await Network.StartTradeAsync();
    }

    [Fact]
    public async Task Paid_call_is_rated_by_its_receipt_and_a_later_rating_replaces_the_earlier_one()
    {
        using var listener = await RatingListener.StartAsync(_payee);
        var session = await _payer.BeginAsync(_payee);
        var requestId = (await session.InvokeAsync()).Receipt!.RequestId;

        // The payer rates the first call automatically.
        var (first, envelope) = await listener.NextAsync();
        Assert.Equal(
            (_payee.Id, _payer.Id, requestId, 1.0, 1_000UL),
            (first.Ratee, first.Rater, first.Entry.ReceiptId, first.Entry.Value, first.Entry.PaidMicroUnits)
        );

        foreach (var (by, value) in new[] { (("requestId", requestId), -1.0), (("sessionId", session.Id), 0.5), (("peerId", _payee.Id), -0.25) })
        {
            var rated = await RateAsync(by.Item1, by.Item2, value);
            Assert.Equal((_payee.Id, 1, 1), (rated["peers"]![0]!.GetValue<string>(), rated["peers"]!.AsArray().Count, rated["gossiped"]!.GetValue<int>()));
            var (next, _) = await listener.NextAsync();
            Assert.Equal((requestId, value), (next.Entry.ReceiptId, next.Entry.Value));
            Assert.True(next.Entry.Stamp > first.Entry.Stamp);
        }

        // Only the last of the four ratings for the payment counts, and the explanation reflects it.
        var explained = await CallAsync("reputation.explain", ("peerId", _payee.Id));
        var ratings = Assert.Single(explained["reasons"]!.AsArray(), reason => reason!["kind"]!.GetValue<string>() == "ratings")!;
        Assert.Equal((0.0, 0.25), (ratings["for"]!.GetValue<double>(), Math.Round(ratings["against"]!.GetValue<double>(), 3)));
        Assert.NotEmpty(ratings["text"]!.GetValue<string>());
        Assert.Contains(explained["reasons"]!.AsArray(), reason => reason!["kind"]!.GetValue<string>() == "calls");
        var standing = await CallAsync("reputation.get", ("peerId", _payee.Id));
        Assert.Equal(explained["reputation"]!.GetValue<double>(), standing["reputation"]!.GetValue<double>());
        Assert.Null(standing["reasons"]);

        await AssertOnlyPayerCanUseReceiptAsync(envelope, requestId);
    }

    [Fact]
    public async Task Invalid_rating_is_refused_with_a_remedy()
    {
        var session = await _payer.BeginAsync(_payee);
        await AssertRefusedAsync("requestId", "req_nobody", "peerId");
        await AssertRefusedAsync("sessionId", session.Id, "peerId");
        await AssertRefusedAsync("peerId", _payer.Id, "itself");
        await AssertRefusedAsync("peerId", Cid(_payer.Id), "itself");
        await AssertRefusedAsync("peerId", "12D3KooWNobody", "node.peers");
        var refusal = await Assert.ThrowsAsync<CommandException>(() => _payer.CallAsync("reputation.rate", new JsonObject { ["value"] = 1 }));
        Assert.Contains("exactly one", refusal.Message, StringComparison.Ordinal);

        // A rating without a payment counts locally but is not gossiped. The peer ID may be given in its CID form.
        var rated = await RateAsync("peerId", Cid(Stranger), 1);
        Assert.Equal((Stranger, 0), (rated["peers"]![0]!.GetValue<string>(), rated["gossiped"]!.GetValue<int>()));
        Assert.True((await CallAsync("reputation.get", ("peerId", Stranger)))["reputation"]!.GetValue<double>() > 0.5);
    }

    private async Task AssertOnlyPayerCanUseReceiptAsync(byte[] envelope, string requestId)
    {
        // The payee knows the request ID, but the receipt belongs to the payer.
        var refusal = await Assert.ThrowsAsync<CommandException>(() =>
            _payee.CallAsync("reputation.rate", new JsonObject { ["requestId"] = requestId, ["value"] = 1 })
        );
        Assert.Equal(ErrorCodes.InvalidParams, refusal.Code);

        // A rating that a third party signs with an intercepted receipt is also rejected.
        var receipt = Rating.Parser.ParseFrom(SignedEnvelope.Open(envelope, Network.Time.GetUtcNow(), out _)!.Payload.Span).Receipt;
        var forged = Ratings.Seal(
            GoldenKeys.CreateIdentity(7),
            Ratings.ReadReceipt(receipt.Memory, out _)!,
            1,
            new HybridTime((ulong)Network.Time.GetUtcNow().ToUnixTimeMilliseconds(), 0)
        );
        refusal = await Assert.ThrowsAsync<CommandException>(() =>
            _payer.CallAsync(
                "gossip.publish",
                new JsonObject { ["topic"] = Topics.ReputationFor(_payee.Id), ["data"] = Convert.ToBase64String(forged.Bytes.Span) }
            )
        );
        Assert.Equal(ErrorCodes.BadEnvelope, refusal.Code);
    }

    private async Task AssertRefusedAsync(string by, string target, string expectedText)
    {
        var refusal = await Assert.ThrowsAsync<CommandException>(() => RateAsync(by, target, 1));
        Assert.Equal(ErrorCodes.InvalidParams, refusal.Code);
        Assert.Contains(expectedText, refusal.Message, StringComparison.Ordinal);
    }

    private static string Cid(string peerId) => "b" + Base32.Rfc4648.Encode([1, 0x72, .. PeerId.Parse(peerId).Bytes.Span]).ToLowerInvariant();

    private Task<JsonNode> RateAsync(string by, string target, double value) => CallAsync("reputation.rate", (by, target), ("value", value));

    private async Task<JsonNode> CallAsync(string method, params (string Name, JsonNode Value)[] parameters) =>
        (await _payer.CallAsync(method, new JsonObject(parameters.Select(p => KeyValuePair.Create(p.Name, (JsonNode?)p.Value)))))!;
}
