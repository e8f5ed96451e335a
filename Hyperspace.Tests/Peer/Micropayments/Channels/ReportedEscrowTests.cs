using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests a payee that misreports an escrow channel that is missing from the payer's journal.</summary>
public sealed class ReportedEscrowTests
{
    private static readonly FakeChain Chain = new(
        new ChainOptions
        {
            Name = "test",
            ChainId = 808080,
            RpcUrl = new Uri("http://127.0.0.1:1"),
            Token = new ChainToken(ChannelPair.Bytes(2, 20).Memory, "Test USD", "2", "USDC"),
            Escrow = ChannelPair.Bytes(3, 20).Memory,
        }
    );

    private static PaymentTerms Terms { get; } = AcceptedPaymentTerms.GetTerms(ChannelPair.PayeeTerms, Chain.Options, Chain.Options.Escrow!.Value);

    private static PayerChannelCommands.Pay Pay { get; } = ChannelPair.Pay("a", 50) with { Terms = Terms };

    [Fact]
    public async Task Escrow_balance_overrides_the_deposit_that_the_payee_reports()
    {
        var channel = PayerChannelState.Propose(Pay, ChannelPair.Payer.Wallet.Address.Span, new byte[32], 1_000).Terms;
        Chain.Channel = new EscrowChannel(channel.Payer.Memory, channel.Payee.Memory, channel.Token.Memory, new byte[20], 1_000, 0, 0, Finalized: false);
        var network = new LoopbackNetwork();
        network.Join(ChannelPair.Payee.PeerId).Handle(RpcMethods.ChannelTerms, (_, _) => Respond(CreateFalseReport(channel)));
        await using var payer = await EngineFixture.StartAsync(
            builder => builder.WithMicropayments(new PayerTimeouts()),
            services => services.AddSingleton(ChannelPair.Payer).AddSingleton<IChains>(Chain).AddSingleton(_ => network.Join(ChannelPair.Payer.PeerId))
        );
        var channels = payer.Get<ActorKeys.PayerChannels>();
        Assert.Equal(150UL, (await channels.Ask<VoucherSigned>(Pay, EngineFixture.Timeout)).Voucher.CumulativeMicro);
        var known = await channels.Ask<PayerChannelView>(new PayerChannelCommands.Get(ChannelPair.Key), EngineFixture.Timeout);
        Assert.Equal((true, 1_000UL), (known.OnChain, known.Deposit.MicroUnits));
    }

    /// <summary>Creates a reply that overstates the deposit and reports it as credit.</summary>
    private static ChannelTermsReply CreateFalseReport(ChannelTerms channel) =>
        new()
        {
            Terms = Terms,
            Binding = ChannelPair.Payee.Binding,
            Channels =
            {
                new ProvenChannel
                {
                    Terms = channel,
                    Standing = new ChannelStanding
                    {
                        ChannelId = ByteString.CopyFrom(ChannelIds.Compute(channel)),
                        Known = true,
                        Open = true,
                        DepositMicro = 9_000,
                        AcceptedMicro = 100,
                        SpentMicro = 100,
                        Highest = new VoucherSigner(ChannelPair.Payer.Wallet).Sign(channel, 100),
                    },
                },
            },
        };

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> Respond(IMessage reply)
    {
        await Task.Yield();
        yield return reply.ToByteArray();
    }
}
