using System.Globalization;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A table's header, below its title.</summary>
/// <param name="Row">The header.</param>
/// <param name="Remedy">If the row could also be a title, the change that makes it a clear header. Otherwise null.</param>
internal sealed record HeaderRow(GridRow Row, string? Remedy = null)
{
    /// <summary>The number of rows from which a table's shape is judged.</summary>
    public const int SampleRows = 50;

    private const int MaxTitleRows = 5;

    /// <summary>Returns the header, or null if all rows are empty.</summary>
    public static HeaderRow? Find(IEnumerable<GridRow> rows, Func<string, bool> isKnownColumn)
    {
        var sample = rows.Where(row => row.Filled > 0).Take(SampleRows).ToList();
        if (sample.Count == 0)
        {
            return null;
        }

        // Data can contain a known name too, but then the rows above it are as wide.
        var known = sample.FindIndex(row => row.Names.Any(isKnownColumn));
        if (known == 0 || (known > 0 && (FollowsGap(sample, known) || sample.Take(known).All(row => row.Filled < sample[known].Filled))))
        {
            return new(sample[known]);
        }

        var typical = sample.Select(row => row.Filled).Order().ElementAt(sample.Count / 2);
        var margin = sample.Min(FirstFilled);
        for (var index = 0; ; index++)
        {
            var row = sample[index];
            if (index + 1 < sample.Count && IsTitle(row, sample[index + 1], typical, margin))
            {
                continue;
            }

            // A row that starts with a number is data, so the row above it is a header that lacks names.
            var startsWithNumber = double.TryParse(row.Names.First(name => name.Length > 0), CultureInfo.InvariantCulture, out _);
            if (index > 0 && startsWithNumber && row.Line == sample[index - 1].Line + 1)
            {
                return new(sample[index - 1]);
            }

            if (Judge(row, sample[(index + 1)..]) is { } header)
            {
                return header;
            }
        }
    }

    /// <summary>Judges a row by its content if its layout suits both a title and a header. Returns null for a title.</summary>
    private static HeaderRow? Judge(GridRow row, List<GridRow> rest)
    {
        if (rest is not [var next, var third, ..])
        {
            return new(row);
        }

        if (rest.Count(IsWider) * 2 > rest.Count && rest.FindIndex(IsWider) is < MaxTitleRows and var wider)
        {
            var isMarked = IsCaption(row, rest[wider]) || (wider > 0 && HasGap(rest[wider - 1], rest[wider]));
            return isMarked && Compare(wider) != row ? null : Decide(wider, "give each column a name");
        }

        if (IsCaption(row, next))
        {
            return Decide(0, "remove the spaces and colons around its names");
        }

        if (HasGap(row, next) && !HasGap(next, third) && next.Filled >= row.Filled)
        {
            return Decide(0, "delete the empty row below it");
        }

        // Rows above a later gap are usually data, so they are never skipped.
        var afterGap = Enumerable.Range(1, Math.Min(rest.Count, MaxTitleRows) - 1).FirstOrDefault(index => HasGap(rest[index - 1], rest[index]));
        var hasRival = afterGap > 0 && CellShapes.AreIdentifiers(rest[afterGap]) && Compare(afterGap) == rest[afterGap];
        return new(row, hasRival ? $"delete the empty row above line {rest[afterGap].Line}" : null);

        bool IsWider(GridRow other) => LastFilled(other) > LastFilled(row);

        GridRow? Compare(int rival) => CellShapes.FindHeader(row, rest[rival], rest[(rival + 1)..]);

        HeaderRow? Decide(int rival, string remedy) =>
            Compare(rival) switch
            {
                null => new(row, remedy),
                var header when header == row => new(row),
                _ => null,
            };
    }

    // A caption is a phrase that its commas split, or a label and its value, such as "Period:" and "March".
    private static bool IsCaption(GridRow row, GridRow next)
    {
        var cells = row.Cells.Where(cell => !GridRow.IsBlank(cell)).Select(cell => cell as string ?? "").ToList();
        var isPhrase = cells.Skip(1).All(cell => cell.StartsWith(' ')) && !next.Cells.Any(GridRow.StartsWithSpace);
        return cells.Count > 1 && (isPhrase || (cells[0].EndsWith(':') && !cells[^1].EndsWith(':')));
    }

    // A record of a CSV file can span lines.
    private static bool HasGap(GridRow row, GridRow next) => next.Line > row.Line + 1 + row.Cells.OfType<string>().Sum(cell => cell.AsSpan().Count('\n'));

    // A title has at most half of the table's cells, or an empty row below it. A header that only lacks its first name, as pandas writes it, is none.
    private static bool IsTitle(GridRow row, GridRow next, int typical, int margin)
    {
        var isSetApart = next.Line > row.Line + 1 && row.Filled < next.Filled;
        var lacksFirstName = FirstFilled(row) > margin && row.Filled == next.Filled - 1;
        return !lacksFirstName && (isSetApart || row.Filled * 2 <= typical);
    }

    private static bool FollowsGap(List<GridRow> sample, int index) =>
        sample[index].Line - sample[index - 1].Line > 1 && sample[0].Filled <= 2 && index < MaxTitleRows;

    private static int FirstFilled(GridRow row) => Array.FindIndex(row.Cells, cell => !GridRow.IsBlank(cell));

    private static int LastFilled(GridRow row) => Array.FindLastIndex(row.Cells, cell => !GridRow.IsBlank(cell));
}
