using Hyperspace.Actors.Guard;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Redacts secrets from a run before it is signed. The run is modified in place.</summary>
internal static class TrajectoryRedaction
{
    /// <summary>Redacts every text field of the run that could contain a secret, and returns the replacements by field.</summary>
    public static IReadOnlyList<Replacement> Apply(Trajectory run)
    {
        var replacements = new List<Replacement>();
        string Clean(string field, string text)
        {
            var redacted = Redaction.Scan(text);
            replacements.AddRange(
                redacted.CountsByKind.OrderBy(found => found.Key, StringComparer.Ordinal).Select(found => new Replacement(field, found.Key, found.Value))
            );
            return redacted.Text;
        }

        run.Input = Clean("input", run.Input);
        run.Output = Clean("output", run.Output);
        for (var i = 0; i < run.Steps.Count; i++)
        {
            var step = run.Steps[i];
            if (step.Kind == StepKinds.Private)
            {
                replacements.Add(new Replacement($"steps[{i}]", step.Kind, 1));
                Hide(step);
            }

            step.Kind = Clean($"steps[{i}].kind", step.Kind);
            step.Name = Clean($"steps[{i}].name", step.Name);
            step.Thought = Clean($"steps[{i}].thought", step.Thought);
            step.Input = Clean($"steps[{i}].input", step.Input);
            step.Output = Clean($"steps[{i}].output", step.Output);
            step.Error = Clean($"steps[{i}].error", step.Error);
        }

        return replacements;
    }

    /// <summary>
    /// Removes a private step's input, output and provider. Keeps the tool name, which is the same on every peer, the success flag and the error code.
    /// </summary>
    private static void Hide(TrajectoryStep step)
    {
        step.Name = step.Name[(step.Name.LastIndexOf('/') + 1)..];
        (step.Input, step.Output) = ("", "");
        step.Error = step.Error.Split(':')[0];
    }
}
