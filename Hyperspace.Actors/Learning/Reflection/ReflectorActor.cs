using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Draws lessons from the failed calls in this peer's own runs (ADR-0090). It states facts itself, and asks a model for rules: the configured model if there
/// is one, or else the model of the adapter that recorded the runs. <see cref="PlaybookCuratorActor"/> signs the results.
/// </summary>
internal sealed class ReflectorActor : HandlerActor, IWithTimers
{
    private const string UnreadableNotice =
        "No lesson was learned, because the model did not answer the reflection prompt with JSON. If this recurs, name another model in 'reflection-model'.";

    private static readonly TimeSpan SaveTimeout = TimeSpan.FromSeconds(10);

    // Runs that end close together share one request to the configured model.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(3);
    private static readonly ReflectionBegun Nothing = new(null, null, 0, null);

    private readonly IActorRef _taskTypes;
    private readonly LearningAccess _access;
    private readonly LessonSelector _selector;
    private readonly LearningOptions _options;
    private readonly TimeProvider _time;
    private readonly IChatClient? _model;
    private readonly ReflectionBudget _budget;
    private readonly ReflectorState _state = new();
    private readonly RecentWording _wording = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private string? _lastNotice;

    public ReflectorActor(
        IActorRef taskTypes,
        RecordExchange records,
        LearningAccess access,
        LessonSelector selector,
        LearningOptions options,
        TimeProvider time,
        IChatClient? model
    )
    {
        _taskTypes = taskTypes;
        _access = access;
        _selector = selector;
        _options = options;
        _time = time;
        _model = model;
        _budget = new(records, options.MaxReflectionTokens);
        Receive<RunRecorded>(OnRunRecorded);
        Receive<RunRetracted>(retracted => _state.Remove(retracted.Id));
        Receive<ReflectionCommands.Begin>(begin => Respond(() => BeginAsync(recent => IsLentTo(begin, recent))));
        Receive<ReflectionCommands.End>(end => Respond(() => EndAsync(end)));
        Receive<ReflectionDue>(_ => RunTask(AskModelAsync));
        Receive<ModelAnswered>(answered => RunTask(() => OnAnswerAsync(answered.End)));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private bool IsEnabled => _options.MaxReflectionTokens > 0;

    private void Respond<T>(Func<Task<Reply<T>>> handle)
        where T : class
    {
        var sender = Sender;
        RunTask(async () => sender.Tell((await handle().ConfigureAwait(false)).ToMessage()));
    }

    private bool UsesConfiguredModel(RecentRun recent) =>
        _model is not null && (recent.Scope.TokenId is null || _options.ReflectionModel is not ModelEndpoint { IsBilled: true });

    // An adapter's model receives only the runs that it has already seen.
    private bool IsLentTo(ReflectionCommands.Begin begin, RecentRun recent) =>
        !UsesConfiguredModel(recent)
        && recent.Model == begin.Model
        && recent.Topic.TaskType == begin.TaskType
        && recent.Scope.Audience == begin.Scope.Audience
        && recent.Scope.Project == begin.Scope.Project;

    private void OnRunRecorded(RunRecorded recorded)
    {
        if (recorded.Command.SkipsReflection)
        {
            return;
        }

        var stored = recorded.Command.Steps.All(step => step.Ok) ? null : _wording.CreateFilter();
        _wording.Add(recorded.Command);
        if (stored is not null)
        {
            RunTask(() => ObserveAsync(recorded, stored));
        }
    }

    private Task ObserveAsync(RunRecorded recorded, EchoFilter stored)
    {
        var command = recorded.Command;
        var audience = _access.GetReflectionAudience(command);
        var project = audience.IsPrivate || audience == command.Scope.Audience ? command.Scope.Project : null;
        var run = RunMasker.Mask(command, tool => IsOutside(tool, command), stored);
        var scope = command.Scope with { Origin = TextOrigin.Agent };
        var recent = new RecentRun(recorded.Id, new(command.TaskType, audience, project), scope, command.Adapter?.Model, run);
        var facts = run.Failures.Count > 0 ? _state.Add(recent) : [];
        ScheduleModel(BatchDelay);
        return SaveFactsAsync(recent, facts);
    }

    private bool IsOutside(string tool, TrajectoryCommands.Record run)
    {
        var directory = _access.Directory.In(run.Scope);
        if (StoredTrajectory.FindProvider(tool) is { } provider)
        {
            return !directory.IsTrusted(provider) || directory.NeedsReview(provider) || WebTools.Contains(ReflectedCall.GetName(tool));
        }

        // Only an adapter is certain to name a stranger's tool by its ID.
        return WebTools.Contains(tool) || (run.Adapter is null && run.Scope.Origin >= TextOrigin.Web);
    }

    private async Task SaveFactsAsync(RecentRun source, List<FailureFact> facts)
    {
        foreach (var fact in facts)
        {
            var lessons = await FindLessonsAsync(source, [fact.Tool]).ConfigureAwait(false);
            var known = lessons.FindAll(lesson => lesson.Section == PlaybookSections.Observations);
            var same = known.FindAll(lesson => fact.HasErrorOf(lesson.Text));
            if (known.Count - same.Count < ReflectionLimits.MaxFactsPerTool && same.TrueForAll(lesson => fact.Completes(lesson.Text)))
            {
                var saved = await SaveAsync(source, PlaybookSections.Observations, new(fact.Tool, fact.Text, same.FirstOrDefault()?.Id)).ConfigureAwait(false);
                if (saved.Refusal is { Code: not ErrorCodes.Conflict } refusal)
                {
                    _log.Warning("Failed to save a fact about {0}. The tool's next failure retries this. {1}", fact.Tool, refusal.Message);
                }
            }
        }
    }

    // A new lesson can repeat a current one, so the audience must already have those.
    private async Task<List<BulletView>> FindLessonsAsync(RecentRun source, List<string> tools)
    {
        var reader = new LessonReader(source.Scope) { AnswersTo = source.Topic.Audience };
        var selected = await _selector.SelectAsync(reader, new Occasion.Reflection(source.Topic.TaskType, tools)).ConfigureAwait(false);
        return [.. selected.Select(lesson => lesson.Lesson)];
    }

    private async Task<Reply<ReflectionBegun>> BeginAsync(Func<RecentRun, bool> isEligible)
    {
        var now = _time.GetUtcNow();
        if (!IsEnabled || _state.SelectBatch(isEligible, now) is not [var first, ..] runs)
        {
            return _state.IsUnanswered(isEligible) ? Nothing with { Notice = Announce(UnreadableNotice) } : Nothing;
        }

        var tools = runs.SelectMany(recent => recent.Run.Failures).Select(failure => failure.Call.Tool).Distinct().ToList();
        var known = await FindLessonsAsync(first, tools).ConfigureAwait(false);
        var lessons = known
            .Where(lesson => lesson.Section != PlaybookSections.Observations)
            .Take(ReflectionLimits.MaxKnownLessons)
            .Select(lesson => new CurrentLesson(lesson.Id, lesson.Text, lesson is { IsGenerated: true, Origin: not TextOrigin.Person }));
        var batch = new ReflectionBatch(runs.ConvertAll(recent => recent.Run), [.. lessons]) { Earlier = _state.GetRuns(first.Topic), Checks = _state.Checks };
        var prompt = batch.ToPrompt();
        var open = new OpenReflection(Guid.NewGuid().ToString("N"), runs, batch, TokenCounter.Count(prompt), now);
        if (open.ReservedTokens > _budget.GetRemaining(now))
        {
            _state.Begin(open with { HasFailed = true });
            return Nothing with { Notice = Announce(_budget.SpentNotice) };
        }

        var notice = _budget.FirstNotice;
        if (await _budget.AddAsync(open.ReservedTokens, now).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        _state.Begin(open);
        return new ReflectionBegun(open.Id, prompt, ReflectionLimits.MaxAnswerTokens, Announce(notice));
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
        if (_state.Find(end.Id) is not { } open || open.Runs[0].Scope.Audience != end.Scope.Audience)
        {
            return new Refusal(ErrorCodes.NotFound, "The reflection has ended or expired. Call learning.beginReflection for a new prompt.");
        }

        var tokens = end.Tokens is > 0 and var reported ? reported : open.PromptTokens + TokenCounter.Count(end.Answer ?? "");
        if (await _budget.AddAsync((long)tokens - open.ReservedTokens, open.BegunAt).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        if (end.Answer is null)
        {
            _state.Fail(open);
            return new ReflectionEnded([], []);
        }

        var curated = LessonCurator.Review(open.Batch, end.Answer);
        _state.Complete(open, curated);
        var saved = new List<Reply<BulletView>>();
        foreach (var lesson in curated.Lessons)
        {
            var source = open.Runs.MaxBy(recent => recent.Run.Failures.Any(failure => failure.Call.Tool == lesson.Tool))!;
            saved.Add(await SaveAsync(source, PlaybookSections.Reflections, lesson).ConfigureAwait(false));
        }

        return new ReflectionEnded(
            [.. saved.Select(reply => reply.Value).OfType<BulletView>()],
            [.. curated.Rejected, .. saved.Select(reply => reply.Refusal?.Message).OfType<string>()]
        );
    }

    private async Task<Reply<BulletView>> SaveAsync(RecentRun source, string section, DerivedLesson lesson)
    {
        try
        {
            var derive = new PlaybookMessages.Derive(source.Topic, section, lesson, source.Id, source.Scope);
            var reply = await _taskTypes.AskAsync<object>(derive, SaveTimeout).ConfigureAwait(false);
            return reply is Refusal refusal ? refusal : (BulletView)reply;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The lesson was not saved within {SaveTimeout.TotalSeconds} seconds. Check the disk or the database.");
        }
    }

    private void ScheduleModel(TimeSpan delay)
    {
        if (IsEnabled && _state.HasNewRuns(UsesConfiguredModel) && !Timers.IsTimerActive(delay))
        {
            Timers.StartSingleTimer(delay, new ReflectionDue(), delay);
        }
    }

    private async Task AskModelAsync()
    {
        var self = Self;
        ScheduleModel(ReflectionLimits.AnswerTimeout);
        var begun = await BeginAsync(UsesConfiguredModel).ConfigureAwait(false);
        if (begun.IsRefused)
        {
            _log.Warning("Failed to start a reflection. {0}", begun.Refusal.Message);
        }
        else if (begun.Value is { Id: { } id, Prompt: { } prompt })
        {
            var source = _state.Find(id)!.Runs[0];
            var unanswered = new ReflectionCommands.End(id, null, null) { Scope = source.Scope };
            _ = CompleteAsync(prompt, source).PipeTo(self, success: ToAnswer, failure: ToFailure);

            ModelAnswered ToAnswer(ChatResponse response) =>
                new(unanswered with { Answer = response.Text, Tokens = int.CreateSaturating(response.Usage?.TotalTokenCount ?? 0) });

            ModelAnswered ToFailure(Exception error)
            {
                _log.Warning("The reflection model failed: {0}. Check the setting 'reflection-model'.", ModelHttp.DescribeFailure(error));

                // A token at its limit would fail on every retry, and hold up the other callers' runs.
                return new(source.Scope.TokenId is null ? unanswered : unanswered with { Answer = "" });
            }
        }
    }

    private async Task<ChatResponse> CompleteAsync(string prompt, RecentRun source)
    {
        using var timeout = new CancellationTokenSource(ReflectionLimits.AnswerTimeout, _time);
        var options = new AudienceChatOptions(source.Topic.Audience) { MaxOutputTokens = ReflectionLimits.MaxAnswerTokens, TokenId = source.Scope.TokenId };
        return await _model!.GetResponseAsync(prompt, options, timeout.Token).ConfigureAwait(false);
    }

    private async Task OnAnswerAsync(ReflectionCommands.End end)
    {
        ScheduleModel(BatchDelay);
        var ended = await EndAsync(end).ConfigureAwait(false);
        if (ended.IsRefused)
        {
            _log.Warning("Failed to end a reflection. {0}", ended.Refusal.Message);
        }
        else
        {
            _log.Info("A reflection saved {0} lessons, and {1} were rejected.", ended.Value.Lessons.Count, ended.Value.Rejected.Count);
        }
    }

    private sealed record ReflectionDue;

    private sealed record ModelAnswered(ReflectionCommands.End End);
}
