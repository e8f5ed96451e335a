using System.Text.Json;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>A payment over a channel, as the ledger needs it to post a refund.</summary>
/// <param name="RequestId">The ID of the paid request.</param>
/// <param name="Tool">The tool that was paid for, or null if there is none.</param>
/// <param name="SessionId">The session that paid, or null if there is none.</param>
/// <param name="Micro">The cost, in micro-units.</param>
internal sealed record PaidRequest(string RequestId, string? Tool, SessionId? SessionId, ulong Micro);

/// <summary>Aggregates spending by UTC day, tool, seller and session. Also stores each paid request, because a refund's event names only the request.</summary>
internal sealed class SpendingTable(LedgerFile file)
{
    /// <summary>The SQL definition of the tables. In <c>purchases</c>, <c>number</c> and <c>refund</c> are entry numbers.</summary>
    public const string Schema = """
        CREATE TABLE spending (
          day INTEGER NOT NULL, tool TEXT NOT NULL, seller TEXT NOT NULL, account TEXT NOT NULL, currency TEXT NOT NULL, calls INTEGER NOT NULL,
          micro INTEGER NOT NULL, PRIMARY KEY (day, tool, seller, account, currency)) WITHOUT ROWID;
        CREATE TABLE purchases (
          request TEXT NOT NULL, seller TEXT NOT NULL, number INTEGER NOT NULL, tool TEXT, session TEXT, micro INTEGER NOT NULL, refund INTEGER,
          PRIMARY KEY (request, seller, number)) WITHOUT ROWID;
        """;

    private const string AddToRow = "ON CONFLICT DO UPDATE SET calls = calls + excluded.calls, micro = micro + excluded.micro";

    private readonly Dictionary<(long Day, string Tool, string Seller, string Account, string Currency), (int Calls, long Micro)> _unwritten = [];

    /// <summary>Adds an entry's expense or refund to the daily totals.</summary>
    public void Add(DateTimeOffset time, long number, Posting posting, Entry entry)
    {
        var tool = posting.Tool ?? "";
        var callChange = posting.Calls;
        foreach (var line in entry.Lines.Where(line => line.Account.IsExpense))
        {
            var key = (IncomeTable.ToUnixDay(time), tool, posting.Seller!, line.Account.Name, line.Currency.Code);
            var (calls, micro) = _unwritten.GetValueOrDefault(key);
            _unwritten[key] = (calls + callChange, micro + (long)line.Amount);

            // A refund on a closed channel has a second line. It reverses the correction at closing, which had no tool.
            tool = "";
            callChange = 0;
        }

        if (posting.Paid is { } paid)
        {
            const string Insert = "INSERT INTO purchases VALUES ($0, $1, $2, $3, $4, $5, NULL)";
            file.Prepared.Execute(Insert, paid.RequestId, posting.Seller, number, paid.Tool, paid.SessionId?.Value, (long)paid.Micro);
        }
    }

    /// <summary>Marks a request as refunded by an entry, and returns the request. Returns null if the request has been compacted.</summary>
    public PaidRequest? MarkRefunded(string seller, string requestId, long number) =>
        file
            .Prepared.Query(
                """
                UPDATE purchases SET refund = $2
                WHERE request = $0 AND seller = $1 AND number = (SELECT max(number) FROM purchases WHERE request = $0 AND seller = $1)
                RETURNING tool, session, micro
                """,
                row => new PaidRequest(
                    requestId,
                    row.IsDBNull(0) ? null : row.GetString(0),
                    SessionId.FromNullable(row.IsDBNull(1) ? null : row.GetString(1)),
                    (ulong)row.GetInt64(2)
                ),
                requestId,
                seller,
                number
            )
            .SingleOrDefault();

    /// <summary>Writes the totals that <see cref="Add"/> collected. Call this method once.</summary>
    public void Flush()
    {
        foreach (var ((day, tool, seller, account, currency), (calls, micro)) in _unwritten)
        {
            file.Prepared.Execute($"INSERT INTO spending VALUES ($0, $1, $2, $3, $4, $5, $6) {AddToRow}", day, tool, seller, account, currency, calls, micro);
        }
    }

    /// <summary>Returns the entry numbers of the requests that were paid before an entry, and refunded by that entry or a later one.</summary>
    public List<long> FindRefundedSince(long number) =>
        file.Prepared.Query("SELECT number FROM purchases WHERE number < $0 AND refund >= $0", row => row.GetInt64(0), number);

    /// <summary>Deletes the requests that were paid before an entry, except those with the given entry numbers.</summary>
    public void DeleteRequestsBefore(long number, List<long> retained) =>
        file.Execute(
            "DELETE FROM purchases WHERE number < $number AND number NOT IN (SELECT value FROM json_each($retained))",
            ("$number", number),
            ("$retained", JsonSerializer.Serialize(retained))
        );

    /// <summary>Merges session accounts into <see cref="LedgerCompaction.ExpiredSessions"/>, and each day before a day into the first of its month.</summary>
    public void Merge(List<string> sessions, long day)
    {
        const string IsExpired = "account IN (SELECT value FROM json_each($sessions))";
        const string IsOld = $"day < $day AND day <> {IncomeTable.Month}";
        file.Execute(
            $"""
            INSERT INTO spending SELECT day, tool, seller, $expired, currency, sum(calls), sum(micro) FROM spending WHERE {IsExpired}
            GROUP BY day, tool, seller, currency {AddToRow};
            DELETE FROM spending WHERE {IsExpired};
            INSERT INTO spending SELECT {IncomeTable.Month}, tool, seller, account, currency, sum(calls), sum(micro) FROM spending WHERE {IsOld}
            GROUP BY 1, 2, 3, 4, 5 {AddToRow};
            DELETE FROM spending WHERE {IsOld}
            """,
            ("$sessions", JsonSerializer.Serialize(sessions)),
            ("$expired", LedgerCompaction.ExpiredSessions),
            ("$day", day)
        );
    }

    /// <summary>Returns the spending totals of a period, grouped by tool, seller, session or day.</summary>
    public LedgerIncome Sum(LedgerCommands.GetIncome query)
    {
        var (column, order) = query.By switch
        {
            IncomeBy.Tool => ("tool", "total DESC, name"),
            IncomeBy.Seller => ("seller", "total DESC, name"),
            IncomeBy.Session => ("iif(account = $none, '', substr(account, length($sessions) + 1))", "total DESC, name"),
            _ => ("date(day * 86400, 'unixepoch')", "name DESC"),
        };
        using var command = file.CreateCommand(
            $"""
            SELECT {column} AS name, currency, sum(micro) AS total, sum(calls) FROM spending WHERE day BETWEEN $since AND $until
            GROUP BY name, currency ORDER BY {order}, currency LIMIT $limit
            """,
            ("$since", IncomeTable.ToUnixDay(query.Since ?? DateTimeOffset.MinValue)),
            ("$until", IncomeTable.ToUnixDay(query.Until ?? DateTimeOffset.MaxValue)),
            ("$none", Account.Expense.Name),
            ("$sessions", Account.SessionPrefix),
            ("$limit", query.Limit)
        );
        using var reader = command.ExecuteReader();
        var sums = new List<IncomeSum>();
        while (reader.Read())
        {
            var name = reader.GetString(0);
            sums.Add(new IncomeSum(name.Length > 0 ? name : null, IncomeTable.ToAmount(reader.GetInt64(2), reader.GetString(1)), reader.GetInt64(3)));
        }

        return new LedgerIncome(sums);
    }
}
