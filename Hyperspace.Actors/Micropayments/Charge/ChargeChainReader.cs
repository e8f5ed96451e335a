using System.Text.Json;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Reads the state of one authorization from its chain. Methods throw <see cref="IOException"/> if the chain cannot be queried.</summary>
/// <param name="node">The chain's node.</param>
/// <param name="authorization">The authorization.</param>
/// <param name="micro">The amount to transfer.</param>
internal sealed class ChargeChainReader(IEvmNode node, ChargeAuthorization authorization, ulong micro)
{
    // Public nodes limit the block range of a log query.
    private const ulong BlocksPerQuery = 1000;
    private const int WordBytes = 32;
    private static readonly string TransferEvent = Hex.Encode(Keccak256.Hash("Transfer(address,address,uint256)"u8));
    private static readonly string UsedEvent = Hex.Encode(Keccak256.Hash("AuthorizationUsed(address,bytes32)"u8));
    private readonly (string To, string Data) _call = ChargeTransactionBuilder.CreateCall(authorization, micro);

    private bool IsEip3009 => authorization.Settler is null;

    private string[] TransferTopics => [TransferEvent, ToTopic(authorization.From), ToTopic(authorization.To)];

    private string[] UsedTopics => [UsedEvent, ToTopic(authorization.From), authorization.Nonce];

    /// <summary>Simulates the settlement. Returns its gas, or the reason why it would fail.</summary>
    public async Task<(ulong Gas, string? Revert)> SimulateAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            var sender = Hex.Parse(authorization.Settler ?? authorization.To);
            return (await node.EstimateGasAsync(sender, Hex.Parse(_call.To), Hex.Parse(_call.Data), cancellationToken), null);
        }
        catch (EvmRpcException e) when (e.IsRevert)
        {
            return (0, e.Message);
        }
    }

    /// <summary>
    /// Returns whether the nonce is used, by default at the latest block. A used nonce does not prove payment, because the payer can cancel it or use it
    /// for another transfer.
    /// </summary>
    public async Task<bool> IsNonceUsedAsync(EvmBlock? confirmed = null)
    {
        var owner = Hex.Parse(authorization.From);
        var nonce = Hex.Parse(authorization.Nonce);
        if (IsEip3009)
        {
            return await IsBitSetAsync(Hex.Parse(authorization.Token), TokenCalls.AuthorizationState(owner, nonce), bit: 0, confirmed);
        }

        // Permit2 keeps nonces in bitmaps. The last byte of a nonce selects its bit.
        return await IsBitSetAsync(Permit2Authorization.Permit2.ToArray(), Permit2Calls.NonceBitmap(owner, nonce), bit: nonce[^1], confirmed);
    }

    private async Task<bool> IsBitSetAsync(byte[] contract, byte[] data, int bit, EvmBlock? confirmed)
    {
        var word = await (confirmed is null ? node.CallAsync(contract, data, default) : node.Confirmed.CallAsync(confirmed, contract, data, default));
        if (word.Length != WordBytes)
        {
            throw new IOException("The node returned an invalid nonce state.");
        }

        return !(new AbiWords(word).UInt256(0) >> bit).IsEven;
    }

    /// <summary>Returns the hash of the transaction that made the payment, or null if there is none.</summary>
    /// <param name="reported">The hash that the facilitator reported, if any. It avoids a search of the logs.</param>
    /// <param name="since">The earliest block time to accept, in Unix seconds. A transaction before this time belongs to another sale.</param>
    /// <param name="confirmed">The newest block to search.</param>
    public async Task<string?> FindTransactionAsync(string? reported, ulong since, EvmBlock confirmed)
    {
        if (reported is not null && await GetReceiptAsync(reported) is { ValueKind: JsonValueKind.Object } receipt && await PaysAsync(receipt, since))
        {
            return reported;
        }

        var end = confirmed.Number + 1;
        while (end > 0)
        {
            var first = end - Math.Min(end, BlocksPerQuery);
            var time = await GetTimeAsync(first);
            var candidates = time > authorization.ValidBefore ? [] : await GetCandidatesAsync(first, end - 1);
            foreach (var hash in candidates)
            {
                if (await IsSettlementAsync(hash) && await PaysAsync(await GetReceiptAsync(hash), since))
                {
                    return hash;
                }
            }

            if (time < since)
            {
                break;
            }

            end = first;
        }

        return null;
    }

    private async Task<List<string>> GetCandidatesAsync(ulong first, ulong last)
    {
        var filter = new
        {
            address = authorization.Token,
            fromBlock = RpcValue.Format(first),
            toBlock = RpcValue.Format(last),
            topics = IsEip3009 ? UsedTopics : TransferTopics,
        };
        var logs = GetItems(await node.InvokeAsync("eth_getLogs", default, filter));
        var relevant = logs.Where(log => IsEip3009 || IsTransfer(log));
        return [.. relevant.Select(log => GetHex(log, "transactionHash")).Distinct().Reverse()];
    }

    // Permit2 logs no nonce, so the call data identifies the payment. A facilitator may append an attribution tag.
    private async Task<bool> IsSettlementAsync(string hash)
    {
        if (IsEip3009)
        {
            return true;
        }

        var transaction = await node.InvokeAsync("eth_getTransactionByHash", default, hash);
        var hasCallData = GetHex(transaction, "input").StartsWith(_call.Data, StringComparison.Ordinal);
        return hasCallData && _call.To.Equals(GetMember(transaction, "to").ToString(), StringComparison.OrdinalIgnoreCase);
    }

    // An EIP-3009 token logs the transfer directly after the nonce, so one transfer cannot count for several authorizations.
    private async Task<bool> PaysAsync(JsonElement receipt, ulong since)
    {
        var logs = GetItems(GetMember(receipt, "logs"));
        var candidates = IsEip3009 ? logs.SkipWhile(log => !IsEvent(log, UsedTopics)).Skip(1).Take(1) : logs;
        if (!candidates.Any(IsTransfer))
        {
            return false;
        }

        var block = RpcValue.ReadUInt64(GetMember(receipt, "blockNumber"));
        return await GetTimeAsync(block) >= since;
    }

    private bool IsTransfer(JsonElement log) => IsEvent(log, TransferTopics) && GetHex(log, "data") == Hex.Encode(AbiValue.Number(micro).Encoded);

    private bool IsEvent(JsonElement log, string[] topics) =>
        GetHex(log, "address") == authorization.Token
        && GetItems(GetMember(log, "topics")).Select(topic => Hex.Encode(RpcValue.ReadData(topic))).SequenceEqual(topics);

    private Task<JsonElement> GetReceiptAsync(string hash) => node.InvokeAsync("eth_getTransactionReceipt", default, hash);

    private async Task<ulong> GetTimeAsync(ulong number)
    {
        const bool IncludesTransactions = false;
        var block = await node.InvokeAsync("eth_getBlockByNumber", default, RpcValue.Format(number), IncludesTransactions);
        return RpcValue.ReadUInt64(GetMember(block, "timestamp"));
    }

    private static string ToTopic(string address) => Hex.Encode(AbiValue.Fixed(Hex.Parse(address)).Encoded);

    private static string GetHex(JsonElement json, string name) => Hex.Encode(RpcValue.ReadData(GetMember(json, name)));

    private static JsonElement GetMember(JsonElement json, string name)
    {
        if (json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member))
        {
            return member;
        }

        throw new IOException($"The node's response has no '{name}'. The node may be behind.");
    }

    private static List<JsonElement> GetItems(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Array)
        {
            throw new IOException("The node returned invalid logs.");
        }

        return [.. json.EnumerateArray()];
    }
}
