using System.Text;
using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>
/// Reads exit codes from a Codex transcript. Codex passes a command's output to a hook, but not its exit code
/// (findings/codex-hooks-omit-the-exit-code.sh).
/// </summary>
internal static class CodexExitCodes
{
    private const int InitialBytes = 64 * 1024;

    /// <summary>Returns the exit code of a recent command, or null if the transcript is unavailable or does not contain the code.</summary>
    public static int? Find(string? transcript, string? callId)
    {
        if (string.IsNullOrEmpty(callId) || Path.GetExtension(transcript) != ".jsonl")
        {
            return null;
        }

        try
        {
            using var file = new FileStream(transcript!, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
            return FindInTail(file, InitialBytes, callId) ?? FindInTail(file, HookLimits.MaxTranscriptBytes, callId);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static int? FindInTail(FileStream file, int maxBytes, string callId)
    {
        var length = file.Length;
        var tail = new byte[Math.Min(length, maxBytes)];
        file.Position = length - tail.Length;
        file.ReadExactly(tail);
        var id = Encoding.UTF8.GetBytes(callId);
        foreach (var line in tail.AsSpan().Split((byte)'\n'))
        {
            if (tail.AsSpan(line).IndexOf(id) >= 0 && ParseExitCode(tail.AsMemory(line), callId) is { } exitCode)
            {
                return exitCode;
            }
        }

        return null;
    }

    private static int? ParseExitCode(ReadOnlyMemory<byte> line, string callId)
    {
        try
        {
            using var entry = StrictJson.Parse(line);
            var item = entry.RootElement.FindMember("payload")?.FindMember("item") ?? default;
            return
                item.FindString("id") == callId && item.FindMember("exit_code") is { ValueKind: JsonValueKind.Number } code && code.TryGetInt32(out var value)
                ? value
                : null;
        }
        catch (JsonException)
        {
            // The first and last lines of the tail can be incomplete.
            return null;
        }
    }
}
