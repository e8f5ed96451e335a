using System.Buffers;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Common.Logging;

/// <summary>
/// Writes an event as one line: its time in UTC, its level, its area and a sentence. Only a defect, which is an error with an exception, brings its stack
/// along, in text on further lines that are indented. Others have a say in what is logged: they can't begin a line.
/// </summary>
internal sealed class LogLines(bool isJson, TimeProvider time) : ConsoleFormatter(FormatterName)
{
    /// <summary>The name by which the console finds it.</summary>
    public const string FormatterName = "hyperspace";

    private const string TimeFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
    private static readonly string[] Own = ["time", "level", "area", "message", "error", "traceId"];
    private static readonly int LongestArea = LogAreas.All.Max(a => a.Length);

    public override void Write<TState>(in LogEntry<TState> logEntry, IExternalScopeProvider? scopeProvider, TextWriter textWriter)
    {
        var (level, exception) = (logEntry.LogLevel, logEntry.Exception);
        var stack = level >= LogLevel.Error ? exception?.ToString() : null;
        var message = logEntry.Formatter(logEntry.State, null);
        if (exception is not null && stack is null)
        {
            message = $"{message.TrimEnd('.')}: {exception.Message}";
        }

        var now = time.GetUtcNow().ToString(TimeFormat, CultureInfo.InvariantCulture);
        textWriter.WriteLine(
            isJson
                ? Json(now, level, LogAreas.Of(logEntry.Category), message, stack, logEntry.State as IEnumerable<KeyValuePair<string, object?>>)
                : $"{now} {NameOf(level), -5} {LogAreas.Of(logEntry.Category).PadRight(LongestArea)} {OnOneLine(message)}{Indented(stack)}"
        );
    }

    private static string Json(string now, LogLevel level, string area, string message, string? stack, IEnumerable<KeyValuePair<string, object?>>? values)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Encoder = JsonText.Plain.Encoder }))
        {
            json.WriteStartObject();
            json.WriteString("time", now);
            json.WriteString("level", NameOf(level));
            json.WriteString("area", area);
            json.WriteString("message", message);
            if (stack is not null)
            {
                json.WriteString("error", stack);
            }

            if (TraceActivity.Current is { Recorded: true } activity)
            {
                json.WriteString("traceId", activity.TraceId.ToHexString());
            }

            WriteValues(json, values ?? []);
            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    /// <summary>What the sentence was made of, by the names that it has in the code.</summary>
    private static void WriteValues(Utf8JsonWriter json, IEnumerable<KeyValuePair<string, object?>> values)
    {
        var written = new HashSet<string>(Own, StringComparer.Ordinal);
        foreach (var (name, value) in values)
        {
            // Akka numbers its values, and adds some of its own, which name its classes.
            if (!char.IsAsciiLetterUpper(name[0]) || name is "More" or "LogSource" or "ActorPath" or "Timestamp" or "Thread" or "SourceContext")
            {
                continue;
            }

            var key = JsonNamingPolicy.CamelCase.ConvertName(name);
            if (!written.Add(key))
            {
                continue;
            }

            switch (value)
            {
                case long or int:
                    json.WriteNumber(key, Convert.ToInt64(value, CultureInfo.InvariantCulture));
                    break;
                case null:
                    json.WriteNull(key);
                    break;
                default:
                    json.WriteString(key, Convert.ToString(value, CultureInfo.InvariantCulture));
                    break;
            }
        }
    }

    private static string NameOf(LogLevel level) =>
        level switch
        {
            LogLevel.Trace => "trace",
            LogLevel.Debug => "debug",
            LogLevel.Information => "info",
            LogLevel.Warning => "warn",
            _ => "error",
        };

    /// <summary>Line breaks and other control characters become spaces.</summary>
    private static string OnOneLine(string text) => text.Any(IsBreak) ? string.Create(text.Length, text, static (line, from) =>
            {
                for (var i = 0; i < line.Length; i++)
                {
                    line[i] = IsBreak(from[i]) ? ' ' : from[i];
                }
            }) : text;

    private static bool IsBreak(char c) => char.IsControl(c) || c is '\u2028' or '\u2029';

    private static string Indented(string? stack) =>
        stack is null ? "" : string.Concat(stack.Split('\n').Select(line => $"{Environment.NewLine}    {OnOneLine(line.TrimEnd())}"));
}
