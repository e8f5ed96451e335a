using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Builds runs from a conversation's events, which must be added in order. Each user request normally becomes one run. A request is skipped if the agent called
/// no tools for it, or if the transcript ends while the request is still in progress.
/// </summary>
internal sealed partial class RunCollector
{
    private static readonly TimeSpan MaxCallDuration = TimeSpan.FromDays(1);

    private readonly List<TranscriptRun> _runs = [];
    private readonly HashSet<string> _locations = new(StringComparer.Ordinal);
    private OpenRun? _current;

    /// <summary>Records a folder or repository that the agent works in from this point on.</summary>
    public void AddLocation(string? location)
    {
        if (!string.IsNullOrWhiteSpace(location))
        {
            _locations.Add(location);
        }
    }

    /// <summary>Records a user request, which ends the current run and starts a new run.</summary>
    public void AddRequest(string text, DateTimeOffset? at)
    {
        if (_current is { Ending: null } before)
        {
            before.Ending = CorrectionPattern().IsMatch(text) ? TranscriptRunOutcome.Corrected : TranscriptRunOutcome.Answered;
        }

        Close();
        _current = new OpenRun(text, at ?? DateTimeOffset.MinValue);
    }

    /// <summary>Records a tool call by the agent.</summary>
    public void AddToolCall(string id, string name, JsonElement input, DateTimeOffset? at)
    {
        if (_current is { } run && name.Length > 0)
        {
            run.IsAnswered = false;
            run.Calls.Add(new OpenCall(id, name, input.ValueKind == JsonValueKind.Undefined ? input : input.Clone(), at));
        }
    }

    /// <summary>Records the result of a tool call.</summary>
    public void AddToolResult(string id, string output, bool ok, DateTimeOffset? at)
    {
        if (_current?.Calls.FindLast(call => call.Id == id && call.Output is null) is { } call)
        {
            (call.Output, call.Ok) = (output, ok);
            call.Duration = at - call.At is { } elapsed && elapsed > TimeSpan.Zero ? (elapsed < MaxCallDuration ? elapsed : MaxCallDuration) : TimeSpan.Zero;
        }
    }

    /// <summary>Records a text reply from the agent.</summary>
    public void AddReply(string text)
    {
        if (_current is { } run && text.Length > 0)
        {
            (run.AddReply, run.IsAnswered) = (text, true);
        }
    }

    /// <summary>Sets the outcome of the current run, for example when it is interrupted before the agent replies.</summary>
    public void End(TranscriptRunOutcome ending)
    {
        if (_current is { } run)
        {
            run.Ending = ending;
        }
    }

    /// <summary>Closes the last run and returns all runs. Call this method at the end of the transcript.</summary>
    public IReadOnlyList<TranscriptRun> Finish()
    {
        if (_current is { Ending: null, IsAnswered: true } last)
        {
            last.Ending = TranscriptRunOutcome.Answered;
        }

        Close();
        return _runs;
    }

    private void Close()
    {
        if (_current is { Ending: { } ending, Calls.Count: > 0 } run)
        {
            var calls = run.Calls.Select(call => new TranscriptToolCall(call.Name, call.Input, call.Output, call.Ok, call.Duration));
            _runs.Add(new TranscriptRun(ComputeRunId(run), run.At, run.AddRequest, run.AddReply, [.. calls], ending, [.. _locations]));
        }

        _current = null;
    }

    private static string ComputeRunId(OpenRun run) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(run.At.ToString("O", CultureInfo.InvariantCulture) + run.AddRequest)))[..32];

    [GeneratedRegex(
        @"^\W*(?:no(?:pe)?(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|you|use|don'?t|not|i)\b)|wrong\b"
            + @"|(?:stop|undo|revert)(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|your)\b)"
            + @"|not what i\b|(?:that|this|it)(?:'s|\s+is)\s+(?:not|wrong|still|broken)\b"
            + @"|(?:that|this|it)\s+(?:still\s+)?(?:does\s+not|doesn'?t|did\s+not|didn'?t|fails)\b"
            + @"|still\s+(?:not|fails|broken|wrong)\b|you\s+(?:broke|forgot|missed)\b)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex CorrectionPattern();

    private sealed class OpenRun(string request, DateTimeOffset at)
    {
        public string AddRequest { get; } = request;
        public DateTimeOffset At { get; } = at;
        public List<OpenCall> Calls { get; } = [];
        public string? AddReply { get; set; }
        public bool IsAnswered { get; set; }
        public TranscriptRunOutcome? Ending { get; set; }
    }

    private sealed class OpenCall(string id, string name, JsonElement input, DateTimeOffset? at)
    {
        public string Id { get; } = id;
        public string Name { get; } = name;
        public JsonElement Input { get; } = input;
        public DateTimeOffset? At { get; } = at;
        public string? Output { get; set; }
        public bool Ok { get; set; }
        public TimeSpan Duration { get; set; }
    }
}
