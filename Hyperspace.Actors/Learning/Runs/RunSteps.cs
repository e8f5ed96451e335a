using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Assigns a session's trace steps to its runs. A step belongs to the first later run that lists it. A program can describe its steps freely, so a step that
/// no run lists belongs to the next run.
/// </summary>
/// <param name="runs">The session's runs, in the order in which they were recorded.</param>
internal sealed partial class RunSteps(IReadOnlyList<RunWork> runs)
{
    // A trace and a run truncate a long text at different lengths.
    private const int MaxComparedWords = 512;

    private readonly ILookup<ulong, int> _listing = runs.Index()
        .SelectMany(run => run.Item.Texts, (run, text) => (text, run.Index))
        .ToLookup(p => p.text, p => p.Index);

    /// <summary>Returns a run's links, or null if it has neither a task nor a session of its own scope.</summary>
    public static RunWork? Describe(RunContent content, long recordedMs)
    {
        var session = content.IsForeignSession ? "" : content.SessionId;
        if (session.Length == 0 && content.TaskId.Length == 0)
        {
            return null;
        }

        // Many calls have the same output, so it identifies only a step without input.
        var texts = content.Run.Steps.Select(step => step.Input.Length > 0 ? step.Input : step.Output).Append(content.Run.Input);
        var tasks = content.Run.Steps.Where(step => step.Kind == StepKinds.Task).Select(step => step.Name);
        return new()
        {
            SessionId = session,
            TaskId = content.TaskId,
            StepId = content.StepId,
            RecordedMs = recordedMs,
            Texts = { session.Length == 0 ? [] : Hash([.. texts, .. tasks]) },
        };
    }

    /// <summary>Returns the first later run that lists a step, or null.</summary>
    public RunWork? FindListing(TraceStep step) =>
        Hash([step.Input, step.Output, step.Kind == StepKinds.Task ? step.Name : null])
            .SelectMany(text => _listing[text])
            .Order()
            .Select(index => runs[index])
            .FirstOrDefault(run => Follows(run, step));

    /// <summary>Returns the first run that was recorded after a step began, or null.</summary>
    public RunWork? FindNext(TraceStep step) => runs.FirstOrDefault(run => Follows(run, step));

    private static bool Follows(RunWork run, TraceStep step) => step.StartedAt.ToUnixTimeMilliseconds() <= run.RecordedMs;

    // Programs differ in the spaces, escapes and member order of their JSON.
    private static IEnumerable<ulong> Hash(string?[] texts) =>
        from text in texts
        where text is not (null or TraceStep.TaskReference)
        let unescaped = Escape().Replace(text, escape => $"{(char)Convert.ToInt32(escape.Value[2..], 16)}")
        let words = Word().Matches(unescaped).Take(MaxComparedWords).Select(word => word.Value).Order(StringComparer.Ordinal).ToArray()
        where words.Length > 0
        select (ulong)RunKeys.HashToNumber(words);

    [GeneratedRegex(@"\\u[0-9a-fA-F]{4}")]
    private static partial Regex Escape();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
