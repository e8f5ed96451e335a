using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Side = Hyperspace.Contracts.Wire.CountedRun.Types.Side;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A lesson of the playbook on which a model works.</summary>
internal sealed record KnownLesson(string Id, string Text, LessonStage Stage)
{
    /// <summary>The lesson's basis, or null if it does not come from feedback.</summary>
    public FeedbackBasis? Basis { get; init; }

    /// <summary>The recent runs for and against the lesson.</summary>
    public CheckCounts Counts { get; init; } = CheckEvidence.None.Counts;

    /// <summary>Whether the lesson is from before the runs' circle. It is only counted, and its counts stay on this peer.</summary>
    public bool IsPrivate { get; init; }

    /// <summary>Returns the lesson as one line of a prompt.</summary>
    public JsonObject ToJson(int number)
    {
        var stage = Stage switch
        {
            _ when Basis is null => "written by a person",
            { Reason: StageReasons.Rejected } => "rejected by a person",
            { Kind: StageKind.Active } => $"{Counts.For} for, {Counts.Against} against",
            { Kind: StageKind.Held } => $"waits for a person; {Counts.For} for, {Counts.Against} against",
            _ => $"not in use; {Counts.For} for, {Counts.Against} against",
        };
        return new()
        {
            ["lesson"] = number,
            ["text"] = Text,
            ["stage"] = stage,
        };
    }
}

/// <summary>Reads the lessons that a reflection may see, and saves its new lessons and counts.</summary>
internal sealed class FeedbackPlaybook(LessonProjection view, RecordExchange records, LessonSelector selector, LessonWriter writer, TimeProvider time)
{
    /// <summary>Returns whether feedback may change a playbook now.</summary>
    public async Task<bool> IsOpenAsync(PlaybookKey key)
    {
        if (!records.CanWrite(key.Audience))
        {
            return false;
        }

        var isCurrent = await view.WaitAsync().ConfigureAwait(false);
        return isCurrent && !view.IsPaused(key);
    }

    /// <summary>Returns the lessons for a reflection on runs of one kind, newest first.</summary>
    public async Task<List<KnownLesson>> ListAsync(IReadOnlyList<RatedRun> runs)
    {
        var run = runs[0].Logged;
        var key = run.Playbook;
        var reader = new LessonReader(ProjectScope.Unrestricted) { AnswersTo = key.Audience };
        var written =
            from selected in await selector.SelectAsync(reader, new Occasion.Reflection(key.TaskType, [])).ConfigureAwait(false)
            where selected.Lesson.Audience.Owner == key.Audience.Owner
            select new KnownLesson(selected.Lesson.Id, selected.Lesson.Text, selected.Lesson.Stage);

        // A new lesson can repeat a current one, so the audience must have had those. Unapproved text of strangers or end users reaches no trusted batch.
        var learned =
            from lesson in view.ListFromFeedback(key)
            let basis = view.Read(state => state.GetReports(lesson.Id).FirstOrDefault()?.Lesson!.Basis) ?? new()
            where
                lesson
                    is {
                        Origin: < TextOrigin.Web,
                        ReplacedBy: null,
                        Stage.Reason: not StageReasons.FailedCheck,
                        Stage.Explanation: not PlaybookSelection.Erased
                    }
            where lesson.IsDelivered || !(basis.IsConfidential || (basis.RestsOnUsers && run.IsReviewed))
            where key.Audience.IsPrivate || lesson.Stage.Has(StageReasons.Rejected) || lesson.GetAudiences().Contains(key.Audience)
            orderby lesson.LearntAt descending, lesson.Id
            select new KnownLesson(lesson.Id, lesson.Text, lesson.Stage) { Basis = basis, Counts = lesson.Evidence.Check! };

        // A lesson from before the circle must be able to end too. The model has already read it in these runs.
        var received = runs.SelectMany(rated => rated.Content.Lessons).ToHashSet();
        var earlier =
            from lesson in view.ListFromFeedback(key with { Audience = Audience.Private })
            where lesson.IsDelivered && received.Contains(lesson.Id)
            select new KnownLesson(lesson.Id, lesson.Text, lesson.Stage)
            {
                Basis = new(),
                Counts = lesson.Evidence.Check!,
                IsPrivate = true,
            };
        return [.. learned.UnionBy(earlier, lesson => lesson.Id), .. written];
    }

    /// <summary>Returns whether this peer wrote a lesson just after another member did, and no later reflection has seen both.</summary>
    public bool MayHaveDuplicates(PlaybookKey key, long comparedMs)
    {
        var self = view.Read(state => state.Self);
        var recent = view.GetPlaybook(key).Selections.Where(lesson => lesson.Value.Stage.Kind == StageKind.Active && lesson.Value.StatedMs >= comparedMs);
        var reports = view.Read(state => recent.SelectMany(lesson => state.GetReports(lesson.Key).Take(1)).ToList());
        var unseen = reports
            .Where(report => (long)report.CreatedMs >= comparedMs)
            .OrderBy(report => report.CreatedMs)
            .ThenBy(report => report.Id, StringComparer.Ordinal);
        return unseen.SkipWhile(report => report.Author == self).Any(report => report.Author == self);
    }

    /// <summary>Saves a reflection's lessons, and then the counts that activate them. Throws <see cref="IOException"/> if it must be repeated.</summary>
    public async Task<ReflectionEnded> SaveAsync(FeedbackValidator result)
    {
        var first = result.Batch.First;
        var key = first.Playbook;
        var known = view.GetPlaybook(key).Selections;
        var checks = OwnChecks.Load(records, key);
        var changes = result.Changes.ToLookup(current => current.Lesson.IsPrivate);
        await CountPrivatelyAsync(key with { Audience = Audience.Private }, [.. changes[true]]).ConfigureAwait(false);
        changes[false].ToList().ForEach(current => Apply(current.Lesson.Id, current.Change, isStated: current.Change.Replaced.Count > 0));
        var saved = new HashSet<string>();
        foreach (var lesson in result.Audited)
        {
            // A convention can change back, or two members can choose the same words. The known lesson is then stated again.
            var id = lesson.GetId(key.TaskType);
            var isRestated = lesson.HeldReason is null && known.GetValueOrDefault(id) is { Stage.Reason: not StageReasons.Rejected };
            if (!isRestated)
            {
                var written = await writer.SaveAsync(ToCommand(lesson, result.Batch)).ConfigureAwait(false);
                if (written.Refusal is { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } failure)
                {
                    throw new IOException(failure.Message);
                }

                if (written.Refusal is { } refusal)
                {
                    result.Discard(lesson.Change.Grounds, refusal.Message);
                    continue;
                }
            }

            if (saved.Add(id) && !lesson.IsConfidential)
            {
                // The circle receives no count of a confidential lesson, because its ID would confirm a guess of its text.
                Apply(id, lesson.Change, isStated: true);
                checks.Inherit(id, lesson.Change.Replaced.Select(old => old.Id));
            }
        }

        if (saved.Count + result.Changes.Count > 0)
        {
            await PublishAsync(key, checks).ConfigureAwait(false);
        }

        return new(view.ListFromFeedback(key).FindAll(lesson => saved.Contains(lesson.Id)), result.Rejected);

        void Apply(string id, LessonChange change, bool isStated)
        {
            // Later counts would release the lesson without its person.
            if (known.GetValueOrDefault(id)?.Stage.Explanation == PlaybookSelection.Contradicted)
            {
                return;
            }

            Count(checks, id, change);
            if (isStated)
            {
                // Later than the lessons that it replaces, even if this peer's clock is slow.
                var replaced = change.Replaced.Select(old => old.Id).Where(old => old != id && known.ContainsKey(old)).ToList();
                var timeMs = replaced.Select(old => known[old].StatedMs + 1).Append(time.GetUtcNow().ToUnixTimeMilliseconds()).Max();
                checks.State(id, timeMs, known.ContainsKey(id) ? replaced : []);
            }
        }
    }

    /// <summary>Removes a run from this peer's counts.</summary>
    public async Task WithdrawAsync(RunRated change)
    {
        foreach (var key in new HashSet<PlaybookKey> { change.Run.Playbook, new(change.TaskType, Audience.Private) })
        {
            var checks = OwnChecks.Load(records, key);
            if (checks.Withdraw(change.Run.Number, change.IsErased))
            {
                await PublishAsync(key, checks).ConfigureAwait(false);
            }
        }
    }

    private static PlaybookMessages.Propose ToCommand(FeedbackLesson lesson, FeedbackBatch batch)
    {
        var basis = new FeedbackBasis
        {
            HeldReason = lesson.HeldReason ?? "",
            IsConfidential = lesson.IsConfidential,
            RestsOnUsers = !batch.First.IsReviewed,
            Replaces = { lesson.Change.Replaced.Where(old => old.Basis is not null).Select(old => old.Id) },
        };
        var (taskType, audience) = batch.First.Playbook;
        var topic = new ReflectionTopic(taskType, audience, lesson.Change.Grounds.FirstOrDefault(batch.Runs[0]).Content.Project);
        return new(topic, lesson.Text, basis.ToByteArray(), [.. lesson.Change.Grounds.Select(run => run.Logged.Locator)]);
    }

    private static void Count(OwnChecks checks, string id, LessonChange change) =>
        change.Runs.ToList().ForEach(counted => checks.Count(id, counted.Run.Logged, counted.Side));

    private Task CountPrivatelyAsync(PlaybookKey key, List<(KnownLesson Lesson, LessonChange Change)> changes)
    {
        var checks = OwnChecks.Load(records, key);
        changes.ForEach(current => Count(checks, current.Lesson.Id, current.Change));
        if (changes.Count == 0)
        {
            return Task.CompletedTask;
        }

        return PublishAsync(key, checks);
    }

    private async Task PublishAsync(PlaybookKey key, OwnChecks checks)
    {
        // An outdated snapshot must not cost a lesson its counts.
        var isCurrent = await view.WaitAsync().ConfigureAwait(false);
        var lessons = view.GetPlaybook(key).Selections;
        var record = checks.ToRecord(key.TaskType, id => !isCurrent || lessons.ContainsKey(id));
        if ((await records.PublishOwnAsync(EnvelopeTypes.LessonChecks, key, record).ConfigureAwait(false)).Refusal is { } refusal)
        {
            throw new IOException(refusal.Message);
        }

        await view.WaitAsync().ConfigureAwait(false);
    }
}
