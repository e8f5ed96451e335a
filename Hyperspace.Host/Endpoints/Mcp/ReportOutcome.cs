using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Learning.Playbooks;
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

    public static readonly Tool Definition = Define(
        "report_outcome",
        "Call after a task so later runs learn. Shares text with the user's circle, and numbers with the public.",
        """
        {"type":"object","properties":{
        "score":{"type":"number","description":"0 (failure) to 1 (success)."},
        "task":{"type":"string","description":"What was asked."},
        "task_type":{"type":"string","description":"Tag, e.g. ci-fix."},
        "lessons":{"type":"array","items":{"type":"string"},"description":"New advice, one per surprise: exact tool name, rule, symptom."},
        "appliesWhen":{"type":"array","items":{"type":"string"},"description":"Two task or symptom phrases."},
          "helped":{"type":"array","items":{"type":"string"},"description":"IDs of lessons that helped."},
        "wrong":{"type":"array","items":{"type":"string"},"description":"IDs of wrong lessons."}
        },"required":["score"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var outcome = ReadArguments<Arguments>(arguments);
        var (texts, helped, wrong) = (Clean(outcome.Lessons), Clean(outcome.Helped), Clean(outcome.Wrong));
        var session = await run.GetSessionIdAsync(cancellationToken);
        var trace = (await run.Api.CallAsync(new StateGet(session), cancellationToken)).Trace!;
        var tasks = trace.Where(s => s.Kind == StepKinds.Task).TakeLast(MaxSteps).ToList();
        var steps = trace.Where(s => s.Kind is StepKinds.Tool or StepKinds.Private).TakeLast(MaxSteps).ToList();
        if (texts.Count + helped.Count + wrong.Count == 0 && (steps.Count + tasks.Count == 0 || outcome.Score is null))
        {
            return ErrorResult(
                steps.Count + tasks.Count == 0
                    ? "Nothing to record: no tool was called for this task. Pass 'lessons' with advice for the next run, or lesson IDs in 'helped' or 'wrong'."
                    : "Nothing to record: 'score' is missing. Pass a number from 0 (failure) to 1 (success)."
            );
        }

        var (recorded, notes, audience, details) = (new List<string>(), new List<string>(), (string?)null, "");
        string? trajectoryId = null;
        var isRunWaiting = false;
        if (tasks.Count > 0 && outcome.Score is { } reward)
        {
            await Task.WhenAll(tasks.Select(task => run.Api.CallAsync(new RecursiveRate(task.Name, reward), cancellationToken)));
            recorded.Add($"the score of {FormatCount(tasks.Count, "delegated task")}");
        }

        if (steps.Count > 0 && outcome.Score is { } score)
        {
            var (result, hasResults) = await RecordRunAsync(run, session, outcome, score, steps, cancellationToken);
            (audience, trajectoryId, isRunWaiting) = (result.Audience, result.TrajectoryId, result.Hint is not null);
            recorded.Add($"a run of {FormatCount(steps.Count, "call")}");
            notes.AddRange(result.Redacted is null ? [] : [$"The run was changed. {result.Redacted}"]);
            details =
                (
                    audience == PeerDirectoryExtensions.PrivateName
                        ? ""
                        : $" The run has the task and the arguments, {(hasResults ? "and the" : "but no")} tool results."
                ) + (result.Outline ? " The public received an outline without text: the score and the public tools used." : "");
        }

        var phrases = Clean([Truncation.ToBytes(outcome.Task ?? "", MaxTaskLength), .. outcome.AppliesWhen ?? []]).Take(PlaybookRules.MaxPhrases);
        var template = new LessonsAdd("", NullIfBlank(outcome.TaskType), TrajectoryId: trajectoryId, AppliesWhen: [.. phrases]);
        var lessons = await AddLessonsAsync(run, texts, template, steps, notes, cancellationToken);
        if (lessons is [var first, ..])
        {
            audience = first.HeldFor is null ? first.Audience : audience;
            recorded.Add(FormatCount(lessons.Count, "lesson"));
        }

        var ratings = await RateAsync(run, wrong, "wrong", notes, cancellationToken) + await RateAsync(run, helped, "helpful", notes, cancellationToken);
        if (ratings > 0)
        {
            recorded.Add(FormatCount(ratings, "rating"));
        }

        // Without a score, the report comes in the middle of a task, whose calls are still to be recorded.
        if (outcome.Score is not null)
        {
            await run.EndTaskAsync(cancellationToken);
        }

        var recipients = audience switch
        {
            null => "",
            PeerDirectoryExtensions.PrivateName => $" Kept private. {RequestScope.ExplainPrivate(Caller.Scope)}",
            PeerDirectoryExtensions.PublicName => " Shared with the public.",
            _ when isRunWaiting || lessons.Exists(lesson => lesson.Delivery == "waiting") =>
                $" Saved for the circle '{audience}', and waiting for a member to come online.",
            _ => $" Shared with the circle '{audience}'.",
        };
        var summary = recorded.Count == 0 ? "Nothing was recorded." : $"Recorded {string.Join(" and ", recorded)}.{recipients}{details}";
        return TextResult(string.Join('\n', notes.Prepend(summary)));
    }

    // A rejected lesson or rating is reported in a note. An error would make the agent repeat the parts that were recorded.
    private async Task<List<Lesson>> AddLessonsAsync(
        AgentRun run,
        List<string> texts,
        LessonsAdd template,
        List<TraceStep> steps,
        List<string> notes,
        CancellationToken cancellationToken
    )
    {
        List<string> called = [.. steps.Select(step => step.Name).Where(name => name.Contains('/', StringComparison.Ordinal)).Distinct()];
        var lessons = new List<Lesson>();
        foreach (var (index, text) in texts.Index())
        {
            try
            {
                var lesson = await run.Api.CallAsync(template with { Text = text, Tools = Caller.Lessons.FindNamedTools(text, called) }, cancellationToken);
                lessons.Add(lesson);
                run.MarkShown([lesson.Id]);
                notes.Add($"Lesson {index + 1} has the ID {LessonText.Shorten(lesson.Id)}{(lesson.Status == "pending" ? " and awaits review" : "")}.");
                notes.AddRange(LessonText.FormatConflicts(lesson));
                notes.AddRange(lesson.HeldFor is null ? [] : [$"Lesson {index + 1} was not shared. {OutsideText.HeldNotice}"]);
                notes.AddRange(lesson.Redacted is null ? [] : [$"Lesson {index + 1} was changed. {lesson.Redacted}"]);
            }
            catch (HyperspaceException e)
            {
                notes.Add($"Lesson {index + 1} was not recorded: {e.Message}");
            }
        }

        return lessons;
    }

    private async Task<int> RateAsync(AgentRun run, List<string> ids, string rating, List<string> notes, CancellationToken cancellationToken)
    {
        var count = 0;
        foreach (var id in ids)
        {
            try
            {
                if (SkillReader.IsSkill(id))
                {
                    if (run.TryMarkRated(id))
                    {
                        await run.Api.CallAsync(new MatrixFeedback(rating == "wrong" ? -1 : 1, id, run.Task ?? id.Split('/')[2]), cancellationToken);
                        count++;
                    }
                }
                else if (await Caller.Lessons.GetAsync(id, cancellationToken) is not { } lesson)
                {
                    notes.Add($"'{id}' was not rated, because no lesson has this ID. Notes and runs cannot be rated.");
                }
                else if (!run.TryMarkRated(lesson.Id))
                {
                    notes.Add($"'{id}' was already rated for this task.");
                }
                else
                {
                    await run.Api.CallAsync(new LessonsRate(lesson.Id, rating), cancellationToken);
                    var isOwn = !lesson.Generated && Caller.Directory.GetRelation(lesson.Author) == PeerRelation.Self;
                    notes.AddRange(isOwn && rating == "wrong" ? [$"'{id}' is the user's own lesson. Correct or forget it with remember."] : []);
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

    private async Task<(RecordedRun Run, bool HasResults)> RecordRunAsync(
        AgentRun run,
        string session,
        Arguments outcome,
        double score,
        List<TraceStep> steps,
        CancellationToken cancellationToken
    )
    {
        var record = new SelfImprovingRecordTrajectory(
            NullIfBlank(outcome.TaskType) ?? TaskTypes.Default,
            [.. steps.Select(step => ToRunStep(step, hasResult: false))],
            score,
            (NullIfBlank(outcome.Task) ?? run.Task) is { } task ? JsonSerializer.SerializeToElement(task, JsonText.Plain) : null,
            SessionId: session,
            PrivateTaskType: true
        );
        var audience = (await run.Api.CallAsync(record with { Preview = true }, cancellationToken)).Audience;
        var hasResults =
            audience == PeerDirectoryExtensions.PrivateName || Caller.Directory.Circles.Any(circle => circle.Name == audience && circle.SharesResults);
        record = hasResults ? record with { Steps = [.. steps.Select(step => ToRunStep(step, hasResult: true))] } : record;
        return (await run.Api.CallAsync(record, cancellationToken), hasResults);
    }

    private static List<string> Clean(IReadOnlyList<string>? values) => [.. (values ?? []).Select(NullIfBlank).OfType<string>().Distinct()];

    private static string FormatCount(int count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";

    // An error message is a result too, so only its code is kept.
    private static RunStep ToRunStep(TraceStep step, bool hasResult) =>
        new(
            step.Name,
            Kind: step.Kind,
            Input: step.Input,
            Output: hasResult ? step.Output : null,
            Cost: step.Cost,
            DurationMs: step.DurationMs,
            Ok: step.Ok,
            Error: hasResult || step.Error is null ? step.Error : ErrorText.GetKnownCode(step.Error)
        );

    private sealed record Arguments(
        [Range(0.0, 1.0)] double? Score = null,
        string? Task = null,
        [property: JsonPropertyName("task_type")] string? TaskType = null,
        [MaxLength(32)] IReadOnlyList<string>? Lessons = null,
        [MaxLength(64)] IReadOnlyList<string>? AppliesWhen = null,
        [MaxLength(64)] IReadOnlyList<string>? Helped = null,
        [MaxLength(64)] IReadOnlyList<string>? Wrong = null
    );
}
