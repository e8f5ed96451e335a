using System.Globalization;
using System.Text.Json;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Builds runs from OTLP JSON spans that follow OpenTelemetry's generative AI conventions. Each trace is a run, and its <c>execute_tool</c> spans are the tool
/// calls. <c>gen_ai.input.messages</c> and <c>gen_ai.output.messages</c> provide the request and reply, if they were recorded.
/// </summary>
internal sealed class TraceSpans
{
    private readonly Dictionary<string, List<Span>> _traces = new(StringComparer.Ordinal);

    /// <summary>Adds the spans of an OTLP export request.</summary>
    public void Read(JsonElement? resourceSpans)
    {
        foreach (
            var span in resourceSpans.Items().SelectMany(resource => resource.Member("scopeSpans").Items()).SelectMany(scope => scope.Member("spans").Items())
        )
        {
            if (span.Text("traceId") is { Length: > 0 } trace)
            {
                (_traces.TryGetValue(trace, out var spans) ? spans : _traces[trace] = []).Add(Span.Of(span));
            }
        }
    }

    /// <summary>Returns the runs of all traces read so far.</summary>
    public IEnumerable<PastRun> Runs() => _traces.Values.SelectMany(RunOf);

    private static IReadOnlyList<PastRun> RunOf(List<Span> spans)
    {
        var runs = new RunCollector();
        var ordered = spans.OrderBy(span => span.Start).ToList();
        var asked = ordered.Select(span => MessageOf(span, "gen_ai.input.messages", "user")).FirstOrDefault(text => text.Length > 0);
        runs.Request(asked ?? "", ordered[0].Start);
        foreach (var (span, i) in ordered.Where(span => span.Attribute("gen_ai.tool.name").ValueKind != JsonValueKind.Undefined).Select((span, i) => (span, i)))
        {
            var id = i.ToString(CultureInfo.InvariantCulture);
            var output = TextOf(span.Attribute("gen_ai.tool.call.result"));
            runs.Call(id, TextOf(span.Attribute("gen_ai.tool.name")), Structured(span.Attribute("gen_ai.tool.call.arguments")), span.Start);
            runs.Result(id, span.Error ?? output, span.Error is null, span.End);
        }

        runs.Answer(
            ordered.OrderBy(span => span.End).Select(span => MessageOf(span, "gen_ai.output.messages", "assistant")).LastOrDefault(text => text.Length > 0)
                ?? ""
        );
        var root = ordered.Find(span => span.IsRoot);
        runs.End(root?.Error is null ? PastEnding.Answered : PastEnding.Failed);
        return runs.Finish();
    }

    /// <summary>Returns the text parts of the last message with the given role.</summary>
    private static string MessageOf(Span span, string attribute, string role) =>
        ((JsonElement?)Structured(span.Attribute(attribute)))
            .Items()
            .Where(message => message.Text("role") == role)
            .Select(message =>
                string.Join(
                    '\n',
                    message.Member("parts").Items().Where(part => part.Text("type") == "text").Select(part => part.Text("content")).OfType<string>()
                )
            )
            .LastOrDefault(text => text.Length > 0)
        ?? "";

    /// <summary>Parses a string attribute as JSON. Programs that cannot record structured attributes use JSON strings instead.</summary>
    private static JsonElement Structured(JsonElement value) => value.ValueKind == JsonValueKind.String ? TranscriptReader.Parsed(value.GetString()) : value;

    private static string TextOf(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.String => value.GetString()!,
            JsonValueKind.Undefined => "",
            _ => value.GetRawText(),
        };

    private sealed record Span(bool IsRoot, DateTimeOffset Start, DateTimeOffset End, string? Error, IReadOnlyDictionary<string, JsonElement> Attributes)
    {
        public static Span Of(JsonElement span)
        {
            var attributes = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
            foreach (var attribute in span.Member("attributes").Items().Concat(span.Member("events").Items().SelectMany(e => e.Member("attributes").Items())))
            {
                if (attribute.Text("key") is { } key && attribute.Member("value") is { } value)
                {
                    attributes[key] = OtlpValue.Plain(value);
                }
            }

            var status = span.Member("status");
            var hasFailed = status?.Member("code") is { } code && code.ToString() is "2" or "STATUS_CODE_ERROR";
            var error = attributes.TryGetValue("error.type", out var type) ? TextOf(type) : null;
            return new Span(
                string.IsNullOrEmpty(span.Text("parentSpanId")),
                TimeOf(span.Member("startTimeUnixNano")),
                TimeOf(span.Member("endTimeUnixNano")),
                hasFailed || error is not null ? string.Join(": ", new[] { error, status?.Text("message") }.Where(text => !string.IsNullOrEmpty(text))) : null,
                attributes
            );
        }

        public JsonElement Attribute(string name) => Attributes.GetValueOrDefault(name);

        private static DateTimeOffset TimeOf(JsonElement? nanoseconds) =>
            long.TryParse(nanoseconds?.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out var time)
                ? DateTimeOffset.UnixEpoch.AddTicks(time / TimeSpan.NanosecondsPerTick)
                : DateTimeOffset.MinValue;
    }
}
