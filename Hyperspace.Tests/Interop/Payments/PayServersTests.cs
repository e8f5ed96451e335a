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

    [ThoroughFact]
    [Partner("x402 and mppx servers")]
    public async Task Retry_pays_nothing_more_while_the_chain_confirms_late()
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("x402-server.mjs", chain, "impatient");
        var payer = ChannelPair.Identity(0x60);
        await chain.FundAsync(payer.Wallet.Address, Funds);
        await using var engine = await StartBuyerAsync(payer, chain);

        await chain.CallRpcAsync("evm_setAutomine", false);
        try
        {
            var pending = Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "late"));
            Assert.Equal(ErrorCodes.PaymentPending, pending.Code);
            Assert.Contains("reason settlement_pending, transaction 0x", pending.Message, StringComparison.Ordinal);
            Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "late")).Code);
        }
        finally
        {
            await chain.CallRpcAsync("evm_setAutomine", true);
        }

        await chain.MineAsync();
        Assert.Equal(ErrorCodes.AlreadyServed, Assert.IsType<Refusal>(await FetchFromAsync(engine, server, "late")).Code);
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

    private static Task<object> FetchFromAsync(EngineFixture engine, PayServerPartner server, string key)
    {
        var headers = new Dictionary<string, string>();
        var fetch = new FetchCommands.Fetch(
            new SessionId("ses"),
            server.Url.ToString(),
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
