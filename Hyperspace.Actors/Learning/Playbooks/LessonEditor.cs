using System.Text;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The records that a command signs.</summary>
/// <param name="Id">The id of the lesson that the command added or changed.</param>
/// <param name="Changes">The records, each with its audience.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record LessonEdit(string Id, IReadOnlyList<(PlaybookDelta Delta, Audience Audience)> Changes, string? Redacted = null);

/// <summary>Decides which records to sign for a <see cref="ILessonCommand"/>. This type does no I/O.</summary>
/// <param name="taskType">The task type.</param>
/// <param name="state">The stored records.</param>
/// <param name="playbook">The playbook of the trusted records in <paramref name="state"/>.</param>
/// <param name="access">The peer's audiences.</param>
/// <param name="scope">The caller's scope. The copies of a lesson in other scopes stay unchanged.</param>
internal sealed class LessonEditor(string taskType, PlaybookState state, Playbook playbook, LearningAccess access, ProjectScope scope)
{
    /// <summary>Returns the records for a command, or a refusal.</summary>
    public Reply<LessonEdit> Decide(ILessonCommand command) =>
        command switch
        {
            LessonCommands.Add { Replaces: { } id } add => With(id, old => Replace(add, old)),
            LessonCommands.Add add => Add(add),
            LessonCommands.Rate rate => With(rate.Id, _ => Rate(playbook.FindDraft(rate.Id)!, rate.IsHelpful)),
            LessonCommands.Delete delete => With(delete.Id, lesson => Delete(lesson)),
            LessonCommands.Publish publish => With(publish.Id, lesson => Publish(lesson, publish.Audience)),
            LessonCommands.Review review => With(review.Id, lesson => Review(lesson.View, review.IsApproved)),
            _ => throw new ArgumentOutOfRangeException(nameof(command)),
        };

    /// <summary>
    /// Returns the change that reports a lesson to an audience. The result is empty if this peer has already reported the lesson to that audience.
    /// </summary>
    public IEnumerable<(PlaybookDelta Delta, Audience Audience)> Report(BulletCount lesson, Audience audience, string? trajectoryId = null)
    {
        if (audience.IsPublic)
        {
            var tools = lesson.Tools.Where(tool => access.Tools.Contains(tool.Id)).ToList();
            lesson = new BulletCount(lesson) { Project = "" };
            lesson.Tools.Clear();
            lesson.Tools.AddRange(tools);
        }

        return state.Update(taskType, lesson, null, trajectoryId, playbook, audience) is { } delta ? [(delta, audience)] : [];
    }

    /// <summary>Returns the changes that retract this peer's outdated lessons once their corrections have passed review.</summary>
    public IEnumerable<(PlaybookDelta Delta, Audience Audience)> RetractCorrected() =>
        playbook
            .Corrections.Where(draft => draft.Review.IsAccepted)
            .SelectMany(draft => draft.Proposals)
            .Where(record => record.Author == state.Self)
            .SelectMany(record => record.Count.Replaces.Select(id => (Id: id, record.Envelope.Audience)))
            .Distinct()
            .SelectMany(old => Withdraw(old.Id, old.Audience));

    private Reply<LessonEdit> With(string id, Func<EvaluatedBullet, Reply<LessonEdit>> decide) =>
        playbook.FindGroup(id) is { IsHidden: false } lesson && lesson.View.In(scope) is not null
            ? decide(lesson)
            : new Refusal(ErrorCodes.NotFound, $"No lesson has the ID {id}. It may have been deleted. Call lessons.list to list the lessons.");

    private Reply<LessonEdit> Add(LessonCommands.Add add)
    {
        var lesson = CreateLesson(add);
        if (lesson.IsRefused)
        {
            return lesson.Refusal;
        }

        // A correction has a different id than its text alone, so a repeated report has to be matched by text.
        var audience = add.Audience ?? access.GetDefaultAudience(scope);
        var text = Redactor.Apply(lesson.Value.Text, audience);
        var same = playbook.Corrections.FirstOrDefault(known =>
            known.Text == text
            && known.Evaluated.View.In(scope) is not null
            && playbook.FindGroup(known.Id) is { IsHidden: false, View.Status: LessonStatus.Active }
        );
        lesson.Value.Replaces.AddRange(same?.Replaces ?? []);
        return Report(lesson.Value, [audience], [], add.TrajectoryId);
    }

    private Reply<LessonEdit> Replace(LessonCommands.Add add, EvaluatedBullet old)
    {
        var draft = playbook.FindDraft(old.View.Id)!;
        var lesson = CreateLesson(add);
        if (lesson.IsRefused)
        {
            return lesson.Refusal;
        }

        // Only an explicit audience publishes the correction of a public lesson, because a model may have written it.
        var current = GetAudiences(draft);
        var (circles, isPublic) = (current.FindAll(audience => audience.CircleId is not null), current.Contains(Audience.Public));
        if (add.Audience is { IsPrivate: false } requested && !isPublic && !circles.Contains(requested))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"The old lesson's audience is '{GetName(old.View.Audience)}', so its replacement cannot go to '{GetName(requested)}'. "
                    + "Nothing was shared. Omit the audience, then call lessons.publish."
            );
        }

        List<Audience> audiences =
            scope.IsUnrestricted && old.View.Audience.IsPrivate ? [old.View.Audience]
            : add.Audience is { IsPublic: false } ? [add.Audience]
            : add.Audience is not null ? [.. circles, add.Audience]
            : isPublic && access.GetDefaultAudience(scope) is var fallback && (fallback.IsPublic || circles.Count == 0) ? [.. circles, fallback]
            : circles.Count > 0 ? circles
            : [scope.Private];

        // The old lesson may be retracted, so the lessons that it replaced are listed again, unless no other peer has them.
        var inherited = draft.Replaces.Where(id => playbook.FindDraft(id) is not { IsDerived: false } known || GetAudiences(known).Exists(a => !a.IsPrivate));
        lesson.Value.Replaces.AddRange(old.Members.Union(inherited).Take(PlaybookRules.MaxReplaced));
        var review = new ReviewRules(state.Self, access.Directory.Circles);
        var accepted = audiences.Where(audience => review.FindCircle(state.Self, audience) is null);
        return Report(lesson.Value, audiences, accepted.SelectMany(audience => old.Members.SelectMany(id => Withdraw(id, audience))), add.TrajectoryId);
    }

    private Reply<LessonEdit> Report(
        BulletCount lesson,
        List<Audience> audiences,
        IEnumerable<(PlaybookDelta Delta, Audience Audience)> further,
        string? trajectoryId = null
    )
    {
        // A lesson has one text and one id, so the widest audience decides. Publishing passes here too.
        var redactor = new Redactor(audiences.Find(audience => audience.IsPublic) ?? audiences[0]);
        lesson.Text = redactor.Redact("text", lesson.Text);
        if (!PlaybookRules.IsValidText(lesson.Text))
        {
            return new Refusal(ErrorCodes.TooLarge, $"The lesson exceeds {PlaybookRules.MaxTextBytes} bytes after redaction. Shorten it. {redactor.Report}");
        }

        var id = PlaybookRules.GetBulletId(taskType, lesson);
        var known = playbook.FindDraft(id);
        return known is { Review.IsRejected: true } && !audiences.TrueForAll(IsExemptFromReview)
                ? new Refusal(
                    ErrorCodes.Conflict,
                    "An admin of the circle rejected this lesson. Nothing was shared. Reword it, or pass the audience 'private'."
                )
            : known is { IsAccepted: true } && playbook.FindGroup(id)!.IsHidden
                ? new Refusal(
                    ErrorCodes.Conflict,
                    "This lesson was pruned because it was rated as wrong. Nothing was recorded. Reword it to say when it applies."
                )
            : new LessonEdit(id, [.. audiences.SelectMany(audience => Report(lesson, audience, trajectoryId)), .. further], redactor.Report);
    }

    // The private copy keeps the history on this peer, and keeps the old text replaced if an agent reports it again.
    private IEnumerable<(PlaybookDelta Delta, Audience Audience)> Withdraw(string id, Audience audience) =>
        !audience.IsPrivate && state.FindLocalRecord(id, audience) is { IsProposal: true } own
            ?
            [
                .. Report(new BulletCount(own.Count) { CreatedMs = own.CreatedAt.WallMs }, Audience.PrivateTo(audience.Owner)),
                .. state.Retract(taskType, id).Where(change => change.Audience == audience),
            ]
            : [];

    private LessonEdit Rate(BulletDraft lesson, bool isHelpful)
    {
        var audiences = GetAudiences(lesson);
        var audience = audiences.Find(audience => audience.CircleId is not null)
            ?? access.GetFeedbackAudience(audiences.Contains(Audience.Public) ? Audience.Public : audiences.Find(own => scope.Includes(own)) ?? scope.Private);
        var effect = isHelpful ? BulletEffect.Helpful : BulletEffect.Harmful;
        return new LessonEdit(lesson.Id, [(state.Update(taskType, lesson.ToVote(), effect, null, playbook, audience)!, audience)]);
    }

    private LessonEdit Delete(EvaluatedBullet lesson)
    {
        // This peer's earlier versions of the lesson are deleted too, or they would become active again.
        var ids = lesson.Members.ToList();
        for (var i = 0; i < ids.Count; i++)
        {
            var replaced = IsOwn(ids[i]) ? playbook.FindDraft(ids[i])!.Replaces : [];
            ids.AddRange([.. replaced.Where(IsOwn).Except(ids)]);
        }

        // Publishing gives a lesson a second ID if redaction changes its text.
        foreach (var copy in ids.Where(IsOwn).Select(id => playbook.FindDraft(id)!.ToVote()).ToList())
        {
            copy.Text = Redactor.Apply(copy.Text, Audience.Public);
            ids.AddRange(PlaybookRules.GetBulletId(taskType, copy) is var published && IsOwn(published) && !ids.Contains(published) ? [published] : []);
        }

        var remaining = ids.Where(id =>
            playbook.FindDraft(id) is var draft
            && (draft!.IsDerived || draft.Records.Any(r => r.IsProposal && r.Author != state.Self && scope.Includes(r.Envelope.Audience)))
        );
        return new LessonEdit(
            lesson.View.Id,
            [
                .. ids.Where(IsOwn).SelectMany(id => state.Retract(taskType, id, scope)),
                .. remaining.Select(id => (Mark(id, BulletMark.Hidden), Audience.Private)),
            ]
        );
    }

    private Reply<LessonEdit> Publish(EvaluatedBullet lesson, Audience audience)
    {
        var reports = lesson.Members.SelectMany(id => playbook.FindDraft(id)!.Records).Where(record => record.IsProposal && record.Author == state.Self);
        return audience.IsPrivate ? new Refusal(ErrorCodes.InvalidParams, "Invalid audience 'private': expected 'public' or a circle's name.")
            : lesson.View.ReplacedBy is { } replacement
                ? new Refusal(ErrorCodes.Conflict, $"The lesson was replaced by {replacement}. Nothing was shared. Publish the replacement instead.")
            : reports.MaxBy(record => record.Count.Tools.Count) is { } own ? Report(new BulletCount(own.Count) { CreatedMs = 0 }, [audience], [])
            : new Refusal(ErrorCodes.OperationDenied, "This peer did not write the lesson, so it cannot publish it. Call lessons.add to write your own.");
    }

    private Reply<LessonEdit> Review(BulletView lesson, bool isApproved) =>
        playbook.FindDraft(lesson.Id)!.Review.PendingIn is not { } circle
            ? new Refusal(ErrorCodes.Conflict, "The lesson is not awaiting review. Call lessons.list with the status 'pending' to list those that are.")
        : !circle.Reviewers.Contains(state.Self)
            ? new Refusal(
                ErrorCodes.OperationDenied,
                $"This peer is not an admin of '{circle.Name}'. Call circle.members to list the admins, and ask one of them."
            )
        : new LessonEdit(lesson.Id, [(Mark(lesson.Id, isApproved ? BulletMark.Approved : BulletMark.Rejected), circle.Audience)]);

    private static Reply<BulletCount> CreateLesson(LessonCommands.Add add)
    {
        var text = PlaybookRules.Sanitize(add.Text);
        var tools = add.Tools.DistinctBy(tool => tool.Id).Select(tool => new BulletTool { Id = tool.Id, DefinitionHash = tool.DefinitionHash }).ToList();
        return Encoding.UTF8.GetByteCount(text) is > PlaybookRules.MaxTextBytes and var size
                ? new Refusal(ErrorCodes.TooLarge, $"The lesson has {size} bytes, and the maximum is {PlaybookRules.MaxTextBytes}. Shorten it, or split it.")
            : !PlaybookRules.IsValidText(text) ? new Refusal(ErrorCodes.InvalidParams, "The lesson has no text. Pass one or two sentences of advice.")
            : tools.Count > PlaybookRules.MaxTools || !tools.TrueForAll(tool => PlaybookRules.IsValidToolId(tool.Id))
                ? new Refusal(
                    ErrorCodes.InvalidParams,
                    $"Invalid tools: expected at most {PlaybookRules.MaxTools} tool IDs, each a single line of 1 to {PlaybookRules.MaxToolIdBytes} bytes."
                )
            : Redactor.Validate("tools", string.Join(' ', tools.Select(tool => tool.Id))) is { } disclosure ? disclosure
            : new BulletCount
            {
                Section = PlaybookSections.Insights,
                Text = text,
                Project = add.Project ?? "",
                Tools = { tools },
            };
    }

    /// <summary>Returns the audiences with which a lesson was shared, excluding the circles that this peer has left.</summary>
    private List<Audience> GetAudiences(BulletDraft lesson) =>
        [
            .. lesson
                .Records.Where(record => record.IsProposal)
                .Select(record => record.Envelope.Audience)
                .DefaultIfEmpty(lesson.Origin.Audience)
                .Distinct()
                .Where(audience => audience.CircleId is null || access.Directory.In(scope).FindCircle(audience) is not null),
        ];

    private bool IsOwn(string id) => playbook.FindDraft(id)?.Records.Any(record => record.IsProposal && record.Author == state.Self) == true;

    private bool IsExemptFromReview(Audience audience) => access.Directory.FindCircle(audience)?.Reviewers.Contains(state.Self) ?? true;

    private string GetName(Audience audience) => access.Directory.GetAudienceName(audience);

    private PlaybookDelta Mark(string id, BulletMark mark) =>
        new()
        {
            TaskType = taskType,
            Bullets =
            {
                new BulletCount { RetractedId = id, Mark = mark },
            },
        };
}
