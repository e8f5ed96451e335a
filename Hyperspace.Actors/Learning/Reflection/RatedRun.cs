using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A run with its text, as a model reads it.</summary>
internal sealed partial class RatedRun(LoggedRun logged, RunContent content)
{
    /// <summary>The size of a run that is only shown for comparison, in tokens.</summary>
    public const int UsualTokens = 500;

    private const int MaxTextLength = 8_192;
    private const int MinTextLength = 64;
    private const int MaxCalls = 16;

    public LoggedRun Logged => logged;

    public RunContent Content => content;

    /// <summary>The sentences of the system prompt. Those that other users' runs lack are an end user's data.</summary>
    public string[] Prompt => field ??= SentenceEnd().Split(content.Agent.SystemPrompt);

    /// <summary>The names of the called tools.</summary>
    public IEnumerable<string> Tools => content.Run.Steps.Select(step => ReflectedCall.GetName(step.Name));

    private List<(string Text, WordDiff? Edit)> Corrections =>
        field ??= [.. logged.Corrections.Select(correction => (correction, WordDiff.Find(content.Run.Output, correction)))];

    /// <summary>Keeps both ends of a text: a conversation's request is at its end, and a result's subject at its start.</summary>
    public static string Shorten(string text, int maxLength) =>
        text.Length <= maxLength ? text : VisibleText.Sanitize($"{text[..(maxLength / 2)]} … {text[^(maxLength / 2)..]}");

    /// <summary>Returns the sentences that the system prompts of all runs have.</summary>
    public static string[] GetCommonPrompt(IReadOnlyList<RatedRun> runs) => runs.Aggregate(runs[0].Prompt, (common, run) => [.. common.Intersect(run.Prompt)]);

    /// <summary>Returns whether runs come from more than one end user, or from more than one conversation where users are unnamed.</summary>
    public static bool HaveSeveralSources(IReadOnlyList<RatedRun> runs) =>
        runs.Any(one => runs.Any(other => one.Logged.Source != other.Logged.Source && !one.Continues(other) && !other.Continues(one)));

    /// <summary>Returns the system prompt without some sentences.</summary>
    public string GetOwnPrompt(string[] common) => string.Concat(Prompt.Except(common)).Trim();

    /// <summary>Returns the run as one line of a prompt. Its parts share a number of tokens, and the longest are shortened first.</summary>
    public JsonObject ToJson(string[] commonPrompt, int maxTokens)
    {
        var textLength = MaxTextLength;
        while (true)
        {
            var line = ToJson(GetOwnPrompt(commonPrompt), textLength);
            var tokens = FeedbackPrompts.Measure(line);
            if (tokens <= maxTokens || textLength <= MinTextLength)
            {
                return line;
            }

            textLength = Math.Max(MinTextLength, (int)(textLength * Math.Min(0.75, (double)maxTokens / tokens)));
        }
    }

    // JSON inside a JSON string would spend a third of its tokens on escapes.
    private static string Flatten(string json, int maxLength) =>
        Shorten(RunValues.Read(json) is [{ Path: "input" } only] ? only.Value : json.Replace("\"", "", StringComparison.Ordinal), maxLength);

    private bool Continues(RatedRun other) => content.Run.Input.StartsWith($"{other.Content.Run.Input}\n", StringComparison.Ordinal);

    private JsonObject ToJson(string ownPrompt, int textLength)
    {
        var line = new JsonObject { ["run"] = 0 };
        Add("system", ownPrompt);
        Add("task", content.Turns.Count > 0 ? string.Join('\n', content.Turns) : content.Run.Input);

        // The call of a task's only worker would repeat the task and its answer.
        var calls = content
            .Run.Steps.Where(step => content.TaskId.Length == 0 || (step.Input, step.Output) != (content.Run.Input, content.Run.Output))
            .ToList();
        if (calls.Count > 0)
        {
            line["calls"] = new JsonArray([.. calls.TakeLast(Math.Min(MaxCalls, (textLength / MinTextLength) + 1)).Select(ToCall)]);
        }

        // An edit contains the answer.
        Add("answer", Corrections.Exists(correction => correction.Edit is not null) ? "" : content.Run.Output);
        if (Corrections.Count > 0)
        {
            var length = Math.Max(MinTextLength, textLength / Corrections.Count);
            line["correction"] = string.Join(" | ", Corrections.Select(correction => correction.Edit?.Format(length) ?? Shorten(correction.Text, length)));
        }
        else
        {
            line["verdict"] = logged.Verdict?.IsAccepted switch
            {
                true => "accepted",
                false => "failed",
                null => "unrated",
            };
        }

        return line;

        void Add(string name, string text)
        {
            if (text.Length > 0)
            {
                line[name] = Shorten(text, textLength);
            }
        }

        JsonObject ToCall(TrajectoryStep step) =>
            new()
            {
                ["tool"] = ReflectedCall.GetName(step.Name),
                ["arguments"] = Flatten(step.Input, textLength),
                [step.Ok ? "result" : "error"] = Flatten(step.Ok ? step.Output : step.Error, textLength),
            };
    }

    [GeneratedRegex(@"(?<=[\n。]|[.!?] )")]
    private static partial Regex SentenceEnd();
}
