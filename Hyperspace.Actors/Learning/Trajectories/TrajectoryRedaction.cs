using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Redacts secrets from a run before it is signed. The run is modified in place.</summary>
internal static class TrajectoryRedaction
{
    /// <summary>Redacts every text field of the run that could contain a secret. Returns a list of the redactions made in each field.</summary>
    public static IReadOnlyList<Replacement> Apply(Trajectory run)
    {
        var replacements = new List<Replacement>();
        string Redact(string field, string text)
        {
            var redacted = Redaction.Scan(text);
            replacements.AddRange(
                redacted.CountsByKind.OrderBy(found => found.Key, StringComparer.Ordinal).Select(found => new Replacement(field, found.Key, found.Value))
            );
            return redacted.Text;
        }

        run.Input = Redact("input", run.Input);
        run.Output = Redact("output", run.Output);
        for (var i = 0; i < run.Steps.Count; i++)
        {
            var step = run.Steps[i];
            if (step.Kind == StepKinds.Private)
            {
                replacements.Add(new Replacement($"steps[{i}]", step.Kind, 1));
                RedactPrivateStep(step);
            }

            step.Kind = Redact($"steps[{i}].kind", step.Kind);
            step.Name = Redact($"steps[{i}].name", step.Name);
            step.Thought = Redact($"steps[{i}].thought", step.Thought);
            step.Input = Redact($"steps[{i}].input", step.Input);
            step.Output = Redact($"steps[{i}].output", step.Output);
            step.Error = Redact($"steps[{i}].error", step.Error);
        }

        return replacements;
    }

    /// <summary>
    /// Redacts a step of a run that is marked as private. The step's input, output and tool provider are removed. The success flag and the error code are kept.
    /// The tool name is also kept, because it is the same on every peer.
    /// </summary>
    private static void RedactPrivateStep(TrajectoryStep step)
    {
        step.Name = step.Name[(step.Name.LastIndexOf('/') + 1)..];
        (step.Input, step.Output) = ("", "");
        step.Error = ErrorText.GetCode(step.Error);
    }
}
