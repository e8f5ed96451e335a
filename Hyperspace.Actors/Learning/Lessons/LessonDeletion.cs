using Hyperspace.Actors.Guard;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Decides which reports to retract or hide when a lesson is deleted.</summary>
internal sealed class LessonDeletion(string taskType, LessonState state, ProjectScope scope, LessonVoting voting)
{
    /// <summary>Erases the user's own reports of a lesson and of its earlier versions. Without any, the lesson is only hidden on this peer.</summary>
    public LessonEdit Delete(LessonInfo lesson)
    {
        if (GetOwn(lesson.Id).Count == 0)
        {
            return voting.Hide(lesson);
        }

        var ids = GetVersionIds(lesson.Id);
        var edit = Retract(ids);

        // Another author's report can only be hidden. Hiding a derived lesson keeps the reflector from deriving it again.
        var idsToHide = lesson.IsGenerated ? ids : ids.FindAll(HasOtherAuthor);
        var hidingVotes = idsToHide.Select(id => voting.ChangeVote(id, Audience.Private, vote => vote.IsHidden = true));

        // A rejection comes last, because it can take the slot of a hiding vote.
        var rejects = lesson.IsGenerated && scope.Origin == TextOrigin.Person && !(lesson.Rewords is not null && RestoresOriginal(lesson.Id));
        LessonWrite[] rejection = rejects ? [voting.RejectDeleted(lesson)] : [];
        return edit with { Written = [.. edit.Written, .. hidingVotes, .. rejection] };
    }

    /// <summary>Returns whether another person in the scope has reported a lesson.</summary>
    public bool HasOtherAuthor(string id) => state.GetReports(id).Exists(report => !state.IsOwn(report) && scope.Includes(report.Audience));

    /// <summary>Returns whether deleting a correction brings another person's lesson back.</summary>
    public bool RestoresOriginal(string id) =>
        state
            .GetReports(id)
            .SelectMany(report => report.Lesson!.Replaces)
            .Any(old => HasOtherAuthor(old) && state.Find(old)?.Lesson is { ReplacedBy: not null } original && !original.Stage.Has(StageReasons.Rejected));

    // The user's earlier versions of a lesson are deleted with it, or they would become active again.
    private List<string> GetVersionIds(string lessonId)
    {
        List<string> ids = [lessonId];
        for (var i = 0; i < ids.Count; i++)
        {
            if (GetOwn(ids[i]) is not [var own, ..])
            {
                break;
            }

            // Publishing gives a lesson a second ID if redaction changes its text.
            var published = PlaybookRules.GetBulletId(new LessonRecord(own.Lesson) { Text = Redactor.Apply(own.Lesson!.Text, Audience.Public) });
            ids.AddRange([.. own.Lesson.Replaces.Append(published).Where(id => GetOwn(id).Count > 0).Except(ids)]);
        }

        return ids;
    }

    // Only its signer can delete a record. A linked device's report is hidden everywhere until that device deletes it.
    public LessonEdit Retract(List<string> ids)
    {
        var reports = ids.SelectMany(GetOwn).Where(report => scope.CanChange(report.Audience, report.Lesson!.Project)).ToList();
        var requests = reports
            .Where(report => report.Author != state.Self)
            .GroupBy(report => (report.LessonId, report.Audience), report => report.Id)
            .Select(linked => voting.ChangeVote(linked.Key.LessonId, linked.Key.Audience, vote => vote.Retracts.AddRange(linked)));
        var audiences = reports.Select(report => report.Audience).Distinct();
        return new LessonEdit([], [.. audiences], [.. requests]) { Retracted = reports.FindAll(report => report.Author == state.Self) };
    }

    private List<SignedLesson> GetOwn(string id) => state.GetOwnReports(id, taskType);
}
