using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.Fuzz;

/// <summary>Fuzzes the <c>batch-settlement</c> decoder. The fuzz command cannot run this target, because it references only libp2p.</summary>
public class BatchPaymentFuzzTests
{
    private const ulong Price = 1000;
    private static readonly byte[] Seller = [.. Enumerable.Repeat((byte)0xbb, 20)];
    private static readonly ChainOptions Chain = Micropayments.Charge.Payer.Chain with { ChainId = 8453 };
    private static readonly BatchBuyer Buyer = new("fuzz", Chain, Seller, Seller);
    private static readonly JsonObject[] Valid = [Buyer.Deposit(100_000, Price), Buyer.Voucher(Price), Buyer.Refund(Price), Buyer.Refund(Price, 5)];
    private static readonly BatchOffer Offer = new(
        Chain,
        new PaymentTerms
        {
            Payee = Buyer.Terms.Payee,
            Receiver = Buyer.Terms.Receiver,
            Token = Buyer.Terms.Token,
            WithdrawDelaySeconds = Buyer.Terms.WithdrawDelaySeconds,
        },
        Amount.MicroUsdc(Price),
        new PayOptions { Listen = new(IPAddress.Loopback, 0) }
    );

    [Fact]
    public void Mutated_payment_is_rejected_or_has_the_signed_values()
    {
        Assert.All(Seeds(), seed => Assert.True(IsAccepted(seed)));
        var target = new FuzzTarget("batch-payment", input => IsAccepted(input), Seeds)
        {
            IsExpectedException = _ => false,
            AllocationConstant = 1024 * 1024,
            Dictionary =
            [
                .. ((string[])["null", "[]", "{}", "-1", "1e3", "\"\"", "\\ud800", "9007199254740993", "\"amount\":\"0\","]).Select(Encoding.ASCII.GetBytes),
            ],
        };
        var campaign = new Campaign(
            target,
            new CampaignOptions(HangGuard.Timeout, Random.Shared.Next()) { MaxExecutions = Thorough.Of(20_000, 3_000), MaxFindings = 1 }
        );
        campaign.Run();
        Assert.Empty(campaign.Findings.Select(f => $"seed {campaign.Options.Seed}, input {Convert.ToHexStringLower(f.Input)}\n{f.Finding}"));
    }

    private static IEnumerable<byte[]> Seeds() => Valid.Select(payload => Encoding.UTF8.GetBytes(BatchBuyer.ToPayment(payload, Price).ToJsonString()));

    private static bool IsAccepted(ReadOnlySpan<byte> input)
    {
        if (X402Headers.Read(Convert.ToBase64String(input)) is not { } json || BatchPayment.Read(json) is not { } payment)
        {
            return false;
        }

        Invariant.Assert(ChannelIds.AreWellFormed(payment.Terms) && payment.RefundMicro != 0, "A malformed channel or refund was decoded.");
        if (
            Offer.Validate(payment) is not null
            || (payment.Deposit is { } deposit && Offer.ValidateDeposit(payment.Terms, deposit, DateTimeOffset.UtcNow) is not null)
        )
        {
            return false;
        }

        Invariant.Assert(payment.Terms.Equals(Buyer.Terms) && payment.Voucher.CumulativeMicro == Price, "An altered voucher was accepted.");
        Invariant.Assert(payment.Deposit is null or { AmountMicro: 100_000 }, "An altered deposit was accepted.");
        return true;
    }
}
