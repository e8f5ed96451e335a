using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A block of a chain.</summary>
/// <param name="Number">The block number.</param>
/// <param name="Time">The block's timestamp, in Unix seconds.</param>
/// <param name="Hash">The block hash (<c>0x…</c>).</param>
internal sealed record EvmBlock(ulong Number, ulong Time, string Hash);

/// <summary>
/// Reads a chain at the newest block that has the required confirmations. Methods throw <see cref="IOException"/> if the node keeps lagging, or if a second
/// node is configured and disagrees. This type is thread-safe.
/// </summary>
/// <param name="chain">The chain's configuration.</param>
/// <param name="node">The chain's node.</param>
/// <param name="second">A second node that must return the same results, or null for none.</param>
/// <param name="time">The time provider.</param>
internal sealed class ConfirmedBlocks(ChainOptions chain, IEvmNode node, IEvmNode? second, TimeProvider time)
{
    private readonly ulong _confirmationSeconds = GetConfirmationSeconds(chain);
    private readonly Lock _gate = new();
    private EvmBlock? _newest;
    private DateTimeOffset _newestAt;
    private Task _reading = Task.CompletedTask;
    private Task<EvmBlock>? _nextRead;

    /// <summary>The number of the newest block that was recently returned as confirmed, or 0.</summary>
    public ulong KnownNumber => GetKnown()?.Number ?? 0;

    /// <summary>Returns the newest confirmed block. Its number is never lower than that of a recent result.</summary>
    public Task<EvmBlock> GetAsync(CancellationToken cancellationToken)
    {
        // Concurrent callers share the next read. A burst of settlements would otherwise queue so many requests that the node prunes their block meanwhile.
        lock (_gate)
        {
            _reading = _nextRead ??= ReadAfterAsync(_reading);
            return _nextRead.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Calls a contract at a confirmed block and returns its return data.</summary>
    public async Task<byte[]> CallAsync(EvmBlock block, ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        object[] arguments = [new { to = Hex.Encode(to.Span), data = Hex.Encode(data.Span) }, RpcValue.Format(block.Number)];
        var result = await CallAsync(node);
        var other = second is null ? result : await CallAsync(second);
        return result.AsSpan().SequenceEqual(other) ? result : throw Disagreement(block.Number);

        async Task<byte[]> CallAsync(IEvmNode source) =>
            RpcValue.ReadData(await NodeRetries.WhileBehindAsync(() => source.InvokeAsync("eth_call", cancellationToken, arguments), cancellationToken));
    }

    /// <summary>
    /// Returns the receipt of a transaction with its block, or null unless the node shows it in the chain that ends at a confirmed block. A server can still
    /// return the receipt of a block that a reorganization has removed.
    /// </summary>
    public async Task<(JsonElement Receipt, EvmBlock Block)?> FindReceiptAsync(string hash, EvmBlock confirmed, CancellationToken cancellationToken)
    {
        var receipt = await node.InvokeAsync("eth_getTransactionReceipt", cancellationToken, hash);
        if (receipt.ValueKind == JsonValueKind.Null || RpcValue.ReadUInt64(receipt.ReadMember("blockNumber")) is var number && number > confirmed.Number)
        {
            return null;
        }

        var block = await GetBlockAsync(number, cancellationToken);
        return block.Hash == Hex.Encode(RpcValue.ReadData(receipt.ReadMember("blockHash"))) ? (receipt, block) : null;
    }

    /// <summary>Returns the number of the first block with a timestamp, or of one shortly before. The timestamp is in Unix seconds.</summary>
    public async Task<ulong> FindFirstAsync(ulong timestamp, EvmBlock confirmed, CancellationToken cancellationToken) =>
        (await BlockSearch.FindAsync(n => GetBlockAsync(n, cancellationToken), Math.Max(timestamp, 1) - 1, null, confirmed)).Number;

    /// <summary>Returns the number of the last confirmed block before a timestamp, or of one shortly after. The timestamp is in Unix seconds.</summary>
    public async Task<ulong> FindLastAsync(ulong timestamp, EvmBlock confirmed, CancellationToken cancellationToken) =>
        (await BlockSearch.FindAsync(n => GetBlockAsync(n, cancellationToken), timestamp, null, confirmed)).Number;

    private async Task<EvmBlock> ReadAfterAsync(Task previous)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            _nextRead = null;
        }

        return await ReadAsync(CancellationToken.None);
    }

    private async Task<EvmBlock> ReadAsync(CancellationToken cancellationToken)
    {
        var known = GetKnown();
        var head = await GetHeadAsync(node, "node", known, cancellationToken);
        if (second is not null && await GetHeadAsync(second, "second node", known, cancellationToken) is var other && other.Number < head.Number)
        {
            head = await GetBlockAsync(other.Number, cancellationToken);
        }

        // The servers behind one URL often differ by a block or two, so a head that is slightly lower than before is not an error.
        var number = head.Number - Math.Min(head.Number, (ulong)chain.Confirmations);
        var block = known;
        if (block is null || number > block.Number)
        {
            var deepEnough = number == head.Number ? head : await GetBlockAsync(number, cancellationToken);
            var oldEnough = head.Time - Math.Min(head.Time, _confirmationSeconds);
            block =
                _confirmationSeconds == 0 ? deepEnough : await BlockSearch.FindAsync(n => GetBlockAsync(n, cancellationToken), oldEnough, known, deepEnough);
        }

        if (second is not null && block != known && block != await GetBlockAsync(second, block.Number, cancellationToken))
        {
            throw Disagreement(block.Number);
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

    // Fewer confirmations shorten the time. More do not lengthen it, because a node keeps the state of only its latest blocks.
    private static ulong GetConfirmationSeconds(ChainOptions chain) =>
        KnownChains.Find(chain.ChainId) is { } known
            ? (ulong)(known.ConfirmationTime.TotalSeconds * Math.Min(chain.Confirmations, known.Confirmations) / known.Confirmations)
            : 0;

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
        var head = await NodeRetries.WhileBehindAsync(ReadHeadAsync, cancellationToken);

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

        async Task<EvmBlock> ReadHeadAsync()
        {
            var latest = await ReadBlockAsync(source, "latest", cancellationToken);
            if (latest.Number < known?.Number)
            {
                throw new NodeBehindException(
                    $"The {name} for chain {chain.ChainId} ({chain.Name}) is behind: it is at block {latest.Number}, but block {known.Number} was "
                        + "already read. Wait for it to catch up, or change the RPC URL."
                );
            }

            return latest;
        }
    }

    private Task<EvmBlock> GetBlockAsync(ulong number, CancellationToken cancellationToken) => GetBlockAsync(node, number, cancellationToken);

    private Task<EvmBlock> GetBlockAsync(IEvmNode source, ulong number, CancellationToken cancellationToken) =>
        NodeRetries.WhileBehindAsync(() => ReadBlockAsync(source, RpcValue.Format(number), cancellationToken), cancellationToken);

    private async Task<EvmBlock> ReadBlockAsync(IEvmNode source, string tag, CancellationToken cancellationToken)
    {
        var block = await source.InvokeAsync("eth_getBlockByNumber", cancellationToken, tag, false);
        if (
            block.ValueKind == JsonValueKind.Object
            && block.TryGetProperty("number", out var number)
            && block.TryGetProperty("timestamp", out var timestamp)
            && block.TryGetProperty("hash", out var hash)
            && (tag == "latest" || RpcValue.Format(RpcValue.ReadUInt64(number)) == tag)
        )
        {
            return new EvmBlock(RpcValue.ReadUInt64(number), RpcValue.ReadUInt64(timestamp), Hex.Encode(RpcValue.ReadData(hash, Keccak256.Size)));
        }

        throw new NodeBehindException($"The node for chain {chain.ChainId} ({chain.Name}) did not return block {tag}. It may be behind.");
    }

    private IOException Disagreement(ulong number) =>
        new($"The two nodes for chain {chain.ChainId} ({chain.Name}) disagree about block {number}, so neither is trusted. Check rpcUrl and secondRpcUrl.");
}
