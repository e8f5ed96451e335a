using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

/// <content>Tests questions, approvals, attempts and the limits of outputs.</content>
public partial class TaskExecutionDecisionTests
{
    private const string ApprovalPlan = """
        {"steps":[
        {"id":"ok","approval":"Send?"},
        {"id":"other","taskType":"sum"},
        {"id":"send","taskType":"sum","after":["ok"]}]}
        """;

    private const string NestedPlan =
        """{"steps":[{"id":"outer","tries":3,"plan":{"steps":[{"id":"ok","approval":"Send?"}]}},{"id":"other","taskType":"sum"}]}""";

    private static readonly StepRouted NoWorker = new(null, "1");
    private static InvocationResult WhichCity =>
        Success with
        {
            Structured = """{"state":"input-required","taskId":"t-7","contextId":"c-7","question":"Which city?","data":{"options":["Oslo"]}}""",
        };

    [Fact]
    public void Answer_after_a_restart_goes_to_the_worker_that_asked_and_continues_its_attempt()
    {
        var task = TaskDriver.Funded().Route(First).Wait(1).Reply(WhichCity).Restart();
        Assert.Empty(task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Effects.OfType<TaskEffects.CallTool>());
        var view = task.Execution.GetView()!;
        Assert.Equal((WorkStatus.InputRequired, WorkStatus.InputRequired), (view.Status, view.Steps[0].Status));
        Assert.Equal(new TaskQuestion(Step, "Which city?", """{"options":["Oslo"]}""", IsApproval: false), Assert.Single(view.Questions));

        var call = task.Do(t => t.Answer(null, "\"Oslo\"", task.Now)).Single<TaskEffects.CallTool>();
        Assert.Equal((First.Worker, 2, """{"message":"Oslo","taskId":"t-7","contextId":"c-7"}"""), (call.Worker, call.Step.Attempt, call.Step.Input));
        Assert.Equal(ErrorCodes.Conflict, task.Do(t => t.Answer(null, "\"Oslo\"", task.Now)).Single<TaskEffects.ReplyToSender>().Refusal?.Code);

        view = task.Wait(1).Reply(Success).Execution.GetView()!;
        Assert.Equal((WorkStatus.Completed, "\"3\"", 1), (view.Status, view.Output, view.Steps[0].Attempt));
        Assert.Equal(new StepAttempt(First.Worker, DateTimeOffset.UnixEpoch, task.Now, Amount.MicroUsdc(2), null), Assert.Single(view.Steps[0].Attempts));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Repeated_answer_succeeds_and_never_reaches_a_later_question(bool hasWorkerFailed)
    {
        var task = TaskDriver.Funded().Route(First).Reply(WhichCity);
        task.Do(t => t.Answer(Step, "\"Oslo\"", task.Now, round: 0)).Single<TaskEffects.CallTool>();
        if (hasWorkerFailed)
        {
            task.Reply(Error(ErrorCodes.ToolFailed)).Route(Second);
        }

        task.Reply(WhichCity).Restart();

        Assert.Equal(new TaskEffects.ReplyToSender(null), Assert.Single(task.Do(t => t.Answer(Step, "\"Oslo\"", task.Now, round: 0)).Effects));
        Assert.Equal(ErrorCodes.Conflict, task.Do(t => t.Answer(Step, "\"Rome\"", task.Now, round: 0)).Single<TaskEffects.ReplyToSender>().Refusal?.Code);
        Assert.Equal(1, Assert.Single(task.State.Questions).Round);
    }

    [Theory]
    [InlineData("true", "false")]
    [InlineData("false", "true")]
    public void Repeated_approval_succeeds_only_with_the_same_decision(string decision, string other)
    {
        var task = Start(ApprovalPlan, "ok");
        task.Do(t => t.Answer("ok", decision, task.Now, canApprove: true, round: 0));
        Assert.Null(task.Do(t => t.Answer("ok", decision, task.Now, canApprove: true, round: 0)).Single<TaskEffects.ReplyToSender>().Refusal);
        Assert.NotNull(task.Do(t => t.Answer("ok", other, task.Now, canApprove: true, round: 0)).Single<TaskEffects.ReplyToSender>().Refusal);
    }

    [Fact]
    public void Repeated_answer_reaches_the_nested_plan_with_its_round()
    {
        var task = Start(NestedPlan, "outer");
        var forward = task.Do(t => t.Answer("outer.ok", "true", task.Now, round: 0)).Single<TaskEffects.ForwardAnswer>();
        Assert.Equal(("ok", 0), (forward.Answer.StepId, forward.Answer.Round));
    }

    [Theory]
    [InlineData(ErrorCodes.RateLimited, true)]
    [InlineData(ErrorCodes.ToolFailed, false)]
    public void Answer_stays_with_a_busy_worker_but_not_with_a_failed_one(string code, bool isPinned)
    {
        var task = TaskDriver.Funded().Route(First).Reply(WhichCity);
        task.Do(t => t.Answer(null, "\"Oslo\"", task.Now)).Reply(Error(code));
        Assert.Equal(isPinned, task.Single<TaskEffects.Route>().Step.IsPinned);
    }

    [Theory]
    [InlineData(true, WorkStatus.Canceled)]
    [InlineData(false, WorkStatus.Failed)]
    public void Waiting_task_can_be_canceled_and_times_out(bool isCanceled, WorkStatus status)
    {
        var task = TaskDriver.Funded().Route(First).Reply(WhichCity);
        task.Do(t => isCanceled ? t.Cancel(task.Now) : t.OnDeadlinePassed(task.Now)).Single<TaskEffects.Settle>();
        var view = task.Execution.GetView()!;
        Assert.Equal((status, WorkStatus.Canceled, 0), (view.Status, view.Steps[0].Status, view.Questions.Count));
        Assert.Equal(ErrorCodes.Conflict, task.Do(t => t.Answer(null, "\"Oslo\"", task.Now)).Single<TaskEffects.ReplyToSender>().Refusal?.Code);
    }

    [Fact]
    public void Open_question_pauses_the_timeouts_of_the_step_and_the_task()
    {
        var task = TaskDriver.Begun(Request with { Plan = """{"steps":[{"id":"task","taskType":"sum","timeoutMs":4000}]}""" });
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Route(First).Wait(3).Reply(WhichCity);
        var left = Request.Timeout - TimeSpan.FromSeconds(3);
        Assert.Equal(TaskLimits.MaxTaskDuration - TimeSpan.FromSeconds(3), task.Single<TaskEffects.ScheduleDeadline>().Delay);
        Assert.Empty(task.Wait(1).Do(t => t.OnStepDue(Step, 1)).Effects);
        Assert.Empty(task.Do(t => t.OnWorkerLost(Step, 1)).Effects);

        task.Wait(7200).Restart();
        Assert.Equal(TaskLimits.MaxTaskDuration - TimeSpan.FromSeconds(7204), task.Single<TaskEffects.ScheduleDeadline>().Delay);
        task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Do(t => t.Answer(null, "1", task.Now));
        Assert.Equal(left, task.Single<TaskEffects.ScheduleDeadline>().Delay);
        Assert.Equal(new TaskEffects.ScheduleStepTimeout(Step, 2, TimeSpan.FromSeconds(4)), task.Single<TaskEffects.ScheduleStepTimeout>());

        // Only the call that carries the answer is ended and refunded.
        Assert.Equal(2, task.Do(t => t.OnStepDue(Step, 2)).Single<TaskEffects.EndCall>().Step.Attempt);
        Assert.Equal(WhichCity.Cost, task.Do(t => t.OnCallEnded(Step, 2, Stopped, task.Now)).State.Cost);
    }

    [Fact]
    public void Question_that_arrives_as_the_step_times_out_is_kept_and_not_refunded()
    {
        var task = TaskDriver.Funded().Route(First).Do(t => t.OnStepDue(Step, 1));
        Assert.Empty(task.Do(t => t.OnCallEnded(Step, 1, WhichCity, task.Now)).Effects.OfType<TaskEffects.Abandon>());
        Assert.Equal(WorkStatus.InputRequired, task.Execution.GetView()!.Status);
    }

    [Fact]
    public void Questions_of_a_nested_plan_pause_the_timeout_up_to_the_maximum_duration()
    {
        var task = Start(NestedPlan, "outer");
        task.Do(t => t.OnSubtaskReplied("outer", 1, Asking(1, "Send?"), task.Now)).Wait((int)TaskLimits.MaxTaskDuration.TotalSeconds - 1);
        task.Do(t => t.OnSubtaskReplied("outer", 1, Asking(2, "") with { Questions = [] }, task.Now));
        Assert.Equal(TimeSpan.FromSeconds(1), task.Restart().Single<TaskEffects.ScheduleDeadline>().Delay);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Approval_waits_over_a_weekend(bool hasDeadline)
    {
        var request = Request with { Plan = ApprovalPlan, HasDeadline = hasDeadline, Timeout = hasDeadline ? Request.Timeout : TaskRequest.MaxTimeout };
        var task = TaskDriver.Begun(request);
        task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Do(t => t.OnRouted("ok", NoWorker, task.Now));
        task.Wait((int)TimeSpan.FromDays(3).TotalSeconds).Restart();
        Assert.Equal(TimeSpan.FromDays(4), task.Single<TaskEffects.ScheduleDeadline>().Delay);
        task.Do(t => t.OnFunded(null, hasRunCallers: false, task.Now)).Do(t => t.Answer("ok", "true", task.Now, canApprove: true));
        Assert.Equal(hasDeadline ? Request.Timeout : TimeSpan.FromDays(4), task.State.GetRemainingTime(task.Now));
    }

    [Fact]
    public void Step_that_a_canceled_session_refuses_cancels_its_task()
    {
        var refusal = Actors.State.TaskAccounts.Canceled;
        Assert.Equal(WorkStatus.Canceled, TaskDriver.Funded().Route(First).Reply(refusal).State.Ended?.Status);
        Assert.NotEqual(WorkStatus.Canceled, TaskDriver.Funded().Route(First).Reply(refusal with { IsFromProvider = true }).State.Ended?.Status);
    }

    [Fact]
    public void Worker_that_never_stops_asking_fails_the_task()
    {
        var task = TaskDriver.Funded().Route(First);
        for (var i = 0; i < TaskLimits.MaxQuestions; i++)
        {
            task.Reply(WhichCity).Do(t => t.Answer(null, "1", task.Now)).Single<TaskEffects.CallTool>();
        }

        Assert.Equal(WorkStatus.Failed, task.Reply(WhichCity).State.Ended?.Status);
    }

    [Fact]
    public void Attempts_list_each_failure_and_only_the_latest_refusal_of_a_busy_worker()
    {
        var busy = Error(ErrorCodes.RateLimited);
        var task = TaskDriver.Funded().Route(Second).Reply(busy).Route(First).Reply(Error(ErrorCodes.ToolFailed)).Route(Second).Reply(busy).Route(Second);
        (ToolId?, bool, string?)[] expected = [(First.Worker, true, "TOOL_FAILED: Injected failure."), (Second.Worker, false, null)];
        Assert.Equal(expected, task.Execution.GetView()!.Steps[0].Attempts.Select(attempt => (attempt.Worker, attempt.EndedAt is not null, attempt.Error)));
        Assert.Equal(2, task.Execution.GetView()!.Steps[0].Attempt);
    }

    [Theory]
    [InlineData("true", true)]
    [InlineData("\" Yes\"", true)]
    [InlineData("false", false)]
    [InlineData("\"no\"", false)]
    public void Approval_decides_whether_its_dependents_run(string answer, bool isApproved)
    {
        var task = Start(ApprovalPlan, "ok");
        Assert.Equal(new TaskQuestion("ok", "Send?", "1", IsApproval: true), Assert.Single(task.State.Questions));
        task.Do(t => t.Answer("ok", answer, task.Now, canApprove: true));
        Assert.Equal(isApproved, task.Effects.OfType<TaskEffects.Route>().Any(route => route.Step.Step.Id == "send"));
        Assert.Equal(isApproved ? null : ErrorCodes.OperationDenied, task.State.Ended?.Error?.Code);
    }

    [Theory]
    [InlineData("ok", "\"no, but maybe yes\"")]
    [InlineData("ok", "1")]
    [InlineData("ok", "not JSON")]
    [InlineData("send", "true")]
    public void Unclear_answer_is_refused_and_the_approval_stays_open(string stepId, string answer)
    {
        var task = Start(ApprovalPlan, "ok");
        Assert.Equal(
            ErrorCodes.InvalidParams,
            task.Do(t => t.Answer(stepId, answer, task.Now, canApprove: true)).Single<TaskEffects.ReplyToSender>().Refusal?.Code
        );
        Assert.Single(task.State.Questions);
    }

    [Fact]
    public void Answer_from_an_agent_does_not_decide_an_approval()
    {
        var nested = Start(NestedPlan, "outer").Do(t => t.OnSubtaskReplied("outer", 1, Asking(1, "Send?"), DateTimeOffset.UnixEpoch));
        foreach (var task in new[] { Start(ApprovalPlan, "ok"), nested })
        {
            Assert.Equal(ErrorCodes.OperationDenied, task.Do(t => t.Answer(null, "true", task.Now)).Single<TaskEffects.ReplyToSender>().Refusal?.Code);
            Assert.Single(task.State.Questions);
        }
    }

    [Fact]
    public void Worker_cannot_pose_as_an_approval_and_two_questions_need_a_step_id()
    {
        var task = Start(ApprovalPlan, "ok");
        var posing = Success with { Structured = """{"state":"input-required","taskId":"t","question":"Send?","stepId":"ok","approval":true}""" };
        task.Do(t => t.OnRouted("other", First, task.Now)).Do(t => t.OnToolReplied("other", 1, posing, task.Now));
        Assert.Equal([("ok", true), ("other", false)], task.State.Questions.Select(question => (question.StepId, question.IsApproval)));
        Assert.Equal(ErrorCodes.InvalidParams, task.Do(t => t.Answer(null, "true", task.Now)).Single<TaskEffects.ReplyToSender>().Refusal?.Code);
    }

    [Fact]
    public void Denial_survives_in_a_task_that_resumes_it()
    {
        var denied = Start(ApprovalPlan, "ok").Do(t => t.Answer(null, "false", DateTimeOffset.UnixEpoch, canApprove: true)).Execution.GetView()!;
        var task = new TaskDriver().Do(t => t.Run(denied.Request, denied.Steps)).Do(t => t.Begin(denied.Request, DateTimeOffset.UnixEpoch));
        Assert.Empty(task.Effects.OfType<TaskEffects.Route>());
        Assert.Equal(ErrorCodes.OperationDenied, task.State.Ended?.Error?.Code);
    }

    [Fact]
    public void Late_reply_of_a_subtask_does_not_hide_its_newer_question()
    {
        var task = Start(NestedPlan, "outer");
        task.Do(t => t.OnSubtaskReplied("outer", 1, Asking(1, "First?"), task.Now));
        var forward = task.Do(t => t.Answer("outer.ok", "true", task.Now, canApprove: true)).Single<TaskEffects.ForwardAnswer>();
        Assert.Equal("ok", forward.Answer.StepId);
        task.Do(t => t.OnSubtaskReplied("outer", 1, Asking(3, "Second?"), task.Now)).Single<TaskEffects.RunSubtask>();
        task.Do(t => t.OnSubtaskAnswered(forward, Asking(2, "") with { Questions = [] }, task.Now)).Single<TaskEffects.ReplyToSender>();
        Assert.Equal("Second?", Assert.Single(task.Restart().State.Questions).Text);
    }

    [Fact]
    public void Failed_step_leaves_an_independent_question_open()
    {
        var task = Start(NestedPlan, "outer");
        task.Do(t => t.OnSubtaskReplied("outer", 1, Asking(1, "Send?"), task.Now)).Do(t => t.OnRouted("other", Error(ErrorCodes.BudgetExceeded), task.Now));
        Assert.Null(task.State.Ended);
        Assert.Single(task.State.Questions);
    }

    [Fact]
    public void Denied_approval_cancels_independent_steps()
    {
        var task = Start(ApprovalPlan, "ok");
        task.Do(t => t.OnRouted("other", First, task.Now)).Do(t => t.Answer("ok", "false", task.Now, canApprove: true));
        Assert.Equal(ErrorCodes.OperationDenied, task.State.Ended?.Error?.Code);
        Assert.Equal("other", Assert.Single(task.Single<TaskEffects.CancelSteps>().Steps).Step.Id);
    }

    [Fact]
    public void Largest_plan_routes_every_ready_step_at_once()
    {
        var steps = Enumerable.Range(0, TaskLimits.MaxSteps).Select(i => $$"""{"id":"s{{i}}","taskType":"sum","input":"{{new string('x', 1000)}}"}""");
        var request = Request with { Plan = $$"""{"steps":[{{string.Join(',', steps)}}]}""" };
        Assert.Null(TaskValidation.Validate(request));
        var task = TaskDriver.Begun(request);
        var routed = task.Effects.OfType<TaskEffects.Route>().Count();
        routed += task.Do(t => t.OnFunded(null, hasRunCallers: true, task.Now)).Effects.OfType<TaskEffects.Route>().Count();
        Assert.Equal(TaskLimits.MaxSteps, routed);
    }

    [Theory]
    [InlineData("Two seats are free.", "Two seats are free.")]
    [InlineData("{ \"seats\": 2 }", null)]
    public void Text_beside_a_structured_output_is_returned_unless_it_repeats_the_data(string content, string? text)
    {
        var task = TaskDriver.Funded().Route(First).Reply(Success with { Content = content, Structured = """{"seats":2}""" });
        Assert.Equal(text, task.Execution.GetView()!.Text);
    }

    [Fact]
    public void Truncated_result_fails_the_task_and_keeps_the_part_that_was_paid_for()
    {
        var view = TaskDriver.Funded().Route(First).Reply(Success with { TruncationNote = "The result exceeds the limit." }).Execution.GetView()!;
        Assert.Equal((WorkStatus.Failed, "\"3\""), (view.Status, view.Steps[0].Output));
        Assert.StartsWith(ErrorCodes.TooLarge, view.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, "The query has more than 3 rows.")]
    [InlineData(2_500_000, "The result exceeds the limit. Omitted: the structured result.")]
    public void Paged_result_or_complete_text_succeeds_and_reports_the_omission(int length, string note)
    {
        var view = TaskDriver.Funded().Route(First).Reply(Success with { Content = new string('x', length), TruncationNote = note }).Execution.GetView()!;
        Assert.Equal((WorkStatus.Completed, $"[{note}]"), (view.Status, view.Text));
    }

    [Fact]
    public void Outputs_beyond_the_total_limit_fail_the_task()
    {
        var (task, half) = (Start(Plan), Success with { Content = new string('x', TaskLimits.MaxTotalOutputBytes / 2) });
        foreach (var id in new[] { "a", "b" })
        {
            task.Do(t => t.OnRouted(id, First, task.Now)).Do(t => t.OnToolReplied(id, 1, half, task.Now));
        }

        Assert.Equal((WorkStatus.Completed, ErrorCodes.TooLarge), (task.State.GetStep("a").Status, task.State.Ended?.Error?.Code));
        Assert.Equal("b", task.Single<TaskEffects.Abandon>().StepId);
    }

    [Fact]
    public void Input_that_repeats_a_large_output_is_refused()
    {
        var input = new JsonArray([.. Enumerable.Range(0, 10_000).Select(_ => new JsonObject { ["$from"] = "a" })]).ToJsonString();
        var output = $"\"{new string('x', 600_000)}\"";
        Assert.Equal(ErrorCodes.TooLarge, StepInput.Resolve(input, _ => output).Refusal?.Code);
    }

    private static TaskDriver Start(string plan, string? stepWithoutWorker = null)
    {
        var task = TaskDriver.Begun(Request with { Plan = plan }).Do(t => t.OnFunded(null, hasRunCallers: true, DateTimeOffset.UnixEpoch));
        return stepWithoutWorker is null ? task : task.Do(t => t.OnRouted(stepWithoutWorker, NoWorker, task.Now));
    }

    private static TaskView Asking(int version, string question) =>
        TaskDriver.Funded().Execution.GetView()! with
        {
            QuestionsVersion = version,
            Questions = [new TaskQuestion("ok", question, null, IsApproval: true)],
        };
}
