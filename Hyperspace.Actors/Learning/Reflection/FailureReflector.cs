using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Draws lessons from this peer's failed calls (ADR-0090). It states facts itself, and asks a model for rules. It is not thread-safe.</summary>
internal sealed class FailureReflector(LessonSelector selector, LessonWriter writer, LearningAccess access)
{
    // One tenant's runs must neither evict another's, nor change how they are masked and judged.
    private readonly Dictionary<string, (ReflectorState State, RecentWording Wording)> _tenants = [];

    private IEnumerable<ReflectorState> States => _tenants.Values.Select(tenant => tenant.State);

    /// <summary>Adds a run. If it has a failed call, returns a function that saves the facts that it confirms, and returns the failures to do so.</summary>
    public Func<Task<List<Refusal>>>? Observe(RunRecorded recorded)
    {
        var command = recorded.Command;
        if (command.SkipsReflection)
        {
            return null;
        }

        var (state, wording) = GetTenant(command.Scope.Tenant);
        var run = command.Steps.All(step => step.Ok) ? null : RunMasker.Mask(command, tool => access.IsOutside(tool, command), wording.CreateFilter());
        wording.Add(command);
        if (run is not { Failures.Count: > 0 })
        {
            return null;
        }

        var audience = access.GetReflectionAudience(command);
        var topic = new ReflectionTopic(command.TaskType, audience, LearningAccess.GetProject(command.Scope, audience));
        var recent = new RecentRun(recorded.Id, topic, command.Scope with { Origin = TextOrigin.Agent }, command.Adapter?.Model, run)
        {
            Signatures = command.Adapter?.Signatures,
        };
        var facts = state.Add(recent);
        return () => SaveFactsAsync(recent, facts);
    }

    /// <summary>Gives a run its late reward.</summary>
    public void Rate(LoggedRun run)
    {
        if (run.Verdict is { } verdict)
        {
            States.ToList().ForEach(state => state.Rate(run.Locator, verdict.IsAccepted ? 1 : 0));
        }
    }

    /// <summary>Forgets a run.</summary>
    public void Remove(string runId) => States.ToList().ForEach(state => state.Remove(runId));

    /// <summary>Returns a request about the new failures in some runs, or null if there are none.</summary>
    public async Task<ModelRequest?> PlanAsync(Func<RecentRun, bool> isEligible)
    {
        if (States.Select(state => state.SelectBatch(isEligible)).FirstOrDefault(found => found.Count > 0) is not [var first, ..] runs)
        {
            return null;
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
        var own = GetTenant(first.Scope.Tenant).State;
        var batch = new ReflectionBatch(runs.ConvertAll(recent => recent.Run), [.. lessons]) { Earlier = own.GetRuns(first.Topic), Checks = own.Checks };
        var playbook = new PlaybookKey(first.Topic.TaskType, first.Topic.Audience);
        return new ModelRequest(first.Topic, playbook, batch.ToPrompt(), ReflectionLimits.MaxAnswerTokens, answer => CompleteAsync(runs, batch, answer))
        {
            RunIds = runs.ConvertAll(recent => recent.Id),
            TokenId = first.Scope.TokenId,
        };
    }

    private (ReflectorState State, RecentWording Wording) GetTenant(string? tenant)
    {
        if (!_tenants.TryGetValue(tenant ?? "", out var known))
        {
            known = (new(), new());
            _tenants.Add(tenant ?? "", known);
        }

        return known;
    }

    private async Task<ReflectionEnded?> CompleteAsync(List<RecentRun> runs, ReflectionBatch batch, string answer)
    {
        var curated = FailureValidator.Review(batch, answer);
        GetTenant(runs[0].Scope.Tenant).State.Complete(runs, curated);
        var commands =
            from lesson in curated.Lessons
            let source = runs.MaxBy(recent => recent.Run.Failures.Any(failure => failure.Call.Tool == lesson.Tool))!
            select source.Derive(PlaybookSections.Reflections, lesson);
        return await writer.SaveAllAsync(commands, curated.Rejected).ConfigureAwait(false) with { IsUnreadable = curated.IsUnreadable };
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
                var lesson = new DerivedLesson(fact.Tool, fact.Text, same.FirstOrDefault()?.Id) { Causes = [fact.Cause] };
                var derive = source.Derive(PlaybookSections.Observations, lesson);
                if ((await writer.SaveAsync(derive).ConfigureAwait(false)).Refusal is { Code: not ErrorCodes.Conflict } refusal)
                {
                    refusals.Add(refusal);
                }
            }
        }

        return refusals;
    }

    private async Task<List<BulletView>> FindLessonsAsync(RecentRun source, List<string> tools)
    {
        var reader = new LessonReader(source.Scope) { AnswersTo = source.Topic.Audience };
        var selected = await selector.SelectAsync(reader, new Occasion.Reflection(source.Topic.TaskType, tools, source.Signatures)).ConfigureAwait(false);
        return [.. selected.Select(lesson => lesson.Lesson)];
    }
}
