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

    /// <summary>Returns the income totals, grouped by tool, buyer or day.</summary>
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
            SELECT {column} AS name, currency, sum(micro) AS micro, sum(calls) FROM income WHERE day >= $since
            GROUP BY name, currency ORDER BY {order}, currency LIMIT $limit
            """,
            ("$since", since is { } first ? ToUnixDay(first) : long.MinValue),
            ("$limit", limit)
        );
        using var reader = command.ExecuteReader();
        var sums = new List<IncomeSum>();
        while (reader.Read())
        {
            var name = by == IncomeBy.Day ? FormatDay(reader.GetInt64(0)) : reader.GetString(0);
            sums.Add(
                new IncomeSum(
                    name.Length > 0 ? name : null,
                    new LedgerAmount(reader.GetInt64(2).ToString(CultureInfo.InvariantCulture), reader.GetString(1)),
                    reader.GetInt64(3)
                )
            );
        }

        return new LedgerIncome(sums);
    }

    private static long ToUnixDay(DateTimeOffset time) => time.ToUnixTimeSeconds() / DaySeconds;

    private static string FormatDay(long day) => DateTimeOffset.FromUnixTimeSeconds(day * DaySeconds).ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
}
