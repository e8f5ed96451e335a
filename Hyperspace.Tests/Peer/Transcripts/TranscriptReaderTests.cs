using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using FsCheck.Xunit;
using Hyperspace.Actors.Guard;
using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Tests.Transcripts;

/// <summary>
/// Tests with transcripts from Claude Code 2.1.356 and Codex 0.177.3, recorded with a local program in place of the model. Lines that the reader ignores were
/// removed from the files. The traces are handwritten and follow the OpenTelemetry conventions.
/// </summary>
public class TranscriptReaderTests
{
    // Each redactor compiles a pattern, and most corrupted copies of a transcript have the same locations.
    private static readonly ConcurrentDictionary<string, PersonalDataRedactor> Redactors = new();

    private const string Traces = """
        {"resourceSpans":[{"scopeSpans":[{"spans":[
          {"traceId":"5b8e","spanId":"01","name":"invoke_agent weather","startTimeUnixNano":"1797970685000000000","endTimeUnixNano":"1797970689000000000",
           "attributes":[{"key":"gen_ai.operation.name","value":{"stringValue":"invoke_agent"}},
            {"key":"gen_ai.input.messages","value":{"stringValue":"[{\"role\":\"user\",\"parts\":[{\"type\":\"text\",\"content\":\"Weather in Paris?\"}]}]"}},
            {"key":"gen_ai.output.messages","value":{"stringValue":"[{\"role\":\"assistant\",\"parts\":[{\"type\":\"text\",\"content\":\"Rain.\"}]}]"}}]},
          {"traceId":"5b8e","spanId":"03","parentSpanId":"01","name":"execute_tool get_weather",
           "startTimeUnixNano":"1797970687000000000","endTimeUnixNano":"1797970688500000000",
           "attributes":[{"key":"gen_ai.tool.name","value":{"stringValue":"get_weather"}},
            {"key":"gen_ai.tool.call.arguments","value":{"kvlistValue":{"values":[{"key":"city","value":{"stringValue":"Paris"}}]}}},
            {"key":"gen_ai.tool.call.result","value":{"stringValue":"rain"}}]},
          {"traceId":"5b8e","spanId":"02","parentSpanId":"01","name":"execute_tool get_weather",
           "startTimeUnixNano":"1797970686000000000","endTimeUnixNano":"1797970686100000000",
           "attributes":[{"key":"gen_ai.tool.name","value":{"stringValue":"get_weather"}},{"key":"error.type","value":{"stringValue":"TIMEOUT"}}],
           "status":{"code":2,"message":"no answer"}}
        ]}]}]}
        """;

    private static readonly byte[] ClaudeCode = Sample("claude-code.jsonl");
    private static readonly byte[] Codex = Sample("codex.jsonl");

    [Fact]
    public void Claude_Code_transcript_yields_each_request_with_its_calls()
    {
        var transcript = Parse(ClaudeCode);

        Assert.Equal(0, transcript.SkippedLines);
        Assert.Equal([TranscriptRunOutcome.Corrected, TranscriptRunOutcome.Answered], transcript.Runs.Select(run => run.Ending));
        Assert.Equal("No, that is wrong: it must be called greeting", transcript.Runs[1].Request);
        Assert.Equal([("Bash", false), ("Edit", true), ("Bash", true)], transcript.Runs[1].Calls.Select(call => (call.Name, call.Ok)));
        Assert.All(transcript.Runs[1].Calls, call => Assert.InRange(call.Duration, TimeSpan.FromMilliseconds(1), TimeSpan.FromMinutes(1)));
        Assert.Equal(["/home/jane/src/acme-billing"], transcript.Runs[1].Locations);
    }

    [Fact]
    public void Codex_rollout_yields_each_request_with_its_calls()
    {
        var run = Assert.Single(Parse(Codex).Runs);

        Assert.Equal("Call the function in greet.py greeting", run.Request);
        Assert.Equal("The function in greet.py is called greeting now.", run.Answer);
        Assert.Equal([("hi\n", false), ("def greet():\n    print(\"hi\")\n\ngreet()\n", true), ("", true)], run.Calls.Select(call => (call.Output, call.Ok)));
        Assert.Equal("cat greet.py", run.Calls[1].Input.GetProperty("cmd").GetString());
        Assert.Contains("git@github.com:acme-corp/acme-billing.git", run.Locations);
    }

    [Fact]
    public void Trace_yields_a_run_with_its_tool_spans_in_order()
    {
        foreach (var traces in new[] { Traces, Traces.Replace("\n", "", StringComparison.Ordinal) + "\n" })
        {
            var run = Assert.Single(Parse(Encoding.UTF8.GetBytes(traces)).Runs);
            Assert.Equal(("Weather in Paris?", "Rain."), (run.Request, run.Answer));
            Assert.Equal(
                [("TIMEOUT: no answer", false, 100), ("rain", true, 1500)],
                run.Calls.Select(call => (call.Output!, call.Ok, (int)call.Duration.TotalMilliseconds))
            );
            Assert.Equal("Paris", run.Calls[1].Input.GetProperty("city").GetString());
        }
    }

    [Theory]
    [InlineData("""{"type":"turn_aborted","reason":"interrupted"}""", 0)]
    [InlineData("""{"type":"user_message","message":"no, the other one"}""", 0.4)]
    [InlineData("""{"type":"task_complete","error":{"message":"Quota exceeded."}}""", 0)]
    [InlineData("""{"type":"user_message","message":"now the next one"}""", 0.9)]
    public void Reward_is_derived_from_how_the_run_ended(string next, double reward)
    {
        var lines = string.Join(
            '\n',
            new[]
            {
                """{"type":"user_message","message":"list it"}""",
                """{"type":"function_call","name":"shell","arguments":"{\"command\":[\"ls\"]}","call_id":"a"}""",
                """{"type":"function_call_output","call_id":"a","output":"{\"output\":\"x\",\"metadata\":{\"exit_code\":0}}"}""",
                """{"type":"agent_message","message":"There is one file."}""",
                next,
            }.Select(payload =>
            {
                var type = payload.Contains("call_id", StringComparison.Ordinal) ? "response_item" : "event_msg";
                return $$"""{"timestamp":"2025-10-29T00:59:38Z","type":"{{type}}","payload":{{payload}}}""";
            })
        );

        Assert.Equal(reward, TranscriptRunConverter.EstimateReward(Assert.Single(Parse(Encoding.UTF8.GetBytes(lines)).Runs)));
    }

    [Fact]
    public void Unfinished_run_is_skipped()
    {
        var lines = Encoding.UTF8.GetString(Codex).Split('\n');
        var untilItsLastCall = string.Join('\n', lines.TakeWhile(line => !line.Contains("AgentMessage", StringComparison.Ordinal)));
        Assert.Empty(Parse(Encoding.UTF8.GetBytes(untilItsLastCall)).Runs);
    }

    [Fact]
    public void Recorded_run_contains_no_paths_or_names()
    {
        foreach (var run in new[] { ClaudeCode, Codex }.SelectMany(file => Parse(file).Runs))
        {
            var recorded = JsonSerializer.Serialize(
                TranscriptRunConverter.ToRecordParameters(
                    run,
                    null,
                    new PersonalDataRedactor([.. run.Locations, "git@github.com:acme-corp/acme-billing.git", "Jane Doe"])
                )
            );
            foreach (var secret in new[] { "jane", "doe", "acme", "billing", "/home", "src" })
            {
                Assert.DoesNotContain(secret, recorded, StringComparison.OrdinalIgnoreCase);
            }
        }
    }

    [Fact]
    public void Truncating_long_text_leaves_no_fragment_of_a_redacted_name()
    {
        var name = string.Concat(Enumerable.Repeat("acmebilling ", 2000));
        for (var before = 0; before < 40; before++)
        {
            var call = new TranscriptToolCall("Bash", default, new string('.', before) + " " + name, true, TimeSpan.Zero);
            var run = new TranscriptRun("id", DateTimeOffset.UnixEpoch, "list", null, [call], TranscriptRunOutcome.Answered, ["/home/jane/acme-billing"]);
            var output = TranscriptRunConverter.ToRecordParameters(run, null, new PersonalDataRedactor(run.Locations)).Steps[0].Output.ToString()!;
            Assert.DoesNotContain("acm", output, StringComparison.Ordinal);
            Assert.DoesNotContain("bil", output, StringComparison.Ordinal);
            Assert.InRange(output.Length, 150, 201);
        }
    }

    [Property(MaxTest = 300)]
    public void Arbitrary_bytes_are_read_without_throwing(byte[] bytes) => Read(bytes);

    [ThoroughProperty(300)]
    public void Corrupted_transcript_is_read_without_throwing(ushort at, ushort from, byte length, byte with)
    {
        foreach (var file in new[] { ClaudeCode, Codex, Encoding.UTF8.GetBytes(Traces) })
        {
            // Change one byte, and copy a slice of the file to another position.
            var damaged = file.ToArray();
            damaged[at % file.Length] = """{}[]",:0n\"""u8[with % 10];
            var piece = damaged.AsSpan(from % file.Length);
            piece[..Math.Min(length, piece.Length)].CopyTo(damaged.AsSpan(0, Math.Min(length, piece.Length)));
            Read(damaged);
        }
    }

    internal static Transcript Parse(byte[] file)
    {
        using var stream = new MemoryStream(file);
        return TranscriptReader.Read(stream);
    }

    private static void Read(byte[] file)
    {
        foreach (var run in Parse(file).Runs)
        {
            var redactor = Redactors.GetOrAdd(string.Join('\n', run.Locations), _ => new PersonalDataRedactor(run.Locations));
            Assert.NotEmpty(TranscriptRunConverter.ToRecordParameters(run, null, redactor).Steps);
        }
    }

    internal static string PathOf(string sample) => Path.Combine(Path.GetDirectoryName(ThisFile())!, sample);

    private static byte[] Sample(string name) => File.ReadAllBytes(PathOf(name));

    private static string ThisFile([CallerFilePath] string file = "") => file;
}
