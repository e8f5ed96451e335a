using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tools;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Asks a task type's reflector for the work that is due for the configured model. There is no reply.</summary>
internal sealed record ReflectionDue(string TaskType) : ITaskTypeMessage;

/// <summary>
/// Serves one task type's playbook. It sends its proposers' requests to a model, within the daily tokens that all reflectors share. That is the configured
/// model if there is one, or else the model of the adapter that recorded the runs. New lessons go to the <see cref="PlaybookCuratorActor"/>.
/// </summary>
/// <remarks>
/// A model asks for work, and the first <see cref="ILessonProposer"/> with due runs returns a prompt. The reflector reserves its tokens on disk, and hands it
/// out. The proposer then verifies the answer, asks for an audit if one is needed, saves the lessons and marks the runs as read.
/// <para>
/// Runs stay unread until that last step, so a restart loses only tokens. One request per subject is in flight, and erasing one of its runs cancels it.
/// </para>
/// </remarks>
internal sealed class ReflectorActor : HandlerActor, IWithTimers
{
    private const string UnreadableNotice =
        "No lesson was learned, because the model's reflection was not in the requested JSON format. If this recurs, name another model in 'reflection-model'.";

    // Runs that end close together share one request to the configured model.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(3);

    // With a configured model, the timer for overdue work keeps the actor running.
    private static readonly TimeSpan IdleTimeout = 2 * ReflectionLimits.AnswerTimeout;

    private static readonly ReflectionBegun Nothing = new(null, null, 0, null);

    private readonly string _taskType;
    private readonly FailureProposer _failures;
    private readonly FeedbackProposer _feedback;
    private readonly SalesProposer _sales;
    private readonly HashSet<string> _repairedTools = [];
    private readonly ReflectionBudget _budget;
    private readonly AnswerLimits _limits = new();
    private readonly LessonOutcomes _outcomes;
    private readonly LearningAccess _access;
    private readonly LearningOptions _options;
    private readonly TimeProvider _time;
    private readonly ModelClient? _model;
    private readonly List<OpenRequest> _open = [];
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private Audience? _unreadable;
    private string? _lastNotice;
    private string? _lastJob;

    public ReflectorActor(
        string taskType,
        FailureProposer failures,
        FeedbackProposer feedback,
        SalesProposer sales,
        ReflectionBudget budget,
        LessonOutcomes outcomes,
        LearningAccess access,
        LearningOptions options,
        TimeProvider time,
        ModelClient? model
    )
    {
        _taskType = taskType;
        _failures = failures;
        _feedback = feedback;
        _sales = sales;
        _budget = budget;
        _outcomes = outcomes;
        _access = access;
        _options = options;
        _time = time;
        _model = model;
        Context.SetReceiveTimeout(IdleTimeout);
        Receive<CallFailed>(failed => RunTask(() => OnCallFailedAsync(failed)));
        Receive<RunRated>(OnRunRated);
        Receive<PlaybookRated>(rated =>
        {
            _feedback.Observe(rated.Key);
            ScheduleModel(BatchDelay);
        });
        Receive<PlaybookChanged>(_ => ScheduleModel(BatchDelay));
        Receive<CallRepaired>(OnCallRepaired);
        Receive<SalesDue>(_ => RunTask(ReviewSalesAsync));
        Receive<ReflectionCommands.Begin>(begin => Respond(() => LendAsync(begin)));
        Receive<ReflectionCommands.End>(end => Respond(() => EndAsync(end)));
        Receive<ReflectionCommands.Retry>(retry =>
        {
            ScheduleModel(BatchDelay);
            Respond(() => RetryAsync(retry.Scope, open => open.HasFailed || open.LentTo is not null));
        });
        Receive<ConfirmChanges>(confirm => Respond(() => ConfirmAsync(confirm)));
        Receive<ReflectionDue>(_ => RunTask(AskModelAsync));
        Receive<ModelAnswered>(answered => RunTask(() => OnAnswerAsync(answered.End)));
        Receive<ReceiveTimeout>(_ =>
        {
            if (_open.TrueForAll(open => open.IsOverdue(_time.GetUtcNow())))
            {
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
                RunTask(() => CancelAsync(_ => true, ModelFault.Abandoned));
            }
        });
        Receive<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private bool IsEnabled => _options.MaxReflectionTokens > 0;

    private void Respond<T>(Func<Task<Reply<T>>> handle)
        where T : class
    {
        var sender = Sender;
        RunTask(async () => sender.Tell((await RunFile.GuardAsync(handle).ConfigureAwait(false)).ToMessage()));
    }

    private async Task OnCallFailedAsync(CallFailed failed)
    {
        ScheduleModel(BatchDelay);
        var saved = await RunFile
            .GuardAsync<List<Refusal>>(async () => await _failures.ObserveAsync(failed.RunNumber).ConfigureAwait(false))
            .ConfigureAwait(false);
        foreach (var refusal in saved.IsRefused ? [saved.Refusal] : saved.Value)
        {
            _log.Warning("Failed to save a fact about a tool. The tool's next failure retries this. {0}", refusal.Message);
        }
    }

    private void OnCallRepaired(CallRepaired repaired)
    {
        _repairedTools.Add(repaired.Tool);
        if (!Timers.IsTimerActive(nameof(SalesDue)))
        {
            Timers.StartSingleTimer(nameof(SalesDue), new SalesDue(), BatchDelay);
        }
    }

    private async Task ReviewSalesAsync()
    {
        ScheduleModel(BatchDelay);
        var tools = _repairedTools.ToList();
        _repairedTools.Clear();
        foreach (var tool in tools)
        {
            if (await _sales.ReviewAsync(tool).ConfigureAwait(false) is { } refusal)
            {
                _log.Warning("Failed to draw lessons from the calls of {0}. A buyer's next retry repeats this. {1}", tool, refusal.Message);
            }
        }
    }

    private void OnRunRated(RunRated rated)
    {
        _failures.Observe(rated);
        if (rated.IsWithdrawn)
        {
            RunTask(async () =>
            {
                await CancelAsync(IsOutdated, fault: null).ConfigureAwait(false);
                if ((await RunFile.GuardAsync(() => _feedback.WithdrawAsync(rated)).ConfigureAwait(false)).Refusal is { } refusal)
                {
                    _log.Warning("Failed to update the counts after a run's verdict changed. {0}", refusal.Message);
                }
            });
        }

        bool IsOutdated(OpenRequest open) => (rated.IsErased || open.Proposer == _feedback) && open.Request.Runs.Any(run => run.Number == rated.Run.Number);
    }

    // The first withdrawal may have failed, and a repetition changes nothing.
    private async Task<Reply<Akka.Done>> ConfirmAsync(ConfirmChanges confirm)
    {
        foreach (var change in confirm.Erased)
        {
            await _feedback.WithdrawAsync(change).ConfigureAwait(false);
        }

        return Akka.Done.Instance;
    }

    private async Task<Reply<ReflectionBegun>> LendAsync(ReflectionCommands.Begin begin)
    {
        if (!IsEnabled || !begin.Scope.Allows(_taskType))
        {
            return Nothing;
        }

        var audience = _access.GetReflectionAudience(begin.Scope);
        var topic = new ReflectionTopic(_taskType, audience, LearningAccess.GetProject(begin.Scope, audience));
        var model = new ReflectingModel(_options.ReflectionModel, begin.Model, topic) { Scope = begin.Scope };
        if (begin.Job is not null)
        {
            return await LendToJobAsync(model with { Job = begin.Job, JobPrompt = begin.JobPrompt }, begin.IsRetry).ConfigureAwait(false);
        }

        var begun = await BeginAsync(model with { IsBackground = begin.IsBackground }, begin.Scope).ConfigureAwait(false);
        if (begun.Value is { Id: null } && _feedback.TakeNotice(new(_taskType, audience)) is { } progress)
        {
            return Nothing with { Notice = Announce(progress) };
        }

        return begun.Value == Nothing && _unreadable == audience ? Nothing with { Notice = Announce(UnreadableNotice) } : begun;
    }

    private async Task<Reply<ReflectionBegun>> LendToJobAsync(ReflectingModel model, bool isRetry)
    {
        // A job sends one request at a time, so the process that had its earlier one has ended.
        await CancelAsync(open => open.Job == model.Job, fault: null).ConfigureAwait(false);
        await CancelAsync(open => open.IsOverdue(_time.GetUtcNow()), ModelFault.Abandoned).ConfigureAwait(false);
        if (_open.Exists(open => !open.HasFailed && open.Proposer == _feedback && open.Request.Audience == model.Topic!.Audience))
        {
            return Nothing with { IsBusy = true };
        }

        // Another model's faults say nothing about the job's model.
        if (isRetry || _lastJob != model.Job)
        {
            await RetryAsync(model.Scope, open => open.HasFailed).ConfigureAwait(false);
        }

        return await BeginAsync(model, model.Scope).ConfigureAwait(false);
    }

    private async Task<Reply<Akka.Done>> RetryAsync(ProjectScope scope, Predicate<OpenRequest> isWithdrawn)
    {
        await CancelAsync(open => open.Proposer == _feedback && scope.Includes(open.Request.Audience) && isWithdrawn(open), fault: null).ConfigureAwait(false);
        await _feedback.RetryAsync(scope).ConfigureAwait(false);
        return Akka.Done.Instance;
    }

    private async Task<Reply<ReflectionBegun>> BeginAsync(ReflectingModel model, ProjectScope? lentTo)
    {
        var now = _time.GetUtcNow();
        await CancelAsync(open => open.IsOverdue(now), ModelFault.Abandoned).ConfigureAwait(false);
        var busy = _open.Select(open => open.Request.Subject).ToHashSet();
        var budget = model.Job is null ? _budget.For(lentTo?.Tenant) : _budget.ForJobs();
        ILessonProposer[] proposers = model.Job is null ? [_failures, _feedback, _sales] : [_feedback];
        foreach (var proposer in proposers)
        {
            if (await proposer.PlanAsync(model, busy).ConfigureAwait(false) is { } request)
            {
                var promptTokens = TokenCounter.Count(request.Prompt);
                var remaining = budget.GetRemaining(request.ReservedShare, now) - promptTokens;
                var name = $"{lentTo?.Tenant}/{model.Name}";
                request = request with { MaxTokens = _limits.Choose(name, request.MaxTokens, remaining) };
                var open = new OpenRequest($"{_taskType}:{Guid.NewGuid():N}", proposer, request, lentTo, promptTokens, now)
                {
                    Model = name,
                    Budget = budget,
                    Job = model.Job,
                };
                return await OpenAsync(open).ConfigureAwait(false);
            }
        }

        return Nothing;
    }

    private async Task<Reply<ReflectionBegun>> OpenAsync(OpenRequest open)
    {
        _lastJob = open.Job;
        var notice = open.Job is null ? open.Budget.FirstNotice : null;
        switch (await open.Budget.ReserveAsync(open.ReservedTokens, open.Request.ReservedShare, open.BegunAt).ConfigureAwait(false))
        {
            case { Code: ErrorCodes.RateLimited } spent:
                _open.Add(open with { HasFailed = true });
                await open.Proposer.CompleteAsync(open.Request, new(null, 0, ModelFault.Unaffordable)).ConfigureAwait(false);
                return Nothing with { Notice = Announce(spent.Message) };
            case { } refusal:
                return refusal;
            default:
                _open.Add(open);
                return new ReflectionBegun(open.Id, open.Request.Prompt, open.Request.MaxTokens, Announce(notice));
        }
    }

    /// <summary>Ends requests without their answers. Each costs its prompt, and returns the tokens that were reserved for its output.</summary>
    private async Task CancelAsync(Predicate<OpenRequest> isCanceled, ModelFault? fault)
    {
        var canceled = _open.FindAll(isCanceled);
        _open.RemoveAll(isCanceled);
        foreach (var open in canceled.Where(open => !open.HasFailed))
        {
            _outcomes.RecordReflection(open.Request.Audience, open.PromptTokens);
            if (await open.Budget.AddAsync(-open.Request.MaxTokens, open.BegunAt).ConfigureAwait(false) is { } refusal)
            {
                _log.Warning("Failed to return a reflection's tokens. {0}", refusal.Message);
            }
            else if (fault is not null)
            {
                await open.Proposer.CompleteAsync(open.Request, new(null, open.PromptTokens, fault)).ConfigureAwait(false);
            }
        }
    }

    private string? Announce(string? notice)
    {
        if (notice is not null && notice != _lastNotice)
        {
            _log.Info("{0}", notice);
        }

        _lastNotice = notice;
        return notice;
    }

    private async Task<Reply<ReflectionEnded>> EndAsync(ReflectionCommands.End end)
    {
        var open = _open.Find(open => open.Id == end.Id && !open.HasFailed);
        if (open is null || (open.LentTo ?? end.Scope).Audience != end.Scope.Audience || !end.Scope.Allows(_taskType))
        {
            return new Refusal(ErrorCodes.NotFound, "The reflection has ended or expired. Call learning.beginReflection for a new prompt.");
        }

        var fault = _limits.Observe(open.Model, open.Request.MaxTokens, ModelFault.Find(end, open.Request.Prompt, open.PromptTokens, open.Request.MaxTokens));
        var tokens = CountTokens(open, end, fault);
        if (await open.Budget.AddAsync((long)tokens - open.ReservedTokens, open.BegunAt).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        _outcomes.RecordReflection(open.Request.Audience, tokens);

        // A failed request stays listed, which delays its repetition.
        _open[_open.IndexOf(open)] = open with { HasFailed = true };

        var isRepeated = fault?.Recovery == Recovery.HigherLimit;
        var ended = await open.Proposer.CompleteAsync(open.Request, new(isRepeated ? null : end.Answer, tokens, fault)).ConfigureAwait(false);
        _open.RemoveAll(done => done.Id == open.Id && (isRepeated || ended is not null));
        _unreadable = end.Answer is not null && !isRepeated && ended is null or { IsUnreadable: true } ? open.Request.Audience : null;
        return ended ?? new ReflectionEnded([], []);
    }

    private static int CountTokens(OpenRequest open, ReflectionCommands.End end, ModelFault? fault)
    {
        // A provider bills no request that it refuses or never receives, so an outage does not spend the day.
        if (end.Tokens is not > 0 && fault?.Error is { Code: not ProviderFault.TimeoutCode })
        {
            return 0;
        }

        var tokens = end.Tokens is > 0 and var reported ? reported : open.PromptTokens + TokenCounter.Count(end.Answer ?? "");

        // The daily tokens also limit what a tenant can write into the circle, so its word alone does not lower them.
        return open.LentTo?.Tenant is null ? tokens : Math.Max(tokens, open.PromptTokens);
    }

    private void ScheduleModel(TimeSpan delay)
    {
        if (IsEnabled && _model is not null && !Timers.IsTimerActive(delay))
        {
            Timers.StartSingleTimer(delay, new ReflectionDue(_taskType), delay);
        }
    }

    private async Task AskModelAsync()
    {
        var self = Self;
        ScheduleModel(ReflectionLimits.AnswerTimeout);
        var begun = await RunFile.GuardAsync(() => BeginAsync(new(_options.ReflectionModel), lentTo: null)).ConfigureAwait(false);
        if (begun.IsRefused)
        {
            _log.Warning("Failed to start a reflection. {0}", begun.Refusal.Message);
        }
        else if (begun.Value is { Id: { } id })
        {
            var failure = new ProviderFault(FaultKind.Outage, 0, "An unexpected error ended the request. See the peer's log.");
            _ = CompleteAsync(_open.Find(open => open.Id == id)!).PipeTo(self, failure: ToFailure);

            ModelAnswered ToFailure(Exception error)
            {
                _log.Warning("The reflection's request failed: {0}.", ModelHttp.DescribeFailure(error));
                return new(ToEnd(id, Completion.Failed(failure)));
            }
        }
        else if (_feedback.GetRetryDelay() is { } delay)
        {
            Timers.StartSingleTimer(nameof(FeedbackRetries), new ReflectionDue(_taskType), delay);
        }
    }

    private async Task<ModelAnswered> CompleteAsync(OpenRequest open)
    {
        var request = open.Request;
        var options = new ModelRequestOptions
        {
            Timeout = open.Timeout,
            MaxWait = ReflectionLimits.MaxWait,
            MaxOutputTokens = request.MaxTokens,
            Routing = new()
            {
                Audience = request.Audience,
                TokenId = request.TokenId,
                Scope = ProjectScope.Unrestricted,
            },
        };
        var answer = await _model!.CompleteAsync([new(ChatRole.User, request.Prompt)], options, CancellationToken.None).ConfigureAwait(false);
        if (answer.Fault is not { } fault)
        {
            return new(ToEnd(open.Id, answer));
        }

        // The provider's reason can quote the prompt, so only the playbook's status has it.
        _log.Warning("A reflection failed with status {0}. {1} {2}", fault.Status, fault.Summary, fault.Remedy);

        // A token at its limit would fail on every retry, and hold up the other callers' failed calls.
        return new(ToEnd(open.Id, answer) with { Answer = request.TokenId is not null && fault.Status == 402 ? "" : null });
    }

    private static ReflectionCommands.End ToEnd(string id, Completion answer) =>
        new(id, answer.Fault is null ? answer.Text : null, int.CreateSaturating(answer.Tokens))
        {
            Scope = ProjectScope.Unrestricted,
            InputTokens = int.CreateSaturating(answer.Usage.Input),
            IsCutOff = answer.IsCutOff,
            Error = answer.Fault?.Reason,
            HasNoKey = true,
            Status = answer.Fault?.Status,
            Code = answer.Fault?.StandardCode,
            RetryAfter = answer.Fault?.RetryAfter,
        };

    private async Task OnAnswerAsync(ReflectionCommands.End end)
    {
        ScheduleModel(BatchDelay);
        var ended = await RunFile.GuardAsync(() => EndAsync(end)).ConfigureAwait(false);
        if (ended.IsRefused)
        {
            _log.Warning("Failed to end a reflection. {0}", ended.Refusal.Message);
        }
        else
        {
            _log.Info("A reflection saved {0} lessons, and {1} were rejected.", ended.Value.Lessons.Count, ended.Value.Rejected.Count);
        }
    }

    /// <summary>A request that awaits its answer. The scope is the adapter's, or null for the configured model.</summary>
    private sealed record OpenRequest(string Id, ILessonProposer Proposer, ModelRequest Request, ProjectScope? LentTo, int PromptTokens, DateTimeOffset BegunAt)
    {
        public bool HasFailed { get; init; }

        public required string Model { get; init; }

        public required ReflectionBudget Budget { get; init; }

        public string? Job { get; init; }

        public int ReservedTokens => PromptTokens + Request.MaxTokens;

        /// <summary>The time for the answer, which grows with a raised output limit.</summary>
        public TimeSpan Timeout => ReflectionLimits.AnswerTimeout * Math.Max(1, (double)Request.MaxTokens / FeedbackLimits.MaxAnswerTokens);

        // The configured model's client always ends its request.
        public bool IsOverdue(DateTimeOffset now) =>
            HasFailed ? now - BegunAt >= ReflectionLimits.AnswerTimeout : LentTo is not null && now - BegunAt >= Timeout;
    }

    private sealed record SalesDue;

    private sealed record ModelAnswered(ReflectionCommands.End End);
}
