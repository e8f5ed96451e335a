using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A block of a chain.</summary>
/// <param name="Number">The block number.</param>
/// <param name="Time">The block's timestamp, in Unix seconds.</param>
/// <param name="Hash">The block hash (<c>0x…</c>).</param>
internal sealed record EvmBlock(ulong Number, ulong Time, string Hash);

/// <summary>
/// Reads a chain at the newest block that has the required confirmations. Methods throw <see cref="IOException"/> if the node lags, or if a second node is
/// configured and disagrees. This type is thread-safe.
/// </summary>
/// <param name="chain">The chain's configuration.</param>
/// <param name="node">The chain's node.</param>
/// <param name="second">A second node that must return the same results, or null for none.</param>
/// <param name="time">The time provider.</param>
internal sealed class ConfirmedBlocks(ChainOptions chain, IEvmNode node, IEvmNode? second, TimeProvider time)
{
    private readonly Lock _gate = new();
    private EvmBlock? _newest;
    private DateTimeOffset _newestAt;

    /// <summary>Returns the newest confirmed block. Its number is never lower than that of a recent result.</summary>
    public async Task<EvmBlock> GetAsync(CancellationToken cancellationToken)
    {
        var known = GetKnown();
        var head = await GetHeadAsync(node, "node", known, cancellationToken);
        var height = head.Number;
        if (second is not null)
        {
            var secondHead = await GetHeadAsync(second, "second node", known, cancellationToken);
            height = Math.Min(height, secondHead.Number);
        }

        // The servers behind one URL often differ by a block or two, so a head that is slightly lower than before is not an error.
        var confirmedHeight = height - Math.Min(height, (ulong)chain.Confirmations);
        var number = Math.Max(confirmedHeight, known?.Number ?? 0);
        var block = head;
        if (number != head.Number)
        {
            block = number == known?.Number ? known : await GetBlockAsync(node, RpcValue.Format(number), cancellationToken);
        }

        if (second is not null && block != known && block != await GetBlockAsync(second, RpcValue.Format(number), cancellationToken))
        {
            throw Disagreement(number);
        }

        lock (_gate)
        {
            if (_newest is null || block.Number > _newest.Number)
            {
                _newest = block;
                _newestAt = time.GetUtcNow();
            }
        }

        return block;
    }

    /// <summary>Calls a contract at a confirmed block and returns its return data.</summary>
    public async Task<byte[]> CallAsync(EvmBlock block, ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        object[] arguments = [new { to = Hex.Encode(to.Span), data = Hex.Encode(data.Span) }, RpcValue.Format(block.Number)];
        var result = RpcValue.ReadData(await node.InvokeAsync("eth_call", cancellationToken, arguments));
        var other = second is null ? result : RpcValue.ReadData(await second.InvokeAsync("eth_call", cancellationToken, arguments));
        if (!result.AsSpan().SequenceEqual(other))
        {
            throw Disagreement(block.Number);
        }

        return result;
    }

    // The height expires, because one false response would otherwise block all claims until a restart. By then, a lagging node fails the check of its age.
    private EvmBlock? GetKnown()
    {
        lock (_gate)
        {
            if (time.GetUtcNow() - _newestAt > ChainLimits.MaxHeadAge)
            {
                _newest = null;
            }

            return _newest;
        }
    }

    private async Task<EvmBlock> GetHeadAsync(IEvmNode source, string name, EvmBlock? known, CancellationToken cancellationToken)
    {
        var head = await GetBlockAsync(source, "latest", cancellationToken);
        if (head.Number < known?.Number)
        {
            throw new IOException(
                $"The {name} for chain {chain.ChainId} ({chain.Name}) is behind: it is at block {head.Number}, but block {known.Number} was already read. "
                    + "Wait for it to catch up, or change the RPC URL."
            );
        }

        // A chain without confirmations is a development chain, which mines blocks only on demand.
        var age = time.GetUtcNow().ToUnixTimeSeconds() - (double)head.Time;
        if (chain.Confirmations > 0 && age > ChainLimits.MaxHeadAge.TotalSeconds)
        {
            throw new IOException(
                $"The {name} for chain {chain.ChainId} ({chain.Name}) is behind: its latest block is {age / 60:F0} minutes old "
                    + $"(maximum {ChainLimits.MaxHeadAge.TotalMinutes}). Check this computer's clock, or change the RPC URL."
            );
        }

        return head;
    }

    private async Task<EvmBlock> GetBlockAsync(IEvmNode source, string tag, CancellationToken cancellationToken)
    {
        var block = await source.InvokeAsync("eth_getBlockByNumber", cancellationToken, tag, false);
        if (
            block.ValueKind == System.Text.Json.JsonValueKind.Object
            && block.TryGetProperty("number", out var number)
            && block.TryGetProperty("timestamp", out var timestamp)
            && block.TryGetProperty("hash", out var hash)
            && (tag == "latest" || RpcValue.Format(RpcValue.ReadUInt64(number)) == tag)
        )
        {
            return new EvmBlock(RpcValue.ReadUInt64(number), RpcValue.ReadUInt64(timestamp), Hex.Encode(RpcValue.ReadData(hash, Keccak256.Size)));
        }

        throw new IOException($"The node for chain {chain.ChainId} ({chain.Name}) did not return block {tag}. It may be behind.");
    }

    private IOException Disagreement(ulong number) =>
        new($"The two nodes for chain {chain.ChainId} ({chain.Name}) disagree about block {number}, so neither is trusted. Check rpcUrl and secondRpcUrl.");
}
