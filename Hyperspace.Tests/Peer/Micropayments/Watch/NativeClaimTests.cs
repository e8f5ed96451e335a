using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <summary>
/// Tests that accepted vouchers are settled at a threshold and when the payer requests a close, so that a payee loses nothing by going offline.
/// </summary>
[ThoroughClass]
[Nightly]
public sealed class NativeClaimTests
{
    private const ulong ChainId = 808080;
    private static readonly ChannelClaimPolicy FastPolicy = new()
    {
        Interval = TimeSpan.FromMilliseconds(50),
        MaxPollInterval = TimeSpan.Zero,
        MinClaimAge = TimeSpan.Zero,
        SettleThresholdMicro = 500,
    };

    [SkippableFact]
    public async Task Accepted_amount_is_settled_once_when_it_reaches_the_threshold()
    {
        await using var on = await Payee.StartAsync("threshold");
        await on.SubmitVoucherAsync(499);
        await on.WaitForPollsAsync();
        Assert.Equal(0, await on.Channel.TokensOfPayee());
        await on.SubmitVoucherAsync(700);
        await Eventually.TrueAsync(async () => await on.Channel.TokensOfPayee() == 700);
        await on.SubmitVoucherAsync(1100);
        await on.WaitForPollsAsync();
        await on.Engine.RestartAsync();
        await on.WaitForPollsAsync();
        Assert.Equal(700, await on.Channel.TokensOfPayee());
        await on.SubmitVoucherAsync(1200);
        await Eventually.TrueAsync(async () => await on.Channel.TokensOfPayee() == 1200);
        Assert.Equal(2UL, await on.Channel.Chain.Node.GetTransactionCountAsync(on.Wallet.Address, pending: true, default));
    }

    [SkippableFact]
    public async Task Pending_claim_does_not_count_toward_the_threshold_again()
    {
        await using var on = await Payee.StartAsync("pending");
        Task<ulong> CountTransactionsAsync() => on.Channel.Chain.Node.GetTransactionCountAsync(on.Wallet.Address, pending: true, default);
        await on.Channel.Chain.HoldTransactionsAsync();
        await on.SubmitVoucherAsync(700);
        await Eventually.TrueAsync(async () => await CountTransactionsAsync() == 1);

        await on.SubmitVoucherAsync(1100);
        await on.WaitForPollsAsync();

        var intent = new ChainCommands.Get($"settle-{ChannelIds.ToId(on.Channel.Id)}-1100");
        Assert.IsType<Refusal>(await on.Engine.Get<ActorKeys.Chain>().Ask<object>(intent, EngineFixture.Timeout));
    }

    [SkippableFact]
    public async Task Close_request_claims_the_accepted_amount_and_refunds_the_rest()
    {
        await using var on = await Payee.StartAsync("closing");
        await on.SubmitVoucherAsync(321);
        await on.Channel.PayerSends(EscrowCalls.RequestClose(on.Channel.Id));
        await Eventually.TrueAsync(async () => (await on.Channel.ChannelAsync()).Finalized);
        Assert.Equal(321, await on.Channel.TokensOfPayee());
        Assert.Equal(on.Channel.FundedWith - 321, await on.Channel.TokensOfPayer());
        await Eventually.TrueAsync(async () => await on.ViewAsync() is { Phase: ChannelPhase.Closed, Settled.MicroUnits: 321, Refunded.MicroUnits: 4_679 });
    }

    [SkippableFact]
    public async Task Close_request_while_the_payee_is_offline_is_settled_after_a_restart()
    {
        await using var on = await Payee.StartAsync("asleep");
        await on.SubmitVoucherAsync(400);
        await on.Engine.StopAsync();
        await on.Channel.PayerSends(EscrowCalls.RequestClose(on.Channel.Id));
        await on.Channel.Chain.AdvanceAsync(TimeSpan.FromMinutes(10));
        await on.Engine.StartAgainAsync();
        await Eventually.TrueAsync(async () => (await on.Channel.ChannelAsync()).Finalized);
        Assert.Equal(400, await on.Channel.TokensOfPayee());
    }

    /// <summary>A peer that is the payee of one escrow channel.</summary>
    internal sealed record Payee(EngineFixture Engine, EscrowChannelFixture Channel, Secp256k1Wallet Wallet) : IAsyncDisposable
    {
        private ChannelId Id => ChannelIds.ToId(Channel.Id);

        private PayerId PayerId => ChannelIds.GetPayerId(ChainId, Channel.Payer.Address.Span);

        public static async Task<Payee> StartAsync(string label, ulong deposit = 5_000)
        {
            var chain = await LocalChain.StartAsync(ChainId);
            var channel = await EscrowChannelFixture.OpenAsync(chain, label, deposit);
            var identity = IdentityOf(channel.Payee);
            var engine = await EngineFixture.StartAsync(
                builder =>
                    builder
                        .WithChains(new ChainPollingOptions { PollInterval = TimeSpan.FromMilliseconds(50) })
                        .WithMicropayments()
                        .WithChannelsOnChain(FastPolicy),
                services => services.AddSingleton(identity).AddSingleton(new LoopbackNetwork().Join(identity.PeerId)).AddChains(),
                options => options with { Chains = [chain.Options] }
            );
            var payee = new Payee(engine, channel, channel.Payee);
            Assert.IsType<PayeeChannelView>(await payee.AskAsync(new PayeeChannelCommands.OpenOnChain(payee.Id, ChainId, ChannelDomain.Native)));
            return payee;
        }

        public Task<object> AskAsync(object message) => Engine.Get<ActorKeys.PayeeChannels>().Ask<object>(message, EngineFixture.Timeout);

        public async Task SubmitVoucherAsync(ulong cumulative) =>
            Assert.IsType<VoucherAccepted>(
                await AskAsync(
                    new PayeeChannelCommands.Accept(
                        Id,
                        PayerId,
                        $"call-{cumulative}",
                        new Voucher
                        {
                            ChannelId = ByteString.CopyFrom(Channel.Id),
                            CumulativeMicro = cumulative,
                            Signature = ByteString.CopyFrom(Channel.Voucher(cumulative)),
                        },
                        Amount.MicroUsdc(cumulative - (await ViewAsync()).Spent.MicroUnits)
                    )
                )
            );

        public async Task<PayeeChannelView> ViewAsync() => (PayeeChannelView)await AskAsync(new PayeeChannelCommands.Get(Id, null));

        /// <summary>Waits for a few poll intervals of the channel watcher.</summary>
        public async Task WaitForPollsAsync()
        {
            var watch = Engine.Get<ActorKeys.ChannelWatch>();
            for (var i = 0; i < 3; i++)
            {
                await watch.Ask<ActorIdentity>(new Identify(i), EngineFixture.Timeout);
                await AskAsync(new PayeeChannelCommands.Refresh(Id));
                await Task.Delay(FastPolicy.Interval);
            }
        }

        public async ValueTask DisposeAsync()
        {
            await Engine.DisposeAsync();
            await Channel.Chain.DisposeAsync();
        }

        private static PeerIdentity IdentityOf(Secp256k1Wallet wallet)
        {
            var keys = ChannelPair.Payee.Keys;
            return new PeerIdentity(keys, wallet, IdentityBindings.Create(keys, wallet, DateTimeOffset.UnixEpoch.AddDays(20_000)));
        }
    }
}
