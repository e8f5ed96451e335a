namespace Hyperspace.Host.Cli.Tables;

/// <summary>Finds a table's header below its title.</summary>
internal static class HeaderRow
{
    /// <summary>The number of rows from which a table's shape is judged.</summary>
    public const int SampleRows = 50;

    /// <summary>Returns the header, or null if all rows are empty.</summary>
    public static GridRow? Find(IEnumerable<GridRow> rows, Func<string, bool> isKnownColumn)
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
            return sample[known];
        }

        var typical = sample.Select(row => row.Filled).Order().ElementAt(sample.Count / 2);
        var margin = sample.Min(FirstFilled);
        var index = 0;
        while (index + 1 < sample.Count && IsTitle(sample[index], sample[index + 1], typical, margin))
        {
            index++;
        }

        return sample[index];
    }

    // A header whose first cell is empty names no index column, as in an export of pandas. A title starts at the margin or is set apart.
    private static bool IsTitle(GridRow row, GridRow next, int typical, int margin)
    {
        var isSetApart = next.Line > row.Line + 1 && row.Filled < next.Filled;
        var isNarrow = row.Filled * 2 <= typical && (FirstFilled(row) == margin || row.Filled * 2 < typical);
        return isSetApart || isNarrow;
    }

    private static bool FollowsGap(List<GridRow> sample, int index) => sample[index].Line - sample[index - 1].Line > 1 && sample[0].Filled <= 2 && index < 5;

    private static int FirstFilled(GridRow row) => Array.FindIndex(row.Cells, cell => !GridRow.IsBlank(cell));
}
