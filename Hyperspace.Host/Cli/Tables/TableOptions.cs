using System.Text;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>The choices for reading a table.</summary>
internal sealed record TableOptions
{
    /// <summary>The encoding of a text file without a byte order mark. The default is UTF-8.</summary>
    public Encoding? Encoding { get; init; }

    /// <summary>The name of a workbook's sheet. The default is the only visible sheet with a known column, or else with a table.</summary>
    public string? Sheet { get; init; }

    /// <summary>Returns whether the caller expects a column name. Such a name identifies the header and the sheet.</summary>
    public Func<string, bool> IsKnownColumn { get; init; } = _ => false;

    /// <summary>Whether a column without a name is left out. By default, it is an error.</summary>
    public bool SkipsUnnamedColumns { get; init; }

    /// <summary>If set, a text file without a table's extension has no header, and each line is a value of this column.</summary>
    public string? LineColumn { get; init; }

    /// <summary>Whether <see cref="TableFile.Render"/> wrote the file, so that its escapes are removed.</summary>
    public bool IsRendered { get; init; }
}
