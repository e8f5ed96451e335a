using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Contexts;

/// <summary>Adds example runs and strangers' lessons to the lessons of <see cref="ContextBuilder"/>, for a program. This type is thread-safe.</summary>
internal sealed class RunContexts(
    IReadOnlyActorRegistry registry,
    TrajectoryServices services,
    ContextBuilder builder,
    LessonSelector selector,
    LessonProjection view,
    OutcomeLog outcomes,
    UsageLog usage,
    ContextLog contexts,
    ITrust? trust = null
)
{
    private const int DefaultPublicLessons = 8;
    private const int DefaultExamples = 3;
    private const int MaxExamples = 8;

    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PlaybookTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Selects a context, and records its delivery.</summary>
    public async Task<Reply<LearningContext>> BuildAsync(TrajectoryCommands.GetContext request)
    {
        var trusted = await GetTrustedRunsAsync(request.TaskType, request.Scope).ConfigureAwait(false);
        if (trusted.IsRefused)
        {
            return trusted.Refusal;
        }

        try
        {
            var run = new Occasion.Run(request.TaskType, request.Input)
            {
                MaxTokens = request.TokenBudget,
                MaxLessons = request.Limit,
                UsesMeaning = true,
            };
            var conversation = new Conversation(User: null, request.Input ?? Guid.NewGuid().ToString());
            var lessons = await builder.BuildAsync(new(request.Scope), run, conversation).WaitAsync(PlaybookTimeout, services.Time).ConfigureAwait(false);
            var examples = trusted.Value.BestFirst.Where(example => request.Scope.CallerMayRead(example.Audience, example.TaskType, services.Access.Directory));
            return await DeliverAsync(request, lessons, [.. examples]).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The search for lessons did not finish within {PlaybookTimeout.TotalSeconds} seconds. Try again.");
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return new Refusal(ErrorCodes.JournalFailed, $"Failed to save the learning context: {e.Message} Check the disk, then retry.");
        }
    }

    /// <summary>Returns the task inputs on which agents succeed only sometimes.</summary>
    public async Task<Reply<CurriculumView>> GetCurriculumAsync(TrajectoryCommands.Curriculum request)
    {
        var trusted = await GetTrustedRunsAsync(request.TaskType, request.Scope).ConfigureAwait(false);
        return trusted.IsRefused
            ? trusted.Refusal
            : new CurriculumView(request.TaskType, Curriculum.SelectGoals(trusted.Value.BestFirst, _ => 1, request.Limit));
    }

    /// <summary>Returns strangers' lessons, after all earlier trust changes.</summary>
    public async Task<Reply<StrangersLessons>> GetAsync(TrajectoryCommands.GetStrangersLessons request)
    {
        await view.WaitAsync().ConfigureAwait(false);
        return new StrangersLessons(GetStrangersLessons(request.TaskType, request.Scope));
    }

    private async Task<Reply<TrajectoryMessages.WorkingSet>> GetTrustedRunsAsync(string taskType, ProjectScope scope)
    {
        try
        {
            var runs = registry.Get<LearningKeys.Examples>();
            var reply = await runs.AskAsync<object>(new TrajectoryMessages.GetWorkingSet(taskType), LoadTimeout).ConfigureAwait(false);
            return reply is TrajectoryMessages.WorkingSet all
                ? new TrajectoryMessages.WorkingSet(services.Access.SelectTrusted(all.BestFirst, scope))
                : (Refusal)reply;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The runs were not loaded within {LoadTimeout.TotalSeconds} seconds. Check the disk, then retry.");
        }
    }

    private static int CountTokens(TrajectoryView run)
    {
        var steps = run.Steps.Select(step => $"{step.Thought}\n{step.Name} {step.Input}\n{step.Output}{step.Error}\n");
        return TokenCounter.Count($"{run.Input}\n{string.Concat(steps)}{run.Output}\n");
    }

    private async Task<LearningContext> DeliverAsync(TrajectoryCommands.GetContext request, AgentLessons built, IReadOnlyList<StoredTrajectory> trusted)
    {
        var budget = new TokenBudget(request.TokenBudget);
        var lessons = budget.Take(built.Lessons, lesson => lesson.LineTokens).ConvertAll(selected => selected.Lesson);
        var ranked = ExemplarRanker.Rank(trusted, request.Input, run => outcomes.Weigh(OutcomeKind.Exemplar, run.Id, run.Author), services.Vectors);
        var masked = TrajectoryMapper.ToViews(ranked.Select(example => example.Run)).Select(run => ExampleRules.Mask(run, request.Input));
        var examples = budget.Take(masked, CountTokens, request.TokenBudget is null ? DefaultExamples : MaxExamples);
        var strangers = GetStrangersLessons(request.TaskType, request.Scope);
        var wanted = request.IncludesPublic ? PutMatchesFirst(strangers, request.Input ?? "") : [];
        var quoted = budget.Take(wanted, lesson => TokenCounter.Count(lesson.Text), request.Limit ?? DefaultPublicLessons);
        var id = await contexts.AddAsync(request.TaskType, request.SessionId, built.Exposure, examples).ConfigureAwait(false);
        foreach (var shown in lessons)
        {
            usage.Record(OutcomeKind.Lesson, shown.Id, shown.Audience, TokenCounter.Count(shown.Text));
        }

        return new(request.TaskType, lessons, examples)
        {
            ContextId = id,
            Tokens = budget.Spent,
            PublicCount = strangers.Count,
            PublicBullets = quoted,
        };
    }

    // Strangers' lessons are in no index.
    private static IEnumerable<LessonInfo> PutMatchesFirst(List<LessonInfo> lessons, string task) =>
        lessons
            .Zip(new SearchQuery(task).Match(lessons.Select(lesson => SearchTokenizer.GetQueryTerms(lesson.Text, int.MaxValue))))
            .OrderByDescending(pair => pair.Second.Score * pair.First.Score)
            .Select(pair => pair.First);

    private List<LessonInfo> GetStrangersLessons(string taskType, ProjectScope scope)
    {
        var lessons = view
            .Public.GetLessons(taskType, services.Access.IsFromStranger, GetWeight)
            .OrderByDescending(lesson => GetWeight(lesson.Author) > 0)
            .ThenByDescending(lesson => lesson.Score)
            .ThenByDescending(lesson => lesson.LearntAt)
            .ThenBy(lesson => lesson.Id, StringComparer.Ordinal)
            .ToList();
        var unknown = view.Read(state => lessons.FindAll(lesson => state.Find(lesson.Id) is null && !state.IsTakenDown(lesson.Id)));
        var playbook = view.Catalog.GetPlaybook(taskType);
        return [.. selector.GetUntrusted(taskType, scope).Concat(unknown.Take(PlaybookRules.MaxBullets)).Where(lesson => !playbook.FreezesOut(lesson, scope))];

        double GetWeight(string author) => trust?.GetWeight(author) ?? 1;
    }
}
