using System.Security.Cryptography;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <summary>The payment actors of a peer with a new wallet and payout address. All other peers are strangers.</summary>
internal sealed class EscrowPeer(LocalChain chain) : IAsyncDisposable
{
    public const ulong Funds = 1_000_000;
    public const ulong Deposit = 100_000;
    public const ulong Threshold = 50_000;
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);

    public EngineFixture Engine { get; private set; } = null!;

    public PeerIdentity Identity { get; private set; } = null!;

    public byte[] Payout { get; } = RandomNumberGenerator.GetBytes(20);

    public ReadOnlyMemory<byte> Wallet => Identity.Wallet.Address;

    public string Id => Identity.PeerId.ToString();

    public IEscrow Escrow => Engine.Services.GetRequiredService<IEscrows>().All[0];

    public static async Task<EscrowPeer> StartAsync(
        LocalChain chain,
        LoopbackNetwork? network = null,
        bool hasGas = false,
        Func<ChainOptions, ChainOptions>? configure = null,
        TimeProvider? time = null
    )
    {
        var peer = new EscrowPeer(chain);
        var policy = new ChannelClaimPolicy
        {
            Interval = 2 * Poll,
            MaxPollInterval = TimeSpan.Zero,
            MinClaimAge = TimeSpan.Zero,
            SettleThresholdMicro = Threshold,
        };
        var settings = chain.Options with { PayoutAddress = peer.Payout };
        peer.Engine = await EngineFixture.StartAsync(
            builder =>
                builder.WithChains(new ChainPollingOptions { PollInterval = Poll, ResendInterval = 4 * Poll }).WithMicropayments().WithChannelsOnChain(policy),
            services =>
                services
                    .AddSingleton(peer.Identity)
                    .AddSingleton(time ?? TimeProvider.System)
                    .AddSingleton((network ?? new LoopbackNetwork()).Join(peer.Identity.PeerId))
                    .AddSingleton<IPeerDirectory>(new FakePeerDirectory(peer.Id, PeerRelation.Stranger))
                    .AddSingleton(new EscrowTimeouts { PollInterval = Poll, Inclusion = 10 * Poll })
                    .AddSingleton(provider => Escrows.Create(provider))
                    .AddChains(),
            options =>
            {
                peer.Identity = IdentityStore.LoadOrCreate(options.DataDirectory, TimeProvider.System);
                return options with { Chains = [configure?.Invoke(settings) ?? settings] };
            }
        );
        await (hasGas ? chain.FundAsync(peer.Wallet, Funds) : chain.MintAsync(peer.Wallet, Funds));
        return peer;
    }

    /// <summary>Repeats an operation while it is pending, and asserts that it succeeds.</summary>
    public static async Task<EscrowResult> CompleteAsync(Func<Task<EscrowResult>> operation)
    {
        var result = await Eventually.PollAsync(operation, last => last.Refusal is null || last.IsFailed);
        Assert.Null(result.Refusal);
        return result;
    }

    public static void AssertPending(string expected, EscrowResult result)
    {
        Assert.Equal(ErrorCodes.PaymentPending, result.Refusal?.Code);
        Assert.Contains(expected, result.Refusal!.Message, StringComparison.Ordinal);
    }

    /// <summary>Replaces the chain's settings with a variant of the initial settings.</summary>
    public void Configure(Func<ChainOptions, ChainOptions> change) =>
        Assert.Null(Engine.Services.GetRequiredService<IChainSettings>().Update([change(Engine.Options.Chains[0])]));

    /// <summary>Returns a new, empty channel to a seller.</summary>
    public EscrowTarget Propose(EscrowPeer seller)
    {
        var offer = AcceptedPaymentTerms.GetOffer(seller.Escrow, seller.Wallet);
        var terms = new ChannelTerms
        {
            Payer = ByteString.CopyFrom(Wallet.Span),
            AuthorizedSigner = ByteString.CopyFrom(Wallet.Span),
            Salt = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(32)),
            DepositMicro = Deposit,
            Payee = offer.Payee,
            Receiver = offer.Receiver,
            Token = offer.Token,
            Escrow = offer.Escrow,
            ChainId = offer.ChainId,
            Domain = offer.Domain,
            Currency = offer.Currency,
            WithdrawDelaySeconds = offer.WithdrawDelaySeconds,
        };
        return EscrowTarget.FromTerms(terms, seller.Id);
    }

    public Task<EscrowResult> DepositAsync(EscrowTarget channel) => Escrow.DepositAsync(channel, 0, Deposit, uint.MaxValue);

    /// <summary>Returns a new, funded channel that the seller's actors do not know.</summary>
    public async Task<EscrowTarget> FundAsync(EscrowPeer seller)
    {
        var channel = Propose(seller);
        await CompleteAsync(() => DepositAsync(channel));
        return channel;
    }

    /// <summary>Opens a funded channel with the seller's actors, and makes one payment.</summary>
    public async Task<EscrowTarget> BuyAsync(EscrowPeer seller, ulong micro)
    {
        var channel = await FundAsync(seller);
        await seller.AskAsync<PayeeChannelView>(new PayeeChannelCommands.Open(channel.Id, new(Id), channel.Terms, Identity.Binding, RequiresEscrow: true));
        await seller.AskAsync<VoucherAccepted>(Pay(channel, micro, micro));
        return channel;
    }

    public PayeeChannelCommands.Accept Pay(EscrowTarget channel, ulong total, ulong price) =>
        new(channel.Id, new(Id), $"call-{total}", Sign(channel, total).Voucher, Amount.MicroUsdc(price));

    /// <summary>Signs a voucher, and returns the seller's claim for it.</summary>
    public EscrowClaim Sign(EscrowTarget channel, ulong total) =>
        new(channel with { CounterpartyPeerId = Id }, new VoucherSigner(Identity.Wallet).Sign(channel.Terms, total), total);

    public async Task<T> AskAsync<T>(IPayeeChannelMessage message) =>
        Assert.IsType<T>(await Engine.Get<ActorKeys.PayeeChannels>().Ask<object>(message, EngineFixture.Timeout));

    public Task<ChannelEarnings> UntilAsync(EscrowTarget channel, Func<ChannelEarnings, bool> wanted) =>
        Eventually.PollAsync(() => AskAsync<ChannelEarnings>(new EarningsCommands.Get(channel.Id)), wanted);

    /// <summary>Returns the tokens that have left the wallet.</summary>
    public async Task<long> GetSpentAsync() => (long)(Funds - await chain.TokensOfAsync(Wallet));

    /// <summary>Returns the tokens at the payout address.</summary>
    public async Task<long> GetPaidAsync() => (long)await chain.TokensOfAsync(Payout);

    public async Task<int> CountTransactionsAsync() => (int)await chain.Node.GetTransactionCountAsync(Wallet, pending: true, default);

    public ValueTask DisposeAsync() => Engine.DisposeAsync();
}

/// <summary>The system clock with an offset. Timers are not affected.</summary>
internal sealed class ShiftedTime : TimeProvider
{
    public TimeSpan Offset { get; set; }

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
}
