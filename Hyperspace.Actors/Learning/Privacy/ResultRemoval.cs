using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Removes tool results from a run before it is signed, together with the texts that can repeat them. The run is modified in place.</summary>
internal static class ResultRemoval
{
    /// <summary>Removes the results, the error messages, the later thoughts and answer, and each input that holds a word of an earlier result.</summary>
    public static void Apply(Trajectory run, Redactor redactor)
    {
        var shared = GetWords(run.Input).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var withheld = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        var hasResults = false;
        foreach (var step in run.Steps)
        {
            step.Thought = hasResults ? "" : step.Thought;
            step.Input = withheld.Overlaps(GetWords(step.Input)) ? "" : step.Input;
            shared.UnionWith(GetWords(step.Input));

            var code = ErrorText.GetKnownCode(step.Error);
            hasResults |= step.Output.Length > 0 || step.Error != code;
            withheld.UnionWith(GetWords(step.Output).Concat(GetWords(step.Error)).Where(word => !shared.Contains(word)));
            step.Output = "";
            step.Error = code;
        }

        if (hasResults)
        {
            run.Output = "";
            redactor.ReportRemoved("steps and output", "results (circle share-results is off)");
        }
    }

    // An ID can also be a key, or be repeated with other punctuation.
    private static IEnumerable<string> GetWords(string text) =>
        RunValues
            .Read(text)
            .SelectMany(value => RunValues.Split(value.Value))
            .Concat(RunValues.Split(text).Where(RunValues.IsIdentifier))
            .Where(word => word is not ("true" or "false" or "null"))
            .Select(word => string.Concat(word.Where(char.IsLetterOrDigit)));
}
