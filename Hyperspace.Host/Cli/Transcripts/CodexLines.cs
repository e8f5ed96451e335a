using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Codex rollout file. <c>session_meta</c> and <c>turn_context</c> hold the working directory, <c>response_item</c> holds model output
/// and tool calls, and <c>event_msg</c> holds user input (codex-rs/protocol: RolloutItem, ResponseItem, EventMsg).
/// </summary>
internal static partial class CodexLines
{
    private const string PrintedFrom = "\nOutput:\n";

    public static void Read(JsonElement line, JsonElement payload, RunCollector runs)
    {
        var at = line.Time("timestamp");
        switch (line.Text("type"), payload.Text("type"))
        {
            case ("session_meta" or "turn_context", _):
                runs.Place(payload.Text("cwd"));
                runs.Place(payload.Member("git")?.Text("repository_url"));
                break;
            case ("event_msg", "user_message"):
                runs.Request(payload.Text("message") ?? "", at);
                break;
            // Since 2026, a user message is logged as a regular item.
            case ("event_msg", "item_completed") when payload.Member("item") is { } item && item.Text("type") == "UserMessage":
                runs.Request(item.Member("content").Texts(), at);
                break;
            case ("event_msg", "turn_aborted"):
                runs.End(PastEnding.Interrupted);
                break;
            case ("event_msg", "error"):
                runs.End(PastEnding.Failed);
                break;
            case ("response_item", "message") when payload.Text("role") == "assistant":
                runs.Answer(payload.Member("content").Texts());
                break;
            case ("response_item", "function_call"):
                runs.Call(CallId(payload), payload.Text("name") ?? "", TranscriptReader.Parsed(payload.Text("arguments")), at);
                break;
            case ("response_item", "custom_tool_call"):
                runs.Call(CallId(payload), payload.Text("name") ?? "", payload.Member("input") ?? default, at);
                break;
            case ("response_item", "local_shell_call"):
                runs.Call(CallId(payload), "local_shell", payload.Member("action") ?? default, at);
                break;
            case ("response_item", "web_search_call"):
                // The model provider runs the search, so the transcript has no result line.
                runs.Call(CallId(payload), "web_search", payload.Member("action") ?? default, at);
                runs.Result(CallId(payload), "", payload.Text("status") != "failed", at);
                break;
            case ("response_item", "function_call_output" or "custom_tool_call_output"):
                ReadOutput(payload, at, runs);
                break;
        }
    }

    private static string CallId(JsonElement payload) => payload.Text("call_id") ?? payload.Text("id") ?? "";

    /// <summary>
    /// Reads a tool's output, which is a string, a list of text blocks, or an object that wraps either. The output of a shell command includes its exit code.
    /// </summary>
    private static void ReadOutput(JsonElement payload, DateTimeOffset? time, RunCollector runs)
    {
        var output = payload.Member("output");
        var text = output is { ValueKind: JsonValueKind.Object } whole ? whole.Member("content").Texts() : output.Texts();
        var ok = output?.Member("success") is not { ValueKind: JsonValueKind.False };
        if (TranscriptReader.Parsed(text) is { ValueKind: JsonValueKind.Object } inner && inner.Text("output") is { } printed)
        {
            var code = inner.Member("metadata")?.Member("exit_code");
            ok &= code is not { ValueKind: JsonValueKind.Number } || code.Value.GetRawText() == "0";
            text = printed;
        }
        else if (ExitCode().Match(text) is { Success: true } exit)
        {
            ok &= exit.Groups[1].Value == "0";
            text = text[(text.IndexOf(PrintedFrom, StringComparison.Ordinal) is >= 0 and var at ? at + PrintedFrom.Length : 0)..];
        }

        runs.Result(CallId(payload), text, ok, time);
    }

    [GeneratedRegex(@"^(?:[^\n]*\n){0,4}?(?:Exit code:|Process exited with code) (-?\d+)", RegexOptions.CultureInvariant)]
    private static partial Regex ExitCode();
}
