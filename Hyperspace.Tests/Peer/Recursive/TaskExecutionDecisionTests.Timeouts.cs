using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

/// <content>Timeouts of steps and tasks, and the cost of an ended task.</content>
public partial class TaskExecutionDecisionTests
{
    private static readonly InvocationResult Stopped = new(false, "", null, ErrorText.Format(ErrorCodes.Timeout, "Stopped."), TimeSpan.Zero, default, null);

    private static TaskRequest WithoutDeadline => Request with { Timeout = TaskRequest.MaxTimeout, HasDeadline = false };

    [Fact]
    public void Silent_worker_loses_the_step_after_the_standstill_timeout()
    {
        var task = TaskDriver.Begun(WithoutDeadline).Do(t => t.OnFunded(null, hasRunCallers: true, DateTimeOffset.UnixEpoch)).Route(First);
        Assert.Equal(TimeSpan.FromMinutes(10), task.Single<TaskEffects.ScheduleStepTimeout>().Delay);
        task.Wait(600).Do(t => t.OnStepDue(Step, 1)).Single<TaskEffects.EndCall>();
        Assert.Empty(task.Reply(Stopped).Effects);
        var step = task.Do(t => t.OnCallEnded(Step, 1, Stopped, task.Now)).Single<TaskEffects.Route>().Step;
        Assert.Equal(First.Worker, task.Single<TaskEffects.ReportUnresponsive>().Worker);
        Assert.Equal((First.Worker, ErrorCodes.Timeout), (Assert.Single(step.FailedWorkers), step.Error?.Code));
        Assert.Equal(WorkStatus.Completed, task.Route(Second).Reply(Success).State.Ended?.Status);
    }

    [Theory]
    [InlineData(null, 1)]
    [InlineData("""{"steps":[{"id":"task","taskType":"sum","timeoutMs":4000}]}""", 0)]
    public void Progress_restarts_only_the_standstill_timeout(string? plan, int restarts)
    {
        var task = TaskDriver.Begun(WithoutDeadline with { Plan = plan });
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Route(First).Do(t => t.OnProgressed(Step, "first", "half done"));
        Assert.Equal(restarts, task.Effects.OfType<TaskEffects.ScheduleStepTimeout>().Count());
    }

    [Fact]
    public void Silent_worker_keeps_the_step_until_an_explicit_deadline() =>
        Assert.Empty(TaskDriver.Funded().Route(First).Effects.OfType<TaskEffects.ScheduleStepTimeout>());

    [Fact]
    public void Task_without_a_deadline_waits_seven_days_for_an_answer()
    {
        var task = TaskDriver.Begun(WithoutDeadline);
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Route(First).Reply(WhichCity).Restart();
        Assert.Equal(TimeSpan.FromDays(7), task.Single<TaskEffects.ScheduleDeadline>().Delay);
    }

    [Fact]
    public void Step_timeout_of_a_plan_applies_without_another_worker_and_claims_the_refund_from_an_unreachable_one()
    {
        var task = TaskDriver.Begun(Request with { Plan = """{"steps":[{"id":"task","tool":"first/sum","timeoutMs":4000,"tries":1}]}""" });
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Route(First);
        Assert.Equal(TimeSpan.FromSeconds(4), task.Single<TaskEffects.ScheduleStepTimeout>().Delay);
        task.Do(t => t.OnStepDue(Step, 1)).Single<TaskEffects.EndCall>();
        task.Do(t => t.OnCallEnded(Step, 1, Error(ErrorCodes.PeerUnreachable), task.Now)).Single<TaskEffects.Abandon>();
        Assert.Contains("did not finish within 4000 ms", task.State.Ended?.Error?.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Result_that_was_ready_is_fetched_when_the_caller_wakes_or_restarts_after_the_deadline(bool isRestart)
    {
        var task = TaskDriver.Funded().Route(First).Wait(7200);
        if (isRestart)
        {
            task.Restart().Do(t => t.OnDeadlinePassed(task.Now)).Do(t => t.OnFunded(null, hasRunCallers: false, task.Now));
        }
        else
        {
            task.Do(t => t.OnDeadlinePassed(task.Now));
        }

        task.Single<TaskEffects.EndCall>();
        task.Reply(Error(ErrorCodes.Timeout)).Do(t => t.OnCallEnded(Step, 1, Success, task.Now));
        Assert.Equal((WorkStatus.Completed, "\"3\""), (task.State.Ended?.Status, task.State.GetOutput()));
        Assert.DoesNotContain(task.Effects, effect => effect is TaskEffects.ReportUnresponsive or TaskEffects.Abandon);
    }

    [Theory]
    [InlineData(ErrorCodes.AlreadyServed)]
    public void Refund_is_claimed_for_a_result_that_cannot_be_fetched(string code)
    {
        var claim = new TaskEffects.Abandon(Step, 1, First.Worker!.Value);
        Assert.Equal(claim, TaskDriver.Funded().Route(First).Reply(Error(code)).Single<TaskEffects.Abandon>());

        var overdue = TaskDriver.Funded().Route(First).Do(t => t.OnDeadlinePassed(DateTimeOffset.UnixEpoch));
        Assert.Equal(claim, overdue.Do(t => t.OnCallEnded(Step, 1, Error(code), overdue.Now)).Single<TaskEffects.Abandon>());
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(5, 1)]
    public void Refund_is_claimed_for_an_oversized_output_only_if_it_was_charged(uint cost, int claims)
    {
        var oversized = Stopped with { Error = ErrorText.Format(ErrorCodes.TooLarge, "Too large."), Cost = Amount.MicroUsdc(cost) };
        Assert.Equal(claims, TaskDriver.Funded().Route(First).Reply(oversized).Effects.OfType<TaskEffects.Abandon>().Count());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Question_after_the_deadline_fails_the_task_and_its_refund_is_claimed(bool hasTimerFired)
    {
        var task = TaskDriver.Funded().Route(First).Wait(7200);
        task.Do(t => hasTimerFired ? t.OnDeadlinePassed(task.Now) : t).Reply(WhichCity).Single<TaskEffects.Abandon>();
        Assert.Equal(ErrorCodes.Timeout, task.State.Ended?.Error?.Code);
    }

    [Fact]
    public void Overdue_task_keeps_late_results_but_starts_no_step()
    {
        var task = TaskDriver.Begun(Request with { Plan = Plan });
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Do(t => t.OnRouted("a", First, task.Now)).Do(t => t.OnDeadlinePassed(task.Now));
        Assert.Empty(task.Do(t => t.OnRouted("b", First, task.Now)).Effects);
        task.Do(t => t.OnCallEnded("a", 1, Success, task.Now));
        Assert.Equal((ErrorCodes.Timeout, """{"a":"3"}"""), (task.State.Ended?.Error?.Code, task.State.GetOutput()));
    }

    [Fact]
    public void Overdue_task_fails_after_the_grace_period_if_no_worker_responds()
    {
        var task = TaskDriver.Funded().Route(First);
        task.Do(t => t.OnDeadlinePassed(task.Now)).Single<TaskEffects.ScheduleDeadline>();
        Assert.Equal(ErrorCodes.Timeout, task.Do(t => t.OnDeadlinePassed(task.Now)).State.Ended?.Error?.Code);
    }

    [Fact]
    public void Spent_includes_a_lost_call_and_follows_its_late_refund_after_a_restart()
    {
        var (paid, payer) = (Amount.MicroUsdc(7), new SessionId("payer"));
        var task = TaskDriver.Begun(Request with { SessionId = payer });
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Route(First).Do(t => t.Cancel(task.Now));
        Assert.Equal(paid, task.Do(t => t.OnSettlementDelayed(paid)).Execution.GetView()!.Spent);
        task.Do(t => t.OnSettled(new(paid, IsPrivate: false, MayBeRefunded: true))).Restart().Single<TaskEffects.ReadCost>();
        Assert.True(task.Execution.GetPaymentStatus("r").MayBeRefunded);
        Assert.False(task.Execution.CanExpire);

        task.Do(t => t.OnCostRead(new(Amount.MicroUsdc(0), IsPrivate: false)));
        Assert.Equal(new TaskEffects.ReportRefund(payer), Assert.Single(task.Effects));
        Assert.Equal((true, false), (task.Execution.GetView()!.Spent.IsZero, task.Execution.GetPaymentStatus("r").MayBeRefunded));
        Assert.True(task.Execution.CanExpire);
    }
}
