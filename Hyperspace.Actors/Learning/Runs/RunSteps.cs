using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Assigns a session's trace steps to its runs. Each step that a run lists claims one earlier trace step. The closest matches claim first, and among equal
/// matches the run that was recorded first.
/// </summary>
internal sealed class RunSteps
{
    // From the closest match to the loosest. A task's ID needs no other field. A duration outlasts the text of an erased step or of a full trace.
    private static readonly (Predicate<StepFingerprint> Applies, Func<StepFingerprint, object> GetKey)[] Matches =
    [
        (step => step.IsTask, step => step.Name),
        (step => step.DurationUs != 0, step => (step.Name, step.Input, step.Output, step.DurationUs)),
        (step => step.DurationUs != 0, step => (step.Name, step.Input, step.DurationUs)),
        (step => step.Output != 0, step => (step.Name, step.Input, step.Output)),
        (step => step.Output != 0, step => (step.Input, step.Output)),
        (step => step.DurationUs != 0, step => (step.Name, step.DurationUs)),
        (_ => true, step => (step.Name, step.Input)),
        (step => step.Input != 0, step => step.Input),
        (step => step is { Input: 0, Output: not 0 }, step => step.Output),
    ];

    private readonly IReadOnlyList<RunWork> _runs;
    private readonly Dictionary<(string, DateTimeOffset, string?), RunWork> _owners = [];

    /// <summary>Assigns the listed steps.</summary>
    /// <param name="runs">The session's runs, in the order in which they were recorded.</param>
    /// <param name="trace">The session's steps, including the corrected versions of a step.</param>
    public RunSteps(IReadOnlyList<RunWork> runs, IEnumerable<TraceStep> trace)
    {
        _runs = runs;
        var steps = trace.OrderBy(step => step.StartedAt).Select(step => (Step: step, Print: StepFingerprints.Create(step))).ToList();
        var unmatched = runs.Index().SelectMany(run => run.Item.Steps, (run, print) => (Run: run.Index, Print: print)).ToList();
        foreach (var (applies, getKey) in Matches)
        {
            var candidates = steps.ToLookup(step => getKey(step.Print), step => step.Step);
            unmatched = unmatched.FindAll(listed => !applies(listed.Print) || !(TryClaim(listed.Run, candidates[getKey(listed.Print)]) || listed.Print.IsTask));
        }
    }

    /// <summary>Returns a run's links, or null if it has neither a task nor a session of its own scope.</summary>
    public static RunWork? Describe(RunContent content, long recordedMs)
    {
        var session = content.IsForeignSession ? "" : content.SessionId;
        if (session.Length == 0 && content.TaskId.Length == 0)
        {
            return null;
        }

        return new()
        {
            SessionId = session,
            TaskId = content.TaskId,
            StepId = content.StepId,
            RecordedMs = recordedMs,
            Steps = { session.Length == 0 ? [] : StepFingerprints.List(content) },
        };
    }

    /// <summary>Returns the run that lists a step, or null.</summary>
    public RunWork? FindListing(TraceStep step) => _owners.GetValueOrDefault(Identify(step));

    /// <summary>Returns the first run that was recorded after a step began, or null.</summary>
    public RunWork? FindNext(TraceStep step) => _runs.FirstOrDefault(run => Follows(run, step));

    private static bool Follows(RunWork run, TraceStep step) => step.StartedAt.ToUnixTimeMilliseconds() <= run.RecordedMs;

    private static (string, DateTimeOffset, string?) Identify(TraceStep step) => (step.Name, step.StartedAt, step.Input);

    // A run that lists the whole trace repeats the steps of earlier runs. Such a step matches, so it must not go on to claim a similar one.
    private bool TryClaim(int run, IEnumerable<TraceStep> candidates)
    {
        var earlier = candidates.TakeWhile(step => Follows(_runs[run], step));
        var free = earlier.Where(step => FindListing(step) is null);
        var sincePreviousRun = free.Where(step => run == 0 || !Follows(_runs[run - 1], step));
        if ((sincePreviousRun.FirstOrDefault() ?? free.LastOrDefault()) is { } claimed)
        {
            _owners[Identify(claimed)] = _runs[run];
        }

        return earlier.Any();
    }
}
