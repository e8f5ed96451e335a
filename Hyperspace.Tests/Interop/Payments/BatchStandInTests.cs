namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Checks the batch-settlement stand-ins with the unmodified x402 client, server and facilitator, and no peer.</summary>
[Nightly]
public class BatchStandInTests(BaseChainFixture fixture) : IClassFixture<BaseChainFixture>
{
    [ThoroughFact]
    public async Task X402_packages_deposit_claim_settle_and_refund_without_gas()
    {
        var (chain, facilitator) = (await fixture.ChainAsync(), await fixture.FacilitatorAsync());

        var result = await NpmFolder.RunScriptAsync("payments", "batch-round-trip.mjs", chain.AnvilUrl.ToString(), facilitator.Url.ToString());

        Assert.Equal(
            """{"deposited":{"payer":990000,"receiver":0,"escrow":10000},"settled":{"payer":990000,"receiver":3000,"escrow":7000},"refunded":"""
                + """{"payer":997000,"receiver":3000,"escrow":0}}""",
            result.ToJsonString()
        );
    }
}
