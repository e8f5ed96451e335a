using System.Globalization;
using CsvHelper;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>Splits delimited text into records, and finds its separator.</summary>
internal static class CsvRecords
{
    /// <summary>The separators that spreadsheets and exports write, in order of preference.</summary>
    public const string Separators = ",;\t|";

    /// <summary>The separator of a table with one column. No text has it, so cells can hold unquoted commas.</summary>
    public const char NoSeparator = '\x1f';

    /// <summary>Returns the separator that a <c>sep=</c> line states, or else the one that splits most rows like their header.</summary>
    public static char FindSeparator(string text, Func<string, bool> isKnownColumn)
    {
        if (FindStatedSeparator(text) is { } stated)
        {
            return stated;
        }

        var best = Separators.Select(separator => (Separator: separator, Score: Score(text, separator, isKnownColumn))).MaxBy(entry => entry.Score);
        return best.Score.Rows > 0 ? best.Separator : NoSeparator;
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

    private static (int Rows, int Columns) Score(string text, char separator, Func<string, bool> isKnownColumn)
    {
        var sample = Read(text, separator).Where(row => row.Filled > 0).Take(HeaderRow.SampleRows).ToList();
        if (HeaderRow.Find(sample, isKnownColumn) is not { Cells.Length: > 1 } header)
        {
            return default;
        }

        var table = sample.SkipWhile(row => row != header).ToList();
        var alike = table.Count(row => row.Cells.Length == header.Cells.Length && !row.IsMalformed);

        // A first line without the separator is a title, or the header of one column whose cells are sentences or decimal numbers.
        var isOneColumn = sample[0].Cells.Length == 1 && !header.Names.Any(isKnownColumn) && (alike * 5 < table.Count * 4 || header.Cells.Any(IsFragment));
        return isOneColumn ? default : (Math.Max(alike, 1), header.Cells.Length);
    }

    private static bool IsFragment(object? cell) => cell is string text && (text.StartsWith(' ') || double.TryParse(text, CultureInfo.InvariantCulture, out _));
}
