using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Prints JSON values as human-readable text.</summary>
internal static class Print
{
    private const int MaxCellLength = 120;
    private const int ZeroWidthNonJoiner = 0x200C;
    private const int ZeroWidthJoiner = 0x200D;

    /// <summary>A line width that is large enough to be effectively unlimited.</summary>
    public const int UnlimitedWidth = 100_000;

    /// <summary>Prints an object as one line of JSON or as a list of fields.</summary>
    public static void Fields(JsonObject fields, bool json)
    {
        if (json)
        {
            Console.Out.WriteLine(fields.ToJsonString(JsonText.Plain));
        }
        else
        {
            Fields(fields);
        }
    }

    /// <summary>
    /// Prints an object as a list of fields, with dotted names for nested fields. Lines are never wrapped, so that IDs and addresses can be copied.
    /// </summary>
    public static void Fields(JsonNode? node) => Fields(node, Console.Out);

    /// <summary>Writes an object as a list of fields.</summary>
    public static void Fields(JsonNode? node, TextWriter writer)
    {
        var fields = Flatten("", node!.AsObject()).ToList();
        var width = fields.Max(f => f.Name.Length);
        foreach (var (name, value) in fields)
        {
            writer.WriteLine($"{name.PadRight(width)}  {PeerNames.Annotate(value)}");
        }
    }

    /// <summary>
    /// Prints selected fields of an array of objects as a table. Peer IDs are replaced with display names, except in ID columns. Those columns keep their
    /// values so that they can be copied, and the names appear in a separate column.
    /// </summary>
    public static void Table(JsonNode? rows, IReadOnlyList<string> columns)
    {
        var array = rows?.AsArray() ?? [];
        if (array.Count == 0)
        {
            AnsiConsole.MarkupLine("[grey]none[/]");
            return;
        }

        var table = new Table().Border(TableBorder.Rounded);
        var names = array.Select(row => columns.Where(IsId).Select(c => PeerNames.FindOther(FormatValue(row![c]))).FirstOrDefault(n => n is not null)).ToList();
        var hasNames = !columns.Any(column => column is "displayName" or "from") && names.Any(name => name is not null);
        foreach (var column in hasNames ? columns.Prepend("peer") : columns)
        {
            table.AddColumn(new TableColumn(column) { NoWrap = IsId(column) });
        }

        foreach (var (row, name) in array.Zip(names))
        {
            var cells = columns.Select(c => IsId(c) ? FormatValue(row![c]) : PeerNames.Replace(FormatValue(row![c])));
            table.AddRow([.. (hasNames ? cells.Prepend(name ?? "") : cells).Select(cell => new Spectre.Console.Text(Shorten(cell)))]);
        }

        AnsiConsole.Write(table);
    }

    /// <summary>Prints untrusted multiline text. The text is escaped on a terminal, and unchanged if the output is redirected.</summary>
    public static void Lines(string text) => Console.Out.WriteLine(Console.IsOutputRedirected ? text : EscapeLines(text));

    /// <summary>Escapes each line of untrusted text with <see cref="EscapeLine"/>, preserving line breaks and tabs.</summary>
    internal static string EscapeLines(string text) =>
        string.Join(
            '\n',
            text.Replace("\r\n", "\n", StringComparison.Ordinal).Split('\n').Select(line => string.Join('\t', line.Split('\t').Select(EscapeLine)))
        );

    /// <summary>Escapes untrusted text like <see cref="EscapeLines"/>. Later lines are indented, so that they cannot imitate the command's own lines.</summary>
    internal static string EscapeIndented(string text) => EscapeLines(text).Replace("\n", "\n  ", StringComparison.Ordinal);

    /// <summary>
    /// Escapes untrusted text so that it stays on one line and cannot control the terminal. Line breaks, other control characters, invisible characters and
    /// bidirectional overrides become escape sequences. Zero-width joiners are preserved, because some writing systems need them. Users can pass <c>--json</c>
    /// to get the exact text.
    /// </summary>
    internal static string EscapeLine(string text)
    {
        var line = new StringBuilder(text.Length);
        foreach (var rune in text.EnumerateRunes())
        {
            _ = rune.Value switch
            {
                '\n' => line.Append(@"\n"),
                '\r' => line.Append(@"\r"),
                '\t' => line.Append(@"\t"),
                ZeroWidthNonJoiner or ZeroWidthJoiner => line.Append(rune),
                _ when Rune.GetUnicodeCategory(rune)
                        is UnicodeCategory.Control
                            or UnicodeCategory.Format
                            or UnicodeCategory.LineSeparator
                            or UnicodeCategory.ParagraphSeparator => rune.IsBmp
                    ? line.Append(CultureInfo.InvariantCulture, $@"\u{rune.Value:x4}")
                    : line.Append(CultureInfo.InvariantCulture, $@"\U{rune.Value:x8}"),
                _ => line.Append(rune),
            };
        }

        return line.ToString();
    }

    private static bool IsId(string column) => column is "id" or "name" || column.EndsWith("Id", StringComparison.Ordinal);

    private static IEnumerable<(string Name, string Value)> Flatten(string prefix, JsonObject fields) =>
        fields
            .Where(f => f.Value is not null)
            .SelectMany(f => f.Value is JsonObject nested ? Flatten($"{prefix}{f.Key}.", nested) : [(EscapeLine(prefix + f.Key), FormatValue(f.Value))]);

    private static string FormatValue(JsonNode? value) =>
        value switch
        {
            null => "",
            JsonArray array => string.Join(", ", array.Select(FormatValue)),
            JsonValue scalar when scalar.TryGetValue<string>(out var s) => EscapeLine(s),
            JsonValue scalar when scalar.TryGetValue<DateTimeOffset>(out var time) => time.ToString("u", CultureInfo.InvariantCulture),
            _ => EscapeLine(value.ToJsonString(JsonText.Plain)),
        };

    /// <summary>Shortens text to the width of a table cell.</summary>
    internal static string Shorten(string text) => text.Length <= MaxCellLength ? text : text[..(MaxCellLength - 1)] + "…";
}
