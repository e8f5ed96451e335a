using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>A payer and a payee with fixed keys, their channel terms, and factory methods for the commands that they exchange.</summary>
internal static class ChannelPair
{
    public const ulong DepositMicro = 1_000;

    public static PeerIdentity Payer { get; } = Identity(1);

    public static PeerIdentity Payee { get; } = Identity(2);

    public static PeerIdentity Stranger { get; } = Identity(3);

    public static PaymentTerms PayeeTerms { get; } = AcceptedPaymentTerms.GetTerms(Payee, new PeerOptions { DataDirectory = "", MaxCreditMicro = 5_000 });

    public static ChannelKey Key { get; } = new(Payee.PeerId.ToString(), Currency.Usdc);

    public static ChannelTerms Terms { get; } = PayerChannelState.Propose(Pay("r", 1), Payer.Wallet.Address.Span, new byte[32], DepositMicro).Terms;

    public static ChannelId ChannelId { get; } = ChannelIds.ToId(ChannelIds.Compute(Terms));

    public static PayerId PayerId { get; } = new(Payer.PeerId.ToString());

    /// <summary>The payer's state of an open, unused channel.</summary>
    public static PayerChannelState OpenPayer { get; } =
        new PayerChannelState(Key).Apply(new PayerChannelEvents.Proposed(Payee.PeerId.ToString(), Terms)).Apply(new PayerChannelEvents.Confirmed());

    /// <summary>The payee's state of an open, unused channel.</summary>
    public static PayeeChannelState OpenPayee { get; } = new PayeeChannelState(ChannelId).Apply(new PayeeChannelEvents.Opened(PayerId, Terms));

    public static PeerIdentity Identity(byte seed)
    {
        var keys = KeyPair.FromSeed(Enumerable.Repeat(seed, 32).ToArray());
        var wallet = Secp256k1Wallet.FromPrivateKey(Enumerable.Repeat(seed, 32).ToArray());
        return new PeerIdentity(keys, wallet, IdentityBindings.Create(keys, wallet, DateTimeOffset.UnixEpoch.AddDays(20_000)));
    }

    public static PayerChannelCommands.Pay Pay(string requestId, ulong priceMicro) =>
        new(Key, requestId, Amount.MicroUsdc(priceMicro), PayeeTerms, Payee.Binding);

    public static PayeeChannelCommands.Open Open(Action<ChannelTerms>? change = null)
    {
        var terms = Terms.Clone();
        change?.Invoke(terms);
        return new PayeeChannelCommands.Open(ChannelIds.ToId(ChannelIds.Compute(terms)), PayerId, terms, Payer.Binding);
    }

    public static Voucher Voucher(ulong cumulativeMicro, PeerIdentity? signer = null) =>
        new VoucherSigner((signer ?? Payer).Wallet).Sign(Terms, cumulativeMicro);

    public static PayeeChannelCommands.Accept Accept(string requestId, ulong cumulativeMicro, ulong priceMicro) =>
        new(ChannelId, PayerId, requestId, Voucher(cumulativeMicro), Amount.MicroUsdc(priceMicro));

    public static ByteString Bytes(byte value, int count) => ByteString.CopyFrom(Enumerable.Repeat(value, count).ToArray());
}
