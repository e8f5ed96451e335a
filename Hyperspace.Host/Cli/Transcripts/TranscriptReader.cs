using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses a transcript in any supported format, which is detected from the content of each line. Unreadable lines are skipped and counted. This type does no
/// I/O.
/// </summary>
internal static class TranscriptReader
{
    /// <summary>The maximum line length, in bytes. Longer lines contain images or whole files and are skipped.</summary>
    public const int MaxLineBytes = 1024 * 1024;

    private const byte NewLine = (byte)'\n';

    /// <summary>Parses a transcript file's content into runs.</summary>
    public static Transcript Read(ReadOnlyMemory<byte> file)
    {
        var (runs, traces, skipped) = (new RunCollector(), new OtlpTraceParser(), 0);

        for (var rest = file; !rest.IsEmpty; )
        {
            var end = rest.Span.IndexOf(NewLine);
            var line = end < 0 ? rest : rest[..end];
            rest = end < 0 ? default : rest[(end + 1)..];
            if (line.Span.Trim(" \t\r"u8).IsEmpty)
            {
                continue;
            }

            // A trace export is one long line, so the length limit does not apply to it.
            if ((line.Length > MaxLineBytes && line.Span[..64].IndexOf("resourceSpans"u8) < 0) || Parse(line) is not { } json)
            {
                skipped++;
            }
            else if (json.FindMember("payload") is { } payload)
            {
                CodexTranscriptParser.Read(json, payload, runs);
            }
            else if (!ReadTraces(json, traces))
            {
                ClaudeCodeTranscriptParser.Read(json, runs);
            }
        }

        Transcript transcript = new([.. runs.Finish(), .. traces.GetRuns()], skipped);

        // A trace export can also be a single document that spans many lines.
        return transcript is { Runs.Count: 0, SkippedLines: > 0 } && Parse(file) is { } whole && ReadTraces(whole, traces)
            ? new Transcript([.. traces.GetRuns()], 0)
            : transcript;
    }

    /// <summary>Parses a string that contains a JSON object or array. Returns any other text as a JSON string.</summary>
    public static JsonElement ParseOrString(string? text) =>
        text is { Length: > 0 and <= MaxLineBytes } && text.TrimStart() is ['{' or '[', ..] && Parse(System.Text.Encoding.UTF8.GetBytes(text)) is { } json
            ? json
            : JsonSerializer.SerializeToElement(text ?? "");

    private static bool ReadTraces(JsonElement json, OtlpTraceParser traces)
    {
        if (json.ValueKind == JsonValueKind.Array)
        {
            return json.EnumerateArray().Count(item => ReadTraces(item, traces)) > 0;
        }

        traces.Read(json.FindMember("resourceSpans"));
        return json.FindMember("resourceSpans") is not null;
    }

    private static JsonElement? Parse(ReadOnlyMemory<byte> utf8)
    {
        try
        {
            using var document = StrictJson.Parse(utf8);
            return document.RootElement.Clone();
        }
        catch (JsonException)
        {
            return null; // The caller counts the line as skipped.
        }
    }
}
