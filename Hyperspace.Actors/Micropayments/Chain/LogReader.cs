using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Selects a contract's logs.</summary>
/// <param name="Contract">The contract's address.</param>
/// <param name="Topics">For each position, a topic (<c>0x…</c>), an array of alternatives, or null for any.</param>
internal sealed record LogFilter(ReadOnlyMemory<byte> Contract, params object?[] Topics)
{
    /// <summary>Returns the topic of an event's signature.</summary>
    public static string Event(string signature) => Hex.Encode(Keccak256.Hash(Encoding.ASCII.GetBytes(signature)));

    /// <summary>Returns the topic of an indexed address.</summary>
    public static string Address(ReadOnlyMemory<byte> address) => Hex.Encode(AbiValue.Fixed(address.Span).Encoded);

    public bool Matches(EvmLog log) =>
        log.Contract == Hex.Encode(Contract.Span)
        && log.Topics.Count >= Topics.Length
        && Topics.Zip(log.Topics).All(pair => pair.First is string[] any ? any.Contains(pair.Second) : pair.First?.Equals(pair.Second) != false);
}

/// <summary>A log. Its values are lowercase hex (<c>0x…</c>).</summary>
internal sealed record EvmLog(string Contract, IReadOnlyList<string> Topics, string Data, ulong Block, string Transaction)
{
    /// <summary>Reads the logs of a query's result or of a receipt.</summary>
    /// <exception cref="IOException">The node's response is invalid.</exception>
    public static List<EvmLog> ReadAll(JsonElement logs) =>
        logs.ReadItems()
            .ConvertAll(log => new EvmLog(
                ReadHex(log.ReadMember("address")),
                log.ReadMember("topics").ReadItems().ConvertAll(topic => ReadHex(topic, Keccak256.Size)),
                ReadHex(log.ReadMember("data")),
                RpcValue.ReadUInt64(log.ReadMember("blockNumber")),
                ReadHex(log.ReadMember("transactionHash"), Keccak256.Size)
            ));

    private static string ReadHex(JsonElement value, int? size = null) => Hex.Encode(RpcValue.ReadData(value, size));
}

/// <summary>
/// Searches a node's logs in the widest pages that the node accepts. Nodes share no status, code or wording for a refused range, so any failure that
/// outlasts the retries narrows the page. A missing log proves nothing, because a lagging server silently ends a page at its own head. This type is
/// thread-safe.
/// </summary>
internal sealed class LogReader(IEvmNode node, TimeProvider time)
{
    private const ulong MaxPageBlocks = 2000;
    private const int NewestPages = 2;
    private const ulong RecentSeconds = 15 * 60;
    private const ulong ClockSkewSeconds = 30;
    private static readonly TimeSpan RecentSearchTimeout = TimeSpan.FromSeconds(15);

    // Limits change, and a failure can have had another cause.
    private static readonly TimeSpan RefusalLifetime = TimeSpan.FromMinutes(10);

    private volatile Widths _widths = Widths.Unknown;

    /// <summary>Returns the matching logs of a range of blocks, oldest first.</summary>
    public IAsyncEnumerable<EvmLog> SearchForwardAsync(LogFilter filter, ulong first, ulong last, CancellationToken cancellationToken = default) =>
        ReadPagesAsync(filter, first, last, isBackward: false, cancellationToken).SelectMany(page => page);

    /// <summary>Returns the matching logs of a range of blocks, newest first.</summary>
    public IAsyncEnumerable<EvmLog> SearchBackwardAsync(LogFilter filter, ulong first, ulong last, CancellationToken cancellationToken = default) =>
        ReadPagesAsync(filter, first, last, isBackward: true, cancellationToken).SelectMany(page => page);

    /// <summary>
    /// Returns a log that the chain's state implies. The search has a time limit, because a payment may wait for it. No payment may depend on its result.
    /// </summary>
    /// <param name="filter">The logs to consider.</param>
    /// <param name="first">The oldest block to search.</param>
    /// <param name="last">The newest block to search.</param>
    /// <param name="isMatch">A further condition, or null.</param>
    /// <param name="sentAt">The approximate time of the transaction in Unix seconds, or null to find the newest log of the last minutes.</param>
    /// <exception cref="IOException">The node failed, or did not show such a log in time.</exception>
    public async Task<EvmLog> FindRecentAsync(LogFilter filter, ulong first, ulong last, Func<EvmLog, bool>? isMatch = null, ulong? sentAt = null)
    {
        using var limit = new CancellationTokenSource(RecentSearchTimeout, time);
        var stop = limit.Token;
        try
        {
            return await FindNewestAsync() ?? await FindOlderAsync() ?? await ExpectAsync(FindNewestAsync, stop);
        }
        catch (OperationCanceledException e)
        {
            throw new IOException($"The node's logs could not be searched within {RecentSearchTimeout.TotalSeconds} s.", e);
        }

        ValueTask<EvmLog?> FindNewestAsync() => FindAsync(ReadPagesAsync(filter, first, last, isBackward: true, stop).Take(NewestPages));

        async ValueTask<EvmLog?> FindOlderAsync()
        {
            var confirmed = await node.Confirmed.GetAsync(stop);
            var isDated = sentAt < confirmed.Time;
            var since = isDated ? sentAt!.Value - ClockSkewSeconds : confirmed.Time - RecentSeconds;
            var from = Math.Max(first, await node.Confirmed.FindFirstAsync(since, confirmed, stop));
            return await FindAsync(ReadPagesAsync(filter, from, last, isBackward: !isDated, stop));
        }

        ValueTask<EvmLog?> FindAsync(IAsyncEnumerable<List<EvmLog>> pages) => pages.SelectMany(page => page).FirstOrDefaultAsync(isMatch ?? (_ => true), stop);
    }

    /// <summary>Returns the oldest log of a range, in which the chain's state implies one.</summary>
    /// <exception cref="IOException">The node failed, or does not show such a log.</exception>
    public Task<EvmLog> FindFirstAsync(LogFilter filter, ulong first, ulong last, CancellationToken cancellationToken = default) =>
        ExpectAsync(() => SearchForwardAsync(filter, first, last, cancellationToken).FirstOrDefaultAsync(cancellationToken), cancellationToken);

    private static Task<EvmLog> ExpectAsync(Func<ValueTask<EvmLog?>> search, CancellationToken cancellationToken = default) =>
        NodeRetries.WhileBehindAsync(
            async () =>
                await search() ?? throw new NodeBehindException("The node has no log of a transaction that it has executed. Check rpcUrl in chains.json."),
            cancellationToken
        );

    private async IAsyncEnumerable<List<EvmLog>> ReadPagesAsync(
        LogFilter filter,
        ulong first,
        ulong last,
        bool isBackward,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (var remaining = first <= last ? last - first + 1 : 0; remaining > 0; )
        {
            var width = Math.Min(remaining, GetWidths().Next);
            var from = isBackward ? first + remaining - width : last + 1 - remaining;
            if (await TryReadPageAsync(filter, from, width, cancellationToken) is { } page)
            {
                remaining -= width;
                yield return isBackward ? [.. page.AsEnumerable().Reverse()] : page;
            }
        }
    }

    /// <summary>Returns a page's logs, or null if a narrower page must be tried.</summary>
    private async Task<List<EvmLog>?> TryReadPageAsync(LogFilter filter, ulong from, ulong width, CancellationToken cancellationToken)
    {
        var query = new
        {
            address = Hex.Encode(filter.Contract.Span),
            fromBlock = RpcValue.Format(from),
            toBlock = RpcValue.Format(from + width - 1),
            topics = filter.Topics,
        };
        var wasAccepted = width <= GetWidths().Accepted;
        try
        {
            var page = EvmLog.ReadAll(await (wasAccepted ? NodeRetries.WhileBehindAsync(SendAsync, cancellationToken) : SendAsync()));
            _widths = GetWidths().Accept(width);
            return page;
        }
        catch (IOException e)
        {
            if (width == 1)
            {
                _widths = Widths.Unknown;
                throw new IOException($"{e.Message.TrimEnd('.')}. If that persists, set rpcUrl in chains.json to a node that serves eth_getLogs.", e);
            }

            _widths = GetWidths().Refuse(width, time.GetUtcNow());
            return null;
        }

        Task<JsonElement> SendAsync() => node.InvokeAsync("eth_getLogs", cancellationToken, query);
    }

    private Widths GetWidths()
    {
        var widths = _widths;
        return time.GetUtcNow() - widths.RefusedAt > RefusalLifetime ? widths with { Refused = null } : widths;
    }

    /// <summary>The widest page that the node accepted, and the narrowest that it refused. The next page bisects them, which finds the exact limit.</summary>
    private sealed record Widths(ulong Accepted, ulong? Refused, DateTimeOffset RefusedAt)
    {
        public static Widths Unknown { get; } = new(0, null, default);

        public ulong Next => Refused is { } refused ? (Accepted + refused) / 2 : MaxPageBlocks;

        public Widths Accept(ulong width) => this with { Accepted = Math.Max(Accepted, width), Refused = Refused > width ? Refused : null };

        public Widths Refuse(ulong width, DateTimeOffset now) => new(Accepted < width ? Accepted : 0, Math.Min(Refused ?? width, width), now);
    }
}
