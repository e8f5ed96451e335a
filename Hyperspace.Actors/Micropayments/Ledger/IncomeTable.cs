using System.Globalization;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Aggregates income by UTC day, tool and buyer, so the number of rows does not grow with the number of calls.</summary>
internal sealed class IncomeTable(LedgerFile file)
{
    /// <summary>The SQL definition of the income table.</summary>
    public const string Schema = """
        CREATE TABLE income (
          day INTEGER NOT NULL, tool TEXT NOT NULL, buyer TEXT NOT NULL, currency TEXT NOT NULL, calls INTEGER NOT NULL, micro INTEGER NOT NULL,
          PRIMARY KEY (day, tool, buyer, currency)) WITHOUT ROWID;
        """;

    /// <summary>The SQL definition of the index of settlements (<see cref="LineKind.Settled"/>). Files from earlier versions lack it.</summary>
    public const string Index = "CREATE INDEX IF NOT EXISTS lines_settled ON lines (account, currency, amount) WHERE kind = 5";

    private const long DaySeconds = 86_400;

    /// <summary>Adds an entry's income or refund to the daily totals.</summary>
    public void Add(DateTimeOffset time, Posting posting, Entry entry)
    {
        foreach (var line in entry.Lines.Where(line => line.Account == Account.Income))
        {
            var buyer = entry.Lines.First(other => other.Account.Name.StartsWith(Account.PeerPrefix, StringComparison.Ordinal)).Account.Name;
            file.Prepared.Execute(
                """
                INSERT INTO income VALUES ($0, $1, $2, $3, $4, $5)
                ON CONFLICT (day, tool, buyer, currency) DO UPDATE SET calls = calls + excluded.calls, micro = micro + excluded.micro
                """,
                ToUnixDay(time),
                posting.Tool ?? "",
                buyer[Account.PeerPrefix.Length..],
                line.Currency.Code,
                posting.Calls,
                (long)-line.Amount
            );
        }
    }

    /// <summary>Returns the income totals, grouped by tool, buyer or day. Money that is received from a buyer pays its oldest debt first.</summary>
    /// <param name="by">The field to group by.</param>
    /// <param name="since">The first day to include, or null to include all days.</param>
    /// <param name="limit">The maximum number of totals to return.</param>
    public LedgerIncome Sum(IncomeBy by, DateTimeOffset? since, int limit)
    {
        var (column, order) = by switch
        {
            IncomeBy.Tool => ("tool", "micro DESC, name"),
            IncomeBy.Buyer => ("buyer", "micro DESC, name"),
            _ => ("day", "name DESC"),
        };
        using var command = file.CreateCommand(
            $"""
            WITH received AS (
              SELECT substr(account, length($peers) + 1) AS buyer, currency, -sum(CAST(amount AS INTEGER)) AS total FROM lines INDEXED BY lines_settled
              WHERE kind = 5 AND account >= $peers AND account < $peers || 'z' AND amount LIKE '-%' GROUP BY account, currency),
            earned AS (
              SELECT income.*, coalesce(total, 0) AS total, sum(micro) OVER (PARTITION BY buyer, currency ORDER BY day, tool) AS through
              FROM income LEFT JOIN received USING (buyer, currency))
            SELECT {column} AS name, currency, sum(micro) AS micro, sum(calls), sum(max(0, min(total, through)) - max(0, min(total, through - micro)))
            FROM earned WHERE day >= $since
            GROUP BY name, currency ORDER BY {order}, currency LIMIT $limit
            """,
            ("$since", since is { } first ? ToUnixDay(first) : long.MinValue),
            ("$peers", Account.PeerPrefix),
            ("$limit", limit)
        );
        using var reader = command.ExecuteReader();
        var sums = new List<IncomeSum>();
        while (reader.Read())
        {
            var name = by == IncomeBy.Day ? FormatDay(reader.GetInt64(0)) : reader.GetString(0);
            var (micro, paid, currency) = (reader.GetInt64(2), reader.GetInt64(4), reader.GetString(1));
            sums.Add(
                new IncomeSum(
                    name.Length > 0 ? name : null,
                    ToAmount(micro, currency),
                    reader.GetInt64(3),
                    ToAmount(paid, currency),
                    ToAmount(micro - paid, currency)
                )
            );
        }

        return new LedgerIncome(sums);
    }

    private static LedgerAmount ToAmount(long micro, string currency) => new(micro.ToString(CultureInfo.InvariantCulture), currency);

    private static long ToUnixDay(DateTimeOffset time) => time.ToUnixTimeSeconds() / DaySeconds;

    private static string FormatDay(long day) => DateTimeOffset.FromUnixTimeSeconds(day * DaySeconds).ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
}
