using System.Collections.Immutable;
using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Judging;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// The entry point for all task commands and judgements. The actor validates task ids, because they are used as the names of sharded entities.
/// It also periodically resumes tasks that a crash interrupted, owns the <see cref="BudgetClaims"/>, and passes a session's
/// cancellation to the tasks of its handlers.
/// </summary>
internal sealed class TasksActor : HandlerActor, IWithTimers
{
    private const int MaxIdLength = 64;
    private static readonly TimeSpan ResumeInterval = TimeSpan.FromMinutes(1);

    // Allows time for cluster sharding to initialize.
    private static readonly TimeSpan ResumeDelay = TimeSpan.FromSeconds(3);

    private readonly BudgetClaims _claims = new();
    private readonly Dictionary<TaskId, ImmutableHashSet<SessionId>> _handlers = [];
    private readonly ModelPlanner? _planner;

    public TasksActor(IActorRef tasks, IActorRef list, Judge judge, SessionCanceler canceler, ModelPlanner? planner)
    {
        _planner = planner;
        Receive<ITaskMessage>(message => Route(message, tasks));
        Receive<TaskCommands.Plan>(OnPlan);
        Receive<Judgement>(judgement =>
            judge
                .ApplyAsync(judgement)
                .PipeTo(
                    Sender,
                    Self,
                    reply => reply.ToMessage(),
                    e => new Refusal(ErrorCodes.Internal, $"The rating failed with an internal error: {e.Message}")
                )
        );
        Receive<TaskCommands.CancelSession>(cancel =>
            canceler
                .CancelAsync(cancel)
                .PipeTo(
                    Sender,
                    Self,
                    reply => reply.ToMessage(),
                    e => new Refusal(ErrorCodes.Internal, $"The cancellation failed with an internal error: {e.Message}")
                )
        );
        Receive<TaskMessages.ReportHandlers>(OnHandlersReported);
        Receive<TaskMessages.SessionCanceled>(canceled =>
        {
            canceler.StopCalls(canceled.SessionId);
            foreach (var (task, _) in _handlers.Where(task => task.Value.Any(handler => handler.IsPartOf(canceled.SessionId))))
            {
                tasks.Tell(new TaskMessages.CheckHandlers(task), ActorRefs.NoSender);
            }
        });
        Receive<BudgetClaims.Report>(_claims.Apply);
        Receive<BudgetClaims.Query>(query => Sender.Tell(_claims.Get(query)));
        Receive<TaskCommands.List>(list.Forward);
        Receive<TaskCommands.Reclaim>(list.Forward);
        Receive<TaskListMessages.ResumeAll>(list.Tell);
    }

    private static Refusal NoPlanner { get; } =
        new(
            ErrorCodes.NotFound,
            "No planner model is configured. Either start the peer with --planner openai=URL,model=NAME or provide your own plan. "
                + "To run the task as a single step, omit the plan."
        );

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() =>
        Timers.StartPeriodicTimer(nameof(TaskListMessages.ResumeAll), new TaskListMessages.ResumeAll(), ResumeDelay, ResumeInterval);

    protected override void PostStop() => _planner?.Dispose();

    private static bool IsValidId(string? id) => id is { Length: >= 1 and <= MaxIdLength } && id.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-');

    private void Route(ITaskMessage message, IActorRef tasks)
    {
        if (IsValidId(message.TaskId.Value))
        {
            tasks.Forward(message);
            return;
        }

        var problem = $"Invalid task id: expected 1 to {MaxIdLength} characters from A-Z a-z 0-9 _ -. Use the id returned by recursive.run.";
        Sender.Tell(new Refusal(ErrorCodes.InvalidParams, problem));
    }

    private void OnHandlersReported(TaskMessages.ReportHandlers report)
    {
        _handlers.Remove(report.Task);
        if (!report.Handlers.IsEmpty)
        {
            _handlers[report.Task] = report.Handlers;
        }
    }

    private void OnPlan(TaskCommands.Plan plan)
    {
        if (_planner is null)
        {
            Sender.Tell(NoPlanner);
            return;
        }

        var scope = plan.Audience.CircleId is null ? plan.Scope : new(plan.Audience) { TokenId = plan.Scope.TokenId, Tools = plan.Scope.Tools };
        _planner
            .PlanAsync(plan with { Scope = scope })
            .PipeTo(
                Sender,
                Self,
                success: reply => reply.ToMessage(),
                failure: e => new Refusal(ErrorCodes.Internal, $"Planning failed with an internal error: {e.Message}")
            );
    }
}
