namespace Hyperspace.Host.Cli.Tables;

/// <summary>Limits of the tables that commands read and write.</summary>
internal static class TableLimits
{
    /// <summary>The maximum size of a table's file.</summary>
    public const int MaxFileBytes = 64 << 20;

    /// <summary>The maximum size of a results file, which holds a table and its answers.</summary>
    public const int MaxResultsBytes = 256 << 20;

    /// <summary>The maximum size of a workbook's unpacked parts, and of the text in its cells.</summary>
    public const int MaxUnpackedBytes = 512 << 20;

    /// <summary>The maximum number of rows, including empty ones. A spreadsheet has the same limit.</summary>
    public const int MaxRows = 1_048_576;

    /// <summary>The maximum number of columns in a CSV file or a workbook.</summary>
    public const int MaxColumns = 2_000;

    /// <summary>The maximum number of cells in a CSV file or a workbook.</summary>
    public const int MaxCells = 20_000_000;

    /// <summary>The maximum number of characters in a workbook's cell. A longer result is truncated, and ends with a note.</summary>
    public const int MaxCellLength = 32_767;
}
