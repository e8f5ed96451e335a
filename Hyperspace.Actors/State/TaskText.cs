using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <summary>Reads and redacts the long inputs and outputs of tasks, to which a trace only refers.</summary>
internal static class TaskText
{
    private const string Reference = TraceStep.TaskReference;
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns a session with the text of its newest tasks. Older steps, and those whose task cannot be read now, keep their reference.</summary>
    public static async Task<SessionView> ResolveAsync(SessionView session, IActorRef tasks, CancellationToken cancellationToken)
    {
        var trace = session.Trace.ToArray();
        var referring = trace.Index().Where(at => at.Item is { Kind: StepKinds.Task } and ({ Input: Reference } or { Output: Reference }));
        foreach (var (index, step) in referring.TakeLast(SessionLimits.MaxTasksWithText))
        {
            var get = new TaskCommands.Get(new TaskId(step.Name));
            var task = await tasks.AskEntityAsync<TaskView>(get, ReadTimeout, TimedOut, cancellationToken).ConfigureAwait(false);
            if (task.Refusal is { Code: not ErrorCodes.NotFound })
            {
                break;
            }

            // After its retention period, a task's ID can belong to another task.
            var source = task.Value?.StartedAt == step.StartedAt ? task.Value : null;
            var resolved = step with { Input = Resolve(step.Input, source?.Request.Input), Output = Resolve(step.Output, source?.Output) };
            trace[index] = TraceText.TruncateStep(resolved) with { Index = step.Index };
        }

        return session with
        {
            Trace = trace,
        };

        static Refusal TimedOut(object command, TimeSpan timeout) => new(ErrorCodes.Timeout, "The task did not respond.");
    }

    private static string? Resolve(string? stored, string? text) => stored == Reference ? TraceText.Redact(text) ?? TraceContent.Expired : stored;
}
