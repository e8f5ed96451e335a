using System.Globalization;
using System.Reflection;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Prints results as human-readable text.</summary>
internal static class Print
{
    private const int MaxExcerptLength = 120;
    private const int MinWidth = 40;
    private const int DefaultWidth = 80;

    /// <summary>A line width that is large enough to be effectively unlimited.</summary>
    public const int UnlimitedWidth = 100_000;

    /// <summary>The width of standard output in columns, or <see cref="UnlimitedWidth"/> if it is redirected.</summary>
    public static int Width => GetWidth(Terminal.Out);

    /// <summary>The console for colors. It wraps lines only on a terminal. Its first use is slow.</summary>
    public static IAnsiConsole Rich
    {
        get
        {
            AnsiConsole.Profile.Width = Terminal.IsOutputRedirected ? UnlimitedWidth : AnsiConsole.Profile.Width;
            return AnsiConsole.Console;
        }
    }

    /// <summary>Formats a result as one line of JSON.</summary>
    public static string ToJson(object? result) => JsonSerializer.Serialize(result, ApiJson.Options);

    /// <summary>Prints the members of a record that are not null, including those of nested records.</summary>
    public static void Fields(object record) => Rows([.. Flatten("", record)]);

    /// <summary>Prints the named values that are not null.</summary>
    public static void Rows(List<Field> rows, TextWriter? writer = null)
    {
        rows = rows.FindAll(row => row.Value is not null);
        var width = rows.Max(row => row.Name.Length);
        foreach (var row in rows)
        {
            Wrapped(writer ?? Terminal.Out, $"{EscapeLine(row.Name).PadRight(width)}  {PeerNames.Annotate(Format(row.Value))}");
        }
    }

    /// <summary>Returns the members of a record and of its nested records.</summary>
    public static IEnumerable<Field> Flatten(string prefix, object record)
    {
        foreach (var property in record.GetType().GetProperties())
        {
            var row = new Field(prefix + GetName(property), property.GetValue(record));
            if (row.Value is null or Array || !ApiRecord.IsRecordType(row.Value.GetType()))
            {
                yield return row;
                continue;
            }

            foreach (var nested in Flatten($"{row.Name} ", row.Value))
            {
                yield return nested;
            }
        }
    }

    /// <summary>Prints escaped text to standard output or standard error, with <see cref="TextLayout.Wrap"/> on a terminal.</summary>
    public static void Wrapped(TextWriter writer, string text) => writer.WriteLine(TextLayout.Wrap(text, GetWidth(writer)));

    /// <summary>Prints each message that is not null to stderr, as one escaped paragraph.</summary>
    public static void Notices(params IEnumerable<string?> messages)
    {
        foreach (var message in messages.OfType<string>())
        {
            Wrapped(Terminal.Error, EscapeLine(message));
        }
    }

    /// <summary>Formats a value of a result as one escaped line. Times are relative on a terminal.</summary>
    public static string Format(object? value) =>
        value switch
        {
            bool flag => flag ? "yes" : "no",
            double number => number.ToString("0.###", CultureInfo.InvariantCulture),
            DateTimeOffset time when !Terminal.IsOutputRedirected => Quantities.Relative(time, RealTime.Clock.GetUtcNow()),
            DateTimeOffset time => time.ToString("u", CultureInfo.InvariantCulture),
            JsonElement { ValueKind: not JsonValueKind.String } json => EscapeLine(json.GetRawText()),
            IEnumerable<object> list => string.Join(", ", list.Select(Format)),
            _ => EscapeLine(Convert.ToString(value, CultureInfo.InvariantCulture) ?? ""),
        };

    /// <summary>Prints untrusted prose. The text is escaped and wrapped on a terminal, and unchanged if the output is redirected.</summary>
    public static void Lines(string text) => Wrapped(Terminal.Out, Terminal.IsOutputRedirected ? text : EscapeLines(text));

    /// <summary>Prints untrusted data or shell commands like <see cref="Lines"/>, but adds no line breaks.</summary>
    public static void Verbatim(string text) => Terminal.Out.WriteLine(Terminal.IsOutputRedirected ? text : EscapeLines(text));

    /// <inheritdoc cref="TerminalText.Escape(string)"/>
    internal static string EscapeLines(string text) => TerminalText.Escape(text);

    /// <summary>Escapes untrusted text like <see cref="EscapeLines"/>. Later lines are indented, so that they cannot imitate the command's own lines.</summary>
    internal static string EscapeIndented(string text) => EscapeLines(text).Replace("\n", "\n  ", StringComparison.Ordinal);

    /// <inheritdoc cref="TerminalText.EscapeLine"/>
    internal static string EscapeLine(string text) => TerminalText.EscapeLine(text);

    /// <summary>Shortens text to an excerpt.</summary>
    internal static string Shorten(string text) => text.Length <= MaxExcerptLength ? text : $"{Truncation.GetPrefix(text, MaxExcerptLength - 1)}…";

    internal static int GetWidth(TextWriter writer)
    {
        var isRedirected = writer == Terminal.Error ? Terminal.IsErrorRedirected : Terminal.IsOutputRedirected;
        if (isRedirected)
        {
            return UnlimitedWidth;
        }

        // A terminal of unknown size reports a width of 0.
        return Console.WindowWidth > 0 ? Math.Max(MinWidth, Console.WindowWidth) : DefaultWidth;
    }

    // Turns PeerId into "peer ID" and StartedAt into "started".
    private static string GetName(PropertyInfo property) =>
        JsonNamingPolicy.KebabCaseLower.ConvertName(property.Name).Split('-') switch
        {
            [.. var words, "id"] => string.Join(' ', [.. words, "ID"]),
            [var verb, "at"] => verb,
            var words => string.Join(' ', words),
        };
}

/// <summary>A named value in a command's output.</summary>
internal sealed record Field(string Name, object? Value);
