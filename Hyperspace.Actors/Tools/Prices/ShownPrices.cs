using Akka.Event;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Prices;

/// <summary>What this peer last showed or paid for each tool: the most that it pays without being told. Safe for concurrent use.</summary>
internal interface IShownPrices
{
    /// <summary>The price of a tool; null when it was never shown or paid, or too many others were since.</summary>
    ToolPrice? Find(ToolId toolId);

    /// <summary>These were shown or paid just now.</summary>
    void Put(params IEnumerable<(ToolId ToolId, ToolPrice Price)> prices);
}

/// <summary>
/// The prices in a file of the data directory: after a restart, too, an agent pays what it was shown and no more. A damaged file is made
/// anew, and its tools are as never shown.
/// </summary>
internal sealed class ShownPrices : IShownPrices, IDisposable
{
    /// <summary>Its name in the data directory.</summary>
    public const string FileName = "prices.db";

    /// <summary>How many tools are remembered; those that were shown longest ago go.</summary>
    public const int Capacity = 10_000;

    private const string Schema = """
        CREATE TABLE IF NOT EXISTS shown (
          number INTEGER PRIMARY KEY, tool TEXT NOT NULL UNIQUE, micro INTEGER NOT NULL, currency TEXT NOT NULL, per_tokens INTEGER NOT NULL);
        """;

    private readonly Lock _gate = new();
    private readonly SqliteConnection _connection;
    private readonly SqliteStatements _prepared;
    private readonly ILoggingAdapter _log;
    private readonly int _capacity;
    private readonly RowWriter? _shared;

    private ShownPrices(SqliteConnection connection, ILoggingAdapter log, int capacity, Func<RowWriter>? share)
    {
        (_connection, _prepared, _log, _capacity, _shared) = (connection, new SqliteStatements(connection), log, capacity, share?.Invoke());
        _shared?.Capture(connection);
    }

    /// <summary>What of it is in the database, where a peer has one: all.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["shown"]);

    /// <summary>Opens the file of a data directory, or makes it.</summary>
    public static ShownPrices Open(string directory, ILoggingAdapter log, int capacity = Capacity, Func<RowWriter>? share = null)
    {
        var path = Path.Combine(directory, FileName);
        try
        {
            return new ShownPrices(Shared.Open(path), log, capacity, share);
        }
        catch (SqliteException e) when (SqliteFile.IsDamage(e))
        {
            log.Warning("{0} is damaged and made anew; tools with a price must be discovered again before they are paid. {1}", path, e.Message);
            SqliteFile.Delete(path);
            return new ShownPrices(Shared.Open(path), log, capacity, share);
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
                _log.Warning("The price that was shown for {0} can't be read, so it counts as never shown. {1}", toolId, e.Message);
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
                foreach (var (tool, price) in prices)
                {
                    using var put = _connection.Command(
                        "INSERT OR REPLACE INTO shown (tool, micro, currency, per_tokens) VALUES ($tool, $micro, $currency, $per_tokens)",
                        ("$tool", tool.Value),
                        ("$micro", (long)price.Amount.MicroUnits),
                        ("$currency", price.Amount.Currency.Code),
                        ("$per_tokens", price.PerTokens)
                    );
                    put.ExecuteNonQuery();
                }

                using var forget = _connection.Command(
                    "DELETE FROM shown WHERE number <= (SELECT number FROM shown ORDER BY number DESC LIMIT 1 OFFSET $capacity)",
                    ("$capacity", _capacity)
                );
                forget.ExecuteNonQuery();
                transaction.Commit();
            }
            catch (SqliteException e)
            {
                // Where this file can't be written, no session can either, so nothing is paid.
                _log.Warning("The prices that were shown can't be written. {0}", e.Message);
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
