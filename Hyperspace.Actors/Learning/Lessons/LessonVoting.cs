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

    /// <summary>Returns the vote that keeps a lesson and its rewordings out of use. It holds no text, so it outlasts the lesson.</summary>
    public LessonWrite Reject(LessonInfo lesson, bool isDeleted = false)
    {
        var reports = state.GetReports(lesson.Id);
        var circle = policy.GetAudiences(lesson).Find(own => own.CircleId is not null) ?? (isDeleted ? lesson.HeldFor : null) ?? lesson.Audience;
        var audience = circle.IsPublic ? scope.Private : policy.OrPrivate(circle, SignedLesson.GetVoteSlot(lesson.Id));
        return ChangeVote(lesson.Id, audience, vote =>
        {
            vote.TaskType = taskType;
            vote.IsRejected = true;
            vote.IsHidden |= isDeleted && audience == Audience.Private;
            vote.Causes.Clear();
            vote.Causes.AddRange(reports[0].Lesson!.Causes);
        });
    }

    public LessonEdit Restore(string id)
    {
        var own = state.GetVotes(id).Where(vote => vote.Author == state.Self && vote.Vote!.IsRejected);
        var reachable = own.Where(vote => vote.Audience.IsPrivate || scope.Includes(vote.Audience));
        return new([], [], [.. reachable.Select(known => ChangeVote(id, known.Audience, vote => vote.IsRejected = false))]);
    }

    public LessonWrite ChangeVote(string id, Audience audience, Action<LessonVote> change)
    {
        var known = state.GetVotes(id).Find(vote => vote.Author == state.Self && vote.Audience == audience);
        var vote = known?.Vote!.Clone() ?? new LessonVote { LessonId = id, TaskType = audience.IsPublic ? taskType : "" };
        change(vote);
        return new(EnvelopeTypes.LessonVote, SignedLesson.GetVoteSlot(id), vote, audience);
    }
}
