using System.Globalization;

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

        // A row that starts with a number is data, so the row above it is a header that lacks names.
        var startsWithNumber = double.TryParse(sample[index].Names.First(name => name.Length > 0), CultureInfo.InvariantCulture, out _);
        return sample[index > 0 && startsWithNumber && sample[index].Line == sample[index - 1].Line + 1 ? index - 1 : index];
    }

    // A title has at most half of the table's cells, or an empty row below it. A header that only lacks its first name, as pandas writes it, is none.
    private static bool IsTitle(GridRow row, GridRow next, int typical, int margin)
    {
        var isSetApart = next.Line > row.Line + 1 && row.Filled < next.Filled;
        var lacksFirstName = FirstFilled(row) > margin && row.Filled == next.Filled - 1;
        return !lacksFirstName && (isSetApart || row.Filled * 2 <= typical);
    }

    private static bool FollowsGap(List<GridRow> sample, int index) => sample[index].Line - sample[index - 1].Line > 1 && sample[0].Filled <= 2 && index < 5;

    private static int FirstFilled(GridRow row) => Array.FindIndex(row.Cells, cell => !GridRow.IsBlank(cell));
}
