using System.Buffers;
using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses a transcript in any supported format, which is detected from the content of each line. Unreadable lines are skipped and counted.
/// </summary>
internal static class TranscriptReader
{
    /// <summary>The maximum line length, in bytes. A line can contain several images. A longer line counts as unreadable.</summary>
    public const int MaxLineBytes = 64 * 1024 * 1024;

    private const int ChunkBytes = 64 * 1024;

    /// <summary>Parses a transcript into runs.</summary>
    public static Transcript Read(Stream file)
    {
        var runs = new RunCollector();
        var traces = new OtlpTraceParser();
        var skipped = 0;
        var claudeCode = new ClaudeCodeTranscriptParser(runs);
        var codex = new CodexTranscriptParser(runs);
        foreach (var line in ReadLines(file).Where(line => !line.Span.Trim(" \t\r"u8).IsEmpty))
        {
            if (Parse(line) is not { } json)
            {
                // The line may have been a request, so the calls after it cannot be assigned to the current run.
                skipped++;
                runs.Break();
            }
            else if (json.FindMember("payload") is { } payload)
            {
                codex.Read(json, payload);
            }
            else if (!ReadTraces(json, traces))
            {
                claudeCode.Read(json);
            }
        }

        Transcript transcript = new([.. runs.Finish(), .. traces.GetRuns()], skipped);
        var isUnreadable = transcript.Runs.Count == 0 && skipped > 0;
        if (!isUnreadable || !file.CanSeek || file.Length > MaxLineBytes)
        {
            return transcript;
        }

        // A trace export can also be a single document that spans many lines.
        var bytes = new byte[file.Length];
        file.Position = 0;
        file.ReadExactly(bytes);
        return Parse(bytes) is { } whole && ReadTraces(whole, traces) ? new Transcript([.. traces.GetRuns()], 0) : transcript;
    }

    /// <summary>Parses a string that contains a JSON object or array. Returns any other text as a JSON string.</summary>
    public static JsonElement ParseOrString(string? text)
    {
        text ??= "";
        var mayBeJson = text.Length <= MaxLineBytes && text.TrimStart() is ['{' or '[', ..];
        if (mayBeJson && Parse(System.Text.Encoding.UTF8.GetBytes(text)) is { } json)
        {
            return json;
        }

        return JsonSerializer.SerializeToElement(text);
    }

    /// <summary>Returns each line, truncated to the maximum length. A line is valid only until the next line is read.</summary>
    private static IEnumerable<ReadOnlyMemory<byte>> ReadLines(Stream file)
    {
        var chunk = new byte[ChunkBytes];
        var line = new ArrayBufferWriter<byte>();
        for (var count = file.Read(chunk); count > 0; count = file.Read(chunk))
        {
            var start = 0;
            while (start < count)
            {
                var newLine = Array.IndexOf(chunk, (byte)'\n', start, count - start);
                var length = (newLine < 0 ? count : newLine) - start;
                line.Write(chunk.AsSpan(start, Math.Min(length, MaxLineBytes - line.WrittenCount)));
                start += length + 1;
                if (newLine >= 0)
                {
                    yield return line.WrittenMemory;
                    line.ResetWrittenCount();
                }
            }
        }

        yield return line.WrittenMemory;
    }

    private static bool ReadTraces(JsonElement json, OtlpTraceParser traces)
    {
        if (json.ValueKind == JsonValueKind.Array)
        {
            var hasTraces = false;
            foreach (var item in json.EnumerateArray())
            {
                hasTraces |= ReadTraces(item, traces);
            }

            return hasTraces;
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
