using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Builds runs from a conversation's events, which must be added in order. Skips requests that were handled without tools, and a final request that has not
/// ended yet.
/// </summary>
internal sealed partial class RunCollector
{
    private static readonly TimeSpan LongestCall = TimeSpan.FromDays(1);

    private readonly List<PastRun> _runs = [];
    private readonly HashSet<string> _places = new(StringComparer.Ordinal);
    private Current? _current;

    /// <summary>Records a folder or repository that the agent works in from this point on.</summary>
    public void Place(string? place)
    {
        if (!string.IsNullOrWhiteSpace(place))
        {
            _places.Add(place);
        }
    }

    /// <summary>Records a user request, which ends the current run and starts a new run.</summary>
    public void Request(string text, DateTimeOffset? at)
    {
        if (_current is { Ending: null } before)
        {
            before.Ending = Objection().IsMatch(text) ? PastEnding.Corrected : PastEnding.Answered;
        }

        Close();
        _current = new Current(text, at ?? DateTimeOffset.MinValue);
    }

    /// <summary>Records a tool call by the agent.</summary>
    public void Call(string id, string name, JsonElement input, DateTimeOffset? at)
    {
        if (_current is { } run && name.Length > 0)
        {
            run.IsAnswered = false;
            run.Calls.Add(new OpenCall(id, name, input.ValueKind == JsonValueKind.Undefined ? input : input.Clone(), at));
        }
    }

    /// <summary>Records the result of a tool call.</summary>
    public void Result(string id, string output, bool ok, DateTimeOffset? at)
    {
        if (_current?.Calls.FindLast(call => call.Id == id && call.Output is null) is { } call)
        {
            (call.Output, call.Ok) = (output, ok);
            call.Duration = at - call.At is { } took && took > TimeSpan.Zero ? (took < LongestCall ? took : LongestCall) : TimeSpan.Zero;
        }
    }

    /// <summary>Records a text reply from the agent.</summary>
    public void Answer(string text)
    {
        if (_current is { } run && text.Length > 0)
        {
            (run.Answer, run.IsAnswered) = (text, true);
        }
    }

    /// <summary>Sets the outcome of the current run, for example when it is interrupted before the agent replies.</summary>
    public void End(PastEnding ending)
    {
        if (_current is { } run)
        {
            run.Ending = ending;
        }
    }

    /// <summary>Closes the last run and returns all runs. Call this method at the end of the transcript.</summary>
    public IReadOnlyList<PastRun> Finish()
    {
        if (_current is { Ending: null, IsAnswered: true } last)
        {
            last.Ending = PastEnding.Answered;
        }

        Close();
        return _runs;
    }

    private void Close()
    {
        if (_current is { Ending: { } ending, Calls.Count: > 0 } run)
        {
            var calls = run.Calls.Select(call => new PastCall(call.Name, call.Input, call.Output, call.Ok, call.Duration));
            _runs.Add(new PastRun(IdOf(run), run.At, run.Request, run.Answer, [.. calls], ending, [.. _places]));
        }

        _current = null;
    }

    private static string IdOf(Current run) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(run.At.ToString("O", CultureInfo.InvariantCulture) + run.Request)))[..32];

    [GeneratedRegex(
        @"^\W*(?:no(?:pe)?(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|you|use|don'?t|not|i)\b)|wrong\b"
            + @"|(?:stop|undo|revert)(?:\s*[,.!:;-]|\s*$|\s+(?:that|this|it|your)\b)"
            + @"|not what i\b|(?:that|this|it)(?:'s|\s+is)\s+(?:not|wrong|still|broken)\b"
            + @"|(?:that|this|it)\s+(?:still\s+)?(?:does\s+not|doesn'?t|did\s+not|didn'?t|fails)\b"
            + @"|still\s+(?:not|fails|broken|wrong)\b|you\s+(?:broke|forgot|missed)\b)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Objection();

    private sealed class Current(string request, DateTimeOffset at)
    {
        public string Request { get; } = request;
        public DateTimeOffset At { get; } = at;
        public List<OpenCall> Calls { get; } = [];
        public string? Answer { get; set; }
        public bool IsAnswered { get; set; }
        public PastEnding? Ending { get; set; }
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
