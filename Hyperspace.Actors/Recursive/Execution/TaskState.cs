using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The execution state of one step.</summary>
/// <param name="Step">The step's definition in the plan.</param>
/// <param name="Status">The step's status. A step stays working while its nested plan waits for an answer.</param>
/// <param name="Attempt">The number of calls started. The answer to a worker's question is a new call.</param>
/// <param name="Failures">The number of attempts that failed.</param>
/// <param name="Worker">The worker of the latest attempt.</param>
/// <param name="Input">The input of the latest attempt.</param>
/// <param name="Output">The step's output as JSON text.</param>
/// <param name="Error">The error of the latest attempt, if it failed.</param>
/// <param name="Cost">The total cost of all attempts.</param>
internal sealed record StepState(
    PlanStep Step,
    WorkStatus Status,
    int Attempt,
    int Failures,
    ToolId? Worker,
    string? Input,
    string? Output,
    Refusal? Error,
    Amount Cost
)
{
    /// <summary>The worker's price at the time of selection, in micro-units, or null if it is unknown.</summary>
    public ulong? PriceMicro { get; init; }

    /// <inheritdoc cref="TaskEvents.StepInherited"/>
    public TaskEvents.StepInherited? Inherited { get; init; }

    /// <summary>The workers that failed this step and are avoided on retries.</summary>
    public ImmutableHashSet<ToolId> FailedWorkers { get; init; } = [];

    /// <summary>The start of the step's first call that failed, or null.</summary>
    public DateTimeOffset? FirstFailedAt { get; init; }

    /// <summary>The step's backup, unless it has answered first. See <see cref="StepBackups"/>.</summary>
    public TaskEvents.BackupStarted? Backup { get; init; }

    /// <summary>The step as it was when its backup answered first, or null.</summary>
    public StepState? OutrunCall { get; init; }

    /// <summary>The attempts whose worker was replaced.</summary>
    public ImmutableList<(int Attempt, ToolId Worker)> Replaced { get; init; } = [];

    /// <summary>The attempts that were executed, each with its worker and whether it succeeded.</summary>
    public ImmutableList<(ToolId Worker, bool Ok)> Outcomes { get; init; } = [];

    /// <summary>The attempts in the form that is sent to callers. Each has a flag that is true if the worker declined it.</summary>
    public ImmutableList<(StepAttempt Attempt, bool IsDeclined)> History { get; init; } = [];

    /// <inheritdoc cref="TaskStepView.Text"/>
    public string? Text { get; init; }

    /// <inheritdoc cref="TaskStepView.Workers"/>
    public string? Workers { get; init; } = "";

    /// <inheritdoc cref="TaskStepView.Blocks"/>
    public IReadOnlyList<string> Blocks { get; init; } = [];

    /// <inheritdoc cref="TaskEvents.StepEnded.NestedFailures"/>
    public IReadOnlyList<StepFailure> NestedFailures { get; init; } = [];

    /// <inheritdoc cref="TaskEvents.StepEnded.Exposure"/>
    public LessonExposure? Exposure { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.WorkerRunId"/>
    public string? WorkerRunId { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.RelaysStranger"/>
    public bool RelaysStranger { get; init; }

    /// <summary>The number of steps that must still complete before this step can start.</summary>
    public int PendingDependencies { get; init; } = Step.After.Length;

    /// <summary>Whether the step needs only a worker to start.</summary>
    public bool IsReady => Status == WorkStatus.Waiting && PendingDependencies == 0;

    /// <summary>The size of the latest outcome's output, text and blocks, in bytes.</summary>
    public int OutputBytes { get; init; }

    /// <inheritdoc cref="TaskStepView.IsDenied"/>
    public bool IsDenied { get; init; }

    /// <summary>The worker's latest question in the current attempt, or null if the worker has not asked.</summary>
    public WorkerQuestion? Question { get; init; }

    /// <summary>The latest call that carried an answer, or null. It outlasts a failed attempt, so that the same worker does not ask again.</summary>
    public (ToolId? Worker, string Input)? LastAnswer { get; init; }

    /// <summary>Whether no worker is known to have received <see cref="LastAnswer"/>.</summary>
    public bool IsAnswerPending { get; init; }

    /// <summary>The number of questions that the worker asked in the current attempt.</summary>
    public int QuestionCount { get; init; }

    /// <summary>The number of rounds that the step's questions have used in all attempts. A nested plan counts only its earlier attempts.</summary>
    public int Rounds { get; init; }

    /// <summary>The round that <see cref="LastAnswer"/> answered, or null if it came from a resumed task.</summary>
    public int? AnsweredRound { get; init; }

    /// <summary>The number of calls that carried an answer, across all attempts.</summary>
    public int AnswerCalls { get; init; }

    /// <summary>The number of other calls that a worker declined without running them, or that were failed probes.</summary>
    public int DeclinedCalls { get; init; }

    /// <summary>The latest questions of the subtask that is running, or null if it has not asked.</summary>
    public TaskEvents.SubtaskAsked? SubtaskQuestions { get; init; }

    /// <summary>Whether the step must stay with its worker. True if the step names the worker, or if the call answers a question from that worker.</summary>
    public bool IsPinned => Step.NamesWorker || Question is not null;

    /// <summary>Returns the step's open questions.</summary>
    public IEnumerable<TaskQuestion> GetQuestions() =>
        this switch
        {
            { SubtaskQuestions: { } nested } => nested.Questions.Select(question =>
                question with
                {
                    StepId = $"{Step.Id}.{question.StepId}",
                    Round = Rounds + question.Round,
                }
            ),
            { Status: not WorkStatus.InputRequired } => [],
            { Question: { } asked } => [new TaskQuestion(Step.Id, asked.Text, asked.Data, IsApproval: false, Rounds - 1)],
            _ => [new TaskQuestion(Step.Id, Step.Work, Input, IsApproval: true)],
        };
}

/// <summary>
/// The immutable state of a task: its steps, their dependencies and the task's outcome. Each task spends money only through its account in the
/// session that requested it. A task and all its subtasks can therefore never spend or reserve more than the root task's budget.
/// </summary>
internal sealed record TaskState
{
    /// <summary>The event that began the task.</summary>
    public required TaskEvents.Begun Begun { get; init; }

    /// <inheritdoc cref="TaskView.Account"/>
    public SessionId SessionId => Begun.SessionId;

    /// <summary>The parsed plan.</summary>
    public required StepPlan Plan { get; init; }

    /// <summary>The ancestors and limits that the task passes to its subtasks.</summary>
    public required TaskLineage SubtaskLineage { get; init; }

    /// <summary>The total size of the steps' outputs, in bytes.</summary>
    public int OutputBytes { get; private init; }

    /// <summary>The steps, in plan order.</summary>
    public required ImmutableList<StepState> Steps { get; init; }

    /// <summary>The event that ended the task, or null if the task has not ended.</summary>
    public TaskEvents.Ended? Ended { get; init; }

    /// <summary>The final cost, or null until the task is settled.</summary>
    public Amount? Spent { get; init; }

    /// <summary>Whether a part of <see cref="Spent"/> may still be refunded.</summary>
    public bool MayBeRefunded { get; init; }

    /// <summary>
    /// The sessions of the handlers that await the task, although they do not pay for it. Empty if any other caller awaits it. See
    /// <see cref="HandlerTasks"/>.
    /// </summary>
    public ImmutableHashSet<SessionId> Handlers { get; private init; } = [];

    /// <summary>Whether the task is canceled before another attempt starts. An answer to a question ends the interruption.</summary>
    public bool IsInterrupted { get; private init; }

    /// <summary>Whether a step is running that is no nested plan.</summary>
    public bool HasRunningWorker => RunningWorkers > 0;

    /// <summary>The caller's judgements of the answers.</summary>
    public TaskRatings Ratings { get; private init; } = TaskRatings.None;

    /// <summary>The open questions, in plan order. Empty once the task has ended.</summary>
    public ImmutableList<TaskQuestion> Questions { get; private init; } = [];

    /// <inheritdoc cref="TaskView.QuestionsVersion"/>
    public int QuestionsVersion { get; private init; }

    /// <summary>
    /// The time at which the task times out. An open question pauses the timeout until the task reaches its maximum duration, so the deadline moves when a
    /// question is asked or answered.
    /// </summary>
    public DateTimeOffset Deadline => GetDeadline(PausedAt is null ? Paused : TaskLimits.MaxTaskDuration);

    /// <summary>The time at which the open questions last changed, or null if no question is open.</summary>
    private DateTimeOffset? PausedAt { get; init; }

    /// <summary>The total duration of the earlier pauses.</summary>
    private TimeSpan Paused { get; init; }

    // UpdateStep maintains these totals, so that the cost of an event does not grow with the plan.
    private bool IsDenied { get; init; }

    private int LiveSteps { get; init; }

    private int RunningWorkers { get; init; }

    private Amount StepCosts { get; init; }

    private ImmutableSortedSet<int> Running { get; init; } = [];

    private ImmutableSortedSet<int> Asking { get; init; } = [];

    /// <summary>Returns the plan for a request, or a refusal if the plan is invalid.</summary>
    public static (StepPlan? Plan, Refusal? Refusal) ParsePlan(TaskRequest request, Currency currency)
    {
        if (request.Plan is null)
        {
            return (StepPlan.CreateSingleStep(request.TaskType, """{"$from":"input"}"""), null);
        }

        return PlanReader.Read(request.Plan, currency, request.Lineage.Path.Count);
    }

    /// <summary>Returns the state after applying an event.</summary>
    public static TaskState Apply(TaskState? state, TaskEvent evt)
    {
        var next = ApplyToSteps(state, evt);
        var isOver = next.Ended is not null || next.IsDenied;
        if (!isOver && evt is not TaskEvents.SubtaskAsked && ReferenceEquals(next.Asking, state?.Asking))
        {
            return next;
        }

        ImmutableList<TaskQuestion> questions = isOver ? [] : [.. next.Asking.SelectMany(at => next.Steps[at].GetQuestions())];
        if (questions.SequenceEqual(next.Questions))
        {
            return next;
        }

        var at = evt switch
        {
            TaskEvents.StepStarted started => started.At,
            TaskEvents.StepEnded ended => ended.At,
            TaskEvents.SubtaskAsked asked => asked.At,
            _ => next.Ended!.At,
        };
        return next with
        {
            Questions = questions,
            QuestionsVersion = next.QuestionsVersion + 1,
            Paused = next.GetPaused(at),
            PausedAt = questions.IsEmpty ? null : at,
        };
    }

    /// <summary>Returns the part of the task's timeout that is left for work. The result is negative after the deadline.</summary>
    public TimeSpan GetRemainingTime(DateTimeOffset now) => GetDeadline(GetPaused(now)) - now;

    /// <summary>Returns the size of an outcome as counted against <see cref="TaskLimits.MaxTotalOutputBytes"/>.</summary>
    public static int GetOutputBytes(TaskEvents.StepEnded ended) =>
        Encoding.UTF8.GetByteCount(ended.Output ?? "") + Encoding.UTF8.GetByteCount(ended.Text ?? "") + ended.Blocks.Sum(Encoding.UTF8.GetByteCount);

    private static TaskState ApplyToSteps(TaskState? state, TaskEvent evt) =>
        (state, evt) switch
        {
            (null, TaskEvents.Begun begun) => Create(begun),
            (null, _) => throw new InvalidOperationException($"Invalid task journal: unexpected first event {evt.GetType().Name}."),
            (_, TaskEvents.Joined joined) => state with { Handlers = HandlerTasks.Join(state.Handlers, joined.HandlerSessionId) },
            (_, TaskEvents.Interrupted interrupted) => state with { IsInterrupted = interrupted.IsInterrupted },
            (_, TaskEvents.StepStarted started) => (state with { IsInterrupted = false }).UpdateStep(started.StepId, step =>
                ApplyStepStarted(step, StepText.Unpack(state, started))
            ),
            (_, TaskEvents.StepEnded ended) => state
                .UpdateStep(ended.StepId, step => ApplyStepEnded(ended.IsFromBackup ? StepBackups.Promote(step, ended.At) : step, ended))
                .ReleaseDependents(ended),
            (_, TaskEvents.StepInherited inherited) => state.UpdateStep(inherited.StepId, step => step with { Inherited = inherited }),
            (_, TaskEvents.AnswerKept kept) => state.UpdateStep(kept.StepId, step =>
                step with
                {
                    LastAnswer = (kept.Worker, kept.Input),
                    IsAnswerPending = true,
                    PriceMicro = kept.PriceMicro,
                }
            ),
            (_, TaskEvents.BackupStarted backup) => state.UpdateStep(backup.StepId, step => StepBackups.Start(step, backup)),
            (_, TaskEvents.SubtaskAsked asked) => state.UpdateStep(asked.StepId, step => step with { SubtaskQuestions = asked }),
            (_, TaskEvents.Rated rated) => state with { Ratings = state.Ratings.Apply(rated) },
            (_, TaskEvents.Ended ended) => state with { Ended = ended },
            (_, TaskEvents.Settled settled) => state with { Spent = settled.Spent, MayBeRefunded = settled.MayBeRefunded },
            (_, TaskEvents.Begun) => throw new InvalidOperationException("Invalid task journal: the task began twice."),
        };

    /// <summary>Returns the steps that are running.</summary>
    public IEnumerable<StepState> GetRunningSteps() => Running.Select(at => Steps[at]);

    /// <summary>Returns the failed steps in plan order. A nested plan is represented by its own failed steps, if it has any.</summary>
    public IEnumerable<StepFailure> GetFailures() =>
        Steps
            .Where(step => step.Status == WorkStatus.Failed)
            .SelectMany(step =>
                step.NestedFailures.Select(inner => inner with { StepId = $"{step.Step.Id}.{inner.StepId}" })
                    .DefaultIfEmpty(new StepFailure(step.Step.Id, step.Error?.ToErrorText() ?? ErrorCodes.ToolFailed))
            );

    /// <summary>
    /// Returns the event that ends the task now, or null if the task continues or has already ended. A failed step stops only its dependents, but a denied
    /// approval stops everything.
    /// </summary>
    public TaskEvents.Ended? DecideEnd(DateTimeOffset now)
    {
        if (Ended is null && IsInterrupted && Steps.Exists(step => step.IsReady))
        {
            return new TaskEvents.Ended(WorkStatus.Canceled, null, now);
        }

        if (Ended is not null || (LiveSteps > 0 && !IsDenied))
        {
            return null;
        }

        var failed = Steps.Find(step => step.IsDenied) ?? Steps.Find(step => step.Status == WorkStatus.Failed);
        if (failed is not null)
        {
            return new TaskEvents.Ended(WorkStatus.Failed, GetTaskError(failed), now);
        }

        return new TaskEvents.Ended(WorkStatus.Completed, null, now);
    }

    /// <summary>Returns the reason that the task, or one of its steps, cannot take a rating, or null.</summary>
    public Refusal? ValidateRating(string? stepId)
    {
        if (Ended is null)
        {
            return new Refusal(ErrorCodes.Conflict, $"Task {Begun.Id} has not ended. Rate it when it has a result.");
        }

        if (stepId is not null && !Plan.Positions.ContainsKey(stepId))
        {
            var known = string.Join(", ", Steps.Select(step => step.Step.Id));
            return new Refusal(ErrorCodes.NotFound, $"Task {Begun.Id} has no step '{stepId}'. Use one of: {known}.");
        }

        return null;
    }

    /// <summary>Returns the step with the given id.</summary>
    public StepState GetStep(string id) => Steps[Plan.Positions[id]];

    /// <summary>Returns the JSON text that a <c>$from</c> reference in a plan points to. The text is either a step's output or the task's input.</summary>
    public string GetStepOutput(string id) => id == StepInput.TaskInputId ? Begun.Request.Input : GetStep(id).Output ?? "null";

    /// <summary>
    /// Returns the task's output as JSON text, or null if no step completed. The output of a completed task comes from its final steps, which are those that no
    /// other step depends on. With one final step, the result is that step's output. With several, the result is an object that maps each step id to its
    /// output. If the task did not complete, the result is an object with the output of every completed step and failed nested plan.
    /// </summary>
    public string? GetOutput()
    {
        var done = GetOutputSteps();
        return done switch
        {
            [] => null,
            [var only] when Ended?.Status == WorkStatus.Completed => only.Output,
            _ => new JsonObject(done.Select(step => KeyValuePair.Create(step.Step.Id, StrictJson.ParseNode(step.Output ?? "null")))).ToText(),
        };
    }

    /// <summary>Returns the steps that make up the task's output: the final steps of a completed task, or otherwise all steps with a usable output.</summary>
    public List<StepState> GetOutputSteps()
    {
        if (Ended?.Status == WorkStatus.Completed)
        {
            return [.. Plan.FinalSteps.Select(step => GetStep(step.Id))];
        }

        return [.. Steps.Where(step => step is { Status: WorkStatus.Completed } or { Step.Kind: StepKind.Plan, Output: not null })];
    }

    /// <summary>The final cost if the task is settled, or otherwise the sum of the step costs known so far.</summary>
    public Amount Cost => Spent ?? StepCosts;

    private static TaskState Create(TaskEvents.Begun begun)
    {
        var (plan, refusal) = ParsePlan(begun.Request, begun.Budget.Currency);
        if (plan is null)
        {
            throw new InvalidOperationException($"A persisted plan could not be parsed: {refusal!.Message}");
        }

        var zero = Amount.Zero(begun.Budget.Currency);
        ImmutableList<StepState> steps =
        [
            .. plan.Steps.Select(step => new StepState(
                step,
                WorkStatus.Waiting,
                Attempt: 0,
                Failures: 0,
                Worker: null,
                Input: null,
                Output: null,
                Error: null,
                zero
            )),
        ];
        return new TaskState
        {
            Begun = begun,
            Plan = plan,
            SubtaskLineage = TaskValidation.GetSubtaskLineage(begun, steps.Count),
            Steps = steps,
            Handlers = HandlerTasks.GetFirst(begun.Request),
            StepCosts = zero,
            LiveSteps = steps.Sum(CountLive),
        };
    }

    // A busy worker can decline for days, so the history keeps only each worker's latest refusal.
    private static ImmutableList<(StepAttempt Attempt, bool IsDeclined)> BeginAttempt(StepState step, TaskEvents.StepStarted started) =>
        step
            .History.RemoveAll(earlier => earlier.IsDeclined && earlier.Attempt.Worker == started.Worker)
            .Add((new StepAttempt(started.Worker, started.At, null, Amount.Zero(step.Cost.Currency), null), IsDeclined: false));

    private static ImmutableList<(StepAttempt Attempt, bool IsDeclined)> UpdateAttempt(StepState step, TaskEvents.StepEnded ended, bool isOpen)
    {
        // A step also ends if no worker is found, in which case no attempt is open.
        var last = step.History.IsEmpty ? null : step.History[^1].Attempt;
        if (last is null || last.EndedAt is not null)
        {
            return step.History;
        }

        var attempt = last with { Cost = last.Cost + ended.Cost, EndedAt = isOpen ? null : ended.At, Error = isOpen ? null : ended.Error?.ToErrorText() };
        return step.History.SetItem(step.History.Count - 1, (attempt, !isOpen && ended.End is StepOutcome.Declined or StepOutcome.Probed));
    }

    private static StepState ApplyStepStarted(StepState step, TaskEvents.StepStarted started) =>
        step with
        {
            Status = step.Step.Kind == StepKind.Approval ? WorkStatus.InputRequired : WorkStatus.Working,
            History = step.Question is null ? BeginAttempt(step, started) : step.History,
            AnswerCalls = step.AnswerCalls + (step.Question is null ? 0 : 1),
            LastAnswer = step.Question is null ? step.LastAnswer : (started.Worker, started.Input),
            AnsweredRound = step.Question is null ? step.AnsweredRound : step.Rounds - 1,
            IsAnswerPending = step.IsAnswerPending || step.Question is not null,
            Blocks = [],
            Attempt = started.Attempt,
            Worker = started.Worker,
            Workers = WorkerLists.Union([step.Workers, started.Worker?.Value ?? ""]),
            Input = started.Input,
            PriceMicro = started.PriceMicro,
        };

    // A nested plan and a reused step got their text from another task's workers.
    private static string? GetWorkers(StepState step, TaskEvents.StepEnded ended) =>
        step.Step.Kind == StepKind.Plan || ended is { Attempt: 0, End: StepOutcome.Done } ? WorkerLists.Union([step.Workers, ended.Workers]) : step.Workers;

    private static bool IsAnswerStillPending(StepState step, TaskEvents.StepEnded ended) =>
        step.IsAnswerPending && (step.Status != WorkStatus.Working || TaskResumption.IsUnsent(ended));

    private static int CountDeclined(StepState step, TaskEvents.StepEnded ended) =>
        ended.End is StepOutcome.Declined or StepOutcome.Probed && step.Question is null ? 1 : 0;

    // A subtask's version grows with each of its questions, so it exceeds their rounds.
    private static int CountRounds(StepState step, TaskEvents.StepEnded ended, bool isExhausted) =>
        ended.End switch
        {
            StepOutcome.Asked => 1,
            _ when ended.End == StepOutcome.Done || isExhausted => 0,
            _ => step.SubtaskQuestions?.Version ?? 0,
        };

    private static DateTimeOffset? GetFirstFailure(StepState step, TaskEvents.StepEnded ended)
    {
        var hasFailed = ended is { End: StepOutcome.Failed or StepOutcome.Probed } or { Error.Code: ErrorCodes.BridgeFailed };
        return step.FirstFailedAt ?? (hasFailed && step.History is [.., var last] ? last.Attempt.StartedAt : null);
    }

    private static StepState ApplyStepEnded(StepState step, TaskEvents.StepEnded ended)
    {
        var isAsked = ended.End == StepOutcome.Asked;

        // A worker that is too busy for an answer receives the answer again.
        var repeatedQuestion = ended.End == StepOutcome.Declined && !StepRetryPolicy.ReleasesAnswer(step, ended.Error?.Code) ? step.Question : null;
        var question = isAsked ? WorkerQuestion.Parse(ended.Output) : repeatedQuestion;
        var questionCount = step.QuestionCount + (isAsked ? 1 : 0);
        var failures = step.Failures + (ended.End == StepOutcome.Failed ? 1 : 0);
        var isExhausted = StepRetryPolicy.IsExhausted(ended.End, failures, step.Step.Tries);
        var hasWorkerFailed = ended.End is StepOutcome.Failed or StepOutcome.Probed or StepOutcome.Replaced or StepOutcome.Rejected;
        var hasTried = step.Worker is not null && !ended.IsExcused && (hasWorkerFailed || ended.End == StepOutcome.Done);
        return step with
        {
            Status = ended.End switch
            {
                StepOutcome.Done => WorkStatus.Completed,
                StepOutcome.Asked => WorkStatus.InputRequired,
                _ => isExhausted ? WorkStatus.Failed : WorkStatus.Waiting,
            },
            Failures = failures,
            FirstFailedAt = GetFirstFailure(step, ended),
            DeclinedCalls = step.DeclinedCalls + CountDeclined(step, ended),
            Output = isAsked ? null : ended.Output,
            Text = ended.Text,
            Workers = GetWorkers(step, ended),
            Blocks = ended.Blocks,
            NestedFailures = ended.NestedFailures,
            Exposure = ended.Exposure,
            WorkerRunId = ended.WorkerRunId,
            RelaysStranger = step.RelaysStranger || ended.RelaysStranger,
            OutputBytes = GetOutputBytes(ended),
            IsDenied = ended.End == StepOutcome.Denied,
            IsAnswerPending = IsAnswerStillPending(step, ended),
            Question = question,
            QuestionCount = question is null ? 0 : questionCount,
            Rounds = step.Rounds + CountRounds(step, ended, isExhausted),
            SubtaskQuestions = null,
            History = UpdateAttempt(step, ended, isOpen: question is not null),
            Error = ended.Error,
            Cost = step.Cost + ended.Cost,
            Replaced = ended.End == StepOutcome.Replaced ? step.Replaced.Add((ended.Attempt, step.Worker!.Value)) : step.Replaced,
            FailedWorkers = hasWorkerFailed && step.Worker is { } failed ? step.FailedWorkers.Add(failed) : step.FailedWorkers,
            Outcomes = hasTried ? step.Outcomes.Add((step.Worker!.Value, ended.End == StepOutcome.Done)) : step.Outcomes,
        };
    }

    private TimeSpan GetPaused(DateTimeOffset now) => PausedAt is { } since && since < now ? Paused + (now - since) : Paused;

    private DateTimeOffset GetDeadline(TimeSpan paused) =>
        Begun.At + TimeSpan.FromTicks(Math.Min((Begun.Request.Timeout + paused).Ticks, TaskLimits.MaxTaskDuration.Ticks));

    private Refusal? GetTaskError(StepState failed)
    {
        if (Begun.Request.Plan is null || failed.Error is not { } error)
        {
            return failed.Error;
        }

        // A nested plan's error already names its step and counts its failures, so start from the inner error.
        var path = failed.Step.Id;
        if (failed is { IsDenied: false, NestedFailures: [var inner, ..] } && ErrorText.HasCode(inner.Error, error.Code))
        {
            error = ErrorText.Parse(inner.Error);
            path = $"{path}.{inner.StepId}";
        }

        var count = GetFailures().Count();
        var others = count > 1 ? $", one of {count} failed steps" : "";
        return error with { Message = $"{error.Message} (step '{path}'{others})" };
    }

    private static int CountWorker(StepState step) => step is { Status: WorkStatus.Working, Worker: not null } ? 1 : 0;

    private static int CountLive(StepState step) => step.IsReady || step.Status is WorkStatus.Working or WorkStatus.InputRequired ? 1 : 0;

    private TaskState ReleaseDependents(TaskEvents.StepEnded ended)
    {
        var dependents = ended.End == StepOutcome.Done ? Plan.Dependents[ended.StepId] : [];
        return dependents.Aggregate(this, (state, id) => state.UpdateStep(id, step => step with { PendingDependencies = step.PendingDependencies - 1 }));
    }

    private TaskState UpdateStep(string stepId, Func<StepState, StepState> change)
    {
        var at = Plan.Positions[stepId];
        var before = Steps[at];
        var after = change(before);
        return this with
        {
            Steps = Steps.SetItem(at, after),
            IsDenied = IsDenied || after.IsDenied,
            LiveSteps = LiveSteps - CountLive(before) + CountLive(after),
            RunningWorkers = RunningWorkers - CountWorker(before) + CountWorker(after),
            StepCosts = StepCosts - before.Cost + after.Cost,
            OutputBytes = OutputBytes - before.OutputBytes + after.OutputBytes,
            Running = after.Status == WorkStatus.Working ? Running.Add(at) : Running.Remove(at),
            Asking = after.GetQuestions().Any() ? Asking.Add(at) : Asking.Remove(at),
        };
    }
}
