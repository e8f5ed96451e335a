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
/// Searches a node's logs in the widest pages that the node accepts. Nodes share no code or wording for a refused range, so any failure narrows the page.
/// A missing log proves nothing, because a lagging server silently ends a page at its own head. This type is thread-safe.
/// </summary>
internal sealed class LogReader(IEvmNode node, TimeProvider time)
{
    private const ulong MaxPageBlocks = 2000;
    private const int MaxRecentPages = 32;
    private const int LaggingPages = 2;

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
    /// Returns the newest log that the chain's state implies. It searches only the last few pages of a range, so no payment may depend on the result.
    /// </summary>
    /// <exception cref="IOException">The node failed, or does not show such a log.</exception>
    public async Task<EvmLog> FindRecentAsync(LogFilter filter, ulong first, ulong last, Func<EvmLog, bool>? isMatch = null)
    {
        return await FindAsync(MaxRecentPages) ?? await ExpectAsync(() => FindAsync(LaggingPages));

        ValueTask<EvmLog?> FindAsync(int pages) =>
            ReadPagesAsync(filter, first, last, isBackward: true, default).Take(pages).SelectMany(page => page).FirstOrDefaultAsync(isMatch ?? (_ => true));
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
        catch (IOException e) when (e is not NodeBusyException)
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
