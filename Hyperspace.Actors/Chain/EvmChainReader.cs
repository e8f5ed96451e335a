using System.Numerics;
using Hyperspace.Actors.Configuration;

namespace Hyperspace.Actors.Chain;

/// <inheritdoc/>
internal sealed class EvmChainReader(ChainOptions options, IEvmNode node) : IChainReader
{
    /// <inheritdoc/>
    public ChainOptions Options => options;

    /// <inheritdoc/>
    public Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, CancellationToken cancellationToken) =>
        CallAsync(options.Token.Address, TokenCalls.BalanceOf(owner.Span), returnData => new AbiWords(returnData).UInt256(0), cancellationToken);

    /// <inheritdoc/>
    public Task<bool> IsAuthorizationUsedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, CancellationToken cancellationToken) =>
        CallAsync(
            options.Token.Address,
            TokenCalls.AuthorizationState(authorizer.Span, nonce.Span),
            returnData => new AbiWords(returnData).Bool(0),
            cancellationToken
        );

    /// <inheritdoc/>
    public Task<EscrowChannel?> GetChannelAsync(ReadOnlyMemory<byte> escrow, ReadOnlyMemory<byte> channelId, CancellationToken cancellationToken) =>
        CallAsync(escrow, EscrowCalls.GetChannel(channelId.Span), returnData => EscrowCalls.ReadChannel(returnData), cancellationToken);

    private async Task<T> CallAsync<T>(ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, Func<byte[], T> read, CancellationToken cancellationToken)
    {
        var returnData = await node.CallAsync(to, data, cancellationToken);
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
