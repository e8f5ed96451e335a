using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Chain.AbiValue;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Encodes calls to x402's <c>batch-settlement</c> escrow contract, and decodes its return data.</summary>
internal static class BatchContract
{
    /// <summary>The x402 scheme name.</summary>
    public const string Scheme = "batch-settlement";

    private const string Config = "(address,address,address,address,address,uint40,bytes32)";
    private const int ReadsPerChannel = 3;

    /// <summary>The contract's address, which is the same on every chain.</summary>
    public static ReadOnlyMemory<byte> Address { get; } = Hex.Parse("0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003");

    /// <summary>The address of the contract that collects deposits with EIP-3009 authorizations.</summary>
    public static ReadOnlyMemory<byte> Collector { get; } = Hex.Parse("0x4020806089470a89826cB9fB1f4059150b550004");

    /// <summary>Computes the EIP-3009 nonce that binds a deposit to a channel.</summary>
    public static byte[] GetDepositNonce(ReadOnlySpan<byte> channelId, ReadOnlySpan<byte> salt) => Keccak256.Hash([.. channelId, .. salt]);

    /// <summary>Encodes signed calls as one transaction.</summary>
    public static byte[] Encode(BatchCalls calls)
    {
        var encoded = new List<byte[]>();
        if (calls.Deposit is { } deposit)
        {
            var authorization = Tuple(Number(deposit.ValidAfter), Number(deposit.ValidBefore), Fixed(deposit.Salt.Span), Bytes(deposit.Signature.Span));
            encoded.Add(
                Call(EscrowCalls.BatchDepositSignature, ToConfig(calls.Terms), Number(deposit.AmountMicro), Fixed(Collector.Span), Bytes(authorization.Encoded))
            );
        }

        if (calls.Claims.Count > 0)
        {
            var claims = calls.Claims.Select(claim =>
                Tuple(Tuple(ToConfig(claim.Terms), Number(claim.Voucher.CumulativeMicro)), Bytes(claim.Voucher.Signature.Span), Number(claim.TotalMicro))
            );
            encoded.Add(Call($"claimWithSignature((({Config},uint128),bytes,uint128)[],bytes)", Array([.. claims]), Bytes(calls.ClaimsSignature.Span)));
        }

        if (calls.Refund is { } refund)
        {
            encoded.Add(
                Call(
                    $"refundWithSignature({Config},uint128,uint256,bytes)",
                    ToConfig(calls.Terms),
                    Number(refund.AmountMicro),
                    Number(refund.Nonce),
                    Bytes(refund.Signature.Span)
                )
            );
        }

        if (calls.Settle)
        {
            encoded.Add(Call("settle(address,address)", Fixed(calls.Terms.Receiver.Span), Fixed(calls.Terms.Token.Span)));
        }

        return encoded.Count == 1 ? encoded[0] : Multicall(encoded);
    }

    /// <summary>Encodes the payer's call that starts the withdrawal delay.</summary>
    public static byte[] InitiateWithdraw(ChannelTerms terms, UInt128 amount) => Call($"initiateWithdraw({Config},uint128)", ToConfig(terms), Number(amount));

    /// <summary>Encodes the payer's call that withdraws after the delay.</summary>
    public static byte[] FinalizeWithdraw(ChannelTerms terms) => Call($"finalizeWithdraw({Config})", ToConfig(terms));

    /// <summary>Encodes one call that reads the state of channels with the same receiver and token.</summary>
    public static byte[] GetChannels(IReadOnlyList<ChannelTerms> channels) =>
        Multicall([
            Call("receivers(address,address)", Fixed(channels[0].Receiver.Span), Fixed(channels[0].Token.Span)),
            .. channels
                .Select(terms => Fixed(ChannelIds.Compute(terms)))
                .SelectMany(id => (byte[][])[Call("channels(bytes32)", id), Call("pendingWithdrawals(bytes32)", id), Call("refundNonce(bytes32)", id)]),
        ]);

    /// <summary>Decodes the return data of <see cref="GetChannels"/>. A channel without funds has zero amounts.</summary>
    /// <exception cref="FormatException">The return data is malformed.</exception>
    public static BatchState ReadChannels(IReadOnlyList<ChannelTerms> channels, ReadOnlySpan<byte> returnData, EvmBlock block)
    {
        var results = new AbiWords(returnData).Items(0);
        var receiver = new AbiWords(results.Bytes(0));
        var states = new List<EscrowChannel>();
        foreach (var terms in channels)
        {
            var first = 1 + (states.Count * ReadsPerChannel);
            var amounts = new AbiWords(results.Bytes(first));
            var requestedAt = new AbiWords(results.Bytes(first + 1)).UInt64(1);
            if (amounts.UInt128(1) > amounts.UInt128(0) || receiver.UInt128(1) > receiver.UInt128(0))
            {
                throw new FormatException("The node returned an impossible escrow state, in which more was paid out than was paid in. Change the RPC URL.");
            }

            states.Add(
                new EscrowChannel(
                    terms.Payer.Memory,
                    terms.Payee.Memory,
                    terms.Token.Memory,
                    terms.AuthorizedSigner.Memory,
                    amounts.UInt128(0),
                    amounts.UInt128(1),
                    requestedAt,
                    Finalized: false
                )
                {
                    WithdrawableAt = requestedAt == 0 ? 0 : requestedAt + terms.WithdrawDelaySeconds,
                    RefundNonce = new AbiWords(results.Bytes(first + 2)).UInt64(0),
                    AwaitingPayout = receiver.UInt128(0) - receiver.UInt128(1),
                    BlockNumber = block.Number,
                    BlockTime = block.Time,
                }
            );
        }

        return new BatchState(states, receiver.UInt128(1));
    }

    private static byte[] Multicall(IEnumerable<byte[]> calls) => Call("multicall(bytes[])", Array([.. calls.Select(call => Bytes(call))]));

    private static AbiValue ToConfig(ChannelTerms terms) =>
        Tuple(
            Fixed(terms.Payer.Span),
            Fixed(terms.AuthorizedSigner.Span),
            Fixed(terms.Receiver.Span),
            Fixed(terms.Payee.Span),
            Fixed(terms.Token.Span),
            Number(terms.WithdrawDelaySeconds),
            Fixed(terms.Salt.Span)
        );
}

/// <summary>The state of channels with the same receiver and token, at one block.</summary>
/// <param name="Channels">The channels, in the requested order.</param>
/// <param name="PaidOut">The total that the escrow has transferred to the receiver.</param>
internal sealed record BatchState(IReadOnlyList<EscrowChannel> Channels, UInt128 PaidOut)
{
    /// <summary>Whether the authorization of the requested deposit has been used.</summary>
    public bool IsDepositUsed { get; init; }

    /// <summary>The first channel.</summary>
    public EscrowChannel First => Channels[0];
}
