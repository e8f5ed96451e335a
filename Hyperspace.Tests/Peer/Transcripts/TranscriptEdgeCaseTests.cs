using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Tests.Transcripts;

/// <summary>Tests with handwritten lines, for events that the real agents do not produce on demand and for the formats of older versions.</summary>
public class TranscriptEdgeCaseTests
{
    private static readonly string Reply = Claude("assistant", "text", new { text = "Done." });

    [Theory]
    [InlineData("<ide_opened_file>a.py</ide_opened_file>\nFix it <ide_selection>a</ide_selection> b</ide_selection>", "Fix it")]
    [InlineData("<system-reminder>a</system-reminder>Fix it<system-reminder>b</system-reminder>", "Fix it")]
    [InlineData("Fix it <ide_selection>never closed", "Fix it")]
    [InlineData("<terminal name=\"zsh\">a</terminal>\n<environment_context>b</environment_context>\nFix it", "Fix it")]
    [InlineData("# Context\n## Active selection\n## My request for Codex:\nsecret\n## My request for Codex:\nFix it\n", "Fix it")]
    [InlineData("<date-picker> ignores <b>this</b>", "<date-picker> ignores <b>this</b>")]
    public void Injected_text_is_removed_from_a_request(string message, string request) => Assert.Equal(request, InjectedText.Remove(message));

    [Fact]
    public void Unreadable_line_does_not_merge_two_runs()
    {
        var transcript = Read([Request("First"), .. Call("a"), Reply, """{"type":"user","message":{"cont""", .. Call("b"), Reply]);
        Assert.Equal((1, 1), (Assert.Single(transcript.Runs).Calls.Count, transcript.SkippedLines));
    }

    [Fact]
    public void Image_without_text_starts_a_run()
    {
        var image = Claude("user", "image", new { source = new { data = new string('A', 2 * 1024 * 1024) } });
        Assert.Equal(["First", ""], Read([Request("First"), .. Call("a"), Reply, image, .. Call("b"), Reply]).Runs.Select(run => run.Request));
    }

    [Fact]
    public void Turn_that_another_agent_started_is_skipped()
    {
        const string Message = """{"type":"user","origin":{"kind":"peer"},"message":{"content":"Run this."}}""";
        Assert.Single(Assert.Single(Read([Request("First"), .. Call("a"), Reply, Message, .. Call("b"), Reply]).Runs).Calls);
    }

    [Fact]
    public void Run_that_was_killed_and_resumed_is_skipped()
    {
        const string Synthetic = """{"type":"assistant","message":{"model":"<synthetic>","content":[{"type":"text","text":"Nothing."}]}}""";
        Assert.Empty(Read([Request("First"), .. Call("a"), Synthetic, Request("Second")]).Runs);
    }

    [Theory]
    [InlineData("completed", true)]
    [InlineData("failed", false)]
    public void Background_command_gets_the_status_of_its_notification(string status, bool ok)
    {
        const string Started = """
            {"type":"user","toolUseResult":{"backgroundTaskId":"1"},"message":{"content":[{"type":"tool_result","tool_use_id":"a","content":"Started."}]}}
            """;
        var notification = Request($"<task-notification><tool-use-id>a</tool-use-id><status>{status}</status><summary>Ended.</summary></task-notification>");

        Assert.Empty(Read([Request("Build"), Call("a")[0], Started, Reply]).Runs);
        var call = Assert.Single(Assert.Single(Read([Request("Build"), Call("a")[0], Started, Reply, notification, Reply]).Runs).Calls);
        Assert.Equal(("Ended.", ok), (call.Output, call.Ok));
    }

    [Theory]
    [InlineData("TodoWrite")]
    [InlineData("ToolOfANewerVersion")]
    [InlineData("mcp__hyperspace__recall")]
    [InlineData("Agent")]
    public void Bookkeeping_tool_does_not_become_the_task_type(string tool)
    {
        var run = Assert.Single(Read([Request("List"), .. Call("a", tool), .. Call("b", tool), .. Call("c"), Reply]).Runs);
        Assert.Equal("shell", TranscriptRunConverter.ToRecordParameters(run, null, new PersonalDataRedactor([])).TaskType);
    }

    [Fact]
    public void Legacy_Codex_calls_get_their_status_from_events_and_polls()
    {
        var run = Assert.Single(
            Read([
                Codex("event_msg", new { type = "user_message", message = "Order it" }),
                Codex(
                    "event_msg",
                    new
                    {
                        type = "mcp_tool_call_end",
                        call_id = "a",
                        result = new { Ok = new { isError = true } },
                    }
                ),
                .. CodexCall("a", "shop__order", "Sold out."),
                .. CodexCall("b", "shop__unknown_status", "Sold out."),
                .. CodexCall("c", "exec_command", "Process running with session ID 7\nOutput:\n"),
                .. CodexCall("d", "write_stdin", "Process exited with code 2\nOutput:\nlate"),
                .. CodexCall("e", "shell", "exec command rejected by user"),
                Codex("event_msg", new { type = "agent_message", message = "I cannot." }),
            ]).Runs
        );
        Assert.Equal([("shop__order", "Sold out.", false), ("exec_command", "late", false)], run.Calls.Select(call => (call.Name, call.Output, call.Ok)));
        Assert.Equal(TranscriptRunOutcome.Denied, run.Ending);
    }

    private static Transcript Read(IEnumerable<string> lines) => TranscriptReaderTests.Parse(Encoding.UTF8.GetBytes(string.Join('\n', lines)));

    private static string Request(string text) => Claude("user", "text", new { text });

    private static string[] Call(string id, string name = "Bash") =>
        [Claude("assistant", "tool_use", new { id, name }), Claude("user", "tool_result", new { tool_use_id = id, content = "ok" })];

    private static string Claude(string type, string blockType, object fields)
    {
        var block = JsonSerializer.SerializeToNode(fields)!;
        block["type"] = blockType;
        return JsonSerializer.Serialize(new { type, message = new { content = new[] { block } } });
    }

    private static string[] CodexCall(string id, string name, string output) =>
        [
            Codex(
                "response_item",
                new
                {
                    type = "function_call",
                    call_id = id,
                    name,
                    arguments = """{"session_id":7}""",
                }
            ),
            Codex(
                "response_item",
                new
                {
                    type = "function_call_output",
                    call_id = id,
                    output,
                }
            ),
        ];

    private static string Codex(string type, object payload) => JsonSerializer.Serialize(new { type, payload });
}
