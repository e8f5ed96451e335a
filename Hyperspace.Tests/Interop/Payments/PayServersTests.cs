using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests that a peer pays unmodified third-party servers the exact amount on chain.</summary>
[Nightly]
public sealed class PayServersTests(AnvilFixture anvil) : IClassFixture<AnvilFixture>
{
    private const ulong Funds = 5_000;

    [ThoroughTheory]
    [InlineData("mppx-server.mjs", "mpp", "mppx")]
    [InlineData("mppx-server.mjs", "mpp", "mppx-0.11")]
    [InlineData("x402-server.mjs", "x402", "")]
    [Partner("x402 and mppx servers")]
    public async Task Peer_pays_an_unmodified_server_within_the_session_budget(string script, string wire, string package)
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync(script, chain, package);
        var payer = ChannelPair.Identity((byte)(0x40 + wire.Length + package.Length));
        await using var engine = await StartBuyerAsync(payer, chain);
        var before = (await chain.TokensOfAsync(payer.Wallet.Address), await chain.TokensOfAsync(server.Recipient));

        // The wallet has no tokens, so the payment is rejected and no funds move.
        var unfunded = await FetchAsync("poor");
        Assert.NotEqual(FetchPayment.Paid, (unfunded as FetchResponse)?.Payment);
        await chain.FundAsync(payer.Wallet.Address, Funds);

        // The first call is paid. The failed payment still reserves part of the budget, so the rest does not cover a second call.
        var paid = Assert.IsType<FetchResponse>(await FetchAsync("one"));
        Assert.Equal((200, "42", FetchPayment.Paid, wire), (paid.Status, paid.Body, paid.Payment, paid.Receipt!.Wire));
        var receipt = await chain.CallRpcAsync("eth_getTransactionReceipt", paid.Receipt.Reference!);
        Assert.Equal("0x1", receipt.GetProperty("status").GetString());

        Assert.Equal(before.Item1 + Funds - 1000, await chain.TokensOfAsync(payer.Wallet.Address));
        Assert.Equal(before.Item2 + 1000, await chain.TokensOfAsync(server.Recipient));
        var budget = (await engine.Get<ActorKeys.Sessions>().Ask<SessionView>(new SessionCommands.Get(new SessionId("ses")), EngineFixture.Timeout)).Budget;
        Assert.Equal((1000UL, 1000UL), (budget.Spent.MicroUnits, budget.Reserved.MicroUnits));
        Assert.IsType<Refusal>(await FetchAsync("two"));
        Assert.Equal(before.Item2 + 1000, await chain.TokensOfAsync(server.Recipient));

        Task<object> FetchAsync(string key) => FetchFromAsync(engine, server, key);
    }

    [ThoroughTheory]
    [InlineData("x402-server.mjs", "", 0x70, FetchPayment.Pending, 0)]
    [InlineData("x402-server.mjs", "upfront", 0x71, FetchPayment.Paid, 1000)]
    [InlineData("mppx-server.mjs", "mppx", 0x72, FetchPayment.Paid, 1000)]
    public async Task Buyer_reads_the_error_of_a_failed_handler_and_whether_it_paid(string script, string variant, byte seed, FetchPayment payment, ulong cost)
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync(script, chain, variant);
        var payer = ChannelPair.Identity(seed);
        await chain.FundAsync(payer.Wallet.Address, Funds);
        await using var engine = await StartBuyerAsync(payer, chain);

        var failed = Assert.IsType<FetchResponse>(await FetchFromAsync(engine, server, "failing", "?fail"));
        await FetchFromAsync(engine, server, "failing", "?fail");

        Assert.Equal((400, "No such report.", payment), (failed.Status, failed.Body, failed.Payment));
        Assert.Equal(Funds - cost, await chain.TokensOfAsync(payer.Wallet.Address));
    }

    [ThoroughTheory]
    [InlineData("x402-server.mjs", "", "invalid_exact_evm_transaction_simulation_failed")]
    [InlineData("mppx-server.mjs", "mppx facilitator", "verification-failed")]
    public async Task Buyer_without_funds_reads_the_reason_for_the_refusal(string script, string variant, string reason)
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync(script, chain, variant);
        await using var engine = await StartBuyerAsync(ChannelPair.Identity(0x7f), chain);

        var refused = Assert.IsType<FetchResponse>(await FetchFromAsync(engine, server, "poor"));

        Assert.Equal((402, FetchPayment.Refused, reason), (refused.Status, refused.Payment, refused.Reason));
    }

    [ThoroughFact]
    public async Task Route_that_wants_only_a_sign_in_gets_no_signature()
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("x402-server.mjs", chain, "");
        await using var engine = await StartBuyerAsync(ChannelPair.Identity(0x7f), chain);

        var refusal = Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "sign-in", "/members"));

        Assert.Matches("asks for a sign-in.*Nothing was signed", refusal.Message);
    }

    [ThoroughTheory]
    [InlineData("x402-server.mjs", "impatient", 0x60, "reason settlement_pending, transaction 0x")]
    [InlineData("x402-server.mjs", "upfront impatient", 0x61, "reason settlement_pending, transaction 0x")]
    [InlineData("mppx-server.mjs", "mppx impatient", 0x62, "HTTP 500, reason internal-payment-error")]
    [InlineData("mppx-server.mjs", "mppx facilitator impatient", 0x63, "HTTP 402, reason verification-failed")]
    public async Task Retry_pays_nothing_more_while_the_chain_confirms_late(string script, string variant, byte seed, string reason)
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync(script, chain, variant);
        var payer = ChannelPair.Identity(seed);
        await chain.FundAsync(payer.Wallet.Address, Funds);
        await using var engine = await StartBuyerAsync(payer, chain);

        await using (await chain.HoldTransactionsAsync())
        {
            var pending = Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "late"));
            Assert.Equal(ErrorCodes.PaymentPending, pending.Code);
            Assert.Contains(reason, pending.Message, StringComparison.Ordinal);
            Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "late")).Code);
        }

        await chain.MineAsync();
        var late = await FetchFromAsync(engine, server, "late");
        Assert.True(late is Refusal { Code: ErrorCodes.AlreadyServed } or FetchResponse { Payment: FetchPayment.Paid }, $"{late}");
        Assert.Equal(Funds - 1000, await chain.TokensOfAsync(payer.Wallet.Address));
    }

    [ThoroughFact]
    public async Task Fetch_command_pays_up_to_the_maximum_price_and_prints_the_receipt()
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("mppx-server.mjs", chain);
        var directory = Directory.CreateTempSubdirectory("hyperspace-fetch-");
        try
        {
            await using var peer = await PeerProcess.StartAsync(
                new PeerOptions { DataDirectory = directory.FullName, Chains = [chain.Options] },
                apiPort: 0,
                CancellationToken.None
            );
            await chain.FundAsync(IdentityStore.LoadOrCreate(directory.FullName, TimeProvider.System).Wallet.Address, Funds);
            var before = await chain.TokensOfAsync(server.Recipient);

            var tooExpensive = await Cli.RunAsync(null, "fetch", server.Url.ToString(), "--data", directory.FullName, "--max-price", "0.000999");
            Assert.Equal(1, tooExpensive.ExitCode);
            Assert.Contains("PAYMENT_REQUIRED", tooExpensive.Errors, StringComparison.Ordinal);
            Assert.Equal(before, await chain.TokensOfAsync(server.Recipient));

            var fetched = await Cli.RunAsync(null, "fetch", server.Url.ToString(), "--data", directory.FullName, "--max-price", "0.001", "--json");
            Assert.Equal((0, ""), (fetched.ExitCode, fetched.Errors));
            var result = JsonNode.Parse(fetched.Output)!;
            Assert.Equal(
                ("42", "paid", "mpp"),
                (result["body"]!.GetValue<string>(), result["payment"]!.GetValue<string>(), result["receipt"]!["wire"]!.GetValue<string>())
            );
            Assert.Equal(before + 1000, await chain.TokensOfAsync(server.Recipient));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async Task<EngineFixture> StartBuyerAsync(PeerIdentity payer, LocalChain chain)
    {
        var engine = await EngineFixture.StartAsync(
            builder => builder.WithSessions().WithDailyQuotas().WithFetch(),
            services => services.AddSingleton(payer).AddSingleton<IChains>(new OneChain(chain)),
            options => options with { Chains = [chain.Options] }
        );
        var begin = new SessionCommands.Begin(new SessionId("ses"), null, Amount.MicroUsdc(2_500), null);
        await engine.Get<ActorKeys.Sessions>().Ask<SessionView>(begin, EngineFixture.Timeout);
        return engine;
    }

    private static Task<object> FetchFromAsync(EngineFixture engine, PayServerPartner server, string key, string path = "")
    {
        var headers = new Dictionary<string, string>();
        var fetch = new FetchCommands.Fetch(
            new SessionId("ses"),
            new Uri(server.Url, path).ToString(),
            "GET",
            headers,
            null,
            Amount.MicroUsdc(1_000),
            key,
            TimeSpan.FromSeconds(30)
        );
        return engine.Get<ActorKeys.Fetches>().Ask<object>(fetch, TimeSpan.FromSeconds(60));
    }

    private sealed class OneChain(LocalChain chain) : IChains
    {
        public IReadOnlyList<ChainOptions> All => [chain.Options];

        public IChainReader? Find(ulong chainId) => chainId == chain.Options.ChainId ? chain.Reader : null;
    }
}
