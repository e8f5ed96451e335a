using FsCheck.Xunit;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Judging;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the decisions of a task without actors, timers or a journal.</summary>
public partial class TaskExecutionDecisionTests
{
    private const string Step = TaskDriver.Step;
    private const string Plan = """
        {"steps":[
        {"id":"a","taskType":"sum","input":1},
        {"id":"b","taskType":"sum","input":2},
        {"id":"c","taskType":"sum","input":[{"$from":"a"},{"$from":"b"}]}]}
        """;

    private static readonly TaskRequest Request = TaskDriver.DefaultRequest;
    private static readonly StepRouted First = new(new ToolId("first/sum"), "{}");
    private static readonly StepRouted Second = new(new ToolId("second/sum"), "{}");
    private static readonly InvocationResult Success = new(true, "3", null, null, TimeSpan.Zero, Amount.MicroUsdc(1), null);
    private static readonly TaskSettlement Settlement = new(Amount.MicroUsdc(1), IsPrivate: false);

    [Fact]
    public void Wait_that_a_shutdown_cancels_does_not_fail_the_step()
    {
        Assert.Null(TaskDriver.Funded().Route(CallQueue.Canceled).State.Ended);
        Assert.Equal(CallQueue.Standstill, TaskDriver.Funded().Route(CallQueue.Standstill).State.Ended?.Error);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Backups_and_public_ratings_follow_the_audience_of_the_step(bool isPublic)
    {
        var request = Request with
        {
            Plan = """{"steps":[{"id":"task","taskType":"sum","audience":"stated"}]}""",
            Audience = isPublic ? Audience.Private : Audience.Public,
            StepAudiences = [new("stated", isPublic ? Audience.Public : Audience.Private)],
        };
        var task = TaskDriver.Funded(request).Route(First);
        Assert.Equal(isPublic, task.Effects.OfType<TaskEffects.RouteBackup>().Any());
        Assert.Equal(isPublic, Assert.Single(WorkerCredit.GetOutcomes(task.Reply(Success).State, "self")).IsPublic);
    }

    [Fact]
    public void Broken_call_is_repeated_while_the_heartbeats_continue()
    {
        var unreachable = Error(ErrorCodes.PeerUnreachable);
        var task = TaskDriver.Funded().Route(First).Reply(unreachable).Wait(600).Reply(unreachable);
        Assert.IsType<TaskEffects.ScheduleRetry>(Assert.Single(task.Effects));
    }

    [Fact]
    public void Lost_worker_is_replaced_and_abandoned_also_after_a_restart()
    {
        var task = TaskDriver.Funded().Route(First);
        Assert.Equal(TimeSpan.Zero, task.Single<TaskEffects.WatchWorker>().Age);
        var search = task.Do(t => t.OnWorkerLost(Step, 1)).Single<TaskEffects.RouteReplacement>();
        Assert.Equal(First.Worker, Assert.Single(search.Excluded));

        var abandon = new TaskEffects.Abandon(Step, 1, First.Worker!.Value);
        Assert.Equal(abandon, task.Do(t => t.OnReplacementRouted(search, Second, task.Now)).Single<TaskEffects.Abandon>());
        Assert.Equal(First.Worker, task.Single<TaskEffects.ReportUnresponsive>().Worker);
        Assert.Equal((Second.Worker!.Value, 0), (task.Single<TaskEffects.CallTool>().Worker, task.State.GetStep(Step).Failures));
        Assert.Empty(task.Do(t => t.OnToolReplied(Step, 1, Success, task.Now)).Effects);

        Assert.Equal(abandon, task.Restart().Single<TaskEffects.Abandon>());
        var watch = task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Single<TaskEffects.WatchWorker>();
        Assert.Equal((2, TimeSpan.FromMinutes(4)), (watch.Attempt, watch.Age));
    }

    [Fact]
    public void Lost_worker_keeps_the_step_without_a_replacement()
    {
        var task = TaskDriver.Funded().Route(First).Wait(5);
        var search = task.Do(t => t.OnWorkerLost(Step, 1)).Single<TaskEffects.RouteReplacement>();
        task.Do(t => t.OnReplacementRouted(search, Error(ErrorCodes.BudgetExceeded), task.Now));
        Assert.Equal(new TaskEffects.WatchWorker(Step, 1, First.Worker!.Value, TimeSpan.FromSeconds(5)), Assert.Single(task.Effects));
    }

    [Fact]
    public void Result_that_arrives_during_the_search_for_a_replacement_is_used()
    {
        var task = TaskDriver.Funded().Route(First);
        var search = task.Do(t => t.OnWorkerLost(Step, 1)).Single<TaskEffects.RouteReplacement>();
        Assert.Empty(task.Reply(Success).Do(t => t.OnReplacementRouted(search, Second, task.Now)).Effects);
        Assert.Equal(WorkStatus.Completed, task.State.Ended?.Status);
    }

    [Theory]
    [InlineData(ErrorCodes.PeerUnreachable)]
    [InlineData(ErrorCodes.RateLimited)]
    public void Step_that_never_ran_waits_again_and_counts_against_nobody(string code)
    {
        var task = TaskDriver.Funded().Route(First).Reply(Error(code) with { IsUnsent = true });
        Assert.Empty(Assert.IsType<TaskEffects.Route>(Assert.Single(task.Effects)).Excluded);
        Assert.Equal((0, 0), (task.State.GetStep(Step).Failures, task.State.GetStep(Step).Outcomes.Count));
    }

    [Fact]
    public void Slow_worker_is_called_again_with_the_same_attempt_and_never_replaced()
    {
        var task = TaskDriver.Funded().Route(First).Reply(Error(ErrorCodes.Timeout)).Wait(600).Reply(Error(ErrorCodes.Timeout));
        task.Single<TaskEffects.ScheduleRetry>();
        Assert.Equal(1, task.Do(t => t.OnRetryDue(Step)).Single<TaskEffects.CallTool>().Step.Attempt);
    }

    [Fact]
    public void Declined_step_excludes_the_worker_without_counting_a_failure()
    {
        var route = TaskDriver.Funded().Route(First).Reply(Error(ErrorCodes.StrangerQuotaExceeded)).Single<TaskEffects.Route>();
        Assert.Equal((First.Worker, 0), (Assert.Single(route.Excluded), route.Step.Failures));
    }

    [Fact]
    public void Rejected_input_is_not_tried_again_but_counts_in_the_choice_of_workers()
    {
        var task = TaskDriver.Funded().Route(First).Reply(Success with { Ok = false, Error = "TOOL_FAILED: Unreadable.", IsRejected = true });
        Assert.Equal(("Unreadable.", false), (task.State.Ended?.Error?.Message, Assert.Single(task.State.GetStep(Step).Outcomes).Ok));
    }

    [Fact]
    public void Worker_is_called_only_after_funding()
    {
        var task = TaskDriver.Begun(Request).Route(First);
        Assert.Empty(task.Effects.OfType<TaskEffects.CallTool>());
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Single<TaskEffects.CallTool>();
    }

    [Fact]
    public void Repeated_run_joins_the_task_and_a_different_request_is_refused()
    {
        var unstarted = new TaskDriver().Do(t => t.Run(Request)).Do(t => t.Run(Request));
        Assert.IsType<TaskEffects.AddRunCaller>(Assert.Single(unstarted.Effects));
        Assert.IsType<TaskEffects.AddRunCaller>(Assert.Single(TaskDriver.Begun(Request).Do(t => t.Run(Request)).Effects));
        Assert.Equal(new TaskEffects.ReplyToSender(null), Assert.Single(TaskDriver.Funded().Do(t => t.Run(Request)).Effects));
        var conflict = TaskDriver.Funded().Do(t => t.Run(Request with { Input = "2" })).Single<TaskEffects.ReplyToSender>();
        Assert.Equal(ErrorCodes.Conflict, conflict.Refusal?.Code);
    }

    [Theory]
    [InlineData(ErrorCodes.Timeout, false, true)]
    [InlineData(ErrorCodes.JournalFailed, false, true)]
    [InlineData(ErrorCodes.Timeout, true, true)]
    [InlineData(ErrorCodes.JournalFailed, true, true)]
    [InlineData(ErrorCodes.BudgetExceeded, false, false)]
    public void Failed_funding_is_retried_only_if_it_is_transient(string code, bool hasRunCallers, bool isRetried)
    {
        var task = TaskDriver.Begun(Request);
        task.Do(t => t.OnFunded(Error(code), hasRunCallers, task.Now));
        Assert.Equal(isRetried, task.Effects.OfType<TaskEffects.ScheduleContinue>().Any());
        Assert.Equal(isRetried ? null : Error(code), task.State.Ended?.Error);
    }

    [Fact]
    public void Task_canceled_during_funding_is_settled_after_funding()
    {
        var task = TaskDriver.Begun(Request);
        Assert.Empty(task.Do(t => t.Cancel(task.Now)).Effects.OfType<TaskEffects.Settle>());
        task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Single<TaskEffects.Settle>();
        Assert.Equal(PaymentOutcome.Unknown, task.Execution.GetPaymentStatus("r").Outcome);
        Assert.Equal(PaymentOutcome.Accepted, task.Do(t => t.OnSettled(Settlement)).Execution.GetPaymentStatus("r").Outcome);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Trajectory_is_recorded_unless_the_task_read_private_files(bool isPrivate)
    {
        Assert.Equal(!isPrivate, Record(TaskSharing.Default with { Reward = 1 }, isPrivate) is not null);
    }

    [Fact]
    public void Completed_task_is_recorded_only_with_the_reward_of_the_caller()
    {
        Assert.Null(Record(TaskSharing.Default));
        Assert.Equal(0.8, Record(TaskSharing.Default with { Reward = 0.8 })!.Reward);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Recorded_run_is_whole_and_states_whether_its_copy_has_results(bool includesResults)
    {
        var run = Record(new TaskSharing(null, includesResults, 1))!;
        Assert.Equal(("3", "3", includesResults), (run.Output, Assert.Single(run.Steps).Output, run.Task!.IncludesResults));
    }

    private static TrajectoryCommands.Record? Record(TaskSharing sharing, bool isPrivate = false)
    {
        var funded = TaskDriver.Begun(Request with { Sharing = sharing }).Do(t => t.OnFunded(null, hasRunCallers: true, DateTimeOffset.UnixEpoch));
        var task = funded.Route(First).Reply(Success).Do(t => t.OnSettled(Settlement with { IsPrivate = isPrivate }));
        return task.Effects.OfType<TaskEffects.RecordTrajectory>().SingleOrDefault()?.Command;
    }

    [Fact]
    public void Restart_repeats_the_started_attempt_instead_of_routing_again()
    {
        var task = TaskDriver.Funded().Route(First).Restart();
        Assert.Empty(task.Effects.OfType<TaskEffects.Route>());
        var call = task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Single<TaskEffects.CallTool>();
        Assert.Equal((First.Worker, 1), (call.Worker, call.Step.Attempt));
    }

    [Fact]
    public void Settled_task_releases_waiters_after_a_restart()
    {
        var task = TaskDriver.Funded().Route(First).Reply(Success).Do(t => t.OnSettled(Settlement)).Restart();
        Assert.IsType<TaskEffects.NotifyWaiters>(Assert.Single(task.Effects));
    }

    [Property(MaxTest = 500)]
    public void Any_order_of_failures_and_restarts_calls_only_persisted_attempts_and_settles_once((byte Action, byte Pick, byte Outcome)[] script)
    {
        string[] codes = [ErrorCodes.Timeout, ErrorCodes.PeerUnreachable, ErrorCodes.RateLimited, ErrorCodes.NotFound, ErrorCodes.ToolFailed];
        var task = TaskDriver.Begun(Request with { Plan = Plan });
        List<ITaskEffect> pending = [];
        var isFunded = false;
        Collect();
        foreach (var (action, pick, outcome) in script)
        {
            task.Wait(outcome % 40);
            if (action % 16 == 15)
            {
                (pending, isFunded) = ([], false);
                task.Restart();
            }
            else if (action % 64 == 62)
            {
                task.Do(t => pick % 2 == 0 ? t.Cancel(task.Now) : t.OnDeadlinePassed(task.Now));
            }
            else if (action % 16 == 13 || pending.Count == 0)
            {
                task.Do(t => t.Run(Request with { Plan = Plan }));
            }
            else
            {
                Complete(pick % pending.Count, outcome % 8 < codes.Length ? Error(codes[outcome % 8]) : null);
            }

            Collect();
        }

        // Once nothing fails any more, the task must settle without its deadline.
        for (var i = 0; i < 100 && pending.Count > 0; i++)
        {
            Complete(0, null);
            Collect();
        }

        Assert.Single(task.Journal.OfType<TaskEvents.Ended>());
        Assert.Equal(task.Journal[^1], Assert.Single(task.Journal.OfType<TaskEvents.Settled>()));
        foreach (var starts in task.Journal.OfType<TaskEvents.StepStarted>().GroupBy(started => started.StepId))
        {
            // A new attempt has a new idempotency key, so it may start only after the previous attempt has ended without success.
            Assert.Equal(Enumerable.Range(1, starts.Count()), starts.Select(started => started.Attempt));
            Assert.All(starts.Skip(1), started =>
            {
                var previous = task.Journal.Take(task.Journal.IndexOf(started)).OfType<TaskEvents.StepEnded>().Last(e => e.StepId == started.StepId);
                Assert.True(previous is { End: StepOutcome.Failed or StepOutcome.Declined } && previous.Attempt == started.Attempt - 1);
            });
        }

        void Complete(int index, Refusal? error)
        {
            var effect = pending[index];
            pending.RemoveAt(index);
            isFunded |= effect is TaskEffects.Fund && error is null;
            Reply<StepRouted> Found(StepRouted route) => error is null ? route : error;
            task.Do(t =>
                effect switch
                {
                    TaskEffects.Fund => t.OnFunded(error, hasRunCallers: false, task.Now),
                    TaskEffects.Route route => t.OnRouted(
                        route.Step.Step.Id,
                        error is null or { Code: ErrorCodes.ToolFailed } ? Found(First) : CallQueue.Canceled,
                        task.Now
                    ),
                    TaskEffects.RouteReplacement search => t.OnReplacementRouted(search, Found(Second), task.Now),
                    TaskEffects.CallTool call => t.OnToolReplied(call.Step.Step.Id, call.Step.Attempt, error is null ? Success : error, task.Now),
                    TaskEffects.EndCall end => t.OnCallEnded(end.Step.Step.Id, end.Step.Attempt, error is null ? Success : error, task.Now),
                    TaskEffects.ScheduleRetry retry => t.OnRetryDue(retry.StepId),
                    TaskEffects.Settle => t.OnSettled(error is null ? Settlement : null),
                    _ => t.Continue(task.Now),
                }
            );
        }

        void Collect()
        {
            foreach (var effect in task.Effects)
            {
                if (effect is TaskEffects.CallTool(var step, _, _))
                {
                    Assert.True(isFunded && task.State.Ended is null);
                    Assert.Equal(step.Attempt, task.Journal.OfType<TaskEvents.StepStarted>().Last(e => e.StepId == step.Step.Id).Attempt);
                    Assert.All(step.Step.After, id => Assert.Equal(WorkStatus.Completed, task.State.GetStep(id).Status));
                    Assert.DoesNotContain(pending, other => other is TaskEffects.CallTool call && call.Step.Step.Id == step.Step.Id);
                }

                if (effect is TaskEffects.Fund or TaskEffects.Settle)
                {
                    Assert.DoesNotContain(pending, other => other is TaskEffects.Fund or TaskEffects.Settle);
                }

                if (
                    effect
                    is TaskEffects.Fund
                        or TaskEffects.Route
                        or TaskEffects.RouteReplacement
                        or TaskEffects.CallTool
                        or TaskEffects.EndCall
                        or TaskEffects.Settle
                        or TaskEffects.ScheduleRetry
                        or TaskEffects.ScheduleContinue
                )
                {
                    pending.Add(effect);
                }
            }
        }
    }

    private static Refusal Error(string code) => new(code, "Injected failure.");
}
