using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Follows erased runs to their trace steps and tasks. A failure is thrown. This type is thread-safe.</summary>
/// <param name="database">The database of the runs.</param>
/// <param name="store">The runs.</param>
/// <param name="work">The eraser, or null in a system without sessions and tasks.</param>
internal sealed class RunWorkEraser(IRunDatabase database, IRunStore store, IWorkEraser? work = null)
{
    private const int RunsPerQuery = 200;

    /// <summary>Erases the work of deleted runs.</summary>
    /// <returns>The changes whose work is not erased yet, and the stored runs that record the deleted tasks.</returns>
    public async Task<(List<RunRated> Unfinished, List<LoggedRun> TaskRuns)> EraseAsync(List<RunRated> changes)
    {
        var linked = changes.Where(change => change.Work is not null).ToList();
        List<RunRated> unfinished = [];
        List<TaskId> deleted = [];
        if (work is null || linked.Count == 0)
        {
            return (unfinished, []);
        }

        foreach (var ofTask in linked.Where(change => change.Work!.TaskId.Length > 0).GroupBy(change => new TaskId(change.Work!.TaskId)))
        {
            // The runs of a plan's other steps stay.
            var erased = await work.EraseTaskAsync(ofTask.Key).ConfigureAwait(false);
            deleted.AddRange(ofTask.Any(change => change.Work!.StepId.Length == 0) ? erased.Tasks : []);
            unfinished.AddRange(erased.IsComplete ? [] : ofTask);
        }

        var sessions = linked.Where(change => change.Work!.SessionId.Length > 0).ToLookup(change => change.Work!.SessionId);
        var others = ListRuns(sessions).ToLookup(run => run.Work.SessionId);
        foreach (var ofSession in sessions)
        {
            var erased = await EraseStepsAsync(new(ofSession.Key), [.. ofSession], [.. others[ofSession.Key]]).ConfigureAwait(false);
            deleted.AddRange(erased.Tasks);
            unfinished.AddRange(erased.IsComplete ? [] : ofSession);
        }

        return (unfinished, ListRunsOfTasks(deleted));
    }

    /// <summary>Deletes a task without a run of its own. Returns the stored runs of its steps and subtasks, or null if it cannot be deleted yet.</summary>
    public async Task<List<LoggedRun>?> EraseTaskAsync(TaskId task) =>
        await work!.EraseTaskAsync(task).ConfigureAwait(false) is { IsComplete: true } erased ? ListRunsOfTasks(erased.Tasks) : null;

    private Task<ErasedWork> EraseStepsAsync(SessionId session, List<RunRated> changes, List<(long Number, RunWork Work)> others)
    {
        var all = others.Concat(changes.Select(change => (change.Run.Number, Work: change.Work!)));
        List<RunWork> runs = [.. all.OrderBy(run => run.Number).Select(run => run.Work)];
        var erased = changes.Select(change => change.Work).ToHashSet(ReferenceEqualityComparer.Instance);
        return work!.EraseStepsAsync(session, Select, includesContext: others.Count == 0);

        IEnumerable<TraceStep> Select(IReadOnlyList<TraceStep> trace)
        {
            var steps = new RunSteps(runs, trace);
            return trace.Where(step => erased.Contains(steps.FindListing(step) ?? FindUnlistedOwner(steps, step)));
        }

        // A rated task is a run of its own, and a task's account also has the steps of other workers.
        RunWork? FindUnlistedOwner(RunSteps steps, TraceStep step) =>
            TaskCommands.FindOwner(session) is null && !(step.Kind == StepKinds.Task && store.FindTaskRun(step.Name, stepId: null) is not null)
                ? steps.FindNext(step)
                : null;
    }

    // Erasures are rare, so the runs have no index by session.
    private List<(long Number, RunWork Work)> ListRuns(ILookup<string, RunRated> sessions)
    {
        const string Query =
            "SELECT number, recorded_ms, bytes FROM runs JOIN contents USING (number) WHERE model IS NULL AND number > $0 ORDER BY number LIMIT $1";
        List<(long, RunWork)> found = [];
        for (var after = 0L; sessions.Count > 0 && Read(after) is [.., var last] page; after = last.Number)
        {
            var ofSessions = page.Where(run => sessions.Contains(run.Content.SessionId) && !run.Content.IsForeignSession);
            found.AddRange(ofSessions.Select(run => (run.Number, RunSteps.Describe(run.Content, run.RecordedMs)!)));
        }

        return found;

        List<(long Number, long RecordedMs, RunContent Content)> Read(long after) =>
            database.Read(file =>
                file.Query(Query, row => (row.GetInt64(0), row.GetInt64(1), RunContent.Parser.ParseFrom((byte[])row[2])), after, RunsPerQuery)
            );
    }

    private List<LoggedRun> ListRunsOfTasks(IReadOnlyList<TaskId> tasks)
    {
        var ids = tasks.Select(task => task.Value).ToHashSet();
        var recorded =
            ids.Count == 0
                ? []
                : database.Read(file => file.Query("SELECT work, run_id FROM task_runs", row => (Work: row.GetString(0), Id: row.GetString(1))));
        return [.. recorded.Where(run => ids.Contains(run.Work.Split('/')[0])).Select(run => store.Find(RunKeys.GetLocator(run.Id))).OfType<LoggedRun>()];
    }
}
