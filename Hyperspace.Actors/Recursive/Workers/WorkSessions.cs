using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Workers;

/// <summary>The session in which an agent handles a work item.</summary>
/// <param name="WorkId">The id of the work item, as given to the agent.</param>
/// <param name="SessionId">The session that pays for the work item's subtasks.</param>
/// <param name="IsDedicated">Whether the session belongs only to this work item and ends with it.</param>
internal sealed record WorkSession(string WorkId, SessionId SessionId, bool IsDedicated);

/// <summary>
/// Creates the sessions in which agents work on tasks. A task from another peer gets a dedicated session, whose budget is the price that the other peer paid. A
/// local task reuses its existing session, so all its costs come from one budget. If this peer's process is killed while running a step of a task, the caller
/// may submit the step again. The step then gets the same session and work id, so the agent can find its earlier progress.
/// </summary>
internal static class WorkSessions
{
    // Each answer to a question also takes a session.
    private const int MaxSessions = 16 + TaskLimits.MaxQuestions;

    /// <summary>Begins or reuses the session for a work item. Returns a <see cref="WorkSession"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="services">The peer's services.</param>
    /// <param name="assignment">The requested work.</param>
    /// <param name="isLocal">Whether the caller is this peer.</param>
    /// <param name="price">The price that a remote caller pays.</param>
    public static async Task<Reply<WorkSession>> BeginAsync(TaskServices services, WorkerCommands.Assign assignment, bool isLocal, Amount price)
    {
        var origin = WorkerInput.ParseOrigin(assignment.Origin);
        var name = origin is { Task: { } task, Step: { } step }
            ? $"{assignment.Peer}/{task}/{step}/{assignment.TaskType}"
            : $"{assignment.Peer}/{assignment.WorkId}";
        var workId = "work_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 16));
        if (isLocal && origin?.Task is { } localTaskId)
        {
            return new WorkSession(workId, TaskServices.GetSessionId(new TaskId(localTaskId)), IsDedicated: false);
        }

        var budget = isLocal ? Amount.Zero(price.Currency) : price;
        var context = origin?.Lineage is { } lineage ? WorkerInput.ToSessionContext(lineage) : null;
        for (var n = 1; ; n++)
        {
            // Skip sessions that have ended (a failed attempt) or that have different terms (an earlier request).
            var session = new SessionId($"ses_{workId}_{n}");
            var reply = await services
                .AskSessionAsync<SessionView>(new SessionCommands.Begin(session, null, budget, context) { Scope = ProjectScope.Unrestricted })
                .ConfigureAwait(false);
            if (reply.Value is { Status: SessionStatus.Active })
            {
                return new WorkSession($"{workId}_{n}", session, IsDedicated: true);
            }

            if (n == MaxSessions || reply.Refusal is { Code: not ErrorCodes.Conflict })
            {
                return reply.Refusal
                    ?? new Refusal(ErrorCodes.RateLimited, "The same task was submitted to this worker too many times. Submit a different request.");
            }
        }
    }
}
