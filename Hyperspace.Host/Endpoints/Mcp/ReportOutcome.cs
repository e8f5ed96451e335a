using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using ModelContextProtocol.Protocol;
using StepKinds = Hyperspace.Contracts.State.StepKinds;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>report_outcome</c> MCP tool, which records how a task went: the tool calls made, the lessons learned, and the lessons that helped or were wrong. The
/// data goes to the default audience. Tool results are included only if the run stays private or the circle is configured to share them.
/// </summary>
internal sealed class ReportOutcome(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxSteps = 256;
    private const int MaxTaskLength = 8192;
    private const string HelpfulRating = "helpful";
    private const string WrongRating = "wrong";

    public static readonly Tool Definition = Define(
        "report_outcome",
        "Call after a task. Shares text with the team, numbers with the public.",
        """
        {"type":"object","properties":{
        "score":{"type":"number","description":"0 to 1 (success)"},
        "task":{"type":"string"},
        "task_type":{"type":"string"},
        "lessons":{"type":"array","items":{"type":"object","properties":{
        "text":{"type":"string","description":"Rule and exact error"},
        "tool":{"type":"string","description":"Its network tool"},
        "before":{"type":"array","items":{"type":"object"},"description":"Actions to stop: {command|edit|tool, contains, unless}"}}}},
        "appliesWhen":{"type":"array","items":{"type":"string"},"description":"Two task or symptom phrases"},
        "helped":{"type":"array","items":{"type":"string"},"description":"Lesson IDs"},
        "wrong":{"type":"array","items":{"type":"string"}}
        },"required":["score"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var outcome = LessonArguments.Read(arguments, ReadArguments<Arguments>);
        var session = await run.GetSessionIdAsync(cancellationToken);
        var trace = (await run.Api.CallAsync(new StateGet(session, TaskText: false), cancellationToken)).Trace!;
        var tasks = trace.Where(s => s.Kind == StepKinds.Task).ToList();
        var steps = trace.Where(s => s.Kind is StepKinds.Tool or StepKinds.Private).TakeLast(MaxSteps).ToList();
        if (Validate(outcome, hasCalls: steps.Count + tasks.Count > 0) is { } error)
        {
            return ErrorResult(error);
        }

        var summary = new OutcomeSummary { Tasks = outcome.Score is null ? 0 : tasks.Count };
        if (steps.Count == 0 && outcome.Score is { } reward)
        {
            await Task.WhenAll(tasks.Select(task => run.Api.CallAsync(new RecursiveRate(task.Name, reward), cancellationToken)));
        }
        else if (outcome.Score is { } score)
        {
            // The run's verdict covers the session's tasks, so that a reviewer can correct it.
            var (recorded, hasResults) = await RecordRunAsync(run, session, outcome, score, steps, cancellationToken);
            summary.SetRun(recorded, steps.Count, hasResults);
        }

        var recorder = new LessonRecorder(Caller, run, steps);
        await AddLessonsAsync(recorder, outcome, summary, cancellationToken);
        summary.Ratings += await RateAsync(run, Clean(outcome.Wrong), WrongRating, summary.Notes, cancellationToken);
        summary.Ratings += await RateAsync(run, Clean(outcome.Helped), HelpfulRating, summary.Notes, cancellationToken);

        // Without a score, the report comes in the middle of a task, whose calls are still to be recorded.
        if (outcome.Score is not null)
        {
            run.ReportedCalls = steps.Count > 0 ? recorder.Calls : run.ReportedCalls;
            await run.EndTaskAsync(cancellationToken);
        }

        return TextResult(summary.Format(Caller.Scope));
    }

    private static string? Validate(Arguments outcome, bool hasCalls)
    {
        var hasFeedback = GetLessons(outcome).Count > 0 || Clean(outcome.Helped).Count > 0 || Clean(outcome.Wrong).Count > 0;
        if (hasFeedback)
        {
            return null;
        }

        if (!hasCalls)
        {
            return "Nothing to record: no tool was called for this task. Pass 'lessons' with advice for the next run, or lesson IDs in 'helped' or 'wrong'.";
        }

        return outcome.Score is null ? "Nothing to record: 'score' is missing. Pass a number from 0 (failure) to 1 (success)." : null;
    }

    private static List<NewLesson> GetLessons(Arguments outcome) =>
        [.. (outcome.Lessons ?? []).Where(lesson => !string.IsNullOrWhiteSpace(lesson.Text)).Distinct()];

    // A rejected lesson or rating is reported in a note. An error would make the agent repeat the parts that were recorded.
    private static async Task AddLessonsAsync(LessonRecorder recorder, Arguments outcome, OutcomeSummary summary, CancellationToken cancellationToken)
    {
        var phrases = Clean([Truncation.ToBytes(outcome.Task ?? "", MaxTaskLength), .. outcome.AppliesWhen ?? []]).Take(PlaybookRules.MaxPhrases);
        var template = new LessonsAdd("", NullIfBlank(outcome.TaskType), TrajectoryId: summary.Run?.TrajectoryId, AppliesWhen: [.. phrases]);
        List<(string, Lesson)> saved = [];
        foreach (var (index, (text, tool, before)) in GetLessons(outcome).Index())
        {
            try
            {
                var lesson = await recorder.SaveAsync(template with { Text = text, Before = before }, tool, mayShare: true, cancellationToken);
                summary.Lessons.Add(lesson);
                summary.Notes.AddRange(LessonText.FormatSaved($"Lesson {index + 1}", lesson));
                summary.Notes.AddRange(recorder.FormatUnknownTool($"Lesson {index + 1}", tool));
                saved.Add(($"Lesson {index + 1}", lesson));
            }
            catch (HyperspaceException e)
            {
                summary.Notes.Add($"Lesson {index + 1} was not recorded: {e.Message}");
            }
        }

        summary.Notes.AddRange(recorder.FormatToolHint(saved));
    }

    private async Task<int> RateAsync(AgentRun run, List<string> ids, string rating, List<string> notes, CancellationToken cancellationToken)
    {
        var count = 0;
        foreach (var id in ids)
        {
            try
            {
                var rate = SkillReader.IsSkill(id)
                    ? TryRateSkillAsync(run, id, rating, cancellationToken)
                    : TryRateLessonAsync(run, id, rating, notes, cancellationToken);
                if (await rate)
                {
                    count++;
                }
            }
            catch (HyperspaceException e)
            {
                notes.Add($"'{id}' was not rated: {e.Message}");
            }
        }

        return count;
    }

    private static Task<bool> TryRateSkillAsync(AgentRun run, string id, string rating, CancellationToken cancellationToken)
    {
        var reward = rating == WrongRating ? -1 : 1;
        return run.TryRateAsync(id, new MatrixFeedback(reward, id, run.Task ?? id.Split('/')[2]), cancellationToken);
    }

    private async Task<bool> TryRateLessonAsync(AgentRun run, string id, string rating, List<string> notes, CancellationToken cancellationToken)
    {
        if (await Caller.Lessons.GetAsync(id, cancellationToken) is not { } lesson)
        {
            notes.Add($"'{id}' was not rated, because no lesson has this ID. Notes and runs cannot be rated.");
            return false;
        }

        if (!await run.TryRateAsync(lesson.Id, new LessonsRate(lesson.Id, rating), cancellationToken))
        {
            notes.Add($"'{id}' was already rated for this task.");
            return false;
        }

        var isOwn = !lesson.Generated && Caller.Directory.GetRelation(lesson.Author) == PeerRelation.Self;
        if (isOwn && rating == WrongRating)
        {
            notes.Add($"'{id}' is the user's own lesson. Correct or forget it with remember.");
        }

        return true;
    }

    private async Task<(RecordedRun Run, bool HasResults)> RecordRunAsync(
        AgentRun run,
        string session,
        Arguments outcome,
        double score,
        List<TraceStep> steps,
        CancellationToken cancellationToken
    )
    {
        var task = NullIfBlank(outcome.Task) ?? run.Task;

        var record = new SelfImprovingRecordTrajectory(
            NullIfBlank(outcome.TaskType) ?? TaskTypes.Default,
            [.. steps.Select(RemoveResult)],
            score,
            task is null ? null : JsonSerializer.SerializeToElement(task, JsonText.Plain),
            SessionId: session,
            PrivateTaskType: true,
            Reflect: false
        );
        var audience = (await run.Api.CallAsync(record with { Preview = true }, cancellationToken)).Audience;
        var hasResults =
            audience == PeerDirectoryExtensions.PrivateName || Caller.Directory.Circles.Any(circle => circle.Name == audience && circle.SharesResults);

        // The peer withholds the results from a circle's copy, and keeps them for its own examples.
        if (audience != PeerDirectoryExtensions.PublicName)
        {
            record = record with { Steps = steps };
        }

        return (await run.Api.CallAsync(record, cancellationToken), hasResults);
    }

    private static List<string> Clean(IReadOnlyList<string>? values) => [.. (values ?? []).Select(NullIfBlank).OfType<string>().Distinct()];

    // An error message is a result too, so only its code is kept.
    private static TraceStep RemoveResult(TraceStep step) =>
        step with
        {
            Output = null,
            Error = step.Error is null ? null : ErrorText.GetKnownCode(step.Error),
        };

    private sealed record NewLesson(string Text, string? Tool = null, IReadOnlyList<LessonTrigger>? Before = null);

    private sealed record Arguments(
        [Range(0.0, 1.0)] double? Score = null,
        string? Task = null,
        [property: JsonPropertyName("task_type")] string? TaskType = null,
        [MaxLength(32)] IReadOnlyList<NewLesson>? Lessons = null,
        [MaxLength(64)] IReadOnlyList<string>? AppliesWhen = null,
        [MaxLength(64)] IReadOnlyList<string>? Helped = null,
        [MaxLength(64)] IReadOnlyList<string>? Wrong = null
    );
}
