using System.Text.Json;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>One judged attempt at a training task. A repair has the prompt of the attempt that it <paramref name="Repairs"/>, without the feedback.</summary>
internal sealed record Rollout(PracticeTask Task, string Prompt, AgentResult Result, Rollout? Repairs = null)
{
    public double Reward => Result.Passed == true ? 1 : 0;
}

/// <summary>A task with the proposer's reward. The success rate is null if the task was rejected or could not be judged.</summary>
internal sealed record RatedTask(string Task, double? SuccessRate, double Reward);

/// <summary>The held-out results before and after a session, the IDs of the lessons and examples that were kept, and the number of runs.</summary>
internal sealed record PracticeReport(HeldOutScore Before, HeldOutScore After, IReadOnlyList<string> Lessons, IReadOnlyList<string> Examples, int Runs);

/// <summary>
/// Proposes tasks (Agent0, arXiv:2511.16043), repairs failures (SiriuS, arXiv:2502.04780), and keeps the lessons and examples (arXiv:2505.00234) that help
/// on held-out tasks. Every prompt depends only on earlier results, so that a resumed session repeats the same requests.
/// </summary>
internal sealed class PracticeLoop(
    ApiClient api,
    PracticeSession session,
    PracticeAgent agent,
    string tag,
    TextWriter export,
    CancellationToken cancellationToken
)
{
    private const int BatchSize = 8;
    private const int ProposalsPerRound = 4;
    private const int MaxKnownLessons = 32;
    private const int MaxKnownTokens = 8_000;

    private readonly List<string> _guidance = [];
    private readonly List<CurrentLesson> _known = [];
    private readonly List<string> _lessons = [];
    private readonly List<(Rollout Run, string Evidence)> _examples = [];
    private readonly List<RatedTask> _rated = [];
    private List<PracticeTask> _training = [];
    private List<PracticeTask> _heldOut = [];
    private int _round;

    /// <summary>Practices for some rounds, with <paramref name="samples"/> attempts at each training task.</summary>
    public async Task<PracticeReport> PracticeAsync(List<PracticeTask> tasks, int rounds, int samples)
    {
        if (tasks.Count == 0)
        {
            (_, tasks) = await ProposeAsync(2 * BatchSize);
        }

        RequireTasks(tasks, PracticeTask.MinCount);
        (_training, _heldOut) = PracticeTask.Split(tasks);
        await LoadGuidanceAsync();
        var before = await EvaluateAsync("before", []);
        var batches = _training.Chunk(BatchSize).ToList();
        var current = before;
        for (_round = 1; _round <= rounds; _round++)
        {
            var groups = await ExploreAsync(batches[(_round - 1) % batches.Count], samples);
            current = await ImproveAsync(groups, current);
        }

        // Recording a run is not idempotent, so it waits until nothing is left to resume.
        var examples = new List<string>();
        foreach (var (run, evidence) in _examples)
        {
            examples.Add(await RecordAsync(run, evidence));
        }

        return new PracticeReport(before, current, _lessons, examples, session.Runs);
    }

    private static void RequireTasks(List<PracticeTask> tasks, int count)
    {
        if (tasks.Count < count)
        {
            throw CommandException.Usage($"At least {count} different tasks are needed, but there are {tasks.Count}. List more in a --tasks file.");
        }
    }

    /// <summary>Starts from the guidance that the peer had when the session began, except for solutions of held-out tasks.</summary>
    private async Task LoadGuidanceAsync()
    {
        var preview = await api.CallAsync(new LearningReflect("success", ["Preview"], TaskType: tag, Preview: true), cancellationToken);
        var audience = preview.Audience;
        var known = await api.CallAsync(new LearningContext(tag, Limit: MaxKnownLessons, TokenBudget: MaxKnownTokens, Notes: "none"), cancellationToken);
        _known.AddRange(
            known
                .Bullets.Where(lesson => IsUsable(lesson.LearntAt, lesson.Audience))
                .Select(lesson => new CurrentLesson(lesson.Id, lesson.Text, IsGenerated: false))
        );
        var lessons = _known.Select(lesson => PracticePrompts.Lesson(lesson.Text));
        var examples = known
            .Exemplars.Where(run => IsUsable(run.RecordedAt, run.SharedWith))
            .Where(run => !_heldOut.Exists(task => task.Text == $"{run.Input}"))
            .Select(run => PracticePrompts.Example($"{run.Input}", $"{run.Output}"));
        _guidance.AddRange(lessons.Concat(examples).Order(StringComparer.Ordinal));

        // The model could repeat its guidance in a lesson or an example, so the session's audience must already have that guidance.
        bool IsUsable(DateTimeOffset? date, string readers) =>
            date < session.StartedAt && (audience == "private" || readers == "public" || readers == audience);
    }

    private async Task<(string Prompt, List<PracticeTask> Tasks)> ProposeAsync(int count)
    {
        var prompt = PracticePrompts.Propose(count, agent.Check, _training.Take(BatchSize), _rated.TakeLast(2 * BatchSize));
        var reply = await session.RunAsync("Proposing tasks", [new(prompt, Sample: _round)], cancellationToken);
        var lines = reply[0].Answer.Split('\n', StringSplitOptions.TrimEntries).Where(line => line.StartsWith('{'));
        var tasks = lines.Select(line => PracticeTask.Parse(line.TrimEnd(','))).OfType<PracticeTask>();
        return (prompt, [.. tasks.DistinctBy(task => task.Text).Take(count)]);
    }

    /// <summary>Attempts given and proposed tasks, and rewards the proposer. Returns the attempts by task, with the frontier first.</summary>
    private async Task<List<IGrouping<PracticeTask, Rollout>>> ExploreAsync(PracticeTask[] given, int samples)
    {
        var (prompt, proposed) = await ProposeAsync(ProposalsPerRound);
        var texts = _heldOut.Concat(_training).Concat(proposed).Select(task => task.Text).Concat(_rated.Select(task => task.Task));
        var clusters = PracticeRules.GroupSimilar(texts, text => text);
        var groups = await SolveAsync(given.Union(proposed.Where(task => !RevealsHeldOut(task))), samples);
        ExportRollouts(groups);

        var rated = (
            from task in proposed
            let rate = groups[task].Average(run => (double?)run.Reward)
            select new RatedTask(task.Text, rate, PracticeRules.GetTaskReward(rate ?? 0, GetSimilar(task).Count - 1))
        ).ToList();
        ExportProposals(prompt, proposed, rated);

        _rated.AddRange(rated);
        return [.. groups.OrderByDescending(group => PracticeRules.IsOnFrontier(group.Average(run => run.Reward)))];

        IReadOnlyList<string> GetSimilar(PracticeTask task) => clusters.First(cluster => cluster.Contains(task.Text));

        // A variant of a held-out task reveals nothing if the training tasks have such variants too.
        bool RevealsHeldOut(PracticeTask task) =>
            _heldOut.Exists(other => other.Text == task.Text)
            || (_heldOut.IntersectBy(GetSimilar(task), other => other.Text).Any() && !_training.IntersectBy(GetSimilar(task), other => other.Text).Any());
    }

    private async Task<ILookup<PracticeTask, Rollout>> SolveAsync(IEnumerable<PracticeTask> tasks, int samples)
    {
        List<AgentRequest> requests =
        [
            .. from task in tasks
            from sample in Enumerable.Range(_round * samples, samples)
            select new AgentRequest(PracticePrompts.Solve(_guidance, task), task, sample),
        ];
        var results = await session.RunAsync($"Round {_round}: solving", requests, cancellationToken);
        return requests
            .Zip(results, (asked, result) => new Rollout(asked.Task!, asked.Prompt, result))
            .Where(run => run.Result.Passed is not null)
            .ToLookup(run => run.Task);
    }

    private void ExportProposals(string prompt, List<PracticeTask> proposed, List<RatedTask> rated)
    {
        var rewards = rated.ConvertAll(other => other.Reward);
        foreach (var (task, rating) in proposed.Zip(rated))
        {
            var advantage = PracticeRules.GetAdvantage(rating.Reward, rewards);
            Export("proposer", prompt, task.Json, rating.Reward, advantage, rating.SuccessRate);
        }
    }

    private void ExportRollouts(ILookup<PracticeTask, Rollout> groups)
    {
        foreach (var run in groups.SelectMany(group => group))
        {
            var rewards = groups[run.Task].Select(other => other.Reward).ToList();
            var advantage = PracticeRules.GetAdvantage(run.Reward, rewards) * PracticeRules.GetAdpoScale(rewards.Average());
            Export("solver", run.Prompt, run.Result.Answer, run.Reward, advantage, rewards.Average());
        }
    }

    /// <summary>Repairs failures, and tests a lesson and a set of examples against the current guidance. Returns the score of the resulting guidance.</summary>
    private async Task<HeldOutScore> ImproveAsync(List<IGrouping<PracticeTask, Rollout>> groups, HeldOutScore current)
    {
        var failed = groups.SelectMany(group => group.Where(run => run.Reward == 0).Take(1)).Take(BatchSize).ToList();
        var requests = failed.ConvertAll(run => new AgentRequest(PracticePrompts.Repair(run), run.Task, _round));
        var retries = await session.RunAsync($"Round {_round}: repairing", requests, cancellationToken);
        var repaired = failed.Zip(retries, (run, retry) => run with { Result = retry, Repairs = run }).Where(run => run.Reward > 0).ToList();
        foreach (var run in repaired)
        {
            Export("repair", run.Prompt, run.Result.Answer, run.Reward, advantage: null, successRate: null);
        }

        var perfect = new HeldOutScore(_heldOut.ConvertAll(_ => true));
        if (!perfect.Beats(current))
        {
            Print.Notices("Too few held-out tasks fail to show a gain. To learn more, add harder tasks.");
            return current;
        }

        var kept = new List<string>();
        if (failed.Count > 0 && await ReflectAsync(failed.Zip(retries, PracticePrompts.ToRun)) is { } text)
        {
            kept.AddRange(await KeepLessonIfBetterAsync(text, current));
        }

        var solved = repaired.Concat(groups.SelectMany(group => group)).Where(run => run.Reward > 0);
        kept.AddRange(await KeepExamplesIfBetterAsync(solved, current));
        if (kept.Count == 0)
        {
            return current;
        }

        _guidance.AddRange(kept);

        // This needs new runs only if both candidates were kept.
        return await EvaluateAsync($"after round {_round}", []);
    }

    /// <summary>Saves a lesson if it beats the current score. Returns the guidance to add.</summary>
    private async Task<List<string>> KeepLessonIfBetterAsync(string text, HeldOutScore current)
    {
        List<string> guidance = [PracticePrompts.Lesson(text)];
        var score = await TestCandidateAsync("the lesson", guidance, current);
        if (score is null)
        {
            return [];
        }

        var lesson = await api.CallAsync(new LessonsAdd(text, tag), cancellationToken);
        Print.Notices($"Saved lesson {lesson.Id} (audience: {lesson.Audience}).");
        _lessons.Add(lesson.Id);
        _known.Add(new(lesson.Id, text, IsGenerated: true));
        return guidance;
    }

    /// <summary>Keeps a batch of new examples if it beats the current score. Returns the guidance to add.</summary>
    private async Task<List<string>> KeepExamplesIfBetterAsync(IEnumerable<Rollout> solved, HeldOutScore current)
    {
        var examples = solved.ExceptBy(_examples.Select(example => example.Run.Task), run => run.Task).Take(BatchSize).ToList();
        var guidance = examples.ConvertAll(run => PracticePrompts.Example(run.Task.Text, run.Result.Answer));
        if (examples.Count == 0)
        {
            return [];
        }

        var score = await TestCandidateAsync("the examples", guidance, current);
        if (score is null)
        {
            return [];
        }

        var evidence = $"{score.Passed} of {score.Tasks} held-out tasks passed with this set of examples and {current.Passed} without.";
        _examples.AddRange(examples.Select(run => (run, evidence)));
        return guidance;
    }

    /// <summary>Returns the score with a candidate, or null if it does not beat the current score.</summary>
    private async Task<HeldOutScore?> TestCandidateAsync(string name, List<string> candidate, HeldOutScore current)
    {
        var result = await EvaluateAsync($"with {name}", candidate);
        var summary = $"{name}: {result.Passed} of {result.Tasks} passed, against {current.Passed}.";
        if (!result.Beats(current))
        {
            Print.Notices($"Discarding {summary}");
            return null;
        }

        Print.Notices($"Keeping {summary}");
        return result;
    }

    /// <summary>Returns the rules that the curator accepts as one lesson, because each test costs a run of every held-out task.</summary>
    private async Task<string?> ReflectAsync(IEnumerable<ReflectedRun> runs)
    {
        var batch = new ReflectionBatch([.. runs], [.. _known.OrderBy(lesson => lesson.Id, StringComparer.Ordinal)]);
        var reply = await session.RunAsync($"Round {_round}: reflecting", [new(batch.ToPrompt(), Sample: _round)], cancellationToken);
        var curated = LessonCurator.Review(batch, reply[0].Answer);
        List<string> discarded = [.. curated.Rejected];
        string? text = null;
        foreach (var lesson in curated.Lessons)
        {
            var longer = $"{text} {lesson.Text}".Trim();
            if (lesson.Hold is { } hold)
            {
                discarded.Add($"Only you can add this lesson, because {hold}: {lesson.Text}");
            }
            else if (PlaybookRules.IsValidText(longer))
            {
                text = longer;
            }
            else
            {
                discarded.Add($"The candidate would exceed {PlaybookRules.MaxTextBytes} bytes with: {lesson.Text}");
            }
        }

        Print.Notices(discarded.Select(reason => $"Discarded: {reason}").Append($"Candidate: {text ?? "none"}"));
        return text;
    }

    private async Task<HeldOutScore> EvaluateAsync(string name, List<string> candidate)
    {
        var requests = _heldOut.ConvertAll(task => new AgentRequest(PracticePrompts.Solve([.. _guidance, .. candidate], task), task));
        var results = await session.RunAsync($"Held-out tasks {name}", requests, cancellationToken);
        return new HeldOutScore([.. results.Select(result => result.Passed == true)]);
    }

    private async Task<string> RecordAsync(Rollout run, string? evidence)
    {
        string? failed = null;
        if (run.Repairs is not null)
        {
            failed = await RecordAsync(run.Repairs, evidence: null);
        }

        var input = JsonSerializer.SerializeToElement(run.Task.Text);
        var output = JsonSerializer.SerializeToElement(run.Result.Answer);
        var check = new RunStep("check", Kind: "practice", Thought: evidence, Ok: run.Reward > 0);
        var record = new SelfImprovingRecordTrajectory(tag, [check], run.Reward, input, output, Repairs: failed, PrivateTaskType: true);
        return (await api.CallAsync(record, cancellationToken)).TrajectoryId;
    }

    private void Export(string role, string prompt, string response, double reward, double? advantage, double? successRate)
    {
        var row = new ExportRow(role, _round, prompt, response, reward, advantage, successRate, PracticeRules.IsOnFrontier(successRate ?? 0));
        export.WriteLine(JsonSerializer.Serialize(row, ApiJson.Options));
    }

    private sealed record ExportRow(
        string Role,
        int Round,
        string Prompt,
        string Response,
        double Reward,
        double? Advantage,
        double? SuccessRate,
        bool Frontier
    );
}
