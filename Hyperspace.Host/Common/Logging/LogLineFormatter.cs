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
/// Formats each log event as one line with its UTC time, level, area and message. A stack trace is included only for an error that has an exception. In the
/// text format, the stack trace follows on indented lines. Messages can contain untrusted text, so line breaks are replaced to prevent log injection.
/// </summary>
internal sealed class LogLineFormatter(bool isJson, TimeProvider time) : ConsoleFormatter(FormatterName)
{
    /// <summary>The name under which the formatter is registered with the console logger.</summary>
    public const string FormatterName = "hyperspace";

    private const string TimeFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
    private static readonly string[] ReservedKeys = ["time", "level", "area", "message", "error", "traceId"];
    private static readonly int MaxAreaLength = LogAreas.All.Max(a => a.Length);

    public override void Write<TState>(in LogEntry<TState> logEntry, IExternalScopeProvider? scopeProvider, TextWriter textWriter)
    {
        var level = logEntry.LogLevel;
        var exception = logEntry.Exception;
        var stack = level >= LogLevel.Error ? exception?.ToString() : null;
        var message = logEntry.Formatter(logEntry.State, null);
        if (exception is not null && stack is null)
        {
            message = $"{message.TrimEnd('.')}: {exception.Message}";
        }

        var now = time.GetUtcNow().ToString(TimeFormat, CultureInfo.InvariantCulture);
        var area = LogAreas.FromCategory(logEntry.Category);
        if (isJson)
        {
            var values = logEntry.State as IEnumerable<KeyValuePair<string, object?>>;
            textWriter.WriteLine(FormatJson(now, level, area, message, stack, values));
        }
        else
        {
            textWriter.WriteLine($"{now} {GetLevelName(level), -5} {area.PadRight(MaxAreaLength)} {ToSingleLine(message)}{IndentStackTrace(stack)}");
        }
    }

    private static string FormatJson(string now, LogLevel level, string area, string message, string? stack, IEnumerable<KeyValuePair<string, object?>>? values)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Encoder = JsonText.Plain.Encoder }))
        {
            json.WriteStartObject();
            json.WriteString("time", now);
            json.WriteString("level", GetLevelName(level));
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

    /// <summary>Writes a message's structured values as JSON properties, named after their template placeholders.</summary>
    private static void WriteValues(Utf8JsonWriter json, IEnumerable<KeyValuePair<string, object?>> values)
    {
        var written = new HashSet<string>(ReservedKeys, StringComparer.Ordinal);
        foreach (var (name, value) in values)
        {
            // Skip Akka's numbered values and the extra values that it adds, such as its class names.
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

    private static string GetLevelName(LogLevel level) =>
        level switch
        {
            LogLevel.Trace => "trace",
            LogLevel.Debug => "debug",
            LogLevel.Information => "info",
            LogLevel.Warning => "warn",
            _ => "error",
        };

    /// <summary>Replaces line breaks and other control characters with spaces.</summary>
    private static string ToSingleLine(string text)
    {
        if (!text.Any(IsBreak))
        {
            return text;
        }

        return string.Concat(text.Select(c => IsBreak(c) ? ' ' : c));
    }

    private static bool IsBreak(char c) => char.IsControl(c) || c is '\u2028' or '\u2029';

    private static string IndentStackTrace(string? stack) =>
        stack is null ? "" : string.Concat(stack.Split('\n').Select(line => $"{Environment.NewLine}    {ToSingleLine(line.TrimEnd())}"));
}
