using Akka.Actor;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Bridge;

/// <summary>
/// Transfers a channel between two peers from one chain to another, using two anvil nodes and real channel actors, and checks exact balances.
/// </summary>
public sealed class TransferTests
{
    private const ulong From = 808080;
    private const ulong To = 8453;

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Remaining_deposit_is_refunded_on_one_chain_and_deposited_on_the_other(bool restarts)
    {
        await using var on = await TwoChains.StartAsync();
        var opened = await on.PayerAsync<PayerChannelView>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(1_000), From));
        Assert.Equal((true, From, 1_000UL), (opened.OnChain, opened.ChainId, opened.Deposit.MicroUnits));
        Assert.Equal(
            PaymentOutcome.Accepted,
            (await on.PayerAsync<PaymentStatus>(new PayerChannelCommands.Send(ChannelPair.Key, "a", Amount.MicroUsdc(400)))).Outcome
        );

        var begun = await on.TransferAsync<ChannelTransferView>(new TransferCommands.Begin(opened.ChannelId!.Value, To));
        Assert.Equal((From, To), (begun.FromChainId, begun.ToChainId));
        if (restarts)
        {
            await on.Payer.RestartAsync();
        }

        var done = await on.UntilOverAsync(opened.ChannelId!.Value);
        Assert.Equal((TransferStep.Done, 600UL, (string?)null), (done.Step, done.Moved.MicroUnits, done.Error));
        Assert.Equal(done, await on.TransferAsync<ChannelTransferView>(new TransferCommands.Begin(opened.ChannelId!.Value, To)));

        Assert.Equal(
            (9_600, 400),
            ((int)await on.First.TokensOfAsync(ChannelPair.Payer.Wallet.Address), (int)await on.First.TokensOfAsync(ChannelPair.Payee.Wallet.Address))
        );
        Assert.Equal(
            (9_400, 0),
            ((int)await on.Second.TokensOfAsync(ChannelPair.Payer.Wallet.Address), (int)await on.Second.TokensOfAsync(ChannelPair.Payee.Wallet.Address))
        );
        var escrowed = await on.Second.Reader.GetChannelAsync(on.Second.Options.Escrow!.Value, ChannelIds.ToBytes(done.NewChannelId!.Value), default);
        Assert.Equal<UInt128>(600, escrowed!.Deposit);

        // Payments between the same peers continue over the new channel.
        Assert.Equal(
            PaymentOutcome.Accepted,
            (
                await on.PayerAsync<PaymentStatus>(new PayerChannelCommands.Send(ChannelPair.Key, "b", Amount.MicroUsdc(600), ChannelId: done.NewChannelId))
            ).Outcome
        );
    }

    [SkippableFact]
    public async Task Transfer_without_enough_tokens_on_the_target_chain_leaves_the_channel_open()
    {
        await using var on = await TwoChains.StartAsync(tokensOnSecond: 500);
        var opened = await on.PayerAsync<PayerChannelView>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(1_000), From));
        var refusal = await on.TransferAsync<Refusal>(new TransferCommands.Begin(opened.ChannelId!.Value, To));
        Assert.Equal(ErrorCodes.PaymentInsufficient, refusal.Code);
        Assert.Equal(ChannelPhase.Open, (await on.PayerAsync<PayerChannelView>(new PayerChannelCommands.Get(ChannelPair.Key))).Phase);
    }

    private sealed record TwoChains(LocalChain First, LocalChain Second, EngineFixture Payer, EngineFixture Payee) : IAsyncDisposable
    {
        private static readonly TimeSpan Timeout = HangGuard.Timeout;

        public string PayeeId => ChannelPair.Payee.PeerId.ToString();

        public static async Task<TwoChains> StartAsync(ulong tokensOnSecond = 10_000)
        {
            var (first, second) = (await LocalChain.StartAsync(From, confirmations: 0), await LocalChain.StartAsync(To, confirmations: 0));
            await first.FundAsync(ChannelPair.Payer.Wallet.Address, 10_000);
            await second.FundAsync(ChannelPair.Payer.Wallet.Address, tokensOnSecond);
            await first.FundAsync(ChannelPair.Payee.Wallet.Address, 0);
            await second.FundAsync(ChannelPair.Payee.Wallet.Address, 0);
            var network = new LoopbackNetwork();
            return new TwoChains(
                first,
                second,
                await PeerAsync(ChannelPair.Payer, network, first, second),
                await PeerAsync(ChannelPair.Payee, network, first, second)
            );
        }

        public Task<T> PayerAsync<T>(object message) => Payer.Get<ActorKeys.PayerChannels>().Ask<T>(message, Timeout);

        public Task<T> TransferAsync<T>(object message) => Payer.Get<ActorKeys.Transfers>().Ask<T>(message, Timeout);

        public Task<ChannelTransferView> UntilOverAsync(ChannelId channelId) =>
            Eventually.PollAsync(
                () => TransferAsync<ChannelTransferView>(new TransferCommands.Get(channelId)),
                view => view.Step is TransferStep.Done or TransferStep.Failed
            );

        public async ValueTask DisposeAsync()
        {
            await Payer.DisposeAsync();
            await Payee.DisposeAsync();
            await First.DisposeAsync();
            await Second.DisposeAsync();
        }

        private static Task<EngineFixture> PeerAsync(PeerIdentity identity, LoopbackNetwork network, params LocalChain[] chains)
        {
            var options = chains.Select(chain => chain.Options).ToList();
            return EngineFixture.StartAsync(
                builder =>
                    builder
                        .WithChains(new ChainPollingOptions { PollInterval = TimeSpan.FromMilliseconds(50) })
                        .WithMicropayments(new PayerTimeouts { MinBackoff = TimeSpan.FromMilliseconds(50), MaxBackoff = TimeSpan.FromMilliseconds(200) })
                        .WithChannelsOnChain(new ChannelClaimPolicy { Interval = TimeSpan.FromMilliseconds(200) }, TimeSpan.FromMilliseconds(100)),
                services => services.AddSingleton(identity).AddSingleton(network.Join(identity.PeerId)).AddChains(),
                own => own with { Chains = options }
            );
        }
    }
}
