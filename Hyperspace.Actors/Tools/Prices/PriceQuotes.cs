using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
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

/// <summary>
/// Persists price quotes in the data directory, so that an agent never pays more than the price it was quoted, even after a restart. If the file is corrupt, it
/// is recreated and the quotes are lost.
/// </summary>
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

    private readonly Lock _gate = new();
    private readonly SqliteConnection _connection;
    private readonly SqliteStatements _prepared;
    private readonly ILoggingAdapter _log;
    private readonly int _capacity;
    private readonly StoreOutboxWriter? _shared;
    private readonly Func<string, bool> _isFromStranger;

    private PriceQuotes(SqliteConnection connection, ILoggingAdapter log, int capacity, Func<StoreOutboxWriter>? share, IPeerDirectory? peers)
    {
        (_connection, _prepared, _log, _capacity, _shared) = (connection, new SqliteStatements(connection), log, capacity, share?.Invoke());
        _shared?.CaptureChanges(connection);
        _isFromStranger = tool => peers?.IsTrusted(tool.Split('/')[0]) == false;
        connection.CreateFunction("is_from_stranger", _isFromStranger);
    }

    /// <summary>Declares that all price quotes are also copied to the peer's shared database, if one is configured.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["shown"]);

    /// <summary>Opens or creates the quote file in a data directory.</summary>
    public static PriceQuotes Open(
        string directory,
        ILoggingAdapter log,
        int capacity = Capacity,
        Func<StoreOutboxWriter>? share = null,
        IPeerDirectory? peers = null
    )
    {
        var path = Path.Combine(directory, FileName);
        try
        {
            return new PriceQuotes(Shared.Open(path), log, capacity, share, peers);
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            log.Warning(
                "The file of saved tool prices, {0}, is corrupt and will be recreated. Discover paid tools again before calling them. Reason: {1}",
                path,
                e.Message
            );
            SqliteFile.Delete(path);
            return new PriceQuotes(Shared.Open(path), log, capacity, share, peers);
        }
    }

    public ToolPrice? Find(ToolId toolId)
    {
        lock (_gate)
        {
            try
            {
                using var row = _prepared.Read("SELECT micro, currency, per_tokens FROM shown WHERE tool = $0", toolId.Value);
                return row.Read() ? new ToolPrice(new Amount((ulong)row.GetInt64(0), Currency.Parse(row.GetString(1))), row.GetInt32(2)) : null;
            }
            catch (SqliteException e)
            {
                _log.Warning("Could not read the saved price of tool {0}, so the price is treated as unknown. Reason: {1}", toolId, e.Message);
                return null;
            }
        }
    }

    public void Put(params IEnumerable<(ToolId ToolId, ToolPrice Price)> prices)
    {
        lock (_gate)
        {
            try
            {
                using var transaction = _connection.BeginTransaction();
                var hasStrangers = false;
                foreach (var (tool, price) in prices)
                {
                    hasStrangers |= _isFromStranger(tool.Value);
                    using var put = _connection.Command(
                        "INSERT OR REPLACE INTO shown (tool, micro, currency, per_tokens) VALUES ($tool, $micro, $currency, $per_tokens)",
                        ("$tool", tool.Value),
                        ("$micro", (long)price.Amount.MicroUnits),
                        ("$currency", price.Amount.Currency.Code),
                        ("$per_tokens", price.PerTokens)
                    );
                    put.ExecuteNonQuery();
                }

                if (hasStrangers)
                {
                    _connection.Execute(
                        "DELETE FROM shown WHERE number IN (SELECT number FROM shown WHERE is_from_stranger(tool) ORDER BY number DESC LIMIT -1 OFFSET $max)",
                        ("$max", StrangerCapacity)
                    );
                }

                using var evict = _connection.Command(
                    "DELETE FROM shown WHERE number <= (SELECT number FROM shown ORDER BY number DESC LIMIT 1 OFFSET $capacity)",
                    ("$capacity", _capacity)
                );
                evict.ExecuteNonQuery();
                transaction.Commit();
                if (hasStrangers)
                {
                    _connection.TruncateLog(MaxLogBytes);
                }
            }
            catch (SqliteException e)
            {
                // If this file cannot be written, sessions cannot be persisted either, so nothing is paid.
                _log.Warning("Could not write price quotes. {0}", e.Message);
            }
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _shared?.Dispose();
            _prepared.Dispose();
        }
    }
}
