using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Decides which votes this peer signs for a lesson.</summary>
internal sealed class LessonVoting(string taskType, LessonState state, ProjectScope scope, LessonAudiencePolicy policy)
{
    public LessonEdit Rate(LessonInfo lesson, bool isHelpful)
    {
        var audience = policy.GetRatingAudience(policy.GetAudiences(lesson));
        return new([lesson.Id], [], [.. Vote(lesson.Id, audience, isHelpful)]);
    }

    // Scores ignore an author's vote on their own lesson, so that vote is private. A "wrong" verdict still ranks the lesson last on this peer.
    private IEnumerable<LessonWrite> Vote(string id, Audience audience, bool isHelpful)
    {
        var target = state.GetOwnReports(id, taskType).Count > 0 ? Audience.Private : policy.OrPrivate(audience, SignedLesson.GetVoteSlot(id));
        var verdict = isHelpful ? LessonVerdict.Helpful : LessonVerdict.Wrong;
        var latest = state
            .GetVotes(id)
            .Where(state.IsOwn)
            .OrderByDescending(vote => vote.Vote!.Revision)
            .ThenBy(vote => vote.Id, StringComparer.Ordinal)
            .FirstOrDefault();
        return latest?.Audience == target && latest.Vote!.Verdict == verdict ? [] : [ChangeVote(id, target, SetVerdict)];

        void SetVerdict(LessonVote vote)
        {
            vote.Verdict = verdict;
            vote.Revision = (latest?.Vote!.Revision ?? 0) + 1;
        }
    }

    public LessonEdit Confirm(LessonInfo lesson)
    {
        var circle = policy.GetAudiences(lesson).Find(own => own.CircleId is not null);
        var audience = policy.OrPrivate(circle ?? scope.Private, SignedLesson.GetVoteSlot(lesson.Id));
        return new([lesson.Id], [], [ChangeVote(lesson.Id, audience, SetConfirmed)]);

        void SetConfirmed(LessonVote vote)
        {
            vote.IsCompatible = true;
            vote.IsConfirmedByPerson |= scope.Origin == TextOrigin.Person;
        }
    }

    /// <summary>Rejects a lesson together with its earlier wordings, which would otherwise return where a takedown erases it.</summary>
    public LessonEdit Reject(LessonInfo lesson)
    {
        var audience = GetRejectionAudience(lesson, isDeleted: false);

        // An admin's restoration overrules a member's vote in the circle. An admin's next takedown ends the restoration.
        if (state.IsRestored(lesson.Id, audience) && !state.IsAdmin(audience))
        {
            audience = Audience.PrivateTo(audience.Owner);
        }

        return new([], [], [.. state.GetWordings(lesson.Id).Select(id => RejectIn(id, audience, hides: false, id == lesson.Id ? "" : lesson.Id))]);
    }

    /// <summary>Returns the vote that keeps the rewordings of a deleted lesson out of use.</summary>
    public LessonWrite RejectDeleted(LessonInfo lesson)
    {
        var audience = GetRejectionAudience(lesson, isDeleted: true);
        return RejectIn(lesson.Id, audience, hides: audience == Audience.Private);
    }

    /// <summary>Hides a lesson with a private vote. A person also rejects it, so that this peer derives no other wording of it.</summary>
    public LessonEdit Hide(LessonInfo lesson)
    {
        var isRejected = (lesson.IsGenerated && scope.Origin == TextOrigin.Person) || state.GetOwnReports(lesson.Id, taskType).Count > 0;
        var owner = GetRejectionAudience(lesson, isDeleted: true).Owner;
        var hiding = isRejected
            ? RejectIn(lesson.Id, Audience.PrivateTo(owner), hides: true)
            : ChangeVote(lesson.Id, Audience.Private, vote => vote.IsHidden = true);
        return new([], [], [hiding]);
    }

    /// <summary>Withdraws this peer's votes that hide or reject a lesson, or that reject its earlier wordings.</summary>
    public LessonEdit Restore(string id)
    {
        var writes =
            from wording in state.GetWordings(id)
            from known in state.GetVotes(wording)
            where known.Author == state.Self && (known.Audience.IsPrivate || scope.Includes(known.Audience))
            where known.Vote!.IsRejected || known.Vote.IsHidden
            select ChangeVote(wording, known.Audience, vote => (vote.IsRejected, vote.IsHidden, vote.RejectedWith) = (false, false, ""));
        return new([], [], [.. writes]);
    }

    private Audience GetRejectionAudience(LessonInfo lesson, bool isDeleted)
    {
        var circle = policy.GetAudiences(lesson).Find(own => own.CircleId is not null) ?? (isDeleted ? lesson.HeldFor : null) ?? lesson.Audience;
        return circle.IsPublic ? scope.Private : policy.OrPrivate(circle, SignedLesson.GetVoteSlot(lesson.Id));
    }

    // The vote holds no text, so it outlasts the lesson.
    private LessonWrite RejectIn(string id, Audience audience, bool hides, string rewording = "") => ChangeVote(id, audience, vote =>
        {
            // A wording's own rejection outlasts the restoration of its rewording.
            vote.RejectedWith = vote is { IsRejected: true, RejectedWith: "" } ? "" : rewording;
            vote.TaskType = taskType;
            vote.IsRejected = true;
            vote.IsHidden |= hides;
            vote.Causes.Clear();
            vote.Causes.AddRange(state.GetReports(id).Take(1).SelectMany(report => report.Lesson!.Causes));
        });

    public LessonWrite ChangeVote(string id, Audience audience, Action<LessonVote> change)
    {
        var known = state.GetVotes(id).Find(vote => vote.Author == state.Self && vote.Audience == audience);
        var vote = known?.Vote!.Clone() ?? new LessonVote { LessonId = id, TaskType = audience.IsPublic ? taskType : "" };
        change(vote);
        return new(EnvelopeTypes.LessonVote, SignedLesson.GetVoteSlot(id), vote, audience);
    }
}
