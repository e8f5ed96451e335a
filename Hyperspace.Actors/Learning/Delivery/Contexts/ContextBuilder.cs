using Akka.Actor;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Contexts;

/// <summary>Selects a context: the lessons and example runs that an agent reads before a task. This type is thread-safe.</summary>
/// <param name="runs">The region of <see cref="TrajectoryActor"/>.</param>
/// <param name="services">The trust rules and embeddings.</param>
/// <param name="playbooks">The source of the lessons.</param>
/// <param name="holdout">Holds some tasks out of the lessons from feedback.</param>
/// <param name="outcomes">The outcomes of lessons and examples.</param>
/// <param name="contexts">Remembers each context for the run that uses it.</param>
/// <param name="deliveries">Remembers each lesson's deliveries.</param>
internal sealed class ContextBuilder(
    IActorRef runs,
    TrajectoryServices services,
    PlaybookReader playbooks,
    Playbooks holdout,
    OutcomeLog outcomes,
    ContextLog contexts,
    DeliveryLog deliveries
)
{
    private const int DefaultLessonCount = 8;

    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PlaybookTimeout = TimeSpan.FromSeconds(5);

    private readonly BulletRanker _ranker = new(services.Vectors);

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
            var playbook = await playbooks.GetAsync(request.TaskType, request.Scope).WaitAsync(PlaybookTimeout, services.Time).ConfigureAwait(false);
            await outcomes.WaitAsync().ConfigureAwait(false);
            return await DeliverAsync(request, Select(request, playbook, trusted.Value.BestFirst)).ConfigureAwait(false);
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

    private async Task<Reply<TrajectoryMessages.WorkingSet>> GetTrustedRunsAsync(string taskType, ProjectScope scope)
    {
        try
        {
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

    private LearningContext Select(TrajectoryCommands.GetContext request, PlaybookView playbook, IReadOnlyList<StoredTrajectory> trusted)
    {
        var maxLessons = request.Limit <= 0 ? DefaultLessonCount : Math.Min(request.Limit, PlaybookRules.MaxBullets);
        var ranked = ExemplarRanker.Rank(trusted, request.Input, run => outcomes.Weigh(OutcomeKind.Exemplar, run.Id, run.Author), services.Vectors);
        var examples = TrajectoryMapper.ToViews(ranked.Select(example => example.Run)).Select(run => ExampleRules.Mask(run, request.Input));
        var fitted = ContextTokenBudget.Fit(_ranker.Order(playbook.Bullets, request.Input), examples, maxLessons, request.TokenBudget, TokenCounter.Count);
        var strangers = request.IncludesPublic ? _ranker.Order(playbook.PublicBullets, request.Input) : [];
        var untrusted = ContextTokenBudget.Fit(strangers, [], maxLessons, request.TokenBudget - fitted.Tokens, TokenCounter.Count);
        return new LearningContext(request.TaskType, fitted.Bullets, fitted.Exemplars)
        {
            Tokens = fitted.Tokens + untrusted.Tokens,
            PublicCount = playbook.PublicBullets.Count,
            PublicBullets = untrusted.Bullets,
        };
    }

    private async Task<LearningContext> DeliverAsync(TrajectoryCommands.GetContext request, LearningContext context)
    {
        var conversation = new Conversation(User: null, request.Input ?? Guid.NewGuid().ToString());
        var (lessons, exposure) = holdout.Expose(context.Bullets, request.TaskType, conversation, request.Scope);
        var id = await contexts.AddAsync(request.TaskType, request.SessionId, exposure, context.Exemplars).ConfigureAwait(false);
        foreach (var shown in lessons)
        {
            outcomes.Record(new Outcome(OutcomeKind.Lesson, shown.Id, OutcomeResult.Used, shown.Audience) { Tokens = TokenCounter.Count(shown.Text) });
            deliveries.Add(shown.Id, new(request.Scope), DeliveryOccasions.Request);
        }

        return context with
        {
            ContextId = id,
            Bullets = lessons,
        };
    }
}
