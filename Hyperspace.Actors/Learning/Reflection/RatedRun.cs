using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A rated run with its text, as a model reads it.</summary>
internal sealed record RatedRun(LoggedRun Logged, RunContent Content)
{
    private const int MaxTaskLength = 1_500;
    private const int MaxValueLength = 500;
    private const int MaxCalls = 16;

    /// <summary>The end user's words.</summary>
    public string Task => Content.Run.Input;

    /// <summary>Whether the run was accepted.</summary>
    public bool IsAccepted => Logged.Verdict is { IsAccepted: true };

    /// <summary>Whether reviewers judged the run.</summary>
    public bool IsReviewed => Logged.Verdict is { IsReviewed: true };

    /// <summary>The corrections of the raters who decide the verdict.</summary>
    public IEnumerable<string> Corrections =>
        Logged.Feedback.Where(item => item.IsReviewer == IsReviewed && item.Correction.Length > 0).Select(item => item.Correction);

    /// <summary>The names of the called tools.</summary>
    public IEnumerable<string> Tools => Content.Run.Steps.Select(step => ReflectedCall.GetName(step.Name));

    /// <summary>The arguments, the results and the answer.</summary>
    public IEnumerable<string> Work => Values.Select(value => value.Value);

    /// <summary>The names of the fields in the arguments, the results and the answer.</summary>
    public IEnumerable<string> Fields => Values.Select(value => value.Name);

    private List<CallArgument> Values =>
        field ??= [
            .. Content.Run.Steps.SelectMany(step => new[] { step.Input, step.Output, step.Error }).Append(Content.Run.Output).SelectMany(RunValues.Read),
        ];

    /// <summary>Returns whether two runs come from one end user or one conversation.</summary>
    public bool HasSourceOf(RatedRun other) =>
        Logged.Source == other.Logged.Source
        || Task.StartsWith($"{other.Task}\n", StringComparison.Ordinal)
        || other.Task.StartsWith($"{Task}\n", StringComparison.Ordinal);

    /// <summary>Returns the run as one line of a prompt.</summary>
    public JsonObject ToJson(int number, bool showsFeedback)
    {
        var line = new JsonObject { ["run"] = number, ["task"] = Shorten(Task, MaxTaskLength) };
        if (Content.Run.Steps.Count > 0)
        {
            line["calls"] = new JsonArray([.. Content.Run.Steps.TakeLast(MaxCalls).Select(ToJson)]);
        }

        line["answer"] = Shorten(Content.Run.Output, MaxValueLength);
        if (showsFeedback)
        {
            line["verdict"] = IsAccepted ? "accepted" : "failed";
        }

        if (showsFeedback && Corrections.Any())
        {
            line["correction"] = Shorten(string.Join(" | ", Corrections), MaxValueLength);
        }

        return line;
    }

    private static JsonObject ToJson(TrajectoryStep step) =>
        new()
        {
            ["tool"] = ReflectedCall.GetName(step.Name),
            ["arguments"] = Flatten(step.Input),
            [step.Ok ? "result" : "error"] = Flatten(step.Ok ? step.Output : step.Error),
        };

    // JSON inside a JSON string would spend a third of its tokens on escapes.
    private static string Flatten(string json) =>
        Shorten(RunValues.Read(json) is [{ Path: "input" } only] ? only.Value : json.Replace("\"", "", StringComparison.Ordinal), MaxValueLength);

    // A conversation's request is at its end, and a result's subject at its start.
    private static string Shorten(string text, int maxLength) =>
        text.Length <= maxLength ? text : VisibleText.Sanitize($"{text[..(maxLength / 2)]} … {text[^(maxLength / 2)..]}");
}
