using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Micropayments.Charge;
using static Hyperspace.Tests.Interop.Payments.BatchShop;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests x402 <c>upto</c>, and the settlement of charges to a payout address, against the unmodified clients and facilitator.</summary>
[Nightly]
public sealed class ChargeSalesTests(BatchShop shop, PayClients clients) : IClassFixture<BatchShop>, IClassFixture<PayClients>
{
    private static readonly byte[] Other = [.. Enumerable.Repeat((byte)0x11, 20)];

    // The payout address's balance before the test's sales, which can settle at any time.
    private System.Numerics.BigInteger _paidOut;

    private ReadOnlyMemory<byte> Token => shop.Chain.Options.Token.Address;

    [ThoroughFact]
    [Partner("x402 upto client")]
    public async Task Documented_upto_client_pays_a_seller_without_gas_only_for_the_tokens_used()
    {
        var payer = await CreatePayerAsync("documented");
        await using var provider = await TokenProvider.StartAsync(7);
        await RegisterStreamAsync("count", 100, provider.Url);
        Assert.Equal("409600", (string?)Assert.Single((await shop.PayAsync(null, tool: "count")).Required!["accepts"]!.AsArray())!["amount"]);
        var output = await clients.RunCodeAsync(
            PaymentsPage.ClientCode().Single(sample => sample.Client.EndsWith("upto", StringComparison.Ordinal)).Code,
            new Dictionary<string, string> { ["PRIVATE_KEY"] = GetKey("documented"), ["TOOL_URL"] = new Uri(shop.Url, "count").ToString() }
        );
        Assert.Contains("token 7", output, StringComparison.Ordinal);
        await AssertPaysOutAsync(payer, 700);

        var ledger = shop.Registry.Get<ActorKeys.Ledger>();
        Assert.Empty((await ledger.Ask<LedgerAudit>(new LedgerCommands.Audit(null), HangGuard.Timeout)).Differences);
    }

    [ThoroughFact]
    public async Task Permit_is_charged_once_across_replays_and_a_restart()
    {
        var payer = await CreatePayerAsync("replaying");
        await using var provider = await TokenProvider.StartAsync(3);
        await RegisterStreamAsync("three", 100, provider.Url);
        var payment = await SignUptoAsync(payer, "three");
        var responses = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => shop.PayAsync(payment, key: "once", tool: "three")));
        await Eventually.PollAsync(() => AskAsync(new ChargeCommands.Get(payer.Key)), view => (view.Unsettled + view.Settled).MicroUnits == 300);
        await shop.RestartAsync();

        Assert.Equal(402, (await shop.PayAsync(payment, "another query", tool: "three")).Status);
        await AssertPaysOutAsync(payer, 300);
        Assert.Equal(409, (await shop.PayAsync(payment, tool: "three")).Status);
        var repeated = await shop.PayAsync(payment, key: "once", tool: "three");
        Assert.All(responses.Append(repeated), response => Assert.Equal((repeated.Body, "300"), (response.Body, (string?)response.Receipt?["amount"])));
    }

    [ThoroughFact]
    public async Task Failed_upto_calls_are_free_and_a_long_stream_stops_at_the_maximum()
    {
        var payer = await CreatePayerAsync("limited");
        await using var provider = await TokenProvider.StartAsync(50);
        await using var empty = await TokenProvider.StartAsync(0);
        await RegisterStreamAsync("long", 400_000, provider.Url);
        await RegisterStreamAsync("empty", 100, empty.Url);
        Assert.Equal(502, (await shop.PayAsync(await SignUptoAsync(payer), "fail")).Status);
        Assert.Equal(502, (await shop.PayAsync(await SignUptoAsync(payer, "empty"), tool: "empty")).Status);

        var body = JsonNode.Parse((await shop.PayAsync(await SignUptoAsync(payer, "long"), tool: "long")).Body)!;
        Assert.Equal(("token 1token 2", true), ((string?)body["content"], (bool?)body["truncated"]));
        Assert.Equal((800_000UL, 0UL), await SettleAsync(payer));
        Assert.Equal(Funds - 800_000, await shop.Chain.TokensOfAsync(payer.Wallet.Address));
    }

    [ThoroughFact]
    public async Task Permit_that_cannot_be_settled_does_not_run_the_tool()
    {
        var (payer, runs) = (await CreatePayerAsync("invalid"), shop.Runs);
        var offer = (await GetUptoOfferAsync())!;
        await shop.Chain.SendAsync(payer.Wallet, Permit2Authorization.Permit2, Abi.EncodeCall("invalidateUnorderedNonces(uint256,uint256)", 0, 1));
        (string Reason, JsonObject Payment)[] cases =
        [
            ("recipient", payer.Upto(offer, p => p with { Transfer = p.Transfer with { To = shop.Wallet } })),
            ("price", payer.Upto(offer, p => p with { Transfer = p.Transfer with { Value = Price - 1 } })),
            ("remain valid", payer.Upto(offer, p => p with { Transfer = p.Transfer with { ValidBefore = 1 } })),
            ("new nonce", payer.Upto(offer, p => p with { Transfer = p.Transfer with { Nonce = new byte[32] } })),
            ("spender", payer.Upto(offer, p => p with { Spender = Other })),
            ("token must", payer.Upto(offer, p => p with { Token = Other })),
            ("facilitator", payer.Upto(offer, p => p with { Settler = Other })),
            ("signature", payer.Upto(offer, chainId: 1)),
            ("permit2_allowance_required", new Payer("unapproved").Upto(offer)),
        ];
        foreach (var (reason, payment) in cases)
        {
            Assert.Contains(reason, (await shop.PayAsync(X402Headers.Write(payment))).Summary, StringComparison.Ordinal);
        }

        // An allowance for one call buys one call, although the first one is not settled yet.
        await shop.Chain.SendAsync(payer.Wallet, Token, TokenCalls.Approve(Permit2Authorization.Permit2.Span, Price));
        Assert.Equal(200, (await shop.PayAsync(await SignUptoAsync(payer))).Status);
        Assert.Equal((412, runs + 1), ((await shop.PayAsync(await SignUptoAsync(payer))).Status, shop.Runs));
        await AssertPaysOutAsync(payer, Price);
    }

    [ThoroughFact]
    public async Task Upto_without_a_facilitator_needs_gas_and_the_contracts()
    {
        var payer = await CreatePayerAsync("own gas");
        Configure(facilitator: null);
        Assert.Null(await GetUptoOfferAsync());

        await shop.Chain.FundAsync(shop.Wallet, 0);
        var proxy = Hex.Encode(Permit2Authorization.UptoProxy.Span);
        var code = await shop.Chain.CallRpcAsync("eth_getCode", proxy, "latest");
        await shop.Chain.CallRpcAsync("anvil_setCode", proxy, "0x00");
        Configure(facilitator: null);
        var withoutProxy = await GetUptoOfferAsync();
        await shop.Chain.CallRpcAsync("anvil_setCode", proxy, code);
        Assert.Null(withoutProxy);

        Configure(facilitator: null);
        Assert.Equal(200, (await shop.PayAsync(await SignUptoAsync(payer))).Status);
        await AssertPaysOutAsync(payer, Price);
    }

    [ThoroughTheory]
    [InlineData("mppx")]
    [InlineData("x402")]
    public async Task Charge_reaches_the_payout_address_of_a_seller_without_gas(string wire)
    {
        var payer = await CreatePayerAsync(wire);
        var job = new
        {
            wire,
            url = shop.Url,
            body = """{"query":"lighthouse"}""",
            privateKey = GetKey(wire),
            chainId = 8453,
            token = Hex.Encode(Token.Span),
            name = "USD Coin",
            version = "2",
        };
        Assert.Equal(200, (await clients.RunAsync("pay.mjs", job)).GetProperty("status").GetInt32());
        await AssertPaysOutAsync(payer, Price);
    }

    [ThoroughFact]
    public async Task Wallet_settles_two_payers_with_the_same_nonce_when_the_facilitator_is_down()
    {
        Payer[] payers = [await CreatePayerAsync("first"), await CreatePayerAsync("second")];
        await shop.Chain.FundAsync(shop.Wallet, 0);
        Configure(new Uri("http://127.0.0.1:9"));
        foreach (var payer in payers)
        {
            await BuyExactAsync(payer);
            await AssertPaysOutAsync(payer, Price);
        }
    }

    /// <summary>The seller sees the same chain state when a facilitator fails after submitting, or when the seller crashes before the response.</summary>
    [ThoroughTheory]
    [InlineData(false, Price)]
    [InlineData(false, 1UL)]
    [InlineData(true, Price)]
    [InlineData(true, 1UL)]
    public async Task Used_nonce_counts_as_settled_only_if_it_transferred_the_charge(bool isUpto, ulong transferred)
    {
        var payer = await CreatePayerAsync($"used {isUpto} {transferred}");
        var facilitator = await shop.GetFacilitatorAsync();
        var rejecting = new { rejectedPayers = new[] { Hex.Encode(payer.Wallet.Address.Span) } };
        await facilitator.SetLimitsAsync(rejecting);
        if (isUpto)
        {
            var payment = payer.Upto((await GetUptoOfferAsync())!);
            Assert.Equal(200, (await shop.PayAsync(X402Headers.Write(payment))).Status);
            await Eventually.PollAsync(() => facilitator.SetLimitsAsync(rejecting), requests => requests.Contains("/settle"));
            await facilitator.SetLimitsAsync(new { });
            payment["accepted"]!["amount"] = $"{transferred}";
            Assert.Null(
                (
                    await new FacilitatorClient(shop.Settings.All[0], TimeProvider.System).SettleAsync(
                        payment["payload"]!.AsObject(),
                        payment["accepted"]!.AsObject(),
                        default
                    )
                ).Error
            );
        }
        else
        {
            var signed = payer.Sign(await BuyExactAsync(payer) with { Value = transferred }, shop.Chain.Options);
            await shop.Chain.SendAsync(payer.Wallet, Token, TokenCalls.TransferWithAuthorization(signed.Authorization, signed.Signature.Span));
        }

        // An unrelated transfer of the same amount proves nothing.
        await shop.Chain.SendAsync(payer.Wallet, Token, TokenCalls.Transfer(Payout, Price));
        Assert.Equal(transferred == Price ? (Price, 0UL) : (0UL, Price), await SettleAsync(payer));
    }

    [ThoroughTheory]
    [InlineData(TokenCalls.AuthorizedTransferSignature)]
    [InlineData(Permit2Calls.SettleSignature)]
    [InlineData(EscrowCalls.BatchDepositSignature)]
    public async Task Authorization_that_burns_gas_is_not_sent(string function)
    {
        // The code stores a word at a memory offset of 1 MiB, which costs about 2.2 million gas.
        await shop.CreateBuyerAsync("burning");
        await shop.Chain.CallRpcAsync("anvil_setCode", Hex.Encode(Other), "0x6000621000005200");
        await shop.Chain.FundAsync(shop.Wallet, 0);
        var (chain, selector) = (shop.Registry.Get<ActorKeys.Chain>(), Hex.Encode(Abi.GetSelector(function)));
        await chain.Ask<ChainIntentView>(new ChainCommands.Submit(selector, 8453, Hex.Encode(Other), selector), HangGuard.Timeout);
        var intent = await chain.Ask<ChainIntentView>(new ChainCommands.Await(selector, HangGuard.Timeout), HangGuard.Timeout);
        Assert.Equal(ChainIntentStatus.Rejected, intent.Status);
        Assert.Contains("maximum 1000000", intent.Error, StringComparison.Ordinal);
    }

    private static string GetKey(string label) => Hex.Encode(Keccak256.Hash(Encoding.UTF8.GetBytes(label)));

    /// <summary>Returns a payer that has approved Permit2. The seller has a facilitator and no gas.</summary>
    private async Task<Payer> CreatePayerAsync(string label)
    {
        await shop.CreateBuyerAsync(label);
        Configure(await shop.GetFacilitatorUrlAsync());
        await shop.Chain.SendAsync(await shop.Chain.WalletAsync(label), Token, TokenCalls.Approve(Permit2Authorization.Permit2.Span, ulong.MaxValue));
        await Eventually.TrueAsync(async () => await GetUptoOfferAsync() is not null);
        _paidOut = await shop.Chain.TokensOfAsync(Payout);
        return new Payer(label);
    }

    private void Configure(Uri? facilitator) =>
        Assert.Null(shop.Settings.Update([shop.Chain.Options with { FacilitatorUrl = facilitator, PayoutAddress = Payout }]));

    private async Task<JsonNode?> GetUptoOfferAsync(string tool = "docs") =>
        (await shop.PayAsync(null, tool: tool)).Required?["accepts"]!.AsArray().SingleOrDefault(offer => (string?)offer!["scheme"] == "upto");

    private async Task<string> SignUptoAsync(Payer payer, string tool = "docs")
    {
        JsonNode? offer = null;
        await Eventually.TrueAsync(async () => (offer = await GetUptoOfferAsync(tool)) is not null);
        return X402Headers.Write(payer.Upto(offer!));
    }

    private async Task<TransferAuthorization> BuyExactAsync(Payer payer)
    {
        var offer = X402Requirements.Read((await shop.PayAsync(null)).Required!["accepts"]![0]!.AsObject())!;
        var transfer = new TransferAuthorization(payer.Wallet.Address, offer.PayTo, Price, 0, uint.MaxValue, new byte[32]);
        Assert.Equal(200, (await shop.PayAsync(new X402Payment(null, offer, payer.Sign(transfer, shop.Chain.Options)).ToHeader())).Status);
        return transfer;
    }

    private async Task RegisterStreamAsync(string name, ulong perToken, Uri url) =>
        await shop
            .Registry.Get<ActorKeys.Tools>()
            .Ask<ToolRegistered>(
                new ToolCommands.Register(
                    new ToolDefinition(name, "Counts aloud", ["count"], """{"type":"object"}""", Amount.MicroUsdc(perToken), PerTokens: 1),
                    new ToolProvider("http", JsonSerializer.Serialize(new { url }))
                )
                {
                    Audience = new(Audience.Public),
                },
                HangGuard.Timeout
            );

    private async Task AssertPaysOutAsync(Payer payer, ulong micro)
    {
        _paidOut += micro;
        Assert.Equal((micro, 0UL), await SettleAsync(payer));
        Assert.Equal(_paidOut, await shop.Chain.TokensOfAsync(Payout));
        Assert.Equal(Funds - micro, await shop.Chain.TokensOfAsync(payer.Wallet.Address));
    }

    private async Task<(ulong Settled, ulong Owed)> SettleAsync(Payer payer)
    {
        ChargeView? view = null;
        await Eventually.TrueAsync(async () => (view = await AskAsync(new ChargeCommands.Settle(payer.Key))).Unsettled.IsZero);
        return (view!.Settled.MicroUnits, view.Owed.MicroUnits);
    }

    private Task<ChargeView> AskAsync(IChargeMessage message) => shop.Registry.Get<ActorKeys.Charges>().Ask<ChargeView>(message, HangGuard.Timeout);
}
