using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Reads facts that hooks do not report from the end of a session's transcript. An unavailable transcript has no facts.</summary>
internal static class TranscriptTail
{
    private const int InitialBytes = 64 * 1024;

    /// <summary>Returns whether a recent Codex command had a nonzero exit code (findings/codex-hooks-omit-the-exit-code.sh).</summary>
    public static bool HasFailed(string? transcript, string callId) =>
        Find(transcript, callId, entry =>
            entry.FindMember("item") is { } item && item.FindString("id") == callId ? item.FindMember("exit_code")?.ToString() : null
        )
            is not (null or "" or "0");

    /// <summary>Returns whether Codex has used its provider's web search, which runs no hook.</summary>
    public static bool HasSearchedWeb(string? transcript) => Find(transcript, "\"web_search_call\"", entry => entry.FindString("type")) is not null;

    /// <summary>Returns the user's latest prompt, or null if there is none.</summary>
    public static string? FindPrompt(string? transcript) =>
        Find(transcript, "\"user\"", entry =>
            (entry.FindString("role") ?? entry.FindString("type")) == "user"
                ? entry.FindString("content") ?? entry.FindMember("content").EnumerateItems().LastOrDefault().FindString("text")
                : null
        );

    private static string? Find(string? transcript, string marker, Func<JsonElement, string?> read)
    {
        try
        {
            using var file =
                Path.GetExtension(transcript) == ".jsonl"
                    ? new FileStream(transcript!, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, 0)
                    : null;
            return file is null ? null : FindIn(file, InitialBytes) ?? FindIn(file, HookLimits.MaxTranscriptBytes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        string? FindIn(FileStream file, int maxBytes)
        {
            var (tail, text) = (new byte[Math.Min(file.Length, maxBytes)], Encoding.UTF8.GetBytes(marker));
            file.Seek(-tail.Length, SeekOrigin.End);
            file.ReadExactly(tail);
            string? latest = null;
            foreach (var line in tail.AsSpan().Split((byte)'\n'))
            {
                latest = tail.AsSpan(line).IndexOf(text) < 0 ? latest : Parse(tail.AsMemory(line), read) ?? latest;
            }

            return latest;
        }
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
