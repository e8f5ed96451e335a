using Akka.Hosting;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Records a delegated task as a run when it is first needed, and at most once. Only the leader has this service. A failure of the store is thrown.
/// This type is thread-safe.
/// </summary>
internal sealed class TaskRecorder(
    IRunStore store,
    ExampleRecorder recorder,
    RunInventory runs,
    TrajectoryServices services,
    PeerOptions options,
    IReadOnlyActorRegistry registry
)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The task did not respond in time. Try again.");

    private readonly FairQueue _turnsByWork = new(used => used.Own == 0);

    /// <summary>Returns a task or a step as a run, without storing it. A task outside the scope is not found.</summary>
    /// <param name="taskId">The task ID.</param>
    /// <param name="stepId">The step, or null for the whole task.</param>
    /// <param name="scope">The caller's scope.</param>
    /// <param name="isReview">Whether the caller is the Review page, which opens all tasks of its task types, whichever tenant began them.</param>
    public async Task<Reply<TaskRun>> ReadAsync(string taskId, string? stepId, ProjectScope scope, bool isReview)
    {
        var read = await AskAsync<TaskRun>(new TaskCommands.GetRun(new(taskId), stepId)).ConfigureAwait(false);
        if (read.Value is not { } task)
        {
            return read;
        }

        var isOpen = isReview ? task.Run is { } run && scope.Allows(run.TaskType) && scope.Includes(run.Scope.Audience) : scope.Owns(task.Tenant);
        return isOpen && scope.Includes(task.Owner) ? task : ProjectScope.Outside(ErrorCodes.NotFound, "The task");
    }

    /// <summary>Returns a page of the tasks in a scope's audience, newest first. A plan that failed can still have answers.</summary>
    public Task<Reply<TaskList>> ListAsync(ProjectScope scope, TaskId? before, int limit, AnsweredTasks? answered = null) =>
        AskAsync<TaskList>(
            new TaskCommands.List(SessionId: null, before, limit)
            {
                Scope = scope.ForTenant(null),
                OmitsReplaced = true,
                Answered = answered,
            }
        );

    /// <summary>Passes a score to the workers of a task or step that is no run.</summary>
    public Task<Reply<JudgementApplied>> JudgeAsync(RunFeedback feedback, ProjectScope scope) =>
        AskAsync<JudgementApplied>(new Judgement(new JudgedWork.OfTask(new(feedback.RunId), feedback.StepId), feedback.Reward) { Scope = scope });

    /// <summary>Stores a task's run, unless it has one. Returns the run's ID, which can name a run that was erased or has expired.</summary>
    public async Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record command, ILeaderState leader)
    {
        var task = command.Task!;
        using var turn = await _turnsByWork.EnterAsync($"{task.TaskId}/{task.StepId}", isStranger: false, CancellationToken.None).ConfigureAwait(false);
        if (store.FindTaskRun(task.TaskId.Value, task.StepId) is { } known)
        {
            return new TrajectoryRecorded(known, Audience.Private, HasOutline: false);
        }

        var whole = command with { Task = task with { WorkerRun = TeachesThroughWorker(command) ? task.WorkerRun : null } };
        var (recorded, _) = await RunShortener.SendAsync(whole, run => recorder.RecordAsync(run, leader)).ConfigureAwait(false);
        return recorded;
    }

    // The worker's run has its system prompt and its tools' results. A configured model cannot read a member's, and must not depend on that member.
    private bool TeachesThroughWorker(TrajectoryCommands.Record command)
    {
        // A worker could name a shared run instead of its own, so that the reviewer's next rating counts for that run.
        if (command.Task!.WorkerRun is not { } worker || runs.FindExample(worker.RunId) is not null)
        {
            return false;
        }

        var isMember = services.Access.Directory.IsInAudience(worker.Peer, services.Access.GetReflectionAudience(command));
        return worker.Peer == services.Self || (isMember && options.Learning.ReflectionModel is null);
    }

    private Task<Reply<T>> AskAsync<T>(object message)
        where T : class => registry.Get<ActorKeys.Tasks>().AskEntityAsync<T>(message, Timeout, (_, _) => NoResponse);
}
