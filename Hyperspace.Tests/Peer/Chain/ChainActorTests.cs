using Akka.Actor;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Interop;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Chain;

/// <summary>Tests the chain actor against anvil. Every transaction mints one token unit, so the balance shows how often transactions were executed.</summary>
[ThoroughClass]
[Nightly]
public sealed class ChainActorTests
{
    private static readonly byte[] Minted = Enumerable.Repeat((byte)0xaa, 20).ToArray();

    private static readonly ChainPollingOptions Quick = new()
    {
        PollInterval = TimeSpan.FromMilliseconds(20),
        ResendInterval = TimeSpan.FromMilliseconds(100),
        FeeBumpDelay = TimeSpan.FromHours(1),
    };

    [SkippableFact]
    public async Task Intent_submitted_repeatedly_is_executed_once()
    {
        await using var on = await StartAsync(confirmations: 2);
        var first = await on.SubmitAsync("a");
        Assert.Equal(ChainIntentStatus.Pending, first.Status);
        await on.SubmitAsync("a");
        await on.MineUntilAsync("a");
        var view = await on.AwaitAsync("a");
        Assert.Equal(ChainIntentStatus.Confirmed, view.Status);
        Assert.True(view.BlockNumber > 0 && view.GasUsed > 21_000 && ulong.Parse(view.FeeWei!, System.Globalization.CultureInfo.InvariantCulture) > 0);
        Assert.Equal(1, await on.MintedAsync());
        await on.SubmitAsync("a");
        await on.Engine.RestartAsync();
        Assert.Equal(view, await on.SubmitAsync("a"));
        Assert.Equal(1, await on.MintedAsync());
        Assert.Equal(ErrorCodes.Conflict, (await on.AskAsync<Refusal>(on.Submit("a") with { Data = "0x" })).Code);
        Assert.Equal(ErrorCodes.NotFound, (await on.AskAsync<Refusal>(new ChainCommands.Get("b"))).Code);
    }

    [SkippableFact]
    public async Task Intent_that_would_revert_is_rejected_without_sending_a_transaction()
    {
        await using var on = await StartAsync(confirmations: 0);
        var call = new ChainCommands.Submit(
            "close-1",
            on.Chain.Options.ChainId,
            Hex.Encode(on.Chain.Options.Escrow!.Value.Span),
            Hex.Encode(EscrowCalls.Close(new byte[32], 1, new byte[65]))
        );
        await on.AskAsync<ChainIntentView>(call);
        var view = await on.AwaitAsync("close-1");
        Assert.Equal((ChainIntentStatus.Rejected, "ChannelNotFound", (string?)null), (view.Status, view.Error, view.TransactionHash));
        await on.SubmitAsync("a");
        Assert.Equal(ChainIntentStatus.Confirmed, (await on.AwaitAsync("a")).Status);
        Assert.Equal(1UL, await on.NonceAsync());
    }

    [SkippableFact]
    public async Task Same_transaction_is_rebroadcast_after_a_restart()
    {
        await using var on = await StartAsync(confirmations: 0);
        await on.Chain.HoldTransactionsAsync();
        await on.SubmitAsync("a");
        var hash = (
            await Eventually.PollAsync(() => on.AskAsync<ChainIntentView>(new ChainCommands.Get("a")), view => view.TransactionHash is not null)
        ).TransactionHash;
        await Eventually.TrueAsync(async () => await on.IsInMempoolAsync(hash!));
        await on.Engine.RestartAsync();
        await on.Chain.CallRpcAsync("anvil_dropTransaction", hash!);
        await Eventually.TrueAsync(async () => await on.IsInMempoolAsync(hash!));
        await on.Engine.RestartAsync();
        await on.Chain.MineAsync();
        var view = await on.AwaitAsync("a");
        Assert.Equal((ChainIntentStatus.Confirmed, hash), (view.Status, view.TransactionHash));
        Assert.Equal((1, 1UL), ((int)await on.MintedAsync(), await on.NonceAsync()));
    }

    [SkippableFact]
    public async Task Underpriced_transaction_is_replaced_with_the_same_nonce()
    {
        await using var on = await StartAsync(confirmations: 0, Quick with { FeeBumpDelay = TimeSpan.FromMilliseconds(100) });
        await on.Chain.HoldTransactionsAsync();
        await on.SubmitAsync("a");
        var hash = (
            await Eventually.PollAsync(() => on.AskAsync<ChainIntentView>(new ChainCommands.Get("a")), view => view.TransactionHash is not null)
        ).TransactionHash;
        await on.Chain.CallRpcAsync("anvil_setNextBlockBaseFeePerGas", "0x1a13b8600");
        var view = await on.MineUntilAsync("a");
        Assert.Equal(ChainIntentStatus.Confirmed, view.Status);
        Assert.NotEqual(hash, view.TransactionHash);
        Assert.Equal((1, 1UL), ((int)await on.MintedAsync(), await on.NonceAsync()));
    }

    [SkippableFact]
    public async Task Transaction_dropped_by_a_reorg_is_resent()
    {
        await using var on = await StartAsync(confirmations: 4);
        await on.Chain.Proxy.PauseBlocksAsync();
        await on.Chain.MineAsync(5);
        await on.SubmitAsync("a");
        await Eventually.TrueAsync(async () => await on.MintedAsync() == 1);
        await on.Chain.HoldTransactionsAsync();
        await on.Chain.CallRpcAsync("anvil_reorg", 2, Array.Empty<object>());
        var pending = await on.AskAsync<ChainIntentView>(new ChainCommands.Get("a"));
        Assert.Equal(ChainIntentStatus.Pending, pending.Status);
        await Eventually.TrueAsync(async () => await on.IsInMempoolAsync(pending.TransactionHash!));
        await on.MineUntilAsync("a");
        Assert.Equal(ChainIntentStatus.Confirmed, (await on.AwaitAsync("a")).Status);
        Assert.Equal((1, 1UL), ((int)await on.MintedAsync(), await on.NonceAsync()));
    }

    [SkippableFact]
    public async Task Each_intent_is_executed_once_when_the_node_loses_requests_and_responses()
    {
        await using var on = await StartAsync(confirmations: 1, Quick with { FeeBumpDelay = TimeSpan.FromMilliseconds(50) }, node => new LossyNode(node));
        var ids = Enumerable.Range(0, 12).Select(i => "mint-" + i).ToList();
        await Task.WhenAll(ids.Select(on.SubmitAsync));
        await on.MineUntilAsync(ids[5]);
        await on.Engine.RestartAsync();
        foreach (var id in ids)
        {
            await on.MineUntilAsync(id);
            Assert.Equal(ChainIntentStatus.Confirmed, (await on.AwaitAsync(id)).Status);
        }

        Assert.Equal((12, 12UL), ((int)await on.MintedAsync(), await on.NonceAsync()));
    }

    [Fact]
    public async Task Submit_without_a_configured_chain_returns_chain_not_configured()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithChains(), services => services.AddSingleton(Identity).AddChains());
        var refusal = await engine
            .Get<ActorKeys.Chain>()
            .Ask<Refusal>(new ChainCommands.Submit("a", 8453, "0x" + new string('1', 40), "0x"), EngineFixture.Timeout);
        Assert.Equal(ErrorCodes.ChainNotConfigured, refusal.Code);
        Assert.Empty(engine.Services.GetRequiredService<IChains>().All);
    }

    private static PeerIdentity Identity(IServiceProvider services) =>
        IdentityStore.LoadOrCreate(services.GetRequiredService<PeerOptions>().DataDirectory, services.GetRequiredService<TimeProvider>());

    private static async Task<RunningChain> StartAsync(int confirmations, ChainPollingOptions? times = null, Func<IEvmNode, IEvmNode>? wrap = null)
    {
        var chain = await LocalChain.StartAsync(808080, confirmations);
        var engine = await EngineFixture.StartAsync(
            builder => builder.WithChains(times ?? Quick),
            services =>
                services
                    .AddSingleton(Identity)
                    .AddSingleton<IEvmNodes>(s => new WrappedNodes(s.GetRequiredService<EvmChains>(), wrap ?? (node => node)))
                    .AddChains(),
            options => options with { Chains = [chain.Options] }
        );
        await chain.FundAsync(engine.Services.GetRequiredService<PeerIdentity>().Wallet.Address, 0);
        return new RunningChain(chain, engine);
    }

    private sealed record RunningChain(LocalChain Chain, EngineFixture Engine) : IAsyncDisposable
    {
        public ChainCommands.Submit Submit(string id) =>
            new(id, Chain.Options.ChainId, Hex.Encode(Chain.Options.Token.Address.Span), Hex.Encode(Abi.EncodeCall("mint(address,uint256)", Minted, 1)));

        public Task<ChainIntentView> SubmitAsync(string id) => AskAsync<ChainIntentView>(Submit(id));

        public Task<ChainIntentView> AwaitAsync(string id) => AskAsync<ChainIntentView>(new ChainCommands.Await(id, EngineFixture.Timeout));

        public Task<T> AskAsync<T>(object message) => Engine.Get<ActorKeys.Chain>().Ask<T>(message, EngineFixture.Timeout + TimeSpan.FromSeconds(5));

        public async Task<System.Numerics.BigInteger> MintedAsync() => await Chain.TokensOfAsync(Minted);

        public Task<ulong> NonceAsync() =>
            Chain.Node.GetTransactionCountAsync(Engine.Services.GetRequiredService<PeerIdentity>().Wallet.Address, pending: false, default);

        /// <summary>Returns whether the node has the transaction but has not mined it yet.</summary>
        public async Task<bool> IsInMempoolAsync(string hash) =>
            await Chain.CallRpcAsync("eth_getTransactionByHash", hash) is { ValueKind: System.Text.Json.JsonValueKind.Object } transaction
            && transaction.GetProperty("blockNumber").ValueKind == System.Text.Json.JsonValueKind.Null;

        public Task<ChainIntentView> MineUntilAsync(string id) =>
            Eventually.PollAsync(
                async () =>
                {
                    await Chain.MineAsync();
                    return await AskAsync<ChainIntentView>(new ChainCommands.Get(id));
                },
                view => view.Status != ChainIntentStatus.Pending
            );

        public async ValueTask DisposeAsync()
        {
            await Engine.DisposeAsync();
            await Chain.DisposeAsync();
        }
    }

    private sealed class WrappedNodes(IEvmNodes nodes, Func<IEvmNode, IEvmNode> wrap) : IEvmNodes
    {
        public IEvmNode? FindNode(ulong chainId) => nodes.FindNode(chainId) is { } node ? wrap(node) : null;
    }

    /// <summary>A node that randomly loses requests and responses when it is sent a transaction.</summary>
    private sealed class LossyNode(IEvmNode node) : IEvmNode
    {
        private static readonly Random Random = new(5);

        public ConfirmedBlocks Confirmed => node.Confirmed;

        public LogReader Logs => node.Logs;

        public Task<System.Text.Json.JsonElement> InvokeAsync(string method, CancellationToken cancellationToken, params object[] arguments) =>
            node.InvokeAsync(method, cancellationToken, arguments);

        public Task<byte[]> CallAsync(ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken) =>
            node.CallAsync(to, data, cancellationToken);

        public Task<ulong> EstimateGasAsync(
            ReadOnlyMemory<byte> from,
            ReadOnlyMemory<byte> to,
            ReadOnlyMemory<byte> data,
            CancellationToken cancellationToken
        ) => node.EstimateGasAsync(from, to, data, cancellationToken);

        public Task<GasPrice> GetGasPriceAsync(CancellationToken cancellationToken) => node.GetGasPriceAsync(cancellationToken);

        public Task<ulong> GetTransactionCountAsync(ReadOnlyMemory<byte> address, bool pending, CancellationToken cancellationToken) =>
            node.GetTransactionCountAsync(address, pending, cancellationToken);

        public async Task SendRawTransactionAsync(ReadOnlyMemory<byte> raw, CancellationToken cancellationToken)
        {
            int fate;
            lock (Random)
            {
                fate = Random.Next(4);
            }

            if (fate == 0)
            {
                throw new IOException("The request was lost.");
            }

            await node.SendRawTransactionAsync(raw, cancellationToken);
            if (fate == 1)
            {
                throw new IOException("The response was lost.");
            }
        }

        public Task<EvmReceipt?> GetReceiptAsync(ReadOnlyMemory<byte> transactionHash, CancellationToken cancellationToken) =>
            node.GetReceiptAsync(transactionHash, cancellationToken);

        public Task<ulong> GetBlockNumberAsync(CancellationToken cancellationToken) => node.GetBlockNumberAsync(cancellationToken);

        public Task<byte[]?> GetBlockHashAsync(ulong number, CancellationToken cancellationToken) => node.GetBlockHashAsync(number, cancellationToken);
    }
}
