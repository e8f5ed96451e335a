using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Hashes the fields by which a run's step is matched with a trace step.</summary>
internal static partial class StepFingerprints
{
    // A trace and a run truncate a long text at different lengths.
    private const int MaxComparedWords = 512;

    /// <summary>Returns the fingerprints of a run's steps, before the run is shortened and redacted.</summary>
    public static StepListing List(IEnumerable<TrajectoryStepView> steps)
    {
        var listed = steps.TakeLast(TraceContent.MaxSteps);
        return new() { Steps = { listed.Select(step => Create(step.Name, Redact(step.Input), Redact(step.Output), (ulong)step.Duration.TotalMicroseconds)) } };

        static string? Redact(string? text) =>
            text is null ? null : Redactor.Apply(text[..Math.Min(text.Length, TraceContent.MaxStepTextBytes)], Audience.Private);
    }

    /// <summary>Returns the fingerprints of a stored run's steps, and of its own input unless a step has the same.</summary>
    public static IEnumerable<StepFingerprint> List(RunContent content)
    {
        IEnumerable<StepFingerprint>? listed = content.Listing?.Steps;
        List<StepFingerprint> steps = [.. listed ?? content.Run.Steps.Select(step => Create(step.Name, step.Input, step.Output, step.DurationUs))];
        var whole = new StepFingerprint { Input = Hash(content.Run.Input) };
        return whole.Input == 0 || steps.Exists(step => step.Input == whole.Input) ? steps : steps.Append(whole);
    }

    /// <summary>Returns the fingerprint that a trace step has when a program passes it back.</summary>
    public static StepFingerprint Create(TraceStep step)
    {
        // The API rounds a duration, and a run truncates it.
        var duration = TimeSpan.FromMilliseconds(Math.Round(step.Duration.TotalMilliseconds, 3));
        return Create(step.Name, step.Input, step.Output, (ulong)duration.TotalMicroseconds);
    }

    // A program can name a tool without its provider.
    private static StepFingerprint Create(string name, string? input, string? output, ulong durationUs) =>
        new()
        {
            Name = (ulong)RunKeys.HashToNumber(name[(name.LastIndexOf('/') + 1)..]),
            IsTask = RunKeys.IsTaskId(name),
            Input = Hash(input),
            Output = Hash(output),
            DurationUs = durationUs,
        };

    // Programs differ in the spaces, escapes and member order of their JSON.
    private static ulong Hash(string? text)
    {
        if (text is TraceStep.TaskReference || TraceContent.IsAbsent(text))
        {
            return 0;
        }

        var unescaped = Escape().Replace(text, escape => $"{(char)Convert.ToInt32(escape.Value[2..], 16)}");
        var words = Word().Matches(unescaped).Take(MaxComparedWords).Select(word => word.Value).Order(StringComparer.Ordinal).ToArray();
        return words.Length == 0 ? 0 : (ulong)RunKeys.HashToNumber(words);
    }

    [GeneratedRegex(@"\\u[0-9a-fA-F]{4}")]
    private static partial Regex Escape();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
