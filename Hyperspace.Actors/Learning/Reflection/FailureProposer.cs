using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Draws lessons from a task type's failed calls. It states facts itself, and asks a model for rules.</summary>
internal sealed class FailureProposer(string taskType, IRunStore store, LessonSelector selector, LessonWriter writer, TimeProvider time) : ILessonProposer
{
    private readonly Dictionary<long, Request> _audits = [];
    private ReflectorState? _state;

    // The number of further prompts that have one run, because the model refused their batch.
    private int _singleRuns;

    /// <summary>Reads a new run, and saves the facts that it confirms. Returns the failures to do so.</summary>
    public async Task<List<Refusal>> ObserveAsync(long number)
    {
        var state = GetState(maxNumber: number - 1);
        var recent = Read(number, limit: 1).FirstOrDefault();
        if (recent is null || recent.Stored.Number != number)
        {
            return [];
        }

        if (!state.Add(recent))
        {
            return [];
        }

        return await SaveFactsAsync(recent, [.. FailureFacts.Find(recent.Run, state.GetRuns(recent.Topic))]).ConfigureAwait(false);
    }

    /// <summary>Gives a run its late reward, or forgets an erased run.</summary>
    public void Observe(RunRated change)
    {
        _state?.Rate(change.Run);
        _state?.Remove(run => change.IsErased && run.Locator == change.Run.Locator);
        if (change.IsErased)
        {
            _audits.Remove(change.Run.Number);
        }
    }

    /// <inheritdoc/>
    public async Task<ModelRequest?> PlanAsync(ReflectingModel model, IReadOnlySet<object> busy)
    {
        var state = GetState();
        var runs = state.SelectBatch(recent => model.MayRead(recent.Stored) && (model.Topic ?? recent.Topic) == recent.Topic && !busy.Contains(recent.Topic));
        if (runs is not [var first, ..])
        {
            return null;
        }

        runs = _singleRuns > 0 ? [first] : runs;

        // If a run was erased meanwhile, the reflection is repeated without it.
        if (_audits.Remove(first.Stored.Number, out var audit) && audit.Runs.All(run => runs.Exists(recent => recent.Stored.Number == run.Number)))
        {
            return audit;
        }

        var tools = runs.SelectMany(recent => recent.Run.Failures).Select(failure => failure.Call.Tool).Distinct().ToList();
        var known = await FindLessonsAsync(first, tools).ConfigureAwait(false);
        var lessons = known
            .Where(lesson => lesson.Section != PlaybookSections.Observations)
            .Take(ReflectionLimits.MaxKnownLessons)
            .Select(lesson => new CurrentLesson(lesson.Id, lesson.Text, lesson is { IsGenerated: true, Origin: not TextOrigin.Person })
            {
                Stage = lesson.Stage.Kind,
            });
        var earlier = state.GetRuns(first.Topic);
        return new Request(
            runs,
            new(runs.ConvertAll(recent => recent.Run.WithSharedErrors(earlier)), [.. lessons]) { Earlier = earlier, Checks = state.Checks }
        );
    }

    /// <inheritdoc/>
    public async Task<ReflectionEnded?> CompleteAsync(ModelRequest request, ModelReply reply)
    {
        var isRefused = reply.Fault?.Error?.Kind is FaultKind.Content or FaultKind.Size;
        if (isRefused && request.Runs.Count > 1)
        {
            _singleRuns = request.Runs.Count;
            return new([], []);
        }

        // A run that is refused alone counts as unreadable, so that it does not block the others.
        if ((isRefused ? "" : reply.Answer) is not { } answer)
        {
            return null;
        }

        var open = (Request)request;
        var (runs, batch, unaudited) = open;
        var validated = unaudited is null ? FailureValidator.Review(batch, answer) : ErrorAudit.Apply(unaudited, answer);
        if (unaudited is null && validated.Lessons.Count > 0 && batch.Earlier.Any(run => run.IsAnonymous))
        {
            _audits[runs[0].Stored.Number] = open with { Prompt = ErrorAudit.ToPrompt(validated), Unaudited = validated };
            return new([], []);
        }

        _singleRuns = Math.Max(0, _singleRuns - 1);
        var commands =
            from lesson in validated.Lessons
            let source = runs.MaxBy(recent =>
                recent.Run.Failures.Any(failure => lesson.Causes is [var cause, ..] ? failure.Cause == cause : failure.Call.Tool == lesson.Tool)
            )!
            select GetState().Derive(source, PlaybookSections.Reflections, lesson);
        var ended = await writer.SaveAllAsync(commands, validated.Rejected).ConfigureAwait(false);
        foreach (var (recent, shown) in runs.Zip(batch.Runs))
        {
            var checks = shown.Failures.Index().Where(failure => validated.Checks.Contains(failure.Item)).Select(failure => failure.Index);
            var answered = new FailureEvidence(recent.Evidence)
            {
                IsAnswered = true,
                IsUnreadable = validated.IsUnreadable,
                Checks = { checks },
            };
            await store.UpdateFailuresAsync(recent.Stored.Number, answered).ConfigureAwait(false);
            GetState().Add(recent with { Evidence = answered });
        }

        return ended with
        {
            IsUnreadable = validated.IsUnreadable,
        };
    }

    private ReflectorState GetState(long maxNumber = long.MaxValue)
    {
        if (_state is null)
        {
            var stored = Read(maxNumber, ReflectionLimits.MaxRuns).Reverse().ToList();
            _state = new();
            stored.ForEach(recent => _state.Add(recent));
        }

        var cutoff = time.GetUtcNow() - store.Lifetime;
        _state.Remove(run => run.RecordedAt < cutoff);
        return _state;
    }

    private IEnumerable<RecentRun> Read(long maxNumber, int limit)
    {
        foreach (var (run, evidence) in store.ListFailures(taskType, maxNumber, limit))
        {
            if (store.FindContent(run.Number) is { } content)
            {
                var topic = new ReflectionTopic(taskType, run.Playbook.Audience, content.Project is "" ? null : content.Project);
                var calls = ReflectedRun.From(content.Run.Input is "" ? content.Run.Steps[0].Input : content.Run.Input, evidence);
                calls = calls with { Reward = run.Reward, Source = run.Source, IsAnonymous = run.IsConversation && !evidence.NamesUser };
                yield return new(run, run.IsConversation ? run.Locator : content.Id, topic, evidence, calls);
            }
        }
    }

    private async Task<List<Refusal>> SaveFactsAsync(RecentRun source, List<FailureFact> facts)
    {
        var refusals = new List<Refusal>();
        foreach (var fact in facts)
        {
            var lessons = await FindLessonsAsync(source, [fact.Tool]).ConfigureAwait(false);
            var known = lessons.FindAll(lesson => lesson is { Section: PlaybookSections.Observations, Stage.Kind: not StageKind.Retired });
            var same = known.FindAll(lesson => fact.HasErrorOf(lesson.Text));
            if (known.Count - same.Count < ReflectionLimits.MaxFactsPerTool && same.TrueForAll(lesson => fact.Completes(lesson.Text)))
            {
                var lesson = new DerivedLesson(fact.Tool, fact.Text, same.FirstOrDefault()?.Id, fact.Hold) { Causes = [fact.Cause] };
                var derive = GetState().Derive(source, PlaybookSections.Observations, lesson);
                if ((await writer.SaveAsync(derive).ConfigureAwait(false)).Refusal is { Code: not ErrorCodes.Conflict } refusal)
                {
                    refusals.Add(refusal);
                }
            }
        }

        return refusals;
    }

    private async Task<List<LessonInfo>> FindLessonsAsync(RecentRun source, List<string> tools)
    {
        var reader = new LessonReader(source.Scope) { AnswersTo = source.Topic.Audience };
        var selected = await selector
            .SelectAsync(reader, new Occasion.Reflection(source.Topic.TaskType, tools, source.Evidence.Signatures))
            .ConfigureAwait(false);
        return [.. selected.Select(lesson => lesson.Lesson)];
    }

    private sealed record Request(List<RecentRun> Recent, ReflectionBatch Batch, ValidatedAnswer? Unaudited = null)
        : ModelRequest(Recent[0].Topic, Recent[0].Topic.Audience, Batch.ToPrompt(), ReflectionLimits.MaxAnswerTokens, Recent.ConvertAll(run => run.Stored));
}
