using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Redacts secrets from a run before it is signed. The run is modified in place.</summary>
internal static class TrajectoryRedaction
{
    /// <summary>Redacts every text field of the run that could contain a secret.</summary>
    public static void Apply(Trajectory run, Redactor redactor)
    {
        run.Input = redactor.Redact("input", run.Input);
        run.Output = redactor.Redact("output", run.Output);
        for (var i = 0; i < run.Steps.Count; i++)
        {
            var step = run.Steps[i];
            if (step.Kind == StepKinds.Private)
            {
                redactor.ReportRemoved($"steps[{i}]", step.Kind);
                run.LacksArguments |= step.Input.Length > 0;
                RedactPrivateStep(step);
            }

            step.Kind = redactor.Redact($"steps[{i}].kind", step.Kind);
            step.Name = redactor.Redact($"steps[{i}].name", step.Name);
            step.Thought = redactor.Redact($"steps[{i}].thought", step.Thought);
            step.Input = redactor.Redact($"steps[{i}].input", step.Input);
            step.Output = redactor.Redact($"steps[{i}].output", step.Output);
            step.Error = redactor.Redact($"steps[{i}].error", step.Error);
        }
    }

    /// <summary>
    /// Redacts a step of a run that is marked as private. The step's input, output and tool provider are removed. The success flag and the error code are kept.
    /// The tool name is also kept, because it is the same on every peer.
    /// </summary>
    private static void RedactPrivateStep(TrajectoryStep step)
    {
        step.Name = step.Name[(step.Name.LastIndexOf('/') + 1)..];
        step.Input = "";
        step.Output = "";
        step.Error = ErrorText.GetCode(step.Error);
    }
}
