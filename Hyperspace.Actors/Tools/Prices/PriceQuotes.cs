using System.Collections.Concurrent;
using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Prices;

/// <summary>
/// Stores a price quote for each tool. The quote is the price that this peer most recently paid for the tool or showed to its agents. A call that sets no
/// maximum price pays at most the quoted price. Implementations are thread-safe.
/// </summary>
internal interface IPriceQuotes
{
    /// <summary>
    /// Returns a tool's last known price, which is the price that this peer last paid or last showed to an agent. Returns null if no such price was stored or
    /// the entry was evicted.
    /// </summary>
    ToolPrice? Find(ToolId toolId);

    /// <summary>Records prices that were just quoted or paid.</summary>
    void Put(params IEnumerable<(ToolId ToolId, ToolPrice Price)> prices);
}

/// <summary>Persists price quotes in the data directory, so that an agent never pays more than the price it was quoted, even after a restart.</summary>
internal sealed class PriceQuotes : IPriceQuotes, IDisposable
{
    /// <summary>The name of the quote file in the data directory.</summary>
    public const string FileName = "prices.db";

    /// <summary>The maximum number of stored price quotes. The oldest are evicted first.</summary>
    public const int Capacity = 10_000;

    /// <summary>The maximum number of stored quotes for the tools of all strangers together. The oldest are evicted first.</summary>
    public const int StrangerCapacity = 200;

    private const long MaxLogBytes = 128 * 1024;

    private const string Schema = """
        CREATE TABLE IF NOT EXISTS shown (
          number INTEGER PRIMARY KEY, tool TEXT NOT NULL UNIQUE, micro INTEGER NOT NULL, currency TEXT NOT NULL, per_tokens INTEGER NOT NULL);
        """;

    private readonly SqliteDatabase _database;
    private readonly ILoggingAdapter _log;
    private readonly int _capacity;
    private readonly IPeerDirectory? _peers;

    // Every paid call reads its quote. A write replaces the whole cache, so that a concurrent read cannot leave an outdated price in it.
    private volatile ConcurrentDictionary<ToolId, ToolPrice> _cache = new();

    /// <summary>Opens or creates the quote file in a data directory.</summary>
    public PriceQuotes(string directory, ILoggingAdapter log, int capacity = Capacity, Func<StoreOutboxWriter>? share = null, IPeerDirectory? peers = null)
    {
        _log = log;
        _capacity = capacity;
        _peers = peers;
        _database = new(Path.Combine(directory, FileName), Schema) { CreateMirror = share, MaxIdleLogBytes = MaxLogBytes };

        // Open the file now, so that no paid call waits for PostgreSQL.
        _ = _database.Writer;
    }

    /// <summary>Declares that all price quotes are also copied to the peer's shared database, if one is configured.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["shown"]);

    public ToolPrice? Find(ToolId toolId)
    {
        try
        {
            const string Select = "SELECT micro, currency, per_tokens FROM shown WHERE tool = $0";
            var cache = _cache;
            if (cache.TryGetValue(toolId, out var cached))
            {
                return cached;
            }

            if (_database.Read(file => file.Query(Select, ToPrice, toolId.Value)) is [{ } stored])
            {
                return cache[toolId] = stored;
            }

            return null;
        }
        catch (SqliteException e)
        {
            _log.Warning("Could not read the saved price of tool {0}, so the price is treated as unknown. Reason: {1}", toolId, e.Message);
            return null;
        }
    }

    public void Put(params IEnumerable<(ToolId ToolId, ToolPrice Price)> prices)
    {
        try
        {
            _database.Write(file => Insert(file, prices));
            _cache = new();
        }
        catch (SqliteException e)
        {
            // If this file cannot be written, sessions cannot be persisted either, so nothing is paid.
            _log.Warning("Could not write price quotes. {0}", e.Message);
        }
    }

    public void Dispose() => _database.Dispose();

    // A price without refunds is stored with the bitwise complement of per_tokens, which is negative.
    private static ToolPrice? ToPrice(SqliteDataReader row)
    {
        var amount = new Amount((ulong)row.GetInt64(0), Currency.Parse(row.GetString(1)));
        var perTokens = row.GetInt32(2);
        return perTokens < 0 ? new ToolPrice(amount, ~perTokens, HasNoRefunds: true) : new ToolPrice(amount, perTokens);
    }

    private bool IsFromStranger(string tool) => _peers?.IsTrusted(new ToolId(tool).GetProvider()) == false;

    private void Insert(SqliteStatements file, IEnumerable<(ToolId ToolId, ToolPrice Price)> prices)
    {
        var hasStrangers = false;
        foreach (var (tool, (amount, tokens, hasNoRefunds)) in prices)
        {
            var perTokens = hasNoRefunds ? ~tokens : tokens;
            hasStrangers |= IsFromStranger(tool.Value);
            object[] row = [tool.Value, (long)amount.MicroUnits, amount.Currency.Code, perTokens];

            // A quote limits later payments. Most searches only repeat the stored quotes, and need no sync.
            if (file.Scalar("SELECT 1 FROM shown WHERE (tool, micro, currency, per_tokens) = ($0, $1, $2, $3)", row) is null)
            {
                _database.SyncAfterCommit();
            }

            file.Execute("INSERT OR REPLACE INTO shown VALUES (NULL, $0, $1, $2, $3)", row);
        }

        var tools = hasStrangers ? file.Query("SELECT tool FROM shown ORDER BY number DESC", row => row.GetString(0)) : [];
        foreach (var tool in tools.Where(IsFromStranger).Skip(StrangerCapacity))
        {
            file.Execute("DELETE FROM shown WHERE tool = $0", tool);
        }

        file.Execute("DELETE FROM shown WHERE number <= (SELECT number FROM shown ORDER BY number DESC LIMIT 1 OFFSET $0)", _capacity);
    }
}
