using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Freezes the serialized format of the charge journal, because existing journals must always stay readable.</summary>
public class ChargeJournalTests
{
    private static readonly ChargeAuthorization Authorization = new(5, "0x01", "0x02", "0x03", Amount.MicroUsdc(1000), 6, 7, "0x04", "0x05");
    private static readonly ChargePayment Payment = new(Authorization, "f", "k", DateTimeOffset.UnixEpoch)
    {
        IsServed = true,
        Settlement = SettlementStatus.Failed,
        Attempt = 1,
    };

    private static readonly Dictionary<string, (object Record, string Hex)> Frozen = new()
    {
        ["charge-accepted:1"] = (
            new ChargeEvents.Accepted(Authorization, "f", "k", DateTimeOffset.UnixEpoch.AddMilliseconds(1)),
            "08051201011a010222010328e807320455534443380640074a01045201055a016662016b6801"
        ),
        ["charge-served:1"] = (new ChargeEvents.Served("p"), "0a0170"),
        ["charge-given-back:1"] = (new ChargeEvents.Refunded("p", "r", DateTimeOffset.UnixEpoch.AddMilliseconds(1)), "0a01701201721801"),
        ["charge-submitted:1"] = (new ChargeEvents.Submitted("p"), "0a0170"),
        ["charge-broadcast:1"] = (new ChargeEvents.Broadcast("p", "0x1"), "0a01701203307831"),
        ["charge-settled:1"] = (new ChargeEvents.Settled("p", "0x1", "9"), "0a017012033078311a0139"),
        ["charge-failed:1"] = (new ChargeEvents.Failed("p", "r"), "0a0170120172"),
        ["charge-retried:1"] = (new ChargeEvents.Retried("p"), "0a0170"),
        ["charge-snapshot:1"] = (
            new ChargeSnapshot(
                new ChargeState(new PayerKey("0x02:USDC"))
                {
                    Payments = System.Collections.Immutable.ImmutableDictionary<string, ChargePayment>.Empty.Add(Authorization.PaymentId, Payment),
                    Keys = new RecentRequests<string>().With("k", "p"),
                    SettledMicro = 3,
                    OwedMicro = 1000,
                }
            ),
            "0a09307830323a55534443122c0a2408051201011a010222010328e807320455534443380640074a01045201055a016662016b" + "1001280230011a060a016b1201702003"
        ),
        ["charged-payers-snapshot:1"] = (new ChargedPayersState([new PayerKey("p")]), "0a0170"),
        ["charged-payer-listed:1"] = (new ChargedPayerEvents.Listed(new PayerKey("p")), "0a0170"),
        ["charged-payer-removed:1"] = (new ChargedPayerEvents.Removed(new PayerKey("p")), "0a0170"),
    };

    public static TheoryData<string> Manifests => [.. Frozen.Keys];

    [Theory]
    [MemberData(nameof(Manifests))]
    public void Record_round_trips_through_its_frozen_bytes(string manifest)
    {
        var (record, hex) = Frozen[manifest];
        Assert.Equal(manifest, ChargeJournal.Format.GetManifest(record));
        Assert.Equal(hex, Convert.ToHexStringLower(ChargeJournal.Format.ToBytes(record)));
        var back = ChargeJournal.Format.FromBytes(manifest, Convert.FromHexString(hex));
        Assert.Equal(record.GetType(), back.GetType());
        Assert.Equal(hex, Convert.ToHexStringLower(ChargeJournal.Format.ToBytes(back)));
    }

    [Fact]
    public void Served_event_with_the_reserved_fields_stays_readable() =>
        Assert.Equal(new ChargeEvents.Served("p"), ChargeJournal.Format.FromBytes("charge-served:1", Convert.FromHexString("0a017010c8011a0168")));

    [Fact]
    public void Snapshot_with_the_reserved_fields_stays_readable()
    {
        var hex = Frozen["charge-snapshot:1"].Item2;
        var snapshot = ChargeJournal.Format.FromBytes("charge-snapshot:1", Convert.FromHexString(hex + "280430053a0106"));
        Assert.Equal(hex, Convert.ToHexStringLower(ChargeJournal.Format.ToBytes(snapshot)));
    }

    [Fact]
    public void Every_manifest_has_frozen_bytes() =>
        Assert.Equal(ChargeJournal.Format.Manifests.Order(StringComparer.Ordinal), Frozen.Keys.Order(StringComparer.Ordinal));
}
