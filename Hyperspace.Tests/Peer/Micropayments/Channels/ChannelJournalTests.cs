using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Freezes the serialized format of the payments journal, because existing journals must always stay readable.</summary>
public class ChannelJournalTests
{
    private static readonly ChannelTerms Terms = new() { ChainId = 5 };

    private static readonly Dictionary<string, (object Record, string Hex)> Frozen = new()
    {
        ["channel-proposed:1"] = (new PayerChannelEvents.Proposed("p", Terms), "0a017012023805"),
        ["channel-confirmed:1"] = (new PayerChannelEvents.Confirmed(), ""),
        ["channel-withdrawn:1"] = (new PayerChannelEvents.Withdrawn(), ""),
        ["voucher-issued:1"] = (new PayerChannelEvents.VoucherIssued("r", 3, 300), "0a0172100318ac02"),
        ["payment-resolved:1"] = (new PayerChannelEvents.Resolved("r", true), "0a01721001"),
        ["payment-refunded:1"] = (
            new PayerChannelEvents.Refunded("r", 3, ByteString.CopyFrom(1, 2), new SessionId("s"), new("0x01")),
            "0a017210031a0201022201732a0430783031"
        ),
        ["refund-awaited:1"] = (new PayerChannelEvents.RefundAwaited("r", new SessionId("s")), "0a0172120173"),
        ["refund-denied:1"] = (new PayerChannelEvents.RefundDenied("r"), "0a0172"),
        ["call-abandoned:1"] = (new PayerChannelEvents.Abandoned("r"), "0a0172"),
        ["top-up-begun:1"] = (new PayerChannelEvents.TopUpBegun(300), "08ac02"),
        ["top-up-ended:1"] = (new PayerChannelEvents.TopUpEnded(300), "08ac02"),
        ["payer-closing-begun:1"] = (new PayerChannelEvents.ClosingBegun(), ""),
        ["payer-closing-refused:1"] = (new PayerChannelEvents.ClosingRefused("r"), "0a0172"),
        ["payer-closed:1"] = (new PayerChannelEvents.Closed(200, 100), "08c8011064"),
        ["payer-snapshot:1"] = (
            new PayerChannelSnapshot(
                new PayerChannelState(ChannelKey.Parse("p:K"))
                {
                    Terms = Terms,
                    IsOpen = true,
                    SignedMicro = 300,
                    AcceptedMicro = 200,
                    Vouchers = 2,
                    InFlight = new Dictionary<string, PayerChannelEvents.VoucherIssued> { ["r"] = new("r", 3, 300) }.ToImmutableDictionary(
                        StringComparer.Ordinal
                    ),
                    InFlightMicro = 3,
                    Requests = new RecentRequests<PayerRequest>().With("q", new PayerRequest(2, 200, true)),
                }
            ),
            "0a017012023805180120ac0228c8013002420a0a0171100218c80120015203703a4b6a080a0172100318ac02"
        ),
        ["channel-batch:1"] = (
            new ChannelBatch([new PayeeChannelEvents.Delivered("r"), new PayeeChannelEvents.Voided("q")]),
            "0a1a0a13726571756573742d64656c6976657265643a3112030a01720a170a10726571756573742d766f696465643a3112030a0171"
        ),
        ["payments-recovered:1"] = (new PayeeChannelEvents.Recovered(3, 1, 4, ChannelPair.Bytes(7, 1)), "080310011804220107"),
        ["balance-spent:1"] = (new PayeeChannelEvents.Spent("r", 3, "m"), "0a017210031a016d"),
        ["voucher-raised:1"] = (new PayerChannelEvents.VoucherRaised("r", 3, 300), "0a0172100318ac02"),
        ["stream-metered:1"] = (new PayeeChannelEvents.Metered("s", 3, 300), "0a0173100318ac02"),
        ["metering-ended:1"] = (new PayeeChannelEvents.MeteringEnded("s"), "0a0173"),
        ["deposit-raised:1"] = (new PayeeChannelEvents.ToppedUp(300), "08ac02"),
        ["seen-on-chain:1"] = (new PayeeChannelEvents.EscrowObserved(300, 200, 5), "08ac0210c8011805"),
        ["closing-begun:1"] = (new PayeeChannelEvents.ClosingBegun(300, ByteString.CopyFrom(1, 2)), "08ac0212020102"),
        ["closing-failed:1"] = (new PayeeChannelEvents.ClosingFailed("r"), "0a0172"),
        ["channel-closed:1"] = (new PayeeChannelEvents.Closed(200, 100), "08c8011064"),
        ["payee-released:1"] = (new ChannelListEvents.PayeeReleased(new("c"), 7), "0a01631007"),
        ["channel-opened:1"] = (new PayeeChannelEvents.Opened(new("p"), Terms), "0a017012023805"),
        ["voucher-taken:1"] = (new PayeeChannelEvents.VoucherTaken("r", 3, 300, ByteString.CopyFrom(1, 2)), "0a0172100318ac0222020102"),
        ["claim-begun:1"] = (new PayeeChannelEvents.ClaimBegun(200, 300, ByteString.CopyFrom(1, 2)), "08c80110ac021a020102"),
        ["claim-ended:1"] = (new PayeeChannelEvents.ClaimEnded("e"), "0a0165"),
        ["channel-reopened:1"] = (new PayeeChannelEvents.Reopened(), ""),
        ["payout-begun:1"] = (new PayeeChannelEvents.PayoutBegun(200, "a"), "08c801120161"),
        ["payout-ended:1"] = (new PayeeChannelEvents.PayoutEnded(200), "08c801"),
        ["request-delivered:1"] = (new PayeeChannelEvents.Delivered("r"), "0a0172"),
        ["request-refunded:1"] = (new PayeeChannelEvents.Refunded("r", 3, ByteString.CopyFrom(1, 2)), "0a017210031a020102"),
        ["unpaid-started:1"] = (new PayeeChannelEvents.UnpaidStarted("r"), "0a0172"),
        ["request-voided:1"] = (new PayeeChannelEvents.Voided("r"), "0a0172"),
        ["payee-snapshot:1"] = (
            new PayeeChannelSnapshot(
                new PayeeChannelState(new("c"))
                {
                    PayerPeerId = new("p"),
                    Terms = Terms,
                    AcceptedMicro = 300,
                    SpentMicro = 200,
                    Vouchers = 2,
                    HighestSignature = ByteString.CopyFrom(1, 2),
                    VoidedSinceVoucher = 1,
                    Requests = new RecentRequests<PayeeRequest>().With("q", new PayeeRequest(2, 200, true)),
                }
            ),
            "0a01701202380518ac0220c8012802320201023a0a0a0171100218c801200140014a0163"
        ),
        ["credit-limited:1"] = (new ChannelListEvents.CreditLimitSet("p", Currency.Usdc, 0), "0a01701204555344431800"),
        ["money-moved:1"] = (new ChannelListEvents.ExternalPaymentRecorded("p", Amount.MicroUsdc(7), true, "r", "m"), "0a0170120455534443180720012a017232016d"),
        ["earlier-closed:1"] = (new PayerChannelEvents.EarlierClosed(new("c"), 200, 100), "0a016310c8011864"),
        ["payer-handle:1"] = (
            new ChannelHandle("h", new("c"), 7, true, "t")
            {
                SpentMicro = 3,
                Payments = 2,
                IsClosed = true,
            },
            "0a0168120163180720012a0174300338024001"
        ),
        ["idle-observed:1"] = (new PayerChannelEvents.IdleObserved(7), "0807"),
        ["withdrawal-matured:1"] = (new PayerChannelEvents.WithdrawalMatured(), ""),
        ["deposit-reserved:1"] = (new ChannelListEvents.DepositReserved(ChannelKey.Parse("k"), 7), "0a016b1007"),
        ["payer-listed:1"] = (new ChannelListEvents.PayerListed(ChannelKey.Parse("k")), "0a016b"),
        ["payee-admitted:1"] = (new ChannelListEvents.PayeeAdmitted(new("c"), "p", Amount.MicroUsdc(7)), "0a01631201701a04555344432007"),
    };

    public static TheoryData<string> Manifests => [.. Frozen.Keys];

    [Theory]
    [MemberData(nameof(Manifests))]
    public void Record_round_trips_through_its_frozen_bytes(string manifest)
    {
        var (record, hex) = Frozen[manifest];
        Assert.Equal(manifest, ChannelJournal.Format.GetManifest(record));
        Assert.Equal(hex, Convert.ToHexStringLower(ChannelJournal.Format.ToBytes(record)));
        var back = ChannelJournal.Format.FromBytes(manifest, Convert.FromHexString(hex));
        Assert.Equal(record.GetType(), back.GetType());
        Assert.Equal(hex, Convert.ToHexStringLower(ChannelJournal.Format.ToBytes(back)));
    }

    [Fact]
    public void Payment_in_flight_during_a_snapshot_is_charged_to_its_handle()
    {
        var handle = new ChannelHandle("h", new("c"), 7, HasDeposit: false, TokenId: null) { SpentMicro = 1 };
        var state = new PayerChannelState(ChannelKey.Parse("p")).Apply(handle).Apply(new PayerChannelEvents.VoucherIssued("r", 3, 4) { Handle = "h" });
        var restored = (PayerChannelSnapshot)
            ChannelJournal.Format.FromBytes("payer-snapshot:1", ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(state)));
        Assert.Equal(handle with { SpentMicro = 4, Payments = 1 }, restored.State.Apply(new PayerChannelEvents.Resolved("r", Accepted: true)).FindHandle("h"));
    }

    [Fact]
    public void Every_manifest_has_frozen_bytes() =>
        Assert.Equal(ChannelJournal.Format.Manifests.Order(StringComparer.Ordinal), Frozen.Keys.Order(StringComparer.Ordinal));
}
