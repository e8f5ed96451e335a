using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools.Invocation;

public class StreamReceiptsTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Payer = GoldenKeys.CreateIdentity(1);
    private static readonly PeerIdentity Payee = GoldenKeys.CreateIdentity(2);

    [Fact]
    public void Receipt_with_the_highest_amount_is_retained_in_any_order()
    {
        var receipts = Receipts();
        Assert.Null(receipts.Highest);
        receipts.Add(ByteString.Empty);
        Assert.Null(receipts.Highest);
        receipts.Add(Sealed(Payee, Payer, "req", 20));
        receipts.Add(Sealed(Payee, Payer, "req", 50));
        receipts.Add(Sealed(Payee, Payer, "req", 30));
        Assert.Equal(50UL, BestAmount(receipts));
    }

    [Fact]
    public void Invalid_receipt_or_receipt_for_another_stream_is_ignored()
    {
        var receipts = Receipts();
        receipts.Add(Sealed(Payee, Payer, "req", 10));
        receipts.Add(Sealed(GoldenKeys.CreateIdentity(3), Payer, "req", 20));
        receipts.Add(Sealed(Payee, GoldenKeys.CreateIdentity(3), "req", 20));
        receipts.Add(Sealed(Payee, Payer, "another", 20));
        receipts.Add(Sealed(Payee, Payer, "req", 101));
        receipts.Add(Sealed(Payee, Payer, "req", 20, "EUR"));
        receipts.Add(Sealed(Payee, Payer, "req", 20, at: Now.AddDays(-89)));
        receipts.Add(Sealed(Payee, Payer, "req", 20, at: Now.AddSeconds(299)));
        receipts.Add(ByteString.CopyFromUtf8("no receipt"));
        Assert.Equal(10UL, BestAmount(receipts));
    }

    private static StreamReceipts Receipts() => new(Payee.PeerId, new(Payer.PeerId.ToString()), "req", Amount.MicroUsdc(100), new FakeTimeProvider(Now));

    private static ulong BestAmount(StreamReceipts receipts) => Ratings.ReadReceipt(receipts.Highest, out _)!.Content.AmountMicro;

    private static ByteString Sealed(
        PeerIdentity payee,
        PeerIdentity payer,
        string requestId,
        ulong micros,
        string currency = "USDC",
        DateTimeOffset? at = null
    ) =>
        ByteString.CopyFrom(
            Ratings
                .SealReceipt(
                    payee,
                    payer.PeerId,
                    requestId,
                    "tell",
                    new Amount(micros, Currency.Parse(currency)),
                    new HybridTime((ulong)(at ?? Now).ToUnixTimeMilliseconds(), 0)
                )
                .Bytes.Span
        );
}
