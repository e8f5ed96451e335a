using System.Numerics;
using System.Text;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <inheritdoc/>
internal sealed class EvmChainReader(ChainOptions options, IEvmNode node) : IChainReader
{
    /// <inheritdoc/>
    public ChainOptions Options => options;

    /// <inheritdoc/>
    public Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, CancellationToken cancellationToken) =>
        CallAsync(options.Token.Address, TokenCalls.BalanceOf(owner.Span), ReadBalance, cancellationToken);

    /// <summary>Returns an address's token balance at a block, which is a number or a tag as JSON-RPC writes it.</summary>
    public async Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, string block, CancellationToken cancellationToken)
    {
        var call = new { to = Hex.Encode(options.Token.Address.Span), data = Hex.Encode(TokenCalls.BalanceOf(owner.Span)) };
        return Decode(RpcValue.ReadData(await node.InvokeAsync("eth_call", cancellationToken, call, block)), ReadBalance);
    }

    /// <inheritdoc/>
    public Task<bool> IsAuthorizationUsedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, CancellationToken cancellationToken) =>
        CallAsync(
            options.Token.Address,
            TokenCalls.AuthorizationState(authorizer.Span, nonce.Span),
            returnData => new AbiWords(returnData).Bool(0),
            cancellationToken
        );

    /// <inheritdoc/>
    public async Task<bool> HasExpiredUnusedAsync(
        ReadOnlyMemory<byte> authorizer,
        ReadOnlyMemory<byte> nonce,
        ulong validBefore,
        CancellationToken cancellationToken
    )
    {
        // A chain without confirmations is a development chain, whose clock advances only with its next transaction.
        var block = await node.Confirmed.GetAsync(cancellationToken);
        if (options.Confirmations > 0 && block.Time < validBefore)
        {
            return false;
        }

        var state = await node.Confirmed.CallAsync(block, options.Token.Address, TokenCalls.AuthorizationState(authorizer.Span, nonce.Span), cancellationToken);
        return !Decode(state, data => new AbiWords(data).Bool(0));
    }

    /// <inheritdoc/>
    public async Task<EscrowChannel?> GetChannelAsync(ReadOnlyMemory<byte> escrow, ReadOnlyMemory<byte> channelId, CancellationToken cancellationToken)
    {
        var block = await node.Confirmed.GetAsync(cancellationToken);
        var returnData = await node.Confirmed.CallAsync(block, escrow, EscrowCalls.GetChannel(channelId.Span), cancellationToken);
        return Decode(returnData, data => EscrowCalls.ReadChannel(data)) is { } channel
            ? channel with
            {
                BlockNumber = block.Number,
                BlockTime = block.Time,
            }
            : null;
    }

    /// <inheritdoc/>
    public async Task<string?> CheckEscrowAsync(ReadOnlyMemory<byte> escrow, string domainName, CancellationToken cancellationToken)
    {
        // A node that is still syncing would report the contract as missing.
        await node.Confirmed.GetAsync(cancellationToken);
        var returnData = await node.TryCallAsync(escrow, Abi.GetSelector("eip712Domain()"), cancellationToken);
        var address = Hex.Checksummed(escrow.Span);
        if (returnData.Length == 0)
        {
            return $"Chain {options.ChainId} ({options.Name}) has no escrow contract at {address}. Check the chain and its RPC URL.";
        }

        if (IsDomain(returnData, domainName, escrow.Span))
        {
            return null;
        }

        return $"The contract at {address} on chain {options.ChainId} ({options.Name}) does not report the EIP-712 domain '{domainName}', version 1, for that "
            + "chain and address. Check the address and the RPC URL.";
    }

    private BigInteger ReadBalance(byte[] returnData)
    {
        if (returnData.Length > 0)
        {
            return new AbiWords(returnData).UInt256(0);
        }

        throw new FormatException($"There is no token contract at {Hex.Checksummed(options.Token.Address.Span)}. Check the contract address.");
    }

    private bool IsDomain(byte[] returnData, string name, ReadOnlySpan<byte> escrow)
    {
        // The bits of the first word select the domain's members (EIP-5267): name, version, chain ID and address.
        const byte Members = 0x0f;
        try
        {
            var words = new AbiWords(returnData);
            return returnData[0] == Members
                && words.Bytes(1).SequenceEqual(Encoding.UTF8.GetBytes(name))
                && words.Bytes(2).SequenceEqual("1"u8)
                && words.UInt256(3) == options.ChainId
                && words.Address(4).SequenceEqual(escrow);
        }
        catch (FormatException)
        {
            return false;
        }
    }

    private async Task<T> CallAsync<T>(ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, Func<byte[], T> read, CancellationToken cancellationToken) =>
        Decode(await node.CallAsync(to, data, cancellationToken), read);

    private T Decode<T>(byte[] returnData, Func<byte[], T> read)
    {
        try
        {
            return read(returnData);
        }
        catch (FormatException e)
        {
            throw new IOException($"Chain {options.ChainId} ({options.Name}): {e.Message}", e);
        }
    }
}
