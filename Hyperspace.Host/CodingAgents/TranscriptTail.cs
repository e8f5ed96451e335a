using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Reads facts that hooks do not report from the end of a session's transcript. An unavailable transcript has no facts.</summary>
internal static class TranscriptTail
{
    private const int InitialBytes = 64 * 1024;

    /// <summary>Returns the user's latest prompt, or null if there is none.</summary>
    public static string? FindPrompt(JsonElement input) => Find(input, "\"user\"", ReadPrompt);

    /// <summary>Reads the entries that contain a marker, in the transcript that a hook's input names. Returns the last value that is not null.</summary>
    public static string? Find(JsonElement input, string marker, Func<JsonElement, string?> read)
    {
        var transcript = input.FindString("transcript_path");
        if (transcript is null || Path.GetExtension(transcript) != ".jsonl")
        {
            return null;
        }

        try
        {
            using var file = new FileStream(transcript, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
            return FindIn(file, InitialBytes) ?? FindIn(file, HookLimits.MaxTranscriptBytes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        string? FindIn(FileStream file, int maxBytes)
        {
            var tail = new byte[Math.Min(file.Length, maxBytes)];
            var text = Encoding.UTF8.GetBytes(marker);
            file.Seek(-tail.Length, SeekOrigin.End);
            file.ReadExactly(tail);
            string? latest = null;
            foreach (var line in tail.AsSpan().Split((byte)'\n'))
            {
                var hasMarker = tail.AsSpan(line).IndexOf(text) >= 0;
                if (hasMarker && Parse(tail.AsMemory(line), read) is { } value)
                {
                    latest = value;
                }
            }

            return latest;
        }
    }

    private static string? ReadPrompt(JsonElement entry)
    {
        var role = entry.FindString("role") ?? entry.FindString("type");
        if (role != "user")
        {
            return null;
        }

        // The content is a string or a list of blocks.
        return entry.FindString("content") ?? entry.FindMember("content").EnumerateItems().LastOrDefault().FindString("text");
    }

    private static string? Parse(ReadOnlyMemory<byte> line, Func<JsonElement, string?> read)
    {
        try
        {
            using var entry = StrictJson.Parse(line);
            return read(entry.RootElement.FindMember("payload") ?? entry.RootElement.FindMember("message") ?? entry.RootElement);
        }
        catch (JsonException)
        {
            // The first and last lines of the tail can be incomplete.
            return null;
        }
    }
}
