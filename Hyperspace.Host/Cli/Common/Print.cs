using System.Globalization;
using System.Linq.Expressions;
using System.Reflection;
using System.Text;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Prints results as human-readable text.</summary>
internal static class Print
{
    private const int MaxCellLength = 120;
    private const int ZeroWidthNonJoiner = 0x200C;
    private const int ZeroWidthJoiner = 0x200D;

    /// <summary>A line width that is large enough to be effectively unlimited.</summary>
    public const int UnlimitedWidth = 100_000;

    /// <summary>The console for tables and colors. It wraps lines only on a terminal. Its first use is slow.</summary>
    public static IAnsiConsole Rich
    {
        get
        {
            AnsiConsole.Profile.Width = Console.IsOutputRedirected ? UnlimitedWidth : AnsiConsole.Profile.Width;
            return AnsiConsole.Console;
        }
    }

    /// <summary>Formats a result as one line of JSON.</summary>
    public static string ToJson(object? result) => JsonSerializer.Serialize(result, ApiJson.Options);

    /// <summary>Prints the members of a record that are not null, with dotted names for nested records.</summary>
    public static void Fields(object record) => Rows([.. Flatten("", record)]);

    /// <summary>Prints the named values that are not null. Lines are never wrapped, so that IDs and addresses can be copied.</summary>
    public static void Rows(List<Field> rows, TextWriter? writer = null)
    {
        rows = rows.FindAll(row => row.Value is not null);
        var width = rows.Max(row => row.Name.Length);
        rows.ForEach(row => (writer ?? Console.Out).WriteLine($"{EscapeLine(row.Name).PadRight(width)}  {PeerNames.Annotate(Format(row.Value))}"));
    }

    /// <summary>Returns the members of a record and of its nested records.</summary>
    public static IEnumerable<Field> Flatten(string prefix, object record) =>
        record
            .GetType()
            .GetProperties()
            .Select(property => new Field(prefix + GetName(property), property.GetValue(record)))
            .SelectMany(row => row.Value is { } value and not Array && ApiRecord.IsRecordType(value.GetType()) ? Flatten($"{row.Name}.", value) : [row]);

    /// <summary>
    /// Prints the selected members of each row as a table, or all members if none is selected. Peer IDs are replaced with display names, except in ID
    /// columns. Those columns keep their values so that they can be copied, and the names appear in a separate column.
    /// </summary>
    public static void Table<T>(IEnumerable<T> items, params Expression<Func<T, object?>>[] members)
    {
        var properties = members.Length == 0 ? typeof(T).GetProperties() : [.. members.Select(MemberBinding.GetProperty)];
        var (columns, rows) = (properties.Select(GetName).ToList(), items.Select(item => properties.Select(p => Format(p.GetValue(item))).ToList()).ToList());
        if (rows.Count == 0)
        {
            Console.Out.WriteLine("none");
            return;
        }

        var table = new Table().Border(TableBorder.Rounded);
        var names = rows.ConvertAll(row => row.Where((_, i) => IsId(columns[i])).Select(PeerNames.FindOther).FirstOrDefault(name => name is not null));
        var hasNames = !columns.Any(column => column is "displayName" or "from") && names.Any(name => name is not null);
        table.AddColumns([.. (hasNames ? columns.Prepend("peer") : columns).Select(column => new TableColumn(column) { NoWrap = IsId(column) })]);
        foreach (var (row, name) in rows.Zip(names))
        {
            var cells = row.Select((cell, i) => IsId(columns[i]) ? cell : PeerNames.Replace(cell));
            table.AddRow([.. (hasNames ? cells.Prepend(name ?? "") : cells).Select(cell => new Spectre.Console.Text(Shorten(cell)))]);
        }

        Rich.Write(table);
    }

    /// <summary>Prints each message that is not null to stderr, as one escaped line.</summary>
    public static void Notices(params IEnumerable<string?> messages) => messages.OfType<string>().Select(EscapeLine).ToList().ForEach(Console.Error.WriteLine);

    /// <summary>Formats a value of a result as one escaped line.</summary>
    public static string Format(object? value) =>
        value switch
        {
            bool flag => flag ? "true" : "false",
            DateTimeOffset time => time.ToString("u", CultureInfo.InvariantCulture),
            JsonElement { ValueKind: not JsonValueKind.String } json => EscapeLine(json.GetRawText()),
            IEnumerable<object> list => string.Join(", ", list.Select(Format)),
            _ => EscapeLine(Convert.ToString(value, CultureInfo.InvariantCulture) ?? ""),
        };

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

    /// <summary>Shortens text to the width of a table cell.</summary>
    internal static string Shorten(string text) => text.Length <= MaxCellLength ? text : text[..(MaxCellLength - 1)] + "…";

    private static bool IsId(string column) => column is "id" or "name" || column.EndsWith("Id", StringComparison.Ordinal);

    // The API keeps the announcement's name for a run.
    private static string GetName(PropertyInfo property) =>
        property.Name == nameof(Run.TrajectoryId) ? "runId" : JsonNamingPolicy.CamelCase.ConvertName(property.Name);
}

/// <summary>A named value in a command's output.</summary>
internal sealed record Field(string Name, object? Value);
