using System.Numerics;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Tests.Interop;

/// <summary>A channel in an escrow contract, with its payer and payee.</summary>
internal sealed record EscrowChannelFixture(
    LocalChain Chain,
    Secp256k1Wallet Payer,
    Secp256k1Wallet Payee,
    ReadOnlyMemory<byte> Escrow,
    string Domain,
    byte[] Salt,
    ReadOnlyMemory<byte> Signer
)
{
    /// <summary>The payer's token balance before the channel was opened.</summary>
    public BigInteger FundedWith { get; } = 20_000_000;

    public ReadOnlyMemory<byte> Token => Chain.Options.Token.Address;

    /// <summary>The channel id, as computed by the escrow contract.</summary>
    public byte[] Id { get; private init; } = [];

    /// <summary>Creates and funds both parties without opening the channel.</summary>
    public static async Task<EscrowChannelFixture> PrepareAsync(
        LocalChain chain,
        string label,
        ReadOnlyMemory<byte>? signer = null,
        string domain = VoucherDomain.Native,
        ReadOnlyMemory<byte>? escrow = null
    )
    {
        var at = new EscrowChannelFixture(
            chain,
            await chain.WalletAsync(label + " payer", 20_000_000),
            await chain.WalletAsync(label + " payee"),
            escrow ?? chain.Options.Escrow!.Value,
            domain,
            Keccak256.Hash(System.Text.Encoding.UTF8.GetBytes(label)),
            signer ?? new byte[20]
        );
        var id = await chain.Node.CallAsync(
            at.Escrow,
            Abi.EncodeCall(
                "computeChannelId(address,address,address,bytes32,address)",
                at.Payer.Address.ToArray(),
                at.Payee.Address.ToArray(),
                at.Token.ToArray(),
                at.Salt,
                at.Signer.ToArray()
            ),
            default
        );
        return at with { Id = id };
    }

    /// <summary>Creates and funds both parties and opens the channel.</summary>
    public static async Task<EscrowChannelFixture> OpenAsync(
        LocalChain chain,
        string label,
        ulong deposit,
        ReadOnlyMemory<byte>? signer = null,
        string domain = VoucherDomain.Native,
        ReadOnlyMemory<byte>? escrow = null
    )
    {
        var at = await PrepareAsync(chain, label, signer, domain, escrow);
        await at.PayerSends(TokenCalls.Approve(at.Escrow.Span, deposit), at.Token);
        await at.PayerSends(at.OpenCall(deposit));
        var channel = await at.ChannelAsync();
        Assert.Equal((UInt128)deposit, channel.Deposit);
        Assert.Equal(at.Payer.Address.ToArray(), channel.Payer.ToArray());
        Assert.Equal(at.Payee.Address.ToArray(), channel.Payee.ToArray());
        return at;
    }

    public byte[] OpenCall(ulong deposit, byte[]? salt = null) => EscrowCalls.Open(Payee.Address.Span, Token.Span, deposit, salt ?? Salt, Signer.Span);

    public byte[] Digest(ulong cumulative, ulong? chainId = null, ReadOnlyMemory<byte>? escrow = null, string? domain = null, byte[]? id = null) =>
        new VoucherDomain(domain ?? Domain, chainId ?? Chain.Options.ChainId, (escrow ?? Escrow).Span).ComputeDigest(id ?? Id, cumulative);

    /// <summary>Returns the payer's signature for a cumulative amount.</summary>
    public byte[] Voucher(ulong cumulative, ulong? chainId = null, ReadOnlyMemory<byte>? escrow = null, string? domain = null, byte[]? id = null) =>
        Payer.SignDigest(Digest(cumulative, chainId, escrow, domain, id));

    public async Task<EscrowChannel> ChannelAsync() =>
        await Chain.Reader.GetChannelAsync(Escrow, Id, default) ?? throw new InvalidOperationException("The channel was never opened.");

    public Task<BigInteger> TokensOfPayer() => Chain.TokensOfAsync(Payer.Address);

    public Task<BigInteger> TokensOfPayee() => Chain.TokensOfAsync(Payee.Address);

    /// <summary>Returns the amount of this channel's funds that the escrow should still hold.</summary>
    public async Task<BigInteger> TokensInEscrow(EscrowChannel channel) => FundedWith - await TokensOfPayer() - (BigInteger)channel.Settled;

    public Task PayerSends(byte[] data, ReadOnlyMemory<byte>? to = null) => SendsAsync(Payer, to ?? Escrow, data);

    public Task PayeeSends(byte[] data) => SendsAsync(Payee, Escrow, data);

    /// <summary>Asserts that a transaction from the payer reverts, and returns the revert reason.</summary>
    public Task<string> PayerIsRefused(byte[] data, ReadOnlyMemory<byte>? to = null) => RefusedAsync(Payer, to ?? Escrow, data);

    /// <summary>Asserts that a transaction from the payee reverts, and returns the revert reason.</summary>
    public Task<string> PayeeIsRefused(byte[] data, ReadOnlyMemory<byte>? to = null) => RefusedAsync(Payee, to ?? Escrow, data);

    private async Task SendsAsync(Secp256k1Wallet from, ReadOnlyMemory<byte> to, byte[] data) => Assert.True((await Chain.SendAsync(from, to, data)).Succeeded);

    private async Task<string> RefusedAsync(Secp256k1Wallet from, ReadOnlyMemory<byte> to, byte[] data)
    {
        var refused = await Assert.ThrowsAsync<EvmRpcException>(() => Chain.SendAsync(from, to, data));
        Assert.True(refused.IsRevert, refused.Message);
        return refused.Message;
    }
}
