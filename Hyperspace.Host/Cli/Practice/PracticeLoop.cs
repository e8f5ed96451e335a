using System.Security.Cryptography;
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
internal sealed record Rollout(PracticeTask Task, string Prompt, AgentResult Result)
{
    public double Reward => Result.Passed == true ? 1 : 0;
}

/// <summary>A task with the proposer's reward. The success rate is null if the task could not be judged.</summary>
internal sealed record RatedTask(string Task, double? SuccessRate, double Reward);

/// <summary>The judged and passed attempts at the given tasks in each round, the resulting playbook, and the number of the agent's runs.</summary>
internal sealed record PracticeReport(IReadOnlyList<RatedRuns> Rounds, PlaybookStatus? Playbook, int Runs);

/// <summary>
/// Proposes tasks (Agent0, arXiv:2511.16043), runs them, and sends the check's verdicts as a reviewer's feedback. The peer derives and checks the lessons, as
/// it does for middleware, with the agent as its model.
/// </summary>
internal sealed class PracticeLoop(
    ApiClient api,
    PracticeSession session,
    PracticeAgent agent,
    string taskType,
    TextWriter export,
    CancellationToken cancellationToken
)
{
    private const int TasksPerRound = 32;
    private const int ProposalsPerRound = 4;
    private const int MaxExamples = 8;
    private const int MaxCorrectionLength = 2_000;

    // One attempt cannot show that a task is solved half the time.
    private const int MinProposalSamples = 2;

    // The peer shows a model only the runs that were recorded under its name.
    private readonly string _model = "practice-" + PracticeSession.Hash(agent.Agent);
    private readonly List<RatedTask> _rated = [];
    private int _round;

    /// <summary>Practices for some rounds, with <paramref name="samples"/> attempts at each task.</summary>
    public async Task<PracticeReport> PracticeAsync(List<PracticeTask> tasks, int rounds, int samples)
    {
        if (tasks.Count == 0)
        {
            (_, tasks) = await ProposeAsync(TasksPerRound, []);
        }

        if (tasks.Count == 0)
        {
            throw CommandException.Usage("The agent proposed no valid task. List tasks in a --tasks file.");
        }

        var batches = tasks.Chunk(TasksPerRound).ToList();
        List<RatedRuns> scores = [];
        for (_round = 1; _round <= rounds; _round++)
        {
            var given = await SolveAsync(batches[(_round - 1) % batches.Count], samples);
            scores.Add(new(given.Count, given.Count(run => run.Reward > 0)));
            await ExploreAsync(tasks, Math.Max(MinProposalSamples, samples));
            await LendModelAsync();
        }

        var status = await api.CallAsync(new PlaybookList(taskType), cancellationToken);
        return new PracticeReport(scores, status.Playbooks is [var playbook, ..] ? playbook : null, session.Runs);
    }

    private async Task<(string Prompt, List<PracticeTask> Tasks)> ProposeAsync(int count, List<PracticeTask> given)
    {
        var prompt = PracticePrompts.Propose(count, agent.Check, given.Take(MaxExamples), _rated.TakeLast(2 * MaxExamples));
        var reply = await AskAsync("Proposing tasks", [_round, prompt], prompt);
        var lines = reply.Split('\n', StringSplitOptions.TrimEntries).Where(line => line.StartsWith('{'));
        var tasks = lines.Select(line => PracticeTask.Parse(line.TrimEnd(','))).OfType<PracticeTask>();
        return (prompt, [.. tasks.ExceptBy(given.Select(task => task.Text), task => task.Text).Take(count)]);
    }

    /// <summary>Attempts new tasks, and rewards their proposer.</summary>
    private async Task ExploreAsync(List<PracticeTask> given, int samples)
    {
        var (prompt, proposed) = await ProposeAsync(ProposalsPerRound, given);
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

    /// <summary>Returns the attempts that the check could judge.</summary>
    private async Task<List<Rollout>> SolveAsync(IEnumerable<PracticeTask> tasks, int samples)
    {
        // The key omits the prompt, because the lessons in it can change before a session is resumed.
        var requests =
            from task in tasks
            from sample in Enumerable.Range(0, samples)
            select new AgentRequest<Rollout>([_round, task, sample], stop => AttemptAsync(task, stop));
        var results = await session.RunAsync($"Round {_round}: solving", [.. requests], Describe, cancellationToken);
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

        static string Describe(Rollout run) =>
            run.Result.Passed switch
            {
                true => "passed",
                false => "failed",
                null => "not judged",
            };
    }

    private async Task<Rollout> AttemptAsync(PracticeTask task, CancellationToken stop)
    {
        var step = new AgentStep(taskType, _model, Tools: [], task.Text);
        var guidance = await api.CallAsync(step, stop);
        var prompt = $"{guidance.Instructions}\n\n{task.Text}".TrimStart();
        var result = await agent.RunAsync(prompt, task, stop);
        if (result.Passed is { } passed)
        {
            var id = RandomNumberGenerator.GetHexString(32, lowercase: true);
            var recorded = await api.CallAsync(step with { Run = new([], result.Answer, id, guidance.Exposure) }, stop);
            if (recorded.RunId is null)
            {
                throw new CommandException(string.Join(' ', recorded.Warnings));
            }

            var correction = passed || result.Feedback.Length == 0 ? null : Truncation.ToLength(result.Feedback, MaxCorrectionLength);
            await api.CallAsync(new LearningFeedback(id, JsonSerializer.SerializeToElement(passed), correction, By: "reviewer"), stop);
        }

        return new Rollout(task, prompt, result);
    }

    /// <summary>Answers the peer's prompts, which derive and audit lessons, until none is due.</summary>
    private async Task LendModelAsync()
    {
        // An open reflection that nobody answers would delay the next one.
        while (session.HasRunsLeft)
        {
            var request = await api.CallAsync(new LearningBeginReflection(taskType, _model), cancellationToken);
            Print.Notices(request.Notice is null ? [] : [request.Notice]);
            if (request is not { Id: { } id, Prompt: { } prompt })
            {
                return;
            }

            var answer = await AskAsync($"Round {_round}: reflecting", [id], prompt);
            var ended = await api.CallAsync(new LearningEndReflection(id, answer), cancellationToken);
            Print.Notices(ended.Lessons.Select(lesson => $"Proposed lesson {lesson.Id}: {lesson.Text}").Concat(ended.Rejected));
        }

        Print.Notices("No runs are left for reflection. The feedback is kept for the next session.");
    }

    private async Task<string> AskAsync(string phase, object[] key, string prompt)
    {
        var request = new AgentRequest<AgentResult>(key, stop => agent.RunAsync(prompt, task: null, stop));
        return (await session.RunAsync(phase, [request], _ => "done", cancellationToken))[0].Answer;
    }

    private void Export(string role, string prompt, string response, double reward, double advantage, double? successRate)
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
        double Advantage,
        double? SuccessRate,
        bool Frontier
    );
}
