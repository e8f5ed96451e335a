using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>
/// Tests a peer that has lost the journal of a funded channel. The other peer reports the channel, and the deposit is read from the chain.
/// </summary>
public class ReconciledEscrowTests
{
    private const ulong DepositMicro = 500;
    private static readonly ChainOptions Chain = Charge.Payer.ChainOf(101, 0xaa) with { Escrow = ChannelPair.Bytes(0xee, 20).Memory };
    private static readonly PaymentTerms Terms = AcceptedPaymentTerms.GetTerms(ChannelPair.Payee, new PeerOptions { DataDirectory = "", Chains = [Chain] });
    private readonly LoopbackNetwork _network = new();
    private readonly FakeChain _chain = new(Chain)
    {
        Channel = new EscrowChannel(
            ChannelPair.Payer.Wallet.Address,
            ChannelPair.Payee.Wallet.Address,
            Chain.Token.Address,
            new byte[20],
            DepositMicro,
            Settled: 0,
            CloseRequestedAt: 0,
            Finalized: false
        ),
    };

    [Fact]
    public async Task Escrow_channel_is_recovered_with_the_deposit_read_from_the_chain()
    {
        await using var payee = await StartAsync(ChannelPair.Payee);
        await using (var before = await StartAsync(ChannelPair.Payer))
        {
            var open = new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(DepositMicro), Chain.ChainId);
            Assert.True((await AskAsync<PayerChannelView>(before, open)).OnChain);
            var paid = await AskAsync<VoucherSigned>(before, Pay("a", 100));
            var accept = new PayeeChannelCommands.Accept(ChannelIds.ToId(paid.Voucher.ChannelId.Span), ChannelPair.PayerId, "a", paid.Voucher, paid.Price);
            Assert.IsType<VoucherAccepted>(await payee.Get<ActorKeys.PayeeChannels>().Ask<object>(accept, EngineFixture.Timeout));
        }

        await using var after = await StartAsync(ChannelPair.Payer);
        _chain.IsDown = true;
        Assert.Equal(ErrorCodes.PeerUnreachable, (await AskAsync<Refusal>(after, Pay("b", 50))).Code);
        _chain.IsDown = false;
        Assert.Equal(150UL, (await AskAsync<VoucherSigned>(after, Pay("b", 50))).Voucher.CumulativeMicro);
        var found = await AskAsync<PayerChannelView>(after, new PayerChannelCommands.Get(ChannelPair.Key));
        Assert.Equal((true, DepositMicro, 100UL), (found.OnChain, found.Deposit.MicroUnits, found.Accepted.MicroUnits));
        Assert.Single(_chain.Submitted);
    }

    [Fact]
    public async Task Payee_that_lost_a_funded_channel_can_claim_its_payments_again()
    {
        await using var payer = await StartAsync(ChannelPair.Payer);
        PayerChannelView channel;
        await using (await StartAsync(ChannelPair.Payee))
        {
            channel = await AskAsync<PayerChannelView>(payer, new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(DepositMicro), Chain.ChainId));
            await AskAsync<PaymentStatus>(payer, new PayerChannelCommands.Send(ChannelPair.Key, "a", Amount.MicroUsdc(100)));
        }

        await using var payee = await StartAsync(ChannelPair.Payee);
        var compare = new PayerChannelActor.Compare(ChannelPair.Key, PaidMicro: 0, FindsLostChannels: false);
        Assert.Empty((await AskAsync<LedgerDifferences>(payer, compare)).Differences);

        var claim = await payee
            .Get<ActorKeys.PayeeChannels>()
            .Ask<ChannelClaim>(new EarningsCommands.BeginClaim(channel.ChannelId!.Value), EngineFixture.Timeout);
        Assert.Equal(100UL, claim.TotalMicro);
        Assert.True(VoucherVerifier.IsSigned(claim.Terms, claim.Voucher));
    }

    private static PayerChannelCommands.Pay Pay(string requestId, ulong priceMicro) =>
        new(ChannelPair.Key, requestId, Amount.MicroUsdc(priceMicro), Terms, ChannelPair.Payee.Binding);

    private static Task<T> AskAsync<T>(EngineFixture payer, object command) => payer.Get<ActorKeys.PayerChannels>().Ask<T>(command, EngineFixture.Timeout);

    private Task<EngineFixture> StartAsync(PeerIdentity identity) =>
        EngineFixture.StartAsync(
            builder => builder.WithMicropayments().WithActors((system, registry) => registry.Register<ActorKeys.Chain>(system.ActorOf(_chain.Props, "chain"))),
            services => services.AddSingleton(identity).AddSingleton<IChains>(_chain).AddSingleton<IRpc>(_ => _network.Join(identity.PeerId)),
            options => options with { Chains = [Chain] }
        );
}
