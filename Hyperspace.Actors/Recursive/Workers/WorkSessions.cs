using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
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
/// local task lends its account, so all its costs come from one budget. If this peer's process is killed while running a step of a task, the caller
/// may submit the step again. The step then gets the same session and work id, so the agent can find its earlier progress.
/// </summary>
internal static class WorkSessions
{
    // Each answer to a question also takes a session.
    private const int MaxSessions = 16 + TaskLimits.MaxQuestions;
    private const int MaxDeferredContextLength = 1024;

    /// <summary>Begins or reuses the session for a work item. Returns a <see cref="WorkSession"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="services">The peer's services.</param>
    /// <param name="deferred">The sessions that begin when they are first used.</param>
    /// <param name="assignment">The requested work.</param>
    /// <param name="isLocal">Whether the caller is this peer.</param>
    /// <param name="price">The price that a remote caller pays.</param>
    public static async Task<Reply<WorkSession>> BeginAsync(
        TaskServices services,
        DeferredSessions deferred,
        WorkerCommands.Assign assignment,
        bool isLocal,
        Amount price
    )
    {
        var origin = WorkerInput.ParseOrigin(assignment.Origin);
        var name = origin is { Task: { } task, Step: { } step }
            ? GetStepName(assignment.Peer, task, step, assignment.TaskType)
            : $"{assignment.Peer}/{assignment.WorkId}";

        // A local step has no session per turn. Its answer needs an id that differs from the question's, also after a restart.
        if (isLocal && assignment.Answers is [.., var last])
        {
            name += $"/{assignment.Answers.Count}/{assignment.Message.ReplyTo}/{last.Answer}";
        }

        var workId = GetWorkId(name);
        if (isLocal && origin?.Task is { } localTaskId)
        {
            var get = new TaskMessages.GetAccount(new TaskId(localTaskId));
            var account = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskMessages.Account>(get).ConfigureAwait(false);
            return account.IsRefused ? account.Refusal : new WorkSession(workId, account.Value.Id, IsDedicated: false);
        }

        var budget = isLocal ? Amount.Zero(price.Currency) : price;
        var context = origin?.Lineage is { } lineage ? WorkerInput.ToSessionContext(lineage) : null;

        // A step's first call has no earlier session to look for, so its session can wait until the handler uses it.
        var first = new SessionCommands.Begin(new($"ses_{workId}_1"), null, budget, context) { Scope = ProjectScope.Unrestricted };
        if (IsFirstCall(origin) && context?.Length is null or <= MaxDeferredContextLength && deferred.TryAdd(first))
        {
            return new WorkSession($"{workId}_1", first.SessionId, IsDedicated: true);
        }

        for (var n = 1; ; n++)
        {
            // Skip sessions that have ended (a failed attempt) or that have different terms (an earlier request).
            var session = new SessionId($"ses_{workId}_{n}");
            var reply = await services.AskUntilAnsweredAsync<ActorKeys.Sessions, SessionView>(first with { SessionId = session }).ConfigureAwait(false);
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

    /// <summary>Cancels the sessions of all calls of a remote caller's step, and returns the IDs under which agents received those calls.</summary>
    public static async Task<List<string>> CancelAsync(TaskServices services, WorkerCommands.CancelStep step)
    {
        var workId = GetWorkId(GetStepName(step.Peer, step.Task, step.Step, step.TaskType));
        List<string> calls = [];
        for (var n = 1; n <= MaxSessions; n++)
        {
            var session = new SessionId($"ses_{workId}_{n}");
            var canceled = await CancelAsync(services, session).ConfigureAwait(false);
            if (canceled.IsRefused && n > 1)
            {
                break;
            }

            // A restart forgets a first session that was not yet stored, but not its handler or the work that the handler pays for otherwise.
            if (canceled.IsRefused)
            {
                services.Cancellations.Add(session, isStored: false);
                services.Registry.Get<ActorKeys.Tasks>().Tell(new TaskMessages.SessionCanceled(session), ActorRefs.NoSender);
            }

            calls.Add($"{workId}_{n}");
        }

        return calls;
    }

    /// <summary>Cancels a dedicated session, with all work that its handler began.</summary>
    public static Task<Reply<SessionView>> CancelAsync(TaskServices services, SessionId session) =>
        services.AskUntilAnsweredAsync<ActorKeys.Tasks, SessionView>(
            new TaskCommands.CancelSession(session, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted }
        );

    /// <summary>Returns whether a session belongs to one work item, as it does for another peer's task.</summary>
    public static bool IsDedicated(SessionId session) => session.Value.StartsWith("ses_work_", StringComparison.Ordinal);

    /// <summary>Returns whether a handler can have a session: it is dedicated, or the account of a local task.</summary>
    public static bool MayBeLent(SessionId session) => IsDedicated(session) || TaskCommands.FindOwner(session) is not null;

    /// <summary>Returns whether work is a later call of a task's step, and may therefore be its last attempt.</summary>
    public static bool IsRetry(WorkerCommands.Assign assignment) =>
        WorkerInput.ParseOrigin(assignment.Origin) is { Step: not null } origin && !IsFirstCall(origin);

    private static string GetStepName(string peer, string task, string step, string taskType) => $"{peer}/{task}/{step}/{taskType}";

    private static string GetWorkId(string name) => "work_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 16));

    private static bool IsFirstCall(WorkOrigin? origin) =>
        origin is { Task: { } task, Step: { } step } && origin.Id == TaskValidation.GetSubtaskId(new TaskId(task), step, attempt: 1).Value;
}
