using System.Text.Json;
using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>One attempt at a task, with the prompt that holds the task and its lessons.</summary>
internal sealed record Rollout(PracticeTask Task, string Prompt, AgentResult Result, LessonExposure? Exposure)
{
    public double Reward => Result.Passed == true ? 1 : 0;
}

/// <summary>A task with the proposer's reward. The success rate is null if the task could not be judged.</summary>
internal sealed record RatedTask(string Task, double? SuccessRate, double Reward);

/// <summary>
/// Proposes tasks (Agent0, arXiv:2511.16043), runs them, and sends their verdicts as a reviewer's feedback. The peer derives and checks the lessons, as
/// it does for middleware, with the agent as its model.
/// </summary>
internal sealed class PracticeLoop(
    ApiClient api,
    PracticeSession session,
    PracticeSolver solver,
    string taskType,
    AnswerKind answers,
    TextWriter export,
    CancellationToken cancellationToken
)
{
    private const string Model = "practice";
    private const int TasksPerRound = 50;
    private const int FirstCases = 10;
    private const int MaxShownLength = 300;
    private const int ProposedCases = 32;
    private const int ProposalsPerRound = 4;
    private const int MaxExamples = 8;
    private const int MaxListedLessons = 1000;
    private const int MaxQueryLength = 16_384;
    private const int MaxTracedCases = 20;
    private const string Bullet = "\n- ";

    // A round needs a reflection, its audit, and often a count of its accepted runs. A small context needs many more.
    private const int UsualReflections = 3;
    private const int MaxReflections = 50;

    // One attempt cannot show that a task is solved half the time.
    private const int MinProposalSamples = 2;

    private readonly List<RatedTask> _rated = [];
    private int _round;

    // Without a check, the agent would grade its own tasks.
    private bool Explores => solver.Commands?.Check is not null;

    /// <summary>States the number of requests of a session.</summary>
    public string DescribePlan(int training, int tests, int samples)
    {
        var rounds = (training + TasksPerRound - 1) / TasksPerRound;
        var learning = (training * samples) + (Explores ? rounds * (1 + (ProposalsPerRound * Math.Max(MinProposalSamples, samples))) : 0);
        var reflecting = rounds * UsualReflections;
        return training == 0
            ? $"This takes {2 * tests} requests: two for each of {tests} cases."
            : $"This takes about {learning + reflecting + (2 * tests)} requests: {learning} to learn, about {reflecting} to reflect, and {2 * tests} to test.";
    }

    /// <summary>Has the agent propose all cases of a session.</summary>
    public async Task<List<PracticeTask>> ProposeCasesAsync() => (await ProposeAsync(ProposedCases, [], [])).Tasks;

    /// <summary>Stops a session once if its first cases all fail, which suggests a misread file. Their attempts count toward the first round.</summary>
    /// <exception cref="CommandException">The file looks misread.</exception>
    public async Task CheckFirstCasesAsync(List<PracticeTask> training)
    {
        if (answers == AnswerKind.Labels || training.Count < FirstCases)
        {
            return;
        }

        _round = 1;
        var runs = await session.MapAsync("Round 1", training[..FirstCases], task =>
            session.OnceAsync([GetAttemptId(task, sample: 0)], () => AttemptAsync(task))
        );
        if (runs.Any(run => run.Result.Passed is true) || !await session.MarkAsync("misread"))
        {
            return;
        }

        var (example, _, result, _) = runs[0];
        Print.Notices(
            $"Line {example.Line}:",
            $"  Task:     {Show(example.Text)}",
            $"  Expected: {Show(example.Expected!)}",
            $"  Answer:   {Show(result.Answer)}"
        );
        throw new CommandException(
            $"None of the first {FirstCases} answers was right, so the file may be misread. Check --input, --expected and --prompt, or pass --check. "
                + "If the case above is read correctly, repeat the command to continue."
        );

        static string Show(string text) => Truncation.ToLength(text.ReplaceLineEndings(" "), MaxShownLength);
    }

    /// <summary>Learns in rounds. The test cases only serve to discard a proposed task that repeats one.</summary>
    public async Task LearnAsync(List<PracticeTask> training, List<PracticeTask> tests, int samples)
    {
        var rounds = training.Chunk(TasksPerRound).ToList();
        for (_round = 1; _round <= rounds.Count; _round++)
        {
            var runs = await SolveAsync(rounds[_round - 1], samples);
            if (Explores)
            {
                await ExploreAsync(training, tests, Math.Max(MinProposalSamples, samples));
            }

            var lessons = await session.OnceAsync(["reflect", _round], ReflectAsync);
            Print.Notices($"Round {_round} of {rounds.Count}: {runs.Sum(run => run.Reward)} of {runs.Count} right. Active lessons: {lessons}.");
        }

        if (rounds.Count > 0 && await api.CallAsync(new PlaybookList(taskType), cancellationToken) is { Playbooks: [var status, ..] })
        {
            Print.Notices(
                status.Held > 0 ? $"Lessons that are left out, because they would await a person's approval: {status.Held}." : null,
                status.Progress.Unread + status.Progress.Skipped is > 0 and var unread ? $"Mistakes that no reflection read: {unread}." : null
            );
        }
    }

    /// <summary>Answers each case with and without its lessons. No run is recorded, so no reflection can read one.</summary>
    public async Task<List<TestedCase>> TestAsync(List<PracticeTask> tests)
    {
        List<TestedCase> tested = [];
        foreach (var batch in tests.Chunk(TasksPerRound))
        {
            tested.AddRange(await session.MapAsync("Testing", batch, CompareAsync));
            Print.Notices($"Tested {tested.Count} of {tests.Count} cases.");
        }

        var broken = tested.Where(test => test is { With.Passed: false, Without.Passed: true, Lessons.Length: > 0 }).Take(MaxTracedCases).ToList();
        var requests = broken.Sum(test => Math.Ceiling(Math.Log2(test.Lessons.AsSpan().Count(Bullet))));
        Print.Notices(requests > 0 ? $"Finding the lessons that broke {broken.Count} cases takes up to {requests} more requests." : null);
        var causes = broken.Zip(await session.MapAsync("Tracing", broken, FindCauseAsync)).DistinctBy(pair => pair.First).ToDictionary();
        return tested.ConvertAll(test => test with { BrokenBy = causes.GetValueOrDefault(test) });
    }

    /// <summary>Returns the active lessons, oldest first.</summary>
    public async Task<List<string>> ListLessonsAsync()
    {
        var page = await api.CallAsync(new LessonsList(taskType, Status: "active", Limit: MaxListedLessons), cancellationToken);
        return [.. page.Lessons.Reverse().Select(lesson => lesson.Text)];
    }

    private async Task<TestedCase> CompareAsync(PracticeTask task)
    {
        var shown = await api.CallAsync(new PlaybookShow(taskType, Tools: [], Truncation.ToLength(task.Text, MaxQueryLength)), cancellationToken);
        return new(task, await AnswerAsync(task, shown.Instructions), await AnswerAsync(task, "")) { Lessons = shown.Instructions };
    }

    // Without lessons both keys are equal, so chance cannot show a difference.
    private async Task<AgentResult> AnswerAsync(PracticeTask task, string lessons) =>
        await JudgeProseAsync(task, await session.OnceAsync(["test", task, lessons], () => solver.SolveAsync(task, lessons, cancellationToken)));

    /// <summary>Bisects a broken case's lessons for the one that makes a right answer wrong. Returns null if an answer could not be judged.</summary>
    private async Task<string?> FindCauseAsync(TestedCase broken)
    {
        // The first part is the heading, so part n is lesson n.
        var parts = broken.Lessons.Split(Bullet);
        var right = 0;
        var wrong = parts.Length - 1;
        while (wrong - right > 1)
        {
            var count = (right + wrong) / 2;
            switch ((await AnswerAsync(broken.Task, string.Join(Bullet, parts[..(count + 1)]))).Passed)
            {
                case true:
                    right = count;
                    break;
                case false:
                    wrong = count;
                    break;
                default:
                    return null;
            }
        }

        return parts[wrong].Split('\n')[0];
    }

    private async Task<AgentResult> JudgeProseAsync(PracticeTask task, AgentResult result)
    {
        if (answers != AnswerKind.Prose || result is { Passed: true } or { Answer: "" })
        {
            return result;
        }

        // Equal answers share one verdict, so that the judge's noise cannot show a difference.
        var prompt = PracticePrompts.Judge(task, result.Answer);
        var reply = await session.OnceAsync([prompt], () => AskAsync(prompt));
        return result with { Passed = PracticePrompts.ReadVerdict(reply.Text), IsModelJudged = true };
    }

    private async Task<SavedReply> AskAsync(string prompt) => new((await solver.AskAsync(prompt, maxTokens: null, cancellationToken)).Text);

    private async Task<(string Prompt, List<PracticeTask> Tasks)> ProposeAsync(int count, List<PracticeTask> given, List<PracticeTask> tests)
    {
        var prompt = PracticePrompts.Propose(count, solver.Commands!.Check!, given.Take(MaxExamples), _rated.TakeLast(2 * MaxExamples));
        using var progress = ProgressIndicator.Start("Proposing tasks");
        var reply = await session.OnceAsync(["propose", _round], () => AskAsync(prompt));
        var tasks = $"{reply.Text}".Split('\n', StringSplitOptions.TrimEntries).Select(line => PracticeTask.Parse(line.TrimEnd(','))).OfType<PracticeTask>();
        return (prompt, [.. tasks.ExceptBy(given.Concat(tests).Select(task => task.Text), task => task.Text, StringComparer.OrdinalIgnoreCase).Take(count)]);
    }

    /// <summary>Attempts new tasks, and rewards their proposer.</summary>
    private async Task ExploreAsync(List<PracticeTask> given, List<PracticeTask> tests, int samples)
    {
        var (prompt, proposed) = await ProposeAsync(ProposalsPerRound, given, tests);
        var attempts = (await SolveAsync(proposed, samples)).ToLookup(run => run.Task);
        var clusters = PracticeRules.GroupSimilar(given.Concat(proposed).Select(task => task.Text).Concat(_rated.Select(task => task.Task)), text => text);
        var rated = (
            from task in proposed
            let rate = attempts[task].Average(run => (double?)run.Reward)
            let similar = clusters.First(cluster => cluster.Contains(task.Text)).Count - 1
            select new RatedTask(task.Text, rate, PracticeRules.GetTaskReward(rate ?? 0, similar))
        ).ToList();
        var rewards = rated.ConvertAll(rating => rating.Reward);
        foreach (var (task, rating) in proposed.Zip(rated))
        {
            Export("proposer", prompt, task.Json, rating.Reward, PracticeRules.GetAdvantage(rating.Reward, rewards), rating.SuccessRate);
        }

        _rated.AddRange(rated);
    }

    /// <summary>Records and returns the attempts that could be judged.</summary>
    private async Task<List<Rollout>> SolveAsync(IEnumerable<PracticeTask> tasks, int samples)
    {
        var attempts = (from task in tasks from sample in Enumerable.Range(0, samples) select (Task: task, Id: GetAttemptId(task, sample))).ToList();
        var results = await session.MapAsync($"Round {_round}", attempts, attempt => session.OnceAsync([attempt.Id], () => AttemptAsync(attempt.Task)));

        // In the cases' order, because later runs outweigh earlier ones.
        foreach (var (attempt, run) in attempts.Zip(results).Where(pair => pair.Second.Result.Passed is not null))
        {
            await session.OnceAsync(["rate", attempt.Id], () => RateAsync(attempt.Id, run));
        }

        var judged = results.Where(run => run.Result.Passed is not null).ToList();
        foreach (var group in judged.GroupBy(run => run.Task))
        {
            var rewards = group.Select(run => run.Reward).ToList();
            foreach (var run in group)
            {
                var advantage = PracticeRules.GetAdvantage(run.Reward, rewards) * PracticeRules.GetAdpoScale(rewards.Average());
                Export("solver", run.Prompt, run.Result.Answer, run.Reward, advantage, rewards.Average());
            }
        }

        return judged;
    }

    // The key omits the prompt, because the lessons in it can change before a session is resumed.
    private string GetAttemptId(PracticeTask task, int sample) => PracticeSession.Hash(_round, task, sample);

    private AgentStep CreateStep(PracticeTask task) => new(taskType, Model, Tools: [], task.Text, SystemPrompt: solver.SystemPrompt);

    private async Task<Rollout> AttemptAsync(PracticeTask task)
    {
        var guidance = await api.CallAsync(CreateStep(task), cancellationToken);
        var result = await JudgeProseAsync(task, await solver.SolveAsync(task, guidance.Instructions, cancellationToken));
        return new(task, solver.GetPrompt(guidance.Instructions, task.Text), result, guidance.Exposure);
    }

    private async Task<FeedbackReceipt> RateAsync(string id, Rollout run)
    {
        var (answer, passed, feedback) = run.Result;
        var recorded = await api.CallAsync(CreateStep(run.Task) with { Run = new([], answer, id, run.Exposure) }, cancellationToken);
        if (recorded.RunId is null)
        {
            throw new CommandException(string.Join(' ', recorded.Warnings));
        }

        var correction = passed is true ? null : feedback;
        return await api.CallAsync(new LearningFeedback(id, JsonSerializer.SerializeToElement(passed), correction, By: "reviewer"), cancellationToken);
    }

    /// <summary>Answers the peer's prompts, which derive and audit lessons, until none is due. Returns the number of active lessons.</summary>
    private async Task<int> ReflectAsync()
    {
        List<string> rejected = [];
        using (ProgressIndicator.Start($"Round {_round}, reflecting"))
        {
            var begin = new LearningBeginReflection(taskType, Model);
            for (var i = 0; i < MaxReflections && await api.CallAsync(begin, cancellationToken) is { Id: { } id, Prompt: { } prompt } request; i++)
            {
                var reply = await solver.AskAsync(prompt, request.MaxTokens, cancellationToken);
                var ended = await api.CallAsync(ReflectionEnds.From(id, reply), cancellationToken);
                rejected.AddRange(ended.Rejected);
            }
        }

        Print.Notices(rejected.Distinct());
        return (await ListLessonsAsync()).Count;
    }

    private void Export(string role, string prompt, string response, double reward, double advantage, double? successRate)
    {
        var row = new ExportRow(role, _round, prompt, response, reward, advantage, successRate, PracticeRules.IsOnFrontier(successRate ?? 0));
        export.WriteLine(JsonSerializer.Serialize(row, ApiJson.Options));
    }

    private sealed record SavedReply(string? Text);

    private sealed record ExportRow(
        string Role,
        int Round,
        string Prompt,
        string Response,
        double Reward,
        double Advantage,
        double? SuccessRate,
        bool Frontier
    );
}
