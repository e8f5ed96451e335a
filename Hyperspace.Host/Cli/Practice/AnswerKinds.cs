using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The kind of a file's expected answers.</summary>
internal enum AnswerKind
{
    /// <summary>Short or recurring answers. An agent may need lessons to get even one right.</summary>
    Labels,

    /// <summary>JSON objects, or lists of them.</summary>
    Structured,

    /// <summary>Sentences, which a right answer words differently.</summary>
    Prose,
}

/// <summary>Recognizes the <see cref="AnswerKind"/> of cases.</summary>
internal static class AnswerKinds
{
    private const int MaxLabelWords = 5;

    // Some languages have no spaces.
    private const int MaxLabelLength = 60;
    private const int MinCasesPerLabel = 3;

    public static AnswerKind Recognize(IEnumerable<PracticeTask> cases)
    {
        var answers = cases.DistinctBy(task => task.Text).Select(task => task.ListAccepted()[0]).ToList();
        return answers.Distinct().Count() * MinCasesPerLabel <= answers.Count ? AnswerKind.Labels : answers.CountBy(GetKind).MaxBy(kind => kind.Value).Key;
    }

    private static AnswerKind GetKind(string answer) =>
        PracticeTask.ParseJson(PracticeTask.Unwrap(answer)) switch
        {
            JsonObject { Count: 1 } wrapper => GetKind($"{wrapper.First().Value}"),
            JsonObject or JsonArray => AnswerKind.Structured,
            _ when answer.Length > MaxLabelLength || answer.Split(' ').Length > MaxLabelWords => AnswerKind.Prose,
            _ => AnswerKind.Labels,
        };
}
