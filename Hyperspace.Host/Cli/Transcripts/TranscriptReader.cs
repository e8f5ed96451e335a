using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Reads a transcript of any known kind, told by what its lines have; pure. What cannot be read is skipped and counted.</summary>
internal static class TranscriptReader
{
    /// <summary>Longer lines have pictures or whole files, and are skipped.</summary>
    public const int MaxLineBytes = 1024 * 1024;

    private const byte NewLine = (byte)'\n';

    /// <summary>The runs of a file.</summary>
    public static Transcript Read(ReadOnlyMemory<byte> file)
    {
        var (runs, traces, skipped) = (new RunCollector(), new TraceSpans(), 0);

        for (var rest = file; !rest.IsEmpty; )
        {
            var end = rest.Span.IndexOf(NewLine);
            var line = end < 0 ? rest : rest[..end];
            rest = end < 0 ? default : rest[(end + 1)..];
            if (line.Span.Trim(" \t\r"u8).IsEmpty)
            {
                continue;
            }

            // An export of traces is one long line.
            if ((line.Length > MaxLineBytes && line.Span[..64].IndexOf("resourceSpans"u8) < 0) || Parse(line) is not { } json)
            {
                skipped++;
            }
            else if (json.Member("payload") is { } payload)
            {
                CodexLines.Read(json, payload, runs);
            }
            else if (!ReadTraces(json, traces))
            {
                ClaudeCodeLines.Read(json, runs);
            }
        }

        Transcript transcript = new([.. runs.Finish(), .. traces.Runs()], skipped);

        // An export of traces may also be one document over many lines.
        return transcript is { Runs.Count: 0, SkippedLines: > 0 } && Parse(file) is { } whole && ReadTraces(whole, traces)
            ? new Transcript([.. traces.Runs()], 0)
            : transcript;
    }

    /// <summary>The JSON in a text, or the text itself when it is none.</summary>
    public static JsonElement Parsed(string? text) =>
        text is { Length: > 0 and <= MaxLineBytes } && text.TrimStart() is ['{' or '[', ..] && Parse(System.Text.Encoding.UTF8.GetBytes(text)) is { } json
            ? json
            : JsonSerializer.SerializeToElement(text ?? "");

    private static bool ReadTraces(JsonElement json, TraceSpans traces)
    {
        if (json.ValueKind == JsonValueKind.Array)
        {
            return json.EnumerateArray().Count(item => ReadTraces(item, traces)) > 0;
        }

        traces.Read(json.Member("resourceSpans"));
        return json.Member("resourceSpans") is not null;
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
            return null; // The caller counts it.
        }
    }
}
