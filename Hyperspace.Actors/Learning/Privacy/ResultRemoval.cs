using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>The part of a run that its audience does not receive.</summary>
internal enum Withheld
{
    /// <summary>The audience receives the whole run.</summary>
    Nothing,

    /// <summary>The tools' results and error messages, and verbatim copies of them.</summary>
    Results,

    /// <summary>The results, and all text that can repeat their facts: the later thoughts, the answer, and each input with a word of a result.</summary>
    Facts,

    /// <summary>All text but the task and the steps' names, because some results are unknown, or the run is a task without its results.</summary>
    Text,
}

/// <summary>Removes tool results from a run before it is signed. The run is modified in place.</summary>
internal static class ResultRemoval
{
    /// <summary>Removes the withheld part of a run, and reports the changes to the agent's own text.</summary>
    public static void Apply(Trajectory run, Withheld withheld, Redactor redactor)
    {
        switch (withheld)
        {
            case Withheld.Results:
                RemoveResults(run, _ => true, redactor);
                break;
            case Withheld.Facts:
                RemoveFacts(run, redactor);
                break;
            case Withheld.Text:
                RemoveText(run, redactor);
                break;
        }
    }

    /// <summary>Removes the results and error messages of some steps, and replaces their verbatim copies in the later text.</summary>
    public static void RemoveResults(Trajectory run, Func<TrajectoryStep, bool> isWithheld, Redactor redactor)
    {
        var risks = CallRisks.Classify(run.Steps).ToList();
        var copies = new ResultCopies();
        copies.AddShared(run.Input);
        foreach (var (index, step) in run.Steps.Index())
        {
            SetInput(run, step, Remove($"steps[{index}].input", step.Input));
            copies.AddShared(step.Input);
            if (isWithheld(step))
            {
                // Both sides are compared without credentials, because a session's trace has none.
                copies.AddResult(Redactor.Apply(step.Output, Audience.Private), index + 1);
                copies.AddResult(step.Error == ErrorText.GetKnownCode(step.Error) ? "" : Redactor.Apply(step.Error, Audience.Private), index + 1);
                Clear(step);
            }

            step.Thought = Remove($"steps[{index}].thought", step.Thought);
        }

        run.Output = Remove("output", run.Output);
        MarkHiddenRisks(run, risks);

        string Remove(string field, string text)
        {
            var redacted = redactor.Redact(field, text);
            var kept = copies.Remove(redacted);
            if (kept != redacted)
            {
                redactor.ReportRemoved(field, "copy of a result (circle share-results is off)");
            }

            return kept;
        }
    }

    private static void RemoveFacts(Trajectory run, Redactor redactor)
    {
        var shared = GetWords(run.Input).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var withheld = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        var risks = CallRisks.Classify(run.Steps).ToList();
        var hasResults = false;
        foreach (var step in run.Steps)
        {
            step.Thought = hasResults ? "" : step.Thought;
            SetInput(run, step, withheld.Overlaps(GetWords(step.Input)) ? "" : step.Input);
            shared.UnionWith(GetWords(step.Input));

            hasResults |= step.Output.Length > 0 || step.Error != ErrorText.GetKnownCode(step.Error);
            withheld.UnionWith(GetWords(step.Output).Concat(GetWords(step.Error)).Where(word => !shared.Contains(word)));
            Clear(step);
        }

        MarkHiddenRisks(run, risks);
        if (hasResults)
        {
            run.Output = "";
            redactor.ReportRemoved("steps and output", "results (circle share-results is off)");
        }
    }

    private static void RemoveText(Trajectory run, Redactor redactor)
    {
        foreach (var step in run.Steps)
        {
            step.Thought = "";
            step.Input = "";
            Clear(step);
        }

        run.Output = "";
        run.LacksArguments = true;
        redactor.ReportRemoved("steps and output", "text of a shortened run (circle share-results is off)");
    }

    // A placeholder can stand for "DROP TABLE", and a removed result can be the failure of a preview. The recipient could not tell.
    private static void MarkHiddenRisks(Trajectory run, List<CallRisk> before)
    {
        if (CallRisks.Classify(run.Steps).Zip(before).Any(step => step.First < step.Second))
        {
            run.LacksArguments = true;
        }
    }

    private static void SetInput(Trajectory run, TrajectoryStep step, string input)
    {
        if (input.Length == 0 && step.Input.Length > 0)
        {
            run.LacksArguments = true;
        }

        step.Input = input;
    }

    private static void Clear(TrajectoryStep step)
    {
        step.Output = "";
        step.Error = ErrorText.GetKnownCode(step.Error);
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
