using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Micropayments;
using static Hyperspace.Tests.Interop.Payments.BatchShop;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests x402 <c>batch-settlement</c> over HTTP against the unmodified client, server and facilitator, and against misbehaving clients.</summary>
[Nightly]
public sealed class BatchSalesTests(BatchShop shop, PayClients clients) : IClassFixture<BatchShop>, IClassFixture<PayClients>
{
    private const ulong Deposit = 100_000;
    private const string Mismatch = "cumulative_amount_mismatch";

    [ThoroughFact]
    [Partner("x402 batch-settlement client")]
    public async Task Unmodified_client_deposits_pays_recovers_and_is_refunded_exactly()
    {
        var buyer = await shop.CreateBuyerAsync("lifecycle");
        var paidOut = await shop.Chain.TokensOfAsync(Payout);
        object call = new { call = """{"query":"lighthouse"}""" },
            fail = new { call = """{"query":"fail"}""" },
            refund = new { refund = new { } };
        object[] steps =
        [
            fail,
            .. Enumerable.Repeat(call, 11),
            fail,
            new { forget = true },
            call,
            new { refund = new { amount = "30000" } },
            call,
            refund,
            call,
            refund,
        ];
        var results = await clients.RunAsync(
            "batch-client.mjs",
            new
            {
                url = shop.Url,
                rpc = shop.Chain.AnvilUrl,
                privateKey = buyer.PrivateKey,
                steps,
            }
        );

        // Each line has the status, the payloads sent, the amount transferred on chain and the channel's total.
        Assert.Equal(
            [
                "502 deposit 100000 0",
                .. Enumerable.Range(1, 10).Select(n => $"200 voucher  {n}0000"),
                "200 deposit 100000 110000",
                "502 voucher  ",
                "200 voucher+voucher  120000",
                "200 refund 30000 120000",
                "200 voucher  130000",
                "200 refund 40000 130000",
                "200 deposit 100000 140000",
                "200 refund 90000 140000",
            ],
            results
                .Deserialize<JsonArray>()!
                .Select(r => $"{r!["status"]} {string.Join('+', r["payloads"]!.AsArray())} {r["receipt"]!["amount"]} {Total(r["receipt"]!)}")
        );
        Assert.Matches("^0x[0-9a-f]{64}$", results[0].GetProperty("receipt").GetProperty("transaction").GetString());
        Assert.Matches("^0x[0-9a-f]{64}$", results[18].GetProperty("receipt").GetProperty("transaction").GetString());
        Assert.Equal(Funds - (14 * Price), await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
        Assert.Equal(paidOut + (14 * Price), await shop.Chain.TokensOfAsync(Payout));
        var audit = await shop.Registry.Get<ActorKeys.Ledger>().Ask<LedgerAudit>(new LedgerCommands.Audit(null), HangGuard.Timeout);
        Assert.Empty(audit.Differences);

        static string? Total(JsonNode receipt) => (string?)receipt["extra"]?["channelState"]?["chargedCumulativeAmount"];
    }

    [ThoroughFact]
    public async Task Documented_client_code_pays_for_one_call_and_gets_the_rest_back()
    {
        var buyer = await shop.CreateBuyerAsync("documented");
        var output = await clients.RunCodeAsync(
            PaymentsPage.ClientCode().Single(sample => sample.Client.EndsWith("batch-settlement", StringComparison.Ordinal)).Code,
            new Dictionary<string, string>
            {
                ["PRIVATE_KEY"] = buyer.PrivateKey,
                ["TOOL_URL"] = shop.Url.ToString(),
                ["RPC_URL"] = shop.Chain.AnvilUrl.ToString(),
            }
        );
        Assert.Contains("lighthouse", output, StringComparison.Ordinal);
        Assert.Equal(Funds - Price, await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    [ThoroughFact]
    public async Task Exact_remains_the_first_option_and_the_only_one_for_version_1()
    {
        await shop.CreateBuyerAsync("offers");
        var unpaid = await shop.SendAsync(null);
        Assert.Equal("exact", (string?)unpaid.Required!["accepts"]![0]!["scheme"]);
        Assert.Equal("exact", (string?)Assert.Single(JsonNode.Parse(unpaid.Body)!["accepts"]!.AsArray())!["scheme"]);

        using var invalid = await shop.Http.GetAsync(new Uri(shop.Url, "?other=1"));
        Assert.Equal(400, (int)invalid.StatusCode);
    }

    [ThoroughFact]
    public async Task One_voucher_in_concurrent_requests_runs_the_tool_once()
    {
        var (buyer, runs) = (await shop.CreateBuyerAsync("concurrent"), shop.Runs);
        var responses = await Task.WhenAll(Enumerable.Range(0, 8).Select(n => shop.SendAsync(buyer.Deposit(Deposit, Price, before: (ulong)n), $"query {n}")));
        Assert.Equal(["10000", .. Enumerable.Repeat(Mismatch, 7)], responses.Select(r => r.Summary).Order(StringComparer.Ordinal));
        Assert.Equal(runs + 1, shop.Runs);
        Assert.Equal(Funds - Deposit, await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    [ThoroughFact]
    public async Task Published_voucher_buys_no_call_and_no_stored_response()
    {
        var buyer = await shop.CreateBuyerAsync("published");
        Assert.Equal("10000", (await shop.SendAsync(buyer.Deposit(Deposit, Price), key: "secret")).Summary);
        var runs = shop.Runs;
        Assert.Equal(Mismatch, (await shop.SendAsync(buyer.Voucher(Price))).Summary);
        Assert.Equal(Mismatch, (await shop.SendAsync(buyer.Voucher(Price), key: "guess")).Summary);
        Assert.Equal(Mismatch, (await shop.SendAsync(buyer.Voucher(3 * Price))).Summary);
        Assert.Equal(runs, shop.Runs);
    }

    [ThoroughFact]
    public async Task Voucher_of_a_failed_call_is_never_published()
    {
        var buyer = await shop.CreateBuyerAsync("failing");
        await shop.SendAsync(buyer.Deposit(Deposit, Price));
        var failed = await shop.SendAsync(buyer.Voucher(2 * Price), "fail", key: "retried");
        Assert.Equal((502, false), (failed.Status, (bool)JsonNode.Parse(failed.Body)!["charged"]!));

        var proof = (await shop.SendAsync(buyer.Voucher(Price))).Required!["accepts"]![0]!["extra"]!["voucherState"]!;
        Assert.Equal("10000", (string?)proof["signedMaxClaimable"]);
        Assert.Equal(failed.Body, (await shop.SendAsync(buyer.Voucher(2 * Price), "fail", key: "retried")).Body);
        Assert.Equal("20000", (await shop.SendAsync(buyer.Voucher(2 * Price), key: "new")).Summary);
    }

    [ThoroughFact]
    public async Task Batch_calls_that_keep_failing_are_all_refunded()
    {
        var buyer = await shop.CreateBuyerAsync("provoking");
        await shop.SendAsync(buyer.Deposit(Deposit, Price));
        for (var n = 0; n <= QueueLimits.RefundsBeforePause; n++)
        {
            Assert.Equal(502, (await shop.SendAsync(buyer.Voucher(2 * Price), "fail")).Status);
        }

        Assert.Equal("20000", (await shop.SendAsync(buyer.Voucher(2 * Price))).Summary);
    }

    [ThoroughFact]
    public async Task Lost_response_is_repeated_after_a_restart_without_a_second_charge_or_deposit()
    {
        var buyer = await shop.CreateBuyerAsync("retrying");
        Assert.Equal("0", (await shop.SendAsync(buyer.Deposit(Deposit, Price), "fail")).Summary);
        var (first, runs) = (await shop.SendAsync(buyer.Deposit(Deposit, Price, before: 1), key: "once"), shop.Runs);
        await shop.RestartAsync();

        var repeated = await shop.SendAsync(buyer.Deposit(Deposit, Price, before: 2), key: "once");
        Assert.Equal((first.Body, "10000"), (repeated.Body, repeated.Summary));
        Assert.Equal(first.Body, (await shop.SendAsync(buyer.Voucher(2 * Price), key: "once")).Body);
        Assert.Equal(409, (await shop.SendAsync(buyer.Voucher(2 * Price), "another query", key: "once")).Status);
        Assert.Equal(runs, shop.Runs);
        Assert.Equal("20000", (await shop.SendAsync(buyer.Voucher(2 * Price))).Summary);
        Assert.Equal(Funds - Deposit, await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    [ThoroughFact]
    public async Task Invalid_deposit_is_rejected_without_a_transaction()
    {
        var (buyer, runs) = (await shop.CreateBuyerAsync("invalid"), shop.Runs);
        var (raised, unsigned) = (buyer.Deposit(Deposit, Price), buyer.Deposit(Deposit, 1));
        raised["deposit"]!["amount"] = "200000";
        unsigned["voucher"]!["maxClaimableAmount"] = "10000";
        var otherSalt = buyer.Deposit(Deposit, Price);
        otherSalt["channelConfig"]!["salt"] = Hex.Encode(Keccak256.Hash("salt"u8));
        var other = ByteString.CopyFrom([.. Enumerable.Repeat((byte)0x11, 20)]);
        (string Reason, JsonObject Payload)[] cases =
        [
            ("deposit_below_min_deposit", buyer.Deposit(Deposit - 1, Price)),
            ("insufficient_balance", buyer.Deposit(Funds + 1, Price)),
            ("payload_authorization_valid_before", buyer.Deposit(Deposit, Price, validSeconds: 60)),
            ("receive_authorization_signature", raised),
            ("voucher_signature", unsigned),
            ("channel_id_mismatch", otherSalt),
            (Mismatch, buyer.Deposit(Deposit, Price - 1)),
            (Mismatch, buyer.Voucher(Price)),
            ("receiver_mismatch", WithTerms(terms => terms.Receiver = other)),
            ("receiver_authorizer_mismatch", WithTerms(terms => terms.Payee = other)),
            ("token_mismatch", WithTerms(terms => terms.Token = other)),
            ("withdraw_delay_mismatch", WithTerms(terms => terms.WithdrawDelaySeconds = 900)),
            ("voucher_signature", WithTerms(terms => terms.AuthorizedSigner = ByteString.CopyFrom(new byte[20]))),
        ];
        foreach (var (reason, payload) in cases)
        {
            Assert.Equal(reason, (await shop.SendAsync(payload)).Summary);
        }

        Assert.Equal(runs, shop.Runs);
        Assert.Equal(Funds, await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));

        JsonObject WithTerms(Action<Hyperspace.Contracts.Wire.ChannelTerms> change)
        {
            var changed = new BatchBuyer("invalid", shop.Chain.Options, shop.Wallet, Payout);
            change(changed.Terms);
            return changed.Deposit(Deposit, Price);
        }
    }

    [ThoroughFact]
    public async Task Nothing_is_served_until_the_seller_has_gas_for_the_deposit()
    {
        var (buyer, runs) = (await shop.CreateBuyerAsync("own gas", useFacilitator: false), shop.Runs);
        var deposit = buyer.Deposit(Deposit, Price);
        Assert.Equal(("HTTP 503", runs), ((await shop.SendAsync(deposit)).Summary, shop.Runs));

        await shop.Chain.FundAsync(shop.Wallet, 0);
        Assert.Equal("10000", (await Eventually.PollAsync(() => shop.SendAsync(deposit), response => response.Status != 503)).Summary);
        Assert.Equal(Funds - Deposit, await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    [ThoroughFact]
    public async Task Refund_needs_the_payers_voucher_for_the_amount_charged()
    {
        var buyer = await shop.CreateBuyerAsync("refunded");
        Assert.Equal("refund_no_balance", (await shop.SendAsync(buyer.Refund(0))).Summary);
        await shop.SendAsync(buyer.Deposit(Deposit, Price));
        await shop.SendAsync(buyer.Voucher(2 * Price));
        var forged = buyer.Refund(Price);
        forged["voucher"]!["maxClaimableAmount"] = "20000";
        Assert.Equal("voucher_signature", (await shop.SendAsync(forged)).Summary);
        Assert.Equal(Mismatch, (await shop.SendAsync(buyer.Refund(Price))).Summary);

        Assert.Equal("80000", (string?)(await shop.SendAsync(buyer.Refund(2 * Price, amount: Funds))).Receipt!["amount"]);
        Assert.Equal("refund_no_balance", (await shop.SendAsync(buyer.Refund(2 * Price))).Summary);
        Assert.Equal(Mismatch, (await shop.SendAsync(buyer.Voucher(3 * Price))).Summary);
        Assert.Equal(Funds - (2 * Price), await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    [ThoroughFact]
    public async Task Deposits_that_bypass_the_seller_buy_only_a_limited_number_of_refunds()
    {
        var (buyer, runs) = (await shop.CreateBuyerAsync("bypassing"), shop.Runs);
        var relayer = await shop.Chain.WalletAsync("relayer");
        await DepositAsync(Price, 0);
        Assert.Equal("channel_not_found", (await shop.SendAsync(buyer.Refund(0))).Summary);
        Assert.Equal(("channel_not_found", runs), ((await shop.SendAsync(buyer.Voucher(Price), "fail")).Summary, shop.Runs));

        await DepositAsync(Deposit, 0);
        for (var n = 0UL; n < BatchLimits.TransactionsPerPayerAndDay; n++)
        {
            Assert.Equal("0", (await shop.SendAsync(buyer.Refund(0))).Summary);
            await DepositAsync(1, n);
        }

        Assert.Equal("refund_amount_invalid", (await shop.SendAsync(buyer.Refund(0))).Summary);

        Task DepositAsync(ulong amount, ulong number) => shop.Chain.SendAsync(relayer, BatchContract.Address, buyer.EncodeDeposit(amount, number));
    }

    [ThoroughFact]
    public async Task Our_channel_ids_vouchers_and_payloads_agree_with_the_unmodified_server_and_facilitator()
    {
        await shop.CreateBuyerAsync("outbound");
        var (authorizer, receiver) = (new BatchBuyer("authorizer", shop.Chain.Options, Payout, Payout), Keccak256.Hash("receiver"u8)[..20]);
        var buyer = new BatchBuyer("outbound", shop.Chain.Options, authorizer.Terms.Payer.Memory, receiver);
        var seed = Random.Shared.Next();
        var vectors = Enumerable.Range(0, 50).Select(n => CreateVector(new Random(seed ^ n))).ToList();
        var result = await clients.RunAsync(
            "batch-server.mjs",
            new
            {
                vectors = vectors.Select(vector => vector.Input),
                facilitator = await shop.GetFacilitatorUrlAsync(),
                receiver = Hex.Checksummed(receiver),
                authorizerKey = authorizer.PrivateKey,
                withdrawDelay = buyer.Terms.WithdrawDelaySeconds,
                price = "$0.01",
                payloads = (JsonObject[])
                    [buyer.Deposit(Deposit, Price), buyer.Voucher(2 * Price), buyer.Voucher(2 * Price), buyer.Deposit(Deposit, 3 * Price, Deposit)],
            }
        );

        var vouchers = result.GetProperty("vouchers").Deserialize<JsonArray>()!;
        Assert.Equal(vectors.Select(vector => $"seed {seed}: {vector.Voucher.ToJsonString()}"), vouchers.Select(v => $"seed {seed}: {v!.ToJsonString()}"));
        Assert.Equal(["10000", "20000", "invalid_batch_settlement_evm_" + Mismatch, "30000"], result.GetProperty("results").Deserialize<string[]>()!);
        Assert.Equal(3 * Price, await shop.Chain.TokensOfAsync(receiver));
        Assert.Equal(Funds - (3 * Price), await shop.Chain.TokensOfAsync(buyer.Terms.Payer.Memory));
    }

    private (object Input, JsonNode Voucher) CreateVector(Random random)
    {
        var chain = shop.Chain.Options with
        {
            ChainId = (ulong)random.NextInt64(1, 1L << random.Next(1, 53)),
            Token = new ChainToken(Bytes(20), "Token", "1", "USDC"),
            WithdrawDelay = TimeSpan.FromSeconds(random.Next(900, 2_592_001)),
        };
        var buyer = new BatchBuyer(Hex.Encode(Bytes(8)), chain, Bytes(20), Bytes(20));
        (buyer.Terms.Payer, buyer.Terms.Salt) = (ByteString.CopyFrom(Bytes(20)), ByteString.CopyFrom(Bytes(32)));
        var amount = (ulong)random.NextInt64(1L << random.Next(54));
        var payload = buyer.Voucher(amount);
        var input = new
        {
            privateKey = buyer.PrivateKey,
            network = $"eip155:{chain.ChainId}",
            config = payload["channelConfig"],
            amount = amount.ToString(CultureInfo.InvariantCulture),
        };
        return (input, payload["voucher"]!);

        byte[] Bytes(int count) => [.. Enumerable.Range(0, count).Select(_ => (byte)random.Next(256))];
    }
}
