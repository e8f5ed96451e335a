using System.Globalization;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;
using System.Xml;
using ExcelDataReader;
using ExcelDataReader.Exceptions;
using ExcelNumberFormat;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A sheet's name, and its rows that have a value.</summary>
internal sealed record Sheet(string Name, List<GridRow> Rows);

/// <summary>Reads the values of one sheet of an XLSX workbook.</summary>
internal static partial class WorkbookReader
{
    private const string SaveAs = "Save it as an Excel workbook (.xlsx) without a password, or as CSV.";

    // ExcelDataReader looks up a code page when it starts.
    static WorkbookReader() => Encoding.RegisterProvider(CodePagesEncodingProvider.Instance);

    /// <summary>Returns whether a file is a ZIP archive, or the compound file of an XLS or encrypted workbook.</summary>
    public static bool IsPackage(byte[] bytes) => bytes is [(byte)'P', (byte)'K', 3, 4, ..] or [0xD0, 0xCF, 0x11, 0xE0, ..];

    /// <exception cref="CommandException">The file is no XLSX workbook, exceeds a limit, or has several sheets that could be the table.</exception>
    public static Sheet Read(string path, byte[] bytes, TableOptions options)
    {
        try
        {
            using var package = new ZipArchive(new MemoryStream(bytes));
            if (package.GetEntry(WorkbookPackage.WorkbookPart) is null)
            {
                throw CommandException.Usage($"{path} is not an XLSX workbook. {SaveAs}");
            }

            // The ZIP reader ends each part at its stated length.
            if (package.Entries.Sum(entry => (double)entry.Length) > TableLimits.MaxUnpackedBytes)
            {
                throw TableFile.TooLarge(path, TableLimits.MaxUnpackedBytes >> 20, "MiB when it is unpacked");
            }

            using var reader = ExcelReaderFactory.CreateOpenXmlReader(new MemoryStream(bytes));
            var name = reader.ResultsCount > 0 ? ChooseSheet(path, reader, options) : throw new InvalidDataException("The workbook has no sheet.");
            reader.Reset();
            while (reader.Name != name && reader.NextResult()) { }

            if (!options.IsRendered && new WorkbookPackage(package).FindUncalculatedCell(name) is { } cell)
            {
                throw CommandException.Usage($"The formula in cell {cell} of {path} has no stored result. Open the file in a spreadsheet, and save it.");
            }

            return new(name, [.. ReadRows(path, reader)]);
        }
        catch (Exception e) when (IsDamage(e))
        {
            throw CommandException.Usage($"{path} is damaged, encrypted or in an older format. {SaveAs}");
        }
    }

    private static bool IsDamage(Exception e) =>
        e
            is InvalidDataException
                or ExcelReaderException
                or XmlException
                or FormatException
                or OverflowException
                or ArgumentException
                or InvalidOperationException
                or IndexOutOfRangeException;

    private static string ChooseSheet(string path, IExcelDataReader reader, TableOptions options)
    {
        List<(string Name, bool IsKnown, bool IsWide, int Rows)> candidates = [];
        do
        {
            if (reader.Name.Equals(options.Sheet, StringComparison.OrdinalIgnoreCase))
            {
                return reader.Name;
            }

            List<GridRow> sample = reader.VisibleState == "visible" ? [.. ReadRows(path, reader).Take(HeaderRow.SampleRows)] : [];
            if (HeaderRow.Find(sample, options.IsKnownColumn) is { Row: var header })
            {
                candidates.Add((reader.Name, header.Names.Any(options.IsKnownColumn), header.Filled > 1, sample.Count));
            }
        } while (reader.NextResult());

        var names = string.Join(", ", candidates.Select(sheet => $"'{sheet.Name}'"));
        var remedy = options.IsRendered ? "Hide the others." : "Name the table's with --sheet.";

        // A sheet with one column that is shorter than a wider table holds notes.
        var tables = candidates.FindAll(sheet => sheet.IsWide || !candidates.Exists(other => other.IsWide && other.Rows > sheet.Rows));
        return (tables, candidates.FindAll(sheet => sheet.IsKnown)) switch
        {
            ([], _) => throw CommandException.Usage($"{path} has no visible sheet with data."),
            _ when options.Sheet is not null => throw CommandException.Usage($"{path} has no sheet '{options.Sheet}'. Pass one of {names}."),
            (_, [var known]) => known.Name,
            ([var only], _) => only.Name,
            _ => throw CommandException.Usage($"{path} has several sheets with data: {names}. {remedy}"),
        };
    }

    private static IEnumerable<GridRow> ReadRows(string path, IExcelDataReader reader)
    {
        if (reader.FieldCount > TableLimits.MaxColumns)
        {
            throw TableFile.TooLarge(path, TableLimits.MaxColumns, "columns");
        }

        Dictionary<int, (CellFormat Format, NumberFormat? Padding)> formats = [];
        var cells = new object?[reader.FieldCount];
        var total = 0;
        var characters = 0L;
        for (var line = 1; reader.Read(); line++)
        {
            if (line > TableLimits.MaxRows)
            {
                throw TableFile.TooLarge(path, TableLimits.MaxRows, "rows");
            }

            for (var index = 0; index < cells.Length; index++)
            {
                cells[index] = ReadCell(reader, index, formats);
            }

            // A workbook stores a repeated text once.
            characters += cells.Sum(cell => (long)((cell as string)?.Length ?? 0));
            if (characters > TableLimits.MaxUnpackedBytes)
            {
                throw TableFile.TooLarge(path, TableLimits.MaxUnpackedBytes, "characters");
            }

            var length = Array.FindLastIndex(cells, cell => cell is not null) + 1;
            total += length;
            if (length > 0)
            {
                yield return total <= TableLimits.MaxCells ? new(line, cells[..length]) : throw TableFile.TooLarge(path, TableLimits.MaxCells, "cells");
            }
        }
    }

    private static object? ReadCell(IExcelDataReader reader, int index, Dictionary<int, (CellFormat Format, NumberFormat? Padding)> formats)
    {
        var value = reader.GetValue(index);
        if (value is null or string or bool)
        {
            return value ?? Describe(reader.GetCellError(index));
        }

        var id = reader.GetNumberFormatIndex(index);
        if (!formats.TryGetValue(id, out var known))
        {
            var code = reader.GetNumberFormatString(index) ?? "General";
            known = (new(id, code), LeadingZeros().IsMatch(Literal().Replace(code, "")) ? new NumberFormat(code) : null);
            formats[id] = known;
        }

        return value switch
        {
            DateTime time => ReadTime(time, known.Format),
            TimeSpan span => new FormattedCell(new NumberFormat("[h]:mm:ss").Format(span, CultureInfo.InvariantCulture), span.TotalDays, known.Format),
            _ => ReadNumber(Convert.ToDouble(value, CultureInfo.InvariantCulture), known.Format, known.Padding),
        };
    }

    private static object ReadNumber(double number, CellFormat format, NumberFormat? padding) =>
        number switch
        {
            _ when !double.IsFinite(number) => "#NUM!",
            _ when padding is not null && double.IsInteger(number) => new FormattedCell(padding.Format(number, CultureInfo.InvariantCulture), number, format),
            _ when format.Code == "General" => number,
            _ => new FormattedCell(number, number, format),
        };

    private static FormattedCell ReadTime(DateTime time, CellFormat format)
    {
        // A time without a date falls on the first day of the workbook's date system.
        if (time.Year < 1900 || time.Date == new DateTime(1904, 1, 1))
        {
            return new(time.ToString("HH:mm:ss.FFF", CultureInfo.InvariantCulture), time.TimeOfDay.TotalDays, format);
        }

        var pattern = time.TimeOfDay == TimeSpan.Zero ? "yyyy-MM-dd" : "yyyy-MM-ddTHH:mm:ss.FFF";

        // Spreadsheets count 29 February 1900, which did not exist.
        var days = time.ToOADate() - (time < new DateTime(1900, 3, 1) ? 1 : 0);
        return new(time.ToString(pattern, CultureInfo.InvariantCulture), days, format, IsDate: true);
    }

    private static string? Describe(CellError? error) =>
        error switch
        {
            null => null,
            CellError.DIV0 => "#DIV/0!",
            CellError.NA => "#N/A",
            CellError.NAME => "#NAME?",
            _ => $"#{error}!",
        };

    [GeneratedRegex(
        """
            "[^"]*"|\[[^\]]*\]|[\\_*].
            """
    )]
    private static partial Regex Literal();

    // Two zeros before the decimal point pad a number, as in 000 or 000-0000.
    [GeneratedRegex(@"\A[^.;Ee0]*0[^.;Ee0]*0")]
    private static partial Regex LeadingZeros();
}
