using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Tests.Chain;

/// <summary>
/// An in-memory chain with one account, blocks and reorgs. Its mempool requires a 10% fee increase for a replacement and may evict any transaction.
/// </summary>
internal sealed class ModelChain
{
    private readonly Dictionary<string, ChainEvents.Signed> _signed = [];
    private readonly SortedDictionary<ulong, ChainEvents.Signed> _mempool = [];
    private readonly List<(byte[] Hash, List<ChainEvents.Signed> Transactions)> _blocks = [(Keccak256.Hash("genesis"u8), [])];
    private int _mined;

    public ulong Head => (ulong)_blocks.Count - 1;

    public ulong LatestCount => (ulong)_blocks.Sum(b => b.Transactions.Count);

    public ulong PendingCount
    {
        get
        {
            var count = LatestCount;
            while (_mempool.ContainsKey(count))
            {
                count++;
            }

            return count;
        }
    }

    /// <summary>The transactions in the current blocks, excluding those removed by a reorg.</summary>
    public IEnumerable<ChainEvents.Signed> Executed => _blocks.SelectMany(b => b.Transactions);

    /// <summary>Records that a transaction was persisted. Only persisted transactions may be sent.</summary>
    public void RecordPersisted(ChainEvents.Signed signed) => _signed[Hex.Encode(signed.Raw.Span)] = signed;

    /// <summary>Handles a raw transaction as a node would. Returns the error, or null if the transaction was accepted.</summary>
    public string? Send(ReadOnlyMemory<byte> raw)
    {
        Assert.True(_signed.TryGetValue(Hex.Encode(raw.Span), out var transaction), "A transaction was sent before it was persisted.");
        if (transaction!.Nonce < LatestCount)
        {
            return "nonce too low";
        }

        if (_mempool.TryGetValue(transaction.Nonce, out var there))
        {
            if (there.Hash.Span.SequenceEqual(transaction.Hash.Span))
            {
                return "already known";
            }

            if (transaction.MaxFee * 10 < there.MaxFee * 11 || transaction.PriorityFee * 10 < there.PriorityFee * 11)
            {
                return "replacement transaction underpriced";
            }
        }

        _mempool[transaction.Nonce] = transaction;
        return null;
    }

    public void Mine(int transactions)
    {
        var block = new List<ChainEvents.Signed>();
        for (var next = LatestCount; block.Count < transactions && _mempool.Remove(next, out var transaction); next++)
        {
            block.Add(transaction);
        }

        _blocks.Add((Keccak256.Hash(BitConverter.GetBytes(++_mined)), block));
    }

    /// <summary>Replaces the last blocks with empty ones. Their transactions return to the mempool or are dropped.</summary>
    public void Reorganize(int depth, Func<bool> forgets)
    {
        depth = Math.Min(depth, _blocks.Count - 1);
        var taken = _blocks.TakeLast(depth).SelectMany(b => b.Transactions).ToList();
        _blocks.RemoveRange(_blocks.Count - depth, depth);
        foreach (var transaction in taken.Where(_ => !forgets()))
        {
            _mempool.TryAdd(transaction.Nonce, transaction);
        }

        for (var i = 0; i < depth; i++)
        {
            Mine(0);
        }
    }

    public void Evict(int which)
    {
        if (_mempool.Count > 0)
        {
            _mempool.Remove(_mempool.Keys.ElementAt(which % _mempool.Count));
        }
    }

    /// <summary>Returns the result that a node would return for the query.</summary>
    public ChainQueryResult Query(ChainQuery questions, GasPrice price, Func<ChainIntent, string?> revert, int confirmations)
    {
        var sightings = new Dictionary<string, MinedTransaction>();
        foreach (var intent in questions.InFlight)
        {
            for (var height = 0; height < _blocks.Count; height++)
            {
                if (_blocks[height].Transactions.Find(t => t.IntentId == intent.Id) is { } found)
                {
                    sightings[intent.Id] = new MinedTransaction(
                        found.Hash,
                        new EvmReceipt((ulong)height, _blocks[height].Hash, true, 50_000, found.PriorityFee, null),
                        true
                    );
                }
            }
        }

        var estimate = questions.Next is { } next
            ? revert(next) is { } reason
                ? new GasEstimate(next.Id, null, reason)
                : new GasEstimate(next.Id, 50_000)
            : null;
        return new ChainQueryResult(Head, Head - Math.Min(Head, (ulong)confirmations), LatestCount, PendingCount, price, sightings, estimate);
    }
}

/// <summary>A wallet that produces cheap fake signatures, which are never verified.</summary>
internal sealed class FakeWallet : IWallet
{
    public ReadOnlyMemory<byte> Address { get; } = Enumerable.Repeat((byte)7, 20).ToArray();

    public byte[] SignDigest(ReadOnlySpan<byte> digest) => [.. digest, .. Keccak256.Hash(digest), 27];
}
