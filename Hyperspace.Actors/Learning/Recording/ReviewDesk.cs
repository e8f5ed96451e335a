using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>A person who rates runs.</summary>
/// <param name="Scope">The runs that the person may see.</param>
/// <param name="Link">The name of their review link, or an empty string.</param>
/// <param name="Rater">The rater's ID of their feedback, or null.</param>
public sealed record Reviewer(ProjectScope Scope, string Link, string? Rater)
{
    private readonly byte[] _hash = Rater is null ? [] : RunKeys.HashUser(Rater);

    /// <summary>Returns the reviewer's own feedback on a run, or null if there is none or another peer stores it.</summary>
    public Feedback? FindRating(ListedRun run) => run.Feedback?.FirstOrDefault(Wrote);

    internal bool Wrote(Feedback feedback) =>
        feedback is { IsReviewer: true, TimeMs: not 0 } && feedback.Link == Link && feedback.Rater.Span.SequenceEqual(_hash);
}

/// <summary>A reviewer's correction, with the IDs of the lessons that it supports. The explanation applies if none of those exists.</summary>
public sealed record TracedCorrection(string RunId, string Task, string Text, IReadOnlyList<string> Lessons, string Explanation)
{
    /// <summary>The task type, and the name by which lessons cite a member's run that read the correction. Null if this peer reads it.</summary>
    public (string TaskType, string Citation)? WorkerRun { get; init; }

    /// <summary>The text without its credentials.</summary>
    public string RedactedText => Corrections.ToStored(Text);

    /// <summary>The notice that models and members receive the text without a credential, or null.</summary>
    public string? Redaction => Corrections.DescribeRedaction(Text);
}

/// <summary>A model that served a token's runs through the gateway, with the settings for its reflections.</summary>
public sealed record GatewayModel(PlaybookKey Playbook, string TokenId, string Name, string Settings);

/// <summary>Finds the runs that await a reviewer, and the results of their corrections. This type is thread-safe.</summary>
public sealed class ReviewDesk
{
    private const int MaxPrecedingRuns = 5_000;
    private const int MaxCandidates = 50;
    private const int MaxCountedRuns = 1000;
    private const int MaxCorrections = 20;

    private readonly IRunStore _store;
    private readonly RunInventory _runs;
    private readonly UnreviewedTasks _tasks;
    private readonly FeedbackIntake _intake;

    internal ReviewDesk(IRunStore store, RunInventory runs, UnreviewedTasks tasks, FeedbackIntake intake)
    {
        _tasks = tasks;
        _intake = intake;
        _store = store;
        _runs = runs;
    }

    /// <summary>Returns one of the latest runs, completed tasks or plans' steps that no reviewer has rated, or null.</summary>
    /// <returns>The run, and the number of waiting runs up to 1,000.</returns>
    public async Task<(ListedRun? Run, int Waiting)> FindNextAsync(Reviewer reviewer, IReadOnlyList<string> skippedIds)
    {
        var skipped = skippedIds.Select(_runs.ToRunId).Select(RunKeys.GetLocator).ToHashSet();
        var queues = await ListQueuesAsync(reviewer.Scope, skippedIds, IsWaiting).ConfigureAwait(false);
        while (queues.SelectMany(queue => queue.Take(MaxCandidates)).ToList() is { Count: > 0 } candidates)
        {
            // In one order, colleagues who work at the same time would all rate the same runs.
            var draw = RunKeys.HashToNumber([reviewer.Link, $"{reviewer.Rater}", .. candidates]);
            var next = candidates[(int)(draw % candidates.Count)];
            if (await FindAsync(next, reviewer).ConfigureAwait(false) is { } found)
            {
                return (found, Math.Min(MaxCountedRuns, queues.Sum(queue => queue.Count)));
            }

            queues.ForEach(queue => queue.Remove(next));
        }

        return (null, 0);

        bool IsWaiting(LoggedRun run) => RunTags.IsUnreviewed(run) && run.IsIn(reviewer.Scope) && !skipped.Contains(run.Locator) && IsOffered(run);
    }

    /// <summary>Returns a run, or a completed task that has none yet. Returns null if the reviewer may not see it.</summary>
    public async Task<ListedRun?> FindAsync(string id, Reviewer reviewer)
    {
        var (resolved, isUnrecorded) = await _tasks.ResolveAsync(id).ConfigureAwait(false);
        var finding = isUnrecorded ? _tasks.FindAsync(id, reviewer) : _runs.FindAsync(resolved, new(reviewer.Scope, IsReviewer: true));
        return await finding.ConfigureAwait(false);
    }

    /// <summary>Returns the IDs of the runs that answered a conversation's earlier turns, by the index of the user's turn.</summary>
    public Dictionary<int, string> FindEarlier(string runId)
    {
        if (_store.Find(RunKeys.GetLocator(runId)) is not { } run || _store.FindContent(run.Number) is not { Turns.Count: > 1 } content)
        {
            return [];
        }

        var matches =
            from other in _store.ListPreceding(run, MaxPrecedingRuns).Where(other => other.Source == run.Source).Take(MaxCandidates)
            let earlier = _store.FindContent(other.Number)
            where earlier is not null && content.Run.Input.StartsWith($"{earlier.Run.Input}\n", StringComparison.Ordinal)
            where content.Turns.Contains($"assistant: {earlier.Run.Output}")
            let asked = earlier.Turns.DefaultIfEmpty($"user: {earlier.Run.Input}").Reverse()
            from index in Enumerable.Range(0, content.Turns.Count - 1)
            where content.Turns.Take(index + 1).Reverse().Zip(asked).All(pair => pair.First == pair.Second)
            group earlier.Id by index;

        // Two unnamed users can have the same words, and the other one's calls would mislead.
        return matches.Where(ids => ids.Count() == 1).ToDictionary(ids => ids.Key, ids => ids.First());
    }

    /// <summary>Returns the latest runs that a reviewer corrected or failed, newest first.</summary>
    public List<TracedCorrection> ListCorrections(Reviewer reviewer)
    {
        var own =
            from item in ListRatings(reviewer, [Reading.Correction, Reading.Failure, Reading.Done, Reading.Forwarded, Reading.Paired])
            where item.Feedback.Correction.Length > 0 || Verdict.Accepts(item.Feedback.Reward) is false
            select (item.Run, Correction: item.Feedback.AsTyped, item.Progress);

        // The reviewer rated a paired task, and amends it. The model reads its worker's run, which has a copy of the feedback.
        var traced =
            from item in own
            let content = _store.FindContent(item.Run.Number)
            where content is not null
            let workerRun = item.Run.Reading == Reading.Paired ? _store.Find(RunKeys.GetLocator(content.WorkerRunId)) : null
            select (item.Correction, item.Progress, Content: content, Run: workerRun ?? item.Run);
        return
        [
            .. from item in traced.DistinctBy(item => item.Run.Number).Take(MaxCorrections)
            let content = item.Content
            let read = item.Progress.Runs.FirstOrDefault(read => read.Number == item.Run.Number && item.Run.Reading == Reading.Done)
            let obstacle = item.Run.Reading == Reading.Correction ? _intake.FindObstacle(item.Run, content) : null
            select new TracedCorrection(content.Id, content.Run.Input, item.Correction, read?.Lessons ?? [], obstacle ?? Explain(item.Run, read, item.Progress))
            {
                WorkerRun = item.Run.TeachesThroughWorker ? (item.Run.Playbook.TaskType, RunKeys.GetLocator(content.WorkerRunId)) : null,
            },
        ];
    }

    /// <summary>Returns the IDs and tasks of the latest runs that a reviewer accepted, newest first.</summary>
    public List<(string RunId, string Task)> ListAccepted(Reviewer reviewer)
    {
        var own = ListRatings(reviewer, [Reading.Acceptance, Reading.Correction, Reading.Failure, Reading.Done, Reading.Forwarded, Reading.Paired]);
        var runs =
            from item in own
            where item.Feedback.Correction.Length == 0 && Verdict.Accepts(item.Feedback.Reward) is true
            let content = _store.FindContent(item.Run.Number)
            where content is not null
            select content;

        // A worker's run has a copy of its task's rating.
        var distinct = runs.DistinctBy(content => content.WorkerRunId.Length > 0 ? content.WorkerRunId : content.Id);
        return [.. distinct.Take(MaxCorrections).Select(content => (content.Id, content.Run.Input))];
    }

    /// <summary>Returns whether a review link rated one of the stored runs that a lesson cites.</summary>
    public bool HasRated(string link, IEnumerable<string> locators) =>
        locators.Where(TrajectoryRules.IsTrajectoryId).Any(locator => _store.Find(locator)?.Feedback.Any(feedback => feedback.Link == link) == true);

    /// <summary>Returns the gateway's models whose corrected or failed runs await a reflection.</summary>
    public IEnumerable<GatewayModel> ListAwaitedModels(string taskType) =>
        from key in _store.ListPlaybooks(taskType)
        from reading in (Reading[])[Reading.Correction, Reading.UserCorrection, Reading.Failure]
        from run in _store.ListRated(key, model: null, reading, MaxCandidates).DistinctBy(run => (run.TokenId, run.Model))
        let settings = _store.FindContent(run.Number)?.GatewaySettings
        where !string.IsNullOrEmpty(settings)
        select new GatewayModel(key, run.TokenId!, run.Model!, settings);

    /// <summary>Returns a reviewer's ratings of the latest runs in some queues, newest first. A task precedes its worker's run.</summary>
    private IEnumerable<(LoggedRun Run, Feedback Feedback, Journal.ReflectionProgress Progress)> ListRatings(Reviewer reviewer, Reading[] queues) =>
        from key in reviewer.Scope.TaskTypes?.SelectMany(type => _store.ListPlaybooks(type)) ?? _store.ListPlaybooks()
        where reviewer.Scope.Includes(key.Audience)
        let progress = _store.GetReflection(key)
        from reading in queues
        from run in _store.ListRated(key, model: null, reading, RunLogLimits.MaxReadRuns)
        from feedback in run.Feedback
        where reviewer.Wrote(feedback)
        orderby feedback.TimeMs descending, run.IsConversation
        select (run, feedback, progress);

    /// <summary>Returns the IDs of the waiting runs of each task type, and those of the waiting tasks. Beyond 1,000, it reads only candidates.</summary>
    private async Task<List<List<string>>> ListQueuesAsync(ProjectScope scope, IReadOnlyList<string> skippedIds, Func<LoggedRun, bool> isWaiting)
    {
        List<string> tasks = [];
        List<List<string>> runs = [];
        var pages = 0;
        await foreach (var found in _tasks.ReadPagesAsync(scope).ConfigureAwait(false))
        {
            tasks.AddRange(found.Except(skippedIds));

            // The runs are counted after the first page, so that a long queue of runs ends a search through tasks that were all rated.
            if (++pages == 1)
            {
                runs = await ListRunsAsync(MaxCountedRuns - tasks.Count).ConfigureAwait(false);
            }

            if (tasks.Count + runs.Sum(queue => queue.Count) >= MaxCountedRuns)
            {
                break;
            }
        }

        // A later page can have a plan whose steps stand for one of the runs.
        return [.. pages == 1 ? runs : await ListRunsAsync(MaxCountedRuns - tasks.Count).ConfigureAwait(false), tasks];

        async Task<List<List<string>>> ListRunsAsync(int uncounted)
        {
            List<List<string>> queues = [];
            foreach (var taskType in scope.TaskTypes ?? Enumerable.Repeat<string?>(null, 1))
            {
                var tagged = await _runs.ListTaggedAsync(RunTag.OfUnreviewed(taskType)).ConfigureAwait(false);
                queues.Add([.. tagged.Where(isWaiting).Take(Math.Max(uncounted, MaxCandidates)).Select(run => run.Locator)]);
                uncounted -= queues[^1].Count;
            }

            return queues;
        }
    }

    // A failed task has no answer to review.
    private bool IsOffered(LoggedRun run) =>
        run.IsConversation
        || (_store.FindContent(run.Number) is { } content and not { TaskId.Length: > 0, Run.Output: "" } && !_tasks.IsReviewedBySteps(content));

    private static string Explain(LoggedRun run, Journal.ReadRun? read, Journal.ReflectionProgress progress) =>
        (run.Reading, read) switch
        {
            (Reading.Forwarded, _) => "Sent to the worker's peer, whose model reads it while the worker is running. A new lesson appears here.",
            (Reading.Done, null) => "The model has read it. The result is no longer stored.",
            (Reading.Done, { Lessons.Count: > 0 }) => "Its lesson was deleted.",
            (Reading.Done, { Reason.Length: > 0 }) => read.Reason,
            (Reading.Done, _) => "The model found no convention in it. Say when the correction applies, and why.",
            _ when progress.Refused.FirstOrDefault(refused => refused.Number == run.Number) is { } refused => $"Not read yet. {refused.Reason}",
            _ when progress.Remedy.Length > 0 => $"Not read yet. {progress.Result}",
            (Reading.Correction, _) => "Not read yet. That usually takes a minute, while the agent is running and its playbook is not paused.",
            _ => "Not read yet. Without a correction, a lesson needs two failed runs.",
        };
}
