using System.Globalization;
using System.Text.Json;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Builds runs from OTLP JSON spans that follow OpenTelemetry's generative AI conventions. Each trace is a run, and its <c>execute_tool</c> spans are the tool
/// calls. <c>gen_ai.input.messages</c> and <c>gen_ai.output.messages</c> provide the request and reply, if they were recorded.
/// </summary>
internal sealed class OtlpTraceParser
{
    private readonly Dictionary<string, List<Span>> _traces = new(StringComparer.Ordinal);

    /// <summary>Adds the spans of an OTLP export request.</summary>
    public void Read(JsonElement? resourceSpans)
    {
        foreach (
            var span in resourceSpans
                .EnumerateItems()
                .SelectMany(resource => resource.FindMember("scopeSpans").EnumerateItems())
                .SelectMany(scope => scope.FindMember("spans").EnumerateItems())
        )
        {
            if (span.FindString("traceId") is { Length: > 0 } trace)
            {
                (_traces.TryGetValue(trace, out var spans) ? spans : _traces[trace] = []).Add(Span.Parse(span));
            }
        }
    }

    /// <summary>Returns the runs of all traces read so far.</summary>
    public IEnumerable<TranscriptRun> GetRuns() => _traces.Values.SelectMany(BuildRun);

    private static IReadOnlyList<TranscriptRun> BuildRun(List<Span> spans)
    {
        var runs = new RunCollector();
        var ordered = spans.OrderBy(span => span.Start).ToList();
        var request = ordered.Select(span => GetLastMessage(span, "gen_ai.input.messages", "user")).FirstOrDefault(text => text.Length > 0);
        runs.AddRequest(request ?? "", ordered[0].Start);
        foreach (var (span, i) in ordered.Where(span => span.Attribute("gen_ai.tool.name").ValueKind != JsonValueKind.Undefined).Select((span, i) => (span, i)))
        {
            var id = i.ToString(CultureInfo.InvariantCulture);
            var output = ToText(span.Attribute("gen_ai.tool.call.result"));
            runs.AddToolCall(id, ToText(span.Attribute("gen_ai.tool.name")), ParseStructured(span.Attribute("gen_ai.tool.call.arguments")), span.Start);
            runs.AddToolResult(id, span.Error ?? output, span.Error is null, span.End);
        }

        runs.AddReply(
            ordered.OrderBy(span => span.End).Select(span => GetLastMessage(span, "gen_ai.output.messages", "assistant")).LastOrDefault(text => text.Length > 0)
                ?? ""
        );
        var root = ordered.Find(span => span.IsRoot);
        runs.End(root?.Error is null ? TranscriptRunOutcome.Answered : TranscriptRunOutcome.Failed);
        return runs.Finish();
    }

    /// <summary>Returns the text parts of the last message with the given role.</summary>
    private static string GetLastMessage(Span span, string attribute, string role) =>
        ((JsonElement?)ParseStructured(span.Attribute(attribute)))
            .EnumerateItems()
            .Where(message => message.FindString("role") == role)
            .Select(message =>
                string.Join(
                    '\n',
                    message
                        .FindMember("parts")
                        .EnumerateItems()
                        .Where(part => part.FindString("type") == "text")
                        .Select(part => part.FindString("content"))
                        .OfType<string>()
                )
            )
            .LastOrDefault(text => text.Length > 0)
        ?? "";

    /// <summary>Parses a string attribute as JSON. Programs that cannot record structured attributes use JSON strings instead.</summary>
    private static JsonElement ParseStructured(JsonElement value) =>
        value.ValueKind == JsonValueKind.String ? TranscriptReader.ParseOrString(value.GetString()) : value;

    private static string ToText(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.String => value.GetString()!,
            JsonValueKind.Undefined => "",
            _ => value.GetRawText(),
        };

    private sealed record Span(bool IsRoot, DateTimeOffset Start, DateTimeOffset End, string? Error, IReadOnlyDictionary<string, JsonElement> Attributes)
    {
        public static Span Parse(JsonElement span)
        {
            var attributes = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
            foreach (
                var attribute in span.FindMember("attributes")
                    .EnumerateItems()
                    .Concat(span.FindMember("events").EnumerateItems().SelectMany(e => e.FindMember("attributes").EnumerateItems()))
            )
            {
                if (attribute.FindString("key") is { } key && attribute.FindMember("value") is { } value)
                {
                    attributes[key] = OtlpValue.ToPlainJson(value);
                }
            }

            var status = span.FindMember("status");
            var hasFailed = status?.FindMember("code") is { } code && code.ToString() is "2" or "STATUS_CODE_ERROR";
            var error = attributes.TryGetValue("error.type", out var type) ? ToText(type) : null;
            return new Span(
                string.IsNullOrEmpty(span.FindString("parentSpanId")),
                ParseTime(span.FindMember("startTimeUnixNano")),
                ParseTime(span.FindMember("endTimeUnixNano")),
                hasFailed || error is not null
                    ? string.Join(": ", new[] { error, status?.FindString("message") }.Where(text => !string.IsNullOrEmpty(text)))
                    : null,
                attributes
            );
        }

        public JsonElement Attribute(string name) => Attributes.GetValueOrDefault(name);

        private static DateTimeOffset ParseTime(JsonElement? nanoseconds) =>
            long.TryParse(nanoseconds?.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out var time)
                ? DateTimeOffset.UnixEpoch.AddTicks(time / TimeSpan.NanosecondsPerTick)
                : DateTimeOffset.MinValue;
    }
}
