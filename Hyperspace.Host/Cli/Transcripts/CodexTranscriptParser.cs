using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Codex rollout file. <c>session_meta</c> and <c>turn_context</c> hold the working directory, <c>response_item</c> holds model output
/// and tool calls, and <c>event_msg</c> holds user input (codex-rs/protocol: RolloutItem, ResponseItem, EventMsg).
/// </summary>
internal static partial class CodexTranscriptParser
{
    private const string OutputMarker = "\nOutput:\n";

    public static void Read(JsonElement line, JsonElement payload, RunCollector runs)
    {
        var at = line.FindTimestamp("timestamp");
        switch (line.FindString("type"), payload.FindString("type"))
        {
            case ("session_meta" or "turn_context", _):
                runs.AddLocation(payload.FindString("cwd"));
                runs.AddLocation(payload.FindMember("git")?.FindString("repository_url"));
                break;
            case ("event_msg", "user_message"):
                runs.AddRequest(payload.FindString("message") ?? "", at);
                break;
            // Since 2026, a user message is logged as a regular item.
            case ("event_msg", "item_completed") when payload.FindMember("item") is { } item && item.FindString("type") == "UserMessage":
                runs.AddRequest(item.FindMember("content").JoinTextBlocks(), at);
                break;
            case ("event_msg", "turn_aborted"):
                runs.End(TranscriptRunOutcome.Interrupted);
                break;
            case ("event_msg", "error"):
                runs.End(TranscriptRunOutcome.Failed);
                break;
            case ("response_item", "message") when payload.FindString("role") == "assistant":
                runs.AddReply(payload.FindMember("content").JoinTextBlocks());
                break;
            case ("response_item", "function_call"):
                runs.AddToolCall(GetCallId(payload), payload.FindString("name") ?? "", TranscriptReader.ParseOrString(payload.FindString("arguments")), at);
                break;
            case ("response_item", "custom_tool_call"):
                runs.AddToolCall(GetCallId(payload), payload.FindString("name") ?? "", payload.FindMember("input") ?? default, at);
                break;
            case ("response_item", "local_shell_call"):
                runs.AddToolCall(GetCallId(payload), "local_shell", payload.FindMember("action") ?? default, at);
                break;
            case ("response_item", "web_search_call"):
                // The model provider runs the search, so the transcript has no result line.
                runs.AddToolCall(GetCallId(payload), "web_search", payload.FindMember("action") ?? default, at);
                runs.AddToolResult(GetCallId(payload), "", payload.FindString("status") != "failed", at);
                break;
            case ("response_item", "function_call_output" or "custom_tool_call_output"):
                ReadOutput(payload, at, runs);
                break;
        }
    }

    private static string GetCallId(JsonElement payload) => payload.FindString("call_id") ?? payload.FindString("id") ?? "";

    /// <summary>
    /// Reads a tool's output, which is a string, a list of text blocks, or an object that wraps either. The output of a shell command includes its exit code.
    /// </summary>
    private static void ReadOutput(JsonElement payload, DateTimeOffset? time, RunCollector runs)
    {
        var output = payload.FindMember("output");
        var text = output is { ValueKind: JsonValueKind.Object } whole ? whole.FindMember("content").JoinTextBlocks() : output.JoinTextBlocks();
        var ok = output?.FindMember("success") is not { ValueKind: JsonValueKind.False };
        if (TranscriptReader.ParseOrString(text) is { ValueKind: JsonValueKind.Object } inner && inner.FindString("output") is { } printed)
        {
            var code = inner.FindMember("metadata")?.FindMember("exit_code");
            ok &= code is not { ValueKind: JsonValueKind.Number } || code.Value.GetRawText() == "0";
            text = printed;
        }
        else if (ExitCode().Match(text) is { Success: true } exit)
        {
            ok &= exit.Groups[1].Value == "0";
            text = text[(text.IndexOf(OutputMarker, StringComparison.Ordinal) is >= 0 and var at ? at + OutputMarker.Length : 0)..];
        }

        runs.AddToolResult(GetCallId(payload), text, ok, time);
    }

    [GeneratedRegex(@"^(?:[^\n]*\n){0,4}?(?:Exit code:|Process exited with code) (-?\d+)", RegexOptions.CultureInvariant)]
    private static partial Regex ExitCode();
}
