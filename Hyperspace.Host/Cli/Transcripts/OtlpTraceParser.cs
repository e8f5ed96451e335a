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
        var scopes = resourceSpans.EnumerateItems().SelectMany(resource => resource.FindMember("scopeSpans").EnumerateItems());
        foreach (var span in scopes.SelectMany(scope => scope.FindMember("spans").EnumerateItems()))
        {
            if (span.FindString("traceId") is { Length: > 0 } trace)
            {
                _traces.TryAdd(trace, []);
                _traces[trace].Add(Span.Parse(span));
            }
        }
    }

    /// <summary>Returns the runs of all traces read so far.</summary>
    public IEnumerable<TranscriptRun> GetRuns() => _traces.Values.SelectMany(BuildRun);

    private static IReadOnlyList<TranscriptRun> BuildRun(List<Span> spans)
    {
        var runs = new RunCollector();
        var ordered = spans.OrderBy(span => span.Start).ToList();
        var requests = ordered.Select(span => GetLastMessage(span, "gen_ai.input.messages", "user"));
        runs.AddRequest(requests.FirstOrDefault(text => text.Length > 0, ""), ordered[0].Start);
        var toolSpans = ordered.Where(span => span.Attribute("gen_ai.tool.name").ValueKind != JsonValueKind.Undefined);
        foreach (var (i, span) in toolSpans.Index())
        {
            var id = i.ToString(CultureInfo.InvariantCulture);
            var output = ToText(span.Attribute("gen_ai.tool.call.result"));
            runs.AddToolCall(id, ToText(span.Attribute("gen_ai.tool.name")), ParseStructured(span.Attribute("gen_ai.tool.call.arguments")), span.Start);
            runs.AddToolResult(id, span.Error ?? output, span.Error is null, span.End);
        }

        var replies = ordered.OrderBy(span => span.End).Select(span => GetLastMessage(span, "gen_ai.output.messages", "assistant"));
        runs.AddReply(replies.LastOrDefault(text => text.Length > 0, ""));
        var root = ordered.Find(span => span.IsRoot);
        runs.End(root?.Error is null ? TranscriptRunOutcome.Answered : TranscriptRunOutcome.Failed);
        return runs.Finish();
    }

    /// <summary>Returns the text parts of the last message with the given role.</summary>
    private static string GetLastMessage(Span span, string attribute, string role)
    {
        JsonElement? messages = ParseStructured(span.Attribute(attribute));
        var texts = messages.EnumerateItems().Where(message => message.FindString("role") == role).Select(JoinTextParts);
        return texts.LastOrDefault(text => text.Length > 0, "");
    }

    private static string JoinTextParts(JsonElement message)
    {
        var parts = message.FindMember("parts").EnumerateItems().Where(part => part.FindString("type") == "text");
        return string.Join('\n', parts.Select(part => part.FindString("content")).OfType<string>());
    }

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
            var spanAndEvents = span.FindMember("events").EnumerateItems().Prepend(span);
            foreach (var attribute in spanAndEvents.SelectMany(owner => owner.FindMember("attributes").EnumerateItems()))
            {
                if (attribute.FindString("key") is { } key && attribute.FindMember("value") is { } value)
                {
                    attributes[key] = OtlpValue.ToPlainJson(value);
                }
            }

            var errorType = attributes.TryGetValue("error.type", out var type) ? ToText(type) : null;
            return new Span(
                IsRoot: string.IsNullOrEmpty(span.FindString("parentSpanId")),
                Start: ParseTime(span.FindMember("startTimeUnixNano")),
                End: ParseTime(span.FindMember("endTimeUnixNano")),
                Error: DescribeError(span.FindMember("status"), errorType),
                attributes
            );
        }

        public JsonElement Attribute(string name) => Attributes.GetValueOrDefault(name);

        private static string? DescribeError(JsonElement? status, string? errorType)
        {
            var hasFailed = status?.FindMember("code")?.ToString() is "2" or "STATUS_CODE_ERROR";
            if (!hasFailed && errorType is null)
            {
                return null;
            }

            string?[] parts = [errorType, status?.FindString("message")];
            return string.Join(": ", parts.Where(text => !string.IsNullOrEmpty(text)));
        }

        private static DateTimeOffset ParseTime(JsonElement? nanoseconds) =>
            long.TryParse(nanoseconds?.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out var time)
                ? DateTimeOffset.UnixEpoch.AddTicks(time / TimeSpan.NanosecondsPerTick)
                : DateTimeOffset.MinValue;
    }
}
