using Hyperspace.Actors.Guard;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Finds the steps and tasks that an erasure covers, from the events of a session. A task covers the steps of its account, and its subtasks.</summary>
/// <param name="target">The session or account whose steps <paramref name="select"/> receives.</param>
/// <param name="select">Selects the steps.</param>
/// <param name="task">A task to cover in any case, or null.</param>
internal sealed class ErasureScope(SessionId target, StepSelector select, TaskId? task)
{
    private readonly List<(string Account, string? ReservationId, string? Task, TraceStep Step)> _steps = [];
    private readonly List<(string Parent, string Task)> _accounts = [];

    /// <summary>The session whose journal has the steps.</summary>
    public SessionId Session => target.GetRoot();

    /// <summary>Adds the next event of the session's journal.</summary>
    public void Add(ISessionEvent stored)
    {
        var (account, evt) = stored is SessionEvents.InAccount inner ? (inner.Task, inner.Event) : (GetTask(Session), stored);
        if (evt is SessionEvents.Begun { Parent: { } parent })
        {
            _accounts.Add((GetTask(parent), account));
        }

        if (TraceErasure.FindStep(evt) is ({ } step, var reservationId))
        {
            _steps.Add((account, reservationId, step.Kind == StepKinds.Task ? step.Name : null, step));
        }
    }

    /// <summary>Returns the steps' keys, their reservations, and the tasks with each parent before its subtasks.</summary>
    public (long[] Steps, List<string> Reservations, List<TaskId> Tasks) Resolve()
    {
        // An interrupted erasure can have left the task or the files of a step without text.
        var own = GetTask(target);
        var trace = _steps.Where(step => step.Account == own).Select(step => step.Step).ToList();
        var included = select(trace).Concat(trace.Where(step => step.Input == TraceContent.Erased)).ToHashSet(ReferenceEqualityComparer.Instance);
        var selected = _steps.Where(step => included.Contains(step.Step)).Select(step => step.Task).Prepend(task?.Value);
        var tasks = selected.OfType<string>().Distinct().ToList();
        var covered = tasks.ToHashSet();
        var subtasks = _accounts.ToLookup(account => account.Parent, account => account.Task);
        for (var i = 0; i < tasks.Count; i++)
        {
            tasks.AddRange(subtasks[tasks[i]].Where(covered.Add));
        }

        var steps = _steps.FindAll(step => included.Contains(step.Step) || covered.Contains(step.Account) || covered.Contains(step.Task ?? ""));
        var reservations = steps.Select(step => step.ReservationId).OfType<string>();
        return ([.. steps.SelectMany(step => TraceErasure.GetKeys(step.Step))], [.. reservations], tasks.ConvertAll(id => new TaskId(id)));
    }

    private static string GetTask(SessionId account) => TaskCommands.FindOwner(account)?.Value ?? account.Value;
}
