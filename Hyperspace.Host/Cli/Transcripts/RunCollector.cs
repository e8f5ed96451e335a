using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Builds runs from a conversation's events, which must be added in order. Each user request normally becomes one run. A call is left out if its outcome is
/// unknown. A request is skipped if no calls remain, or if the transcript does not show how it ended.
/// </summary>
internal sealed partial class RunCollector
{
    // Far more than a run shares, so that redaction sees whole names.
    private const int MaxOutputLength = 4096;
    private static readonly TimeSpan MaxCallDuration = TimeSpan.FromDays(1);

    private readonly List<TranscriptRun> _runs = [];
    private readonly HashSet<string> _locations = new(StringComparer.Ordinal);
    private OpenRun? _current;
    private string? _folder;

    /// <summary>Records the agent's working directory from this point on.</summary>
    public void AddFolder(string? folder)
    {
        _folder = folder ?? _folder;
        AddLocation(folder);
    }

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
        if (_current is { Ending: null or TranscriptRunOutcome.Answered } before && CorrectionPattern().IsMatch(text))
        {
            before.Ending = TranscriptRunOutcome.Corrected;
        }

        Break();
        _current = new OpenRun(text, at ?? DateTimeOffset.MinValue, _folder);
    }

    /// <summary>Records a tool call by the agent.</summary>
    public void AddToolCall(string id, string name, JsonElement input, DateTimeOffset? at)
    {
        if (_current is { } run && name.Length > 0 && !TranscriptTools.IsExcluded(name))
        {
            run.IsAnswered = false;
            run.CallFolders.Add(_folder);
            run.Calls.Add(new OpenCall(id, name, input.ValueKind == JsonValueKind.Undefined ? input : input.Clone(), at));
        }
    }

    /// <summary>Records the result of a tool call. A later result for the same call replaces it.</summary>
    public void AddToolResult(string id, string output, bool ok, DateTimeOffset? at)
    {
        if (_current?.Calls.FindLast(call => call.Id == id) is { } call)
        {
            call.Output = output[..Math.Min(output.Length, MaxOutputLength)];
            call.Ok = ok;
            var elapsed = (at - call.At) ?? TimeSpan.Zero;
            call.Duration = TimeSpan.FromTicks(Math.Clamp(elapsed.Ticks, 0, MaxCallDuration.Ticks));
        }
    }

    /// <summary>Records that the user or a permission rule denied or stopped a call. The call is left out, because the tool did not fail.</summary>
    public void Deny(string id)
    {
        if (_current?.Calls.FindLast(call => call.Id == id) is { } call)
        {
            call.IsDenied = true;
        }
    }

    /// <summary>Records a text reply from the agent.</summary>
    public void AddReply(string text)
    {
        if (_current is { } run && text.Length > 0)
        {
            run.Reply = text;
            run.IsAnswered = true;
        }
    }

    /// <summary>Sets the outcome of the current run, unless it already has an outcome.</summary>
    public void End(TranscriptRunOutcome ending)
    {
        if (_current is { } run)
        {
            run.Ending ??= ending;
        }
    }

    /// <summary>Closes the current run and ignores all events until the next request. Call this method when a request may have been missed.</summary>
    public void Break()
    {
        if (_current is not null && ToTranscriptRun(_current) is { } run)
        {
            _runs.Add(run);
        }

        _current = null;
    }

    /// <summary>Closes the last run and returns all runs. Call this method at the end of the transcript.</summary>
    public IReadOnlyList<TranscriptRun> Finish()
    {
        Break();
        return _runs;
    }

    private TranscriptRun? ToTranscriptRun(OpenRun run)
    {
        var calls = run
            .Calls.Where(call => call is { IsDenied: false, Output: not null })
            .Select(call => new TranscriptToolCall(call.Name, call.Input, call.Output!, call.Ok, call.Duration))
            .ToList();
        if (calls.Count == 0 || GetOutcome(run) is not { } outcome)
        {
            return null;
        }

        return new TranscriptRun(ComputeRunId(run), run.At, run.Request, run.Reply, calls, outcome, [.. _locations], run.Folder)
        {
            CallFolders = [.. run.CallFolders.OfType<string>()],
        };
    }

    private static TranscriptRunOutcome? GetOutcome(OpenRun run)
    {
        var isAnswered = run is { Ending: TranscriptRunOutcome.Answered } or { Ending: null, IsAnswered: true };
        if (!isAnswered)
        {
            return run.Ending;
        }

        return run.Calls[^1].IsDenied ? TranscriptRunOutcome.Denied : TranscriptRunOutcome.Answered;
    }

    private static string ComputeRunId(OpenRun run) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(run.At.ToString("O", CultureInfo.InvariantCulture) + run.Request)))[..32];

    [GeneratedRegex(
        @"^\W*(?:no(?:pe)?(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|you|use|don'?t|not|i)\b)|wrong\b"
            + @"|(?:stop|undo|revert)(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|your)\b)"
            + @"|not what i\b|(?:that|this|it)(?:'s|\s+is)\s+(?:not|wrong|still|broken)\b"
            + @"|(?:that|this|it)\s+(?:still\s+)?(?:does\s+not|doesn'?t|did\s+not|didn'?t|fails)\b"
            + @"|still\s+(?:not|fails|broken|wrong)\b|you\s+(?:broke|forgot|missed)\b)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex CorrectionPattern();

    private sealed class OpenRun(string request, DateTimeOffset at, string? folder)
    {
        public string Request { get; } = request;
        public string? Folder { get; } = folder;
        public DateTimeOffset At { get; } = at;
        public HashSet<string?> CallFolders { get; } = [];
        public List<OpenCall> Calls { get; } = [];
        public string? Reply { get; set; }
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
        public bool IsDenied { get; set; }
        public TimeSpan Duration { get; set; }
    }
}
