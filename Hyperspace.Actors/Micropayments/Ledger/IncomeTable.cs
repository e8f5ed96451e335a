using System.Globalization;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Aggregates income by UTC day, tool and buyer, so the number of rows does not grow with the number of calls.</summary>
internal sealed class IncomeTable(LedgerFile file)
{
    /// <summary>The SQL definition of the income table, and of the totals that buyers paid before the checkpoint.</summary>
    public const string Schema = """
        CREATE TABLE income (
          day INTEGER NOT NULL, tool TEXT NOT NULL, buyer TEXT NOT NULL, currency TEXT NOT NULL, calls INTEGER NOT NULL, micro INTEGER NOT NULL,
          PRIMARY KEY (day, tool, buyer, currency)) WITHOUT ROWID;
        CREATE TABLE received (account TEXT NOT NULL, currency TEXT NOT NULL, micro INTEGER NOT NULL, PRIMARY KEY (account, currency)) WITHOUT ROWID;
        CREATE INDEX lines_settled ON lines (account, currency, amount) WHERE kind = 5;
        """;

    /// <summary>The SQL expression for the first day of the month of the column <c>day</c>.</summary>
    public const string Month = "unixepoch(day * 86400, 'unixepoch', 'start of month') / 86400";

    // The lines in which a buyer settles debt (LineKind.Settled).
    private const string Settlements = "lines INDEXED BY lines_settled WHERE kind = 5 AND account >= $peers AND account < $peers || 'z' AND amount LIKE '-%'";

    private const long DaySeconds = 86_400;

    private readonly Dictionary<(long Day, string Tool, string Buyer, string Currency), (int Calls, long Micro)> _unwritten = [];

    /// <summary>Returns a tool's name in the table. It includes a provider's token, because another owner can take the tool's name later.</summary>
    public static string GetName(string tool, string? tokenId) => tokenId is null ? tool : $"{tool}|{tokenId}";

    /// <summary>Returns the tool in a name from <see cref="GetName"/>.</summary>
    public static string WithoutToken(string name) => name.Split('|')[0];

    /// <summary>Adds an entry's income or refund to the daily totals.</summary>
    public void Add(DateTimeOffset time, Posting posting, Entry entry)
    {
        foreach (var line in entry.Lines.Where(line => line.Account == Account.Income))
        {
            var buyer = entry.Lines.First(other => other.Account.Name.StartsWith(Account.PeerPrefix, StringComparison.Ordinal)).Account.Name;
            var key = (ToUnixDay(time), posting.Tool ?? "", buyer[Account.PeerPrefix.Length..], line.Currency.Code);
            var (calls, micro) = _unwritten.GetValueOrDefault(key);
            _unwritten[key] = (calls + posting.Calls, micro - (long)line.Amount);
        }
    }

    /// <summary>Writes the totals that <see cref="Add"/> collected. Call this method once.</summary>
    public void Flush()
    {
        const string Add = "ON CONFLICT (day, tool, buyer, currency) DO UPDATE SET calls = calls + excluded.calls, micro = micro + excluded.micro";
        foreach (var ((day, tool, buyer, currency), (calls, micro)) in _unwritten)
        {
            file.Prepared.Execute($"INSERT INTO income VALUES ($0, $1, $2, $3, $4, $5) {Add}", day, tool, buyer, currency, calls, micro);
        }
    }

    /// <summary>Adds all settlements before the given ledger line to each buyer's paid total. Call this method before deleting those lines.</summary>
    public void CarryReceivedBefore(long line) =>
        file.Execute(
            $"""
            INSERT INTO received SELECT account, currency, -sum(CAST(amount AS INTEGER)) FROM {Settlements} AND id < $line GROUP BY account, currency
            ON CONFLICT (account, currency) DO UPDATE SET micro = micro + excluded.micro
            """,
            ("$peers", Account.PeerPrefix),
            ("$line", line)
        );

    /// <summary>Merges the income of each day before the given day into the first day of its month. Days are counted from the Unix epoch.</summary>
    public void MergeDaysBefore(long day)
    {
        file.Execute(
            $"""
            INSERT INTO income SELECT {Month}, tool, buyer, currency, sum(calls), sum(micro) FROM income WHERE day < $day AND day <> {Month} GROUP BY 1, 2, 3, 4
            ON CONFLICT (day, tool, buyer, currency) DO UPDATE SET calls = calls + excluded.calls, micro = micro + excluded.micro;
            DELETE FROM income WHERE day < $day AND day <> {Month}
            """,
            ("$day", day)
        );
    }

    /// <summary>
    /// Returns the income totals, grouped by tool, buyer or day. Money received from a buyer is applied to its oldest debts first. Money in an escrow is
    /// applied to its newest debts first.
    /// </summary>
    /// <param name="by">The field to group by.</param>
    /// <param name="since">The first day to include, or null to include all days.</param>
    /// <param name="limit">The maximum number of totals to return.</param>
    /// <param name="tokenId">The provider token whose income to include, or null to include all income.</param>
    /// <param name="until">The last day to include, or null to include all days.</param>
    public LedgerIncome Sum(IncomeBy by, DateTimeOffset? since, int limit, string? tokenId = null, DateTimeOffset? until = null)
    {
        var (column, order) = by switch
        {
            IncomeBy.Tool => ("substr(tool, 1, instr(tool || '|', '|') - 1)", "micro DESC, name"),
            IncomeBy.Buyer => ("buyer", "micro DESC, name"),
            _ => ("day", "name DESC"),
        };
        using var command = file.CreateCommand(
            $"""
            WITH paid AS (
              SELECT substr(account, length($peers) + 1) AS buyer, currency, sum(micro) AS total
              FROM (SELECT account, currency, micro FROM received UNION ALL SELECT account, currency, -CAST(amount AS INTEGER) FROM {Settlements})
              GROUP BY account, currency),
            held AS (
              SELECT substr(account, length($claimable) + 1) AS buyer, currency, CAST(debits AS INTEGER) - CAST(credits AS INTEGER) AS claimable
              FROM balances WHERE account >= $claimable AND account < $claimable || 'z'),
            earned AS (
              SELECT income.*, coalesce(total, 0) AS total, sum(micro) OVER (PARTITION BY buyer, currency ORDER BY day, tool) AS through,
                CASE WHEN claimable > 0 THEN max(coalesce(total, 0), sum(micro) OVER (PARTITION BY buyer, currency) - claimable) END AS unsecured,
                sum(micro) OVER (PARTITION BY buyer, currency) AS whole
              FROM income LEFT JOIN paid USING (buyer, currency) LEFT JOIN held USING (buyer, currency))
            SELECT {column} AS name, currency, sum(micro) AS micro, sum(calls), sum(max(0, min(total, through)) - max(0, min(total, through - micro))),
              coalesce(sum(max(unsecured, min(whole, through)) - max(unsecured, min(whole, through - micro))), 0)
            FROM earned WHERE day BETWEEN $since AND $until AND tool LIKE $tools
            GROUP BY name, currency ORDER BY {order}, currency LIMIT $limit
            """,
            ("$since", ToUnixDay(since ?? DateTimeOffset.MinValue)),
            ("$until", ToUnixDay(until ?? DateTimeOffset.MaxValue)),
            ("$peers", Account.PeerPrefix),
            ("$claimable", Account.ClaimablePrefix),
            ("$tools", GetName("%", tokenId)),
            ("$limit", limit)
        );
        using var reader = command.ExecuteReader();
        var sums = new List<IncomeSum>();
        while (reader.Read())
        {
            var name = by == IncomeBy.Day ? FormatDay(reader.GetInt64(0)) : reader.GetString(0);
            var micro = reader.GetInt64(2);
            var paid = reader.GetInt64(4);
            var claimable = reader.GetInt64(5);
            var currency = reader.GetString(1);
            sums.Add(
                new IncomeSum(
                    name.Length > 0 ? name : null,
                    ToAmount(micro, currency),
                    reader.GetInt64(3),
                    ToAmount(paid, currency),
                    ToAmount(micro - paid - claimable, currency),
                    ToAmount(claimable, currency)
                )
            );
        }

        return new LedgerIncome(sums);
    }

    public static LedgerAmount ToAmount(long micro, string currency) => new(micro.ToString(CultureInfo.InvariantCulture), currency);

    public static long ToUnixDay(DateTimeOffset time) => time.ToUnixTimeSeconds() / DaySeconds;

    private static string FormatDay(long day) => DateTimeOffset.FromUnixTimeSeconds(day * DaySeconds).ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
}
