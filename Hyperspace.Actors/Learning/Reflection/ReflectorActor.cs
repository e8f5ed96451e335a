using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tools;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Sends the requests of the three reflectors, for failures, feedback and sales, to a model, within the daily tokens. That is the
/// configured model if there is one, or else the model of the adapter that recorded the runs. <see cref="PlaybookCuratorActor"/> signs the lessons.
/// </summary>
internal sealed class ReflectorActor : HandlerActor, IWithTimers
{
    private const string UnreadableNotice =
        "No lesson was learned, because the model's reflection was not in the requested JSON format. If this recurs, name another model in 'reflection-model'.";

    // Runs that end close together share one request to the configured model.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(3);
    private static readonly ReflectionBegun Nothing = new(null, null, 0, null);

    private readonly FailureReflector _failures;
    private readonly FeedbackReflector _feedback;
    private readonly SalesReflector _sales;
    private readonly HashSet<string> _repairedTools = [];
    private readonly ReflectionBudget _budget;
    private readonly LearningAccess _access;
    private readonly LearningOptions _options;
    private readonly TimeProvider _time;
    private readonly IChatClient? _model;
    private readonly List<OpenRequest> _open = [];
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private PlaybookKey? _unreadable;
    private string? _lastNotice;

    public ReflectorActor(
        FailureReflector failures,
        FeedbackReflector feedback,
        SalesReflector sales,
        RecordExchange records,
        LearningAccess access,
        LearningOptions options,
        TimeProvider time,
        IChatClient? model
    )
    {
        _failures = failures;
        _feedback = feedback;
        _sales = sales;
        _budget = new(records, options.MaxReflectionTokens);
        _access = access;
        _options = options;
        _time = time;
        _model = model;
        Receive<RunRecorded>(OnRunRecorded);
        Receive<RunRetracted>(retracted => Forget(retracted.Id, RunKeys.GetLocator(retracted.Id)));
        Receive<RunRated>(OnRunRated);
        Receive<PlaybookChanged>(changed =>
        {
            _feedback.Wake(changed.Key);
            ScheduleModel(BatchDelay);
        });
        Receive<CallRepaired>(OnCallRepaired);
        Receive<SalesDue>(_ => RunTask(ReviewSalesAsync));
        Receive<ReflectionCommands.Begin>(begin => Respond(() => LendAsync(begin)));
        Receive<ReflectionCommands.End>(end => Respond(() => EndAsync(end)));
        Receive<ReflectionDue>(_ => RunTask(AskModelAsync));
        Receive<ModelAnswered>(answered => RunTask(() => OnAnswerAsync(answered.End)));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private bool IsEnabled => _options.MaxReflectionTokens > 0;

    protected override void PreStart() => ScheduleModel(BatchDelay);

    private static async Task<Reply<T>> GuardAsync<T>(Func<Task<Reply<T>>> work)
        where T : class
    {
        try
        {
            return await work().ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return new Refusal(ErrorCodes.JournalFailed, $"Failed to access the runs or their checks: {e.Message} Check the disk, then retry.");
        }
    }

    private void Respond<T>(Func<Task<Reply<T>>> handle)
        where T : class
    {
        var sender = Sender;
        RunTask(async () => sender.Tell((await GuardAsync(handle).ConfigureAwait(false)).ToMessage()));
    }

    private bool UsesConfiguredModel(string? model, string? tokenId) =>
        _model is not null && (tokenId is null || _options.ReflectionModel is not ModelEndpoint { IsBilled: true });

    private void OnRunRecorded(RunRecorded recorded)
    {
        if (_failures.Observe(recorded) is { } saveFactsAsync)
        {
            ScheduleModel(BatchDelay);
            RunTask(async () =>
            {
                foreach (var refusal in await saveFactsAsync().ConfigureAwait(false))
                {
                    _log.Warning("Failed to save a fact about a tool. The tool's next failure retries this. {0}", refusal.Message);
                }
            });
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
        if (rated.IsErased)
        {
            Forget(rated.Run.Locator);
        }

        _failures.Rate(rated.Run);
        ScheduleModel(BatchDelay);
        if (_feedback.Observe(rated))
        {
            RunTask(async () =>
            {
                if ((await GuardAsync(() => _feedback.ReviseAsync(rated)).ConfigureAwait(false)).Refusal is { } refusal)
                {
                    _log.Warning("Failed to update the checks after a run's verdict changed. {0}", refusal.Message);
                }
            });
        }
    }

    private void Forget(params string[] runIds)
    {
        Array.ForEach(runIds, _failures.Remove);
        _open.RemoveAll(open => open.Request.RunIds.Intersect(runIds).Any());
    }

    private bool IsBusy(object subject)
    {
        _open.RemoveAll(open => _time.GetUtcNow() - open.BegunAt >= ReflectionLimits.AnswerTimeout);
        return _open.Exists(open => open.Request.Subject.Equals(subject));
    }

    // An adapter's model receives only the runs that it has already seen.
    private async Task<Reply<ReflectionBegun>> LendAsync(ReflectionCommands.Begin begin)
    {
        if (!IsEnabled || !begin.Scope.Allows(begin.TaskType))
        {
            return Nothing;
        }

        var key = new PlaybookKey(begin.TaskType, _access.GetReflectionAudience(begin.Scope));
        var request = await _failures.PlanAsync(IsLent).ConfigureAwait(false);
        request ??= IsBusy(key) ? null : await _feedback.PlanAsync(key, begin.Model, MayRead).ConfigureAwait(false);
        if (request is null)
        {
            return _unreadable == key ? Nothing with { Notice = Announce(UnreadableNotice) } : Nothing;
        }

        return await OpenAsync(request, begin.Scope).ConfigureAwait(false);

        bool MayRead(string? model, string? tokenId) => model == begin.Model && !UsesConfiguredModel(model, tokenId);

        bool IsLent(RecentRun recent) =>
            MayRead(recent.Model, recent.Scope.TokenId)
            && recent.Topic.TaskType == begin.TaskType
            && recent.Scope.Audience == begin.Scope.Audience
            && recent.Scope.Project == begin.Scope.Project
            && !IsBusy(recent.Topic);
    }

    private async Task<Reply<ReflectionBegun>> OpenAsync(ModelRequest request, ProjectScope? lentTo)
    {
        var budget = _budget.For(lentTo?.Tenant);
        var open = new OpenRequest(Guid.NewGuid().ToString("N"), request, lentTo, TokenCounter.Count(request.Prompt), _time.GetUtcNow());

        // Feedback can use any number of tokens, so it leaves a tenth for lessons about errors. Strangers' calls leave half.
        var reserve = request.Subject switch
        {
            PlaybookKey => _options.MaxReflectionTokens / 10,
            SalesReflector.SoldTool => _options.MaxReflectionTokens / 2,
            _ => 0,
        };
        if (open.ReservedTokens > budget.GetRemaining(open.BegunAt) - reserve)
        {
            _open.Add(open with { HasFailed = true });
            return Nothing with { Notice = Announce(budget.SpentNotice) };
        }

        var notice = budget.FirstNotice;
        if (await budget.AddAsync(open.ReservedTokens, open.BegunAt).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        _open.Add(open);
        return new ReflectionBegun(open.Id, request.Prompt, request.MaxTokens, Announce(notice));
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
        if (open is null || (open.LentTo ?? end.Scope).Audience != end.Scope.Audience || !end.Scope.Allows(open.Request.Playbook.TaskType))
        {
            return new Refusal(ErrorCodes.NotFound, "The reflection has ended or expired. Call learning.beginReflection for a new prompt.");
        }

        var tokens = end.Tokens is > 0 and var reported ? reported : open.PromptTokens + TokenCounter.Count(end.Answer ?? "");

        // The daily tokens also limit what a tenant can write into the circle, so its word alone does not lower them.
        tokens = open.LentTo?.Tenant is null ? tokens : Math.Max(tokens, open.PromptTokens);
        if (await _budget.For(open.LentTo?.Tenant).AddAsync((long)tokens - open.ReservedTokens, open.BegunAt).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        // A failed request stays listed, which delays its repetition.
        _open[_open.IndexOf(open)] = open with { HasFailed = true };
        if (end.Answer is null)
        {
            return new ReflectionEnded([], []);
        }

        var ended = await open.Request.CompleteAsync(end.Answer).ConfigureAwait(false);
        _open.RemoveAll(done => done.Id == open.Id && ended is not null);
        _unreadable = ended is null or { IsUnreadable: true } ? open.Request.Playbook : null;
        return ended ?? new ReflectionEnded([], []);
    }

    private void ScheduleModel(TimeSpan delay)
    {
        if (IsEnabled && _model is not null && !Timers.IsTimerActive(delay))
        {
            Timers.StartSingleTimer(delay, new ReflectionDue(), delay);
        }
    }

    private async Task AskModelAsync()
    {
        var self = Self;
        ScheduleModel(ReflectionLimits.AnswerTimeout);
        var begun = await GuardAsync(BeginConfiguredAsync).ConfigureAwait(false);
        if (begun.IsRefused)
        {
            _log.Warning("Failed to start a reflection. {0}", begun.Refusal.Message);
        }
        else if (begun.Value is { Id: { } id })
        {
            var request = _open.Find(open => open.Id == id)!.Request;
            var unanswered = new ReflectionCommands.End(id, null, null) { Scope = ProjectScope.Unrestricted };
            _ = CompleteAsync(request).PipeTo(self, success: ToAnswer, failure: ToFailure);

            ModelAnswered ToAnswer(ChatResponse response) =>
                new(unanswered with { Answer = response.Text, Tokens = int.CreateSaturating(response.Usage?.TotalTokenCount ?? 0) });

            ModelAnswered ToFailure(Exception error)
            {
                _log.Warning("The reflection model failed: {0}. Check the setting 'reflection-model'.", ModelHttp.DescribeFailure(error));

                // A token at its limit would fail on every retry, and hold up the other callers' runs.
                return new(request.TokenId is null ? unanswered : unanswered with { Answer = "" });
            }
        }
    }

    private async Task<Reply<ReflectionBegun>> BeginConfiguredAsync()
    {
        var request = await _failures
            .PlanAsync(recent => UsesConfiguredModel(recent.Model, recent.Scope.TokenId) && !IsBusy(recent.Topic))
            .ConfigureAwait(false);
        foreach (var key in _feedback.ListPlaybooks().Where(key => !IsBusy(key)))
        {
            request ??= await _feedback.PlanAsync(key, model: null, UsesConfiguredModel).ConfigureAwait(false);
        }

        request ??= _sales.Plan(IsBusy);
        return request is null ? Nothing : await OpenAsync(request, lentTo: null).ConfigureAwait(false);
    }

    private async Task<ChatResponse> CompleteAsync(ModelRequest request)
    {
        using var timeout = new CancellationTokenSource(ReflectionLimits.AnswerTimeout, _time);
        var options = new AudienceChatOptions(request.Playbook.Audience) { MaxOutputTokens = request.MaxTokens, TokenId = request.TokenId };
        return await _model!.GetResponseAsync(request.Prompt, options, timeout.Token).ConfigureAwait(false);
    }

    private async Task OnAnswerAsync(ReflectionCommands.End end)
    {
        ScheduleModel(BatchDelay);
        var ended = await GuardAsync(() => EndAsync(end)).ConfigureAwait(false);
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
    private sealed record OpenRequest(string Id, ModelRequest Request, ProjectScope? LentTo, int PromptTokens, DateTimeOffset BegunAt)
    {
        public bool HasFailed { get; init; }

        public int ReservedTokens => PromptTokens + Request.MaxTokens;
    }

    private sealed record ReflectionDue;

    private sealed record SalesDue;

    private sealed record ModelAnswered(ReflectionCommands.End End);
}
