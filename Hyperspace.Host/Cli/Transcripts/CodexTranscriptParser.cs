using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Codex rollout file (codex-rs/protocol: RolloutItem, ResponseItem, EventMsg). A <c>response_item</c> is what the model sent or
/// received, and has no status. An <c>event_msg</c> is what the user saw: requests, replies and the status of each call. Injected context and compaction
/// summaries appear only as response items.
/// </summary>
internal sealed partial class CodexTranscriptParser(RunCollector runs)
{
    private readonly Dictionary<string, string> _toolNames = new(StringComparer.Ordinal);
    private readonly Dictionary<string, bool> _statuses = new(StringComparer.Ordinal);

    // Maps the session ID of a running command to the call that started it, and a write_stdin call to that session's call.
    private readonly Dictionary<string, string> _runningCommands = new(StringComparer.Ordinal);
    private bool _isSubagent;

    public void Read(JsonElement line, JsonElement payload)
    {
        // A subagent's rollout repeats its parent's history, and its requests come from the agent.
        var type = line.FindString("type");
        _isSubagent |= type == "session_meta" && HasAgentSource(payload);
        if (_isSubagent)
        {
            return;
        }

        switch (type)
        {
            case "session_meta" or "turn_context":
                runs.AddFolder(payload.FindString("cwd"));
                runs.AddLocation(payload.FindMember("git")?.FindString("repository_url"));
                break;
            case "event_msg":
                var item = payload.FindString("type") == "item_completed" ? payload.FindMember("item") : payload;
                ReadEvent(item ?? default, line.FindTimestamp("timestamp"));
                break;
            case "response_item":
                ReadResponseItem(payload, line.FindTimestamp("timestamp"));
                break;
        }
    }

    /// <summary>Reads an event from an older Codex version, or the equivalent completed item from a newer version.</summary>
    private void ReadEvent(JsonElement item, DateTimeOffset? at)
    {
        switch (item.FindString("type"))
        {
            case "user_message" or "UserMessage":
                runs.AddRequest(InjectedText.Remove(GetMessage(item)), at);
                break;
            case "agent_message" or "AgentMessage" when item.FindString("phase") != "commentary":
                runs.AddReply(GetMessage(item));
                break;
            case "turn_aborted":
                runs.End(TranscriptRunOutcome.Interrupted);
                break;
            case "error":
                runs.End(TranscriptRunOutcome.Failed);
                break;
            case "task_complete":
                var hasError = item.FindMember("error") is { ValueKind: JsonValueKind.Object };
                runs.End(hasError ? TranscriptRunOutcome.Failed : TranscriptRunOutcome.Answered);
                break;
            case "CommandExecution":
                ReadCommand(item, at);
                break;
            case "FileChange":
                ReadStatus(item, "apply_patch", item.FindMember("changes") ?? default, item.FindString("stdout") + item.FindString("stderr"), at);
                break;
            case "McpToolCall":
                var result = item.FindMember("error")?.FindString("message") ?? (item.FindMember("result")?.FindMember("content")).JoinTextBlocks();
                ReadStatus(item, $"mcp__{item.FindString("server")}__{item.FindString("tool")}", item.FindMember("arguments") ?? default, result, at);
                break;
            case "mcp_tool_call_end":
                _statuses[GetCallId(item)] = item.FindMember("result")?.FindMember("Ok") is { } returned && !returned.IsTrue("isError");
                break;
        }
    }

    private void ReadCommand(JsonElement item, DateTimeOffset? at)
    {
        var hasExited = item.FindMember("exit_code") is { ValueKind: JsonValueKind.Number };
        if (!hasExited || item.FindString("source") == "user_shell")
        {
            return;
        }

        var command = item.FindMember("command").EnumerateItems().LastOrDefault();
        var text = command.ValueKind == JsonValueKind.String ? command.GetString() : null;
        ReadStatus(item, "exec_command", JsonSerializer.SerializeToElement(new { cmd = text }), item.FindString("aggregated_output"), at);
    }

    /// <summary>Records a call's status. Also records the call itself, because a call made by a script or a review has no response item.</summary>
    private void ReadStatus(JsonElement item, string tool, JsonElement input, string? output, DateTimeOffset? at)
    {
        var id = GetCallId(item);
        var status = item.FindString("status");
        AddCall(id, tool, input, at);
        var isCompleted = status == "completed";
        _statuses[id] = isCompleted;
        var mayReportDenial = !isCompleted && tool != "exec_command";
        if (status == "declined" || (mayReportDenial && Denial().IsMatch(output ?? "")))
        {
            runs.Deny(id);
        }
        else
        {
            runs.AddToolResult(id, output ?? "", ok: isCompleted, at);
        }
    }

    private void ReadResponseItem(JsonElement item, DateTimeOffset? at)
    {
        var id = GetCallId(item);
        switch (item.FindString("type"))
        {
            case "function_call":
                var arguments = TranscriptReader.ParseOrString(item.FindString("arguments"));
                AddCall(id, GetToolName(item), arguments, at);
                if (_toolNames[id] == "write_stdin" && _runningCommands.TryGetValue(arguments.FindMember("session_id")?.GetRawText() ?? "", out var started))
                {
                    _runningCommands[id] = started;
                }

                break;
            case "custom_tool_call":
                AddCall(id, GetToolName(item), item.FindMember("input") ?? default, at);
                break;
            case "local_shell_call":
                AddCall(id, "local_shell", item.FindMember("action") ?? default, at);
                break;
            case "web_search_call":
                // The model provider runs the search, so the transcript has no result line and sometimes no ID.
                runs.AddToolCall(id, "web_search", item.FindMember("action") ?? default, at);
                runs.AddToolResult(id, output: "", ok: item.FindString("status") != "failed", at);
                break;
            case "function_call_output" or "custom_tool_call_output":
                ReadOutput(id, item.FindMember("output"), at);
                break;
        }
    }

    private void AddCall(string id, string tool, JsonElement input, DateTimeOffset? at)
    {
        if (_toolNames.TryAdd(id, tool) && TranscriptTools.IsWork(tool))
        {
            runs.AddToolCall(id, tool, input, at);
        }
    }

    /// <summary>Reads a tool's output, which is a string, a list of text blocks, or an object that wraps either.</summary>
    private void ReadOutput(string id, JsonElement? output, DateTimeOffset? at)
    {
        var tool = _toolNames.GetValueOrDefault(id, "");
        var (text, exitCode, session) = ParseOutput(output);
        bool? ok = null;
        if (exitCode is not null)
        {
            id = _runningCommands.GetValueOrDefault(id, id);
            ok = exitCode == "0";
        }
        else if (_statuses.TryGetValue(id, out var status))
        {
            ok = status;
        }

        if (session is not null)
        {
            _runningCommands[session] = _runningCommands.GetValueOrDefault(id, id);
        }
        else if (ok != true && exitCode is null && Denial().IsMatch(text))
        {
            runs.Deny(id);
        }
        else if ((ok ?? InferStatus(tool, text, output)) is { } isOk)
        {
            runs.AddToolResult(id, text, isOk, at);
        }
    }

    /// <summary>Separates an output's text from its metadata, which is in header lines or in a JSON wrapper.</summary>
    private static (string Text, string? ExitCode, string? Session) ParseOutput(JsonElement? output)
    {
        var content = output is { ValueKind: JsonValueKind.Object } wrapper ? wrapper.FindMember("content") : output;
        var text = content.JoinTextBlocks();
        var header = OutputHeader().Match(text);
        if (header.Success)
        {
            return (text[header.Length..], FindGroup("exit"), FindGroup("session"));
        }

        var json = TranscriptReader.ParseOrString(text);
        if (json.FindMember("metadata")?.FindMember("exit_code") is { } code)
        {
            return (json.FindString("output") ?? "", code.GetRawText(), Session: null);
        }

        return (text, ExitCode: null, Session: null);

        string? FindGroup(string name) => header.Groups[name].Success ? header.Groups[name].Value : null;
    }

    private static bool HasAgentSource(JsonElement session)
    {
        var source = session.FindMember("source");
        return source?.FindMember("subagent") is not null || source?.FindMember("internal") is not null;
    }

    /// <summary>Infers the status of a call that has no exit code and no status event. Returns null for an MCP tool, whose errors look like results.</summary>
    private static bool? InferStatus(string tool, string text, JsonElement? output)
    {
        if (output?.FindMember("success") is { } success)
        {
            return success.ValueKind == JsonValueKind.True;
        }

        if (tool == "apply_patch")
        {
            return text.StartsWith("Success", StringComparison.Ordinal);
        }

        if (TranscriptTools.IsShell(tool) || Failure().IsMatch(text))
        {
            return false;
        }

        if (TranscriptTools.IsBuiltIn(tool))
        {
            return true;
        }

        return null;
    }

    private static string GetCallId(JsonElement item) => item.FindString("call_id") ?? item.FindString("id") ?? "";

    private static string GetMessage(JsonElement item) => item.FindString("message") ?? item.FindMember("content").JoinTextBlocks();

    /// <summary>Returns a tool's name. MCP tools are named as in Claude Code, so that lessons from both agents use the same names.</summary>
    private static string GetToolName(JsonElement call) =>
        call.FindString("namespace") is { } server && server.StartsWith("mcp__", StringComparison.Ordinal)
            ? $"{server.TrimEnd('_')}__{call.FindString("name")}"
            : call.FindString("name") ?? "";

    [GeneratedRegex(
        @"\A(?:(?:(?:Exit code:|Process exited with code) (?<exit>-?\d+)|Process running with session ID (?<session>\d+)"
            + @"|(?:Chunk ID|Wall time|Original token count|Total output lines): [^\n]*)\n)+(?:Output:\n?)?",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex OutputHeader();

    [GeneratedRegex(@"\A(?:[^\n]{0,80}(?:(?:rejected|aborted) by user|Rejected\()|user (?:rejected|cancelled) MCP|aborted\z)", RegexOptions.CultureInvariant)]
    private static partial Regex Denial();

    [GeneratedRegex(@"\A(?:unsupported (?:custom tool )?call|failed to |unable to |tool call error|err: )", RegexOptions.CultureInvariant)]
    private static partial Regex Failure();
}
