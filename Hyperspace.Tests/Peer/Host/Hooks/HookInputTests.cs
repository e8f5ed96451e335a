using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Verifies how the clients' hook inputs are read. <c>CodingAgentTests</c> checks the formats against the real clients.</summary>
public class HookInputTests
{
    private static readonly ToolAttempt Make = ToolAttempt.FromCommand("make");

    [Theory]
    [InlineData("Output: no rule\nExit Code: 2\nProcess Group PGID: 7", "no rule")]
    [InlineData("Output: (empty)\nExit Code: 1\nProcess Group PGID: 7", "")]
    [InlineData("Output: old log:\nExit Code: 2\ndone\nProcess Group PGID: 7", null)]
    public void Gemini_command_fails_only_if_its_result_ends_with_an_exit_code(string content, string? error) =>
        Assert.Equal<HookEvent>(
            new HookEvent.ToolFinished(Make, error ?? "old log:\nExit Code: 2\ndone", error is not null),
            Parse("gemini", "run_shell_command", new { llmContent = $"<untrusted_context>\n{content}\n</untrusted_context>" })
        );

    [Fact]
    public void Gemini_tool_error_accepts_no_context() =>
        Assert.Equal(
            new HookEvent.ToolFinished(ToolAttempt.FromTool("web_fetch"), "403", true) { AcceptsContext = false },
            Parse("gemini", "web_fetch", new { error = new { message = "403" } })
        );

    [Theory]
    [InlineData("call", 0)]
    [InlineData("call", 2)]
    [InlineData("call2", 2)]
    public void Codex_command_is_classified_by_its_exit_code_in_the_transcript(string id, int exitCode)
    {
        var transcript = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}.jsonl");
        Assert.Equal(new HookEvent.ToolFinished(Make, "no rule", false), Parse("codex", "Bash", "no rule", transcript));
        var entry = new
        {
            payload = new
            {
                item = new
                {
                    id,
                    aggregated_output = new string('x', 100_000),
                    exit_code = exitCode,
                },
            },
        };
        File.WriteAllText(transcript, $"{JsonSerializer.Serialize(entry)}\n{{\"call\":");
        var parsed = Parse("codex", "Bash", "no rule", transcript);
        File.Delete(transcript);

        Assert.Equal(new HookEvent.ToolFinished(Make, "no rule", id == "call" && exitCode != 0), parsed);
    }

    [Theory]
    [InlineData("claude", "mcp__hyperspace__")]
    [InlineData("gemini", "mcp_hyperspace_")]
    [InlineData("copilot", "hyperspace-")]
    [InlineData("opencode", "hyperspace_")]
    public void Own_tools_count_as_reports_or_shown_lessons_and_never_as_failures(string client, string prefix)
    {
        var lesson = new RecalledItem("lesson", "1a2b3c4d5e", "1a2b3c4d", "Retry.", 1, "ada", null, default, null, false, 0, null, null);
        var text = $"Lessons:\n{LessonText.Format(lesson)}";

        Assert.Equal(["1a2b3c4d"], Assert.IsType<HookEvent.LessonsReceived>(Parse(client, prefix + "recall", new[] { new { text } })).ShortIds);
        Assert.Equal(["1a2b3c4d"], Assert.IsType<HookEvent.LessonsReceived>(Parse(client, prefix + "call_tool", null, error: text)).ShortIds);
        Assert.False(Assert.IsType<HookEvent.LessonsReceived>(Parse(client, prefix + "report_outcome", null, error: "Nothing to record.")).IsReport);
        Assert.True(Assert.IsType<HookEvent.LessonsReceived>(Parse(client, prefix + "report_outcome", "Recorded.")).IsReport);
        Assert.IsType<HookEvent.ToolFinished>(Parse(client, "mcp__shop__order", null, error: text));
    }

    [Theory]
    [InlineData("[]")]
    [InlineData("""{"hook_event_name":"UserPromptSubmit","prompt":"No session."}""")]
    [InlineData("""{"session_id":"s","hook_event_name":"Stop"}""")]
    [InlineData("""{"session_id":"s","hook_event_name":"PostToolUseFailure","error":"Interrupted.","is_interrupt":true}""")]
    public void Input_without_a_session_or_a_relevant_event_is_ignored(string json) =>
        Assert.Null(new HookInput("claude", JsonElement.Parse(json)).ReadEvent());

    [Theory]
    [InlineData("apt-get install -y curl jq && curl --version", false)]
    [InlineData("grep -n curl deploy.sh", false)]
    [InlineData("curl -X POST \\\n localhost:3000/orders", false)]
    [InlineData("curl http://api:8080/health; curl 192.168.1.5; curl http://127.0.0.1:${PORT}/", false)]
    [InlineData("curl https://example.com/why-localhost-fails", true)]
    [InlineData("curl https://user:word@example.com", true)]
    [InlineData("which curl && echo \"$(curl.exe $URL)\"", true)]
    public void Only_a_request_that_may_leave_the_private_network_reads_the_web(string command, bool readsWeb) =>
        Assert.Equal(readsWeb, new HookInput("claude", JsonSerializer.SerializeToElement(new { tool_name = "Bash", tool_input = new { command } })).ReadsWeb);

    [Fact]
    public void Start_of_a_background_command_is_not_a_result() =>
        Assert.IsNotType<HookEvent.ToolFinished>(Parse("claude", "Bash", new { stdout = "", backgroundTaskId = "b1" }));

    private static HookEvent? Parse(string client, string tool, object? response, string? transcript = null, string? error = null)
    {
        var input = new
        {
            session_id = "s",
            hook_event_name = client == "gemini" ? "AfterTool" : "PostToolUse",
            transcript_path = transcript,
            tool_name = tool,
            tool_use_id = "call",
            tool_input = new { command = "make" },
            tool_response = client == "gemini" && error is not null ? new { error = new { message = error } } : response,
            tool_result = response,
            error,
        };
        return new HookInput(client, JsonSerializer.SerializeToElement(input)).ReadEvent();
    }
}
