using System.Globalization;
using CsvHelper;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>Splits delimited text into records, and finds its separator.</summary>
internal static class CsvRecords
{
    /// <summary>The separators that spreadsheets and exports write, in order of preference.</summary>
    public const string Separators = ",;\t|";

    /// <summary>The separator of a table with one column. No text has it, so cells can hold unquoted commas.</summary>
    public const char NoSeparator = '\x1f';

    /// <summary>Returns the separator that a <c>sep=</c> line states, or else the one that gives the best table.</summary>
    /// <exception cref="CommandException">Two separators give equally good tables.</exception>
    public static char FindSeparator(string path, string text, Func<string, bool> isKnownColumn)
    {
        if (FindStatedSeparator(text) is { } stated)
        {
            return stated;
        }

        var splits = Separators.Select(separator => TrySplit(text, separator, isKnownColumn)).OfType<Split>();
        return splits.OrderByDescending(split => split.Rank).ThenByDescending(split => split.Header.Cells.Length).ToList() switch
        {
            [] => NoSeparator,
            [{ IsConsistent: true } best, var other, ..] when best.Rank == other.Rank => throw CommandException.Usage(
                $"Line {best.Header.Line} of {path} could be split at '{best.Separator}' or at '{other.Separator}'. "
                    + $"Add a first line that names the separator: sep={best.Separator} or sep={other.Separator}"
            ),
            [var best, ..] => best.Separator,
        };
    }

    /// <summary>Reads all records, including empty ones, but without a <c>sep=</c> line.</summary>
    public static IEnumerable<GridRow> Read(string text, char separator)
    {
        Dictionary<long, CsvMalformedReason> malformed = [];
        var options = new CsvReaderOptions
        {
            Separator = separator,
            HasHeader = false,
            SkipEmptyLines = false,
            SkipLines = FindStatedSeparator(text) is null ? 0 : 1,
            TrackLineNumbers = true,
            PoolStrings = true,
            OnMalformedRecord = record => malformed[record.LineNumber] = record.Reason,
        };
        using var reader = CsvReader.FromText(text, options);
        while (reader.Read())
        {
            // One more than the limit is enough to refuse the file.
            var cells = new object?[Math.Min(reader.FieldCount, TableLimits.MaxColumns + 1)];
            for (var index = 0; index < cells.Length; index++)
            {
                cells[index] = reader.GetString(index);
            }

            // A quotation mark inside a cell, as in 5" nails, is text. In a record of several lines, it can hide a quote that is never closed.
            var isMalformed =
                malformed.Remove(reader.LineNumber, out var reason) && (reason != CsvMalformedReason.StrayQuote || reader.RawRecord.Contains((byte)'\n'));
            yield return new((int)reader.LineNumber, cells, isMalformed);
        }
    }

    private static char? FindStatedSeparator(string text) =>
        text.StartsWith("sep=", StringComparison.OrdinalIgnoreCase)
        && text.AsSpan(4) is [< '\x7f' and not ('"' or '\r' or '\n') and var stated, '\r' or '\n', ..]
            ? stated
            : null;

    private static Split? TrySplit(string text, char separator, Func<string, bool> isKnownColumn)
    {
        var sample = Read(text, separator).Where(row => row.Filled > 0).Take(HeaderRow.SampleRows).ToList();
        if (HeaderRow.Find(sample, isKnownColumn) is not { Row: { Cells.Length: > 1 } header })
        {
            return null;
        }

        var table = sample.SkipWhile(row => row != header).ToList();
        var alike = table.Count(row => row.Cells.Length == header.Cells.Length && !row.IsMalformed);

        // A line without the separator is a title, or the header of one column whose cells are sentences or decimal numbers.
        var isKnown = header.Names.Any(isKnownColumn);
        var followsOneCell = sample.TakeWhile(row => row != header).Any(row => row.Cells.Length == 1);
        var isOneColumn = followsOneCell && !isKnown && (alike * 5 < table.Count * 4 || header.Cells.Any(IsFragment));
        return isOneColumn ? null : new(separator, header, isKnown, HasWholeNames(header, table), IsConsistent: alike == table.Count, alike);
    }

    // In text, a space follows a comma or a semicolon. A space follows a separator only if it does so in every row.
    private static bool HasWholeNames(GridRow header, List<GridRow> table)
    {
        var hidesSeparator = header.Names.Any(name => name.Zip(name.Skip(1)).Any(pair => Separators.Contains(pair.First) && pair.Second != ' '));
        var isSpaced = table.TrueForAll(row => row.Cells.Skip(1).All(cell => cell is "" || GridRow.StartsWithSpace(cell)));
        return !hidesSeparator && (isSpaced || !header.Cells.Any(GridRow.StartsWithSpace));
    }

    private static bool IsFragment(object? cell) => cell is string text && (text.StartsWith(' ') || double.TryParse(text, CultureInfo.InvariantCulture, out _));

    /// <summary>The table that a separator gives. <paramref name="Rows"/> counts the sampled rows that have as many cells as the header.</summary>
    private sealed record Split(char Separator, GridRow Header, bool IsKnown, bool HasWholeNames, bool IsConsistent, int Rows)
    {
        /// <summary>The evidence for the separator, strongest first. A tab is rarely text.</summary>
        public (bool, bool, bool, int, bool) Rank => (IsKnown, HasWholeNames, IsConsistent, Rows, Separator == '\t');
    }
}
