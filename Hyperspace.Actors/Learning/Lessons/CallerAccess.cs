using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Decides which of a scope's text may reach the caller for which its agent works. A scope without a caller has no such limit.</summary>
public static class CallerAccess
{
    /// <summary>Returns whether the scope's caller may read a text.</summary>
    /// <param name="scope">The scope of the agent.</param>
    /// <param name="audience">The text's audience.</param>
    /// <param name="taskType">The text's task type.</param>
    /// <param name="directory">The user's circles.</param>
    public static bool CallerMayRead(this ProjectScope scope, Audience audience, string taskType, IPeerDirectory directory)
    {
        if (scope.OnBehalfOf is not { } caller || audience.IsPublic)
        {
            return true;
        }

        var isInScope = caller.Audience switch
        {
            null => true,
            { IsPublic: true } => false,
            var own => own == scope.Audience || directory.GetReaderScope(own).Includes(audience),
        };
        return isInScope && caller.Allows(taskType) && directory.IsInAudience(caller.Peer, audience);
    }

    /// <summary>Returns whether the scope's work may receive a lesson: its caller may read the lesson, or the seller shares it.</summary>
    internal static bool WorkMayReceive(this ProjectScope scope, LessonInfo lesson, IPeerDirectory directory)
    {
        if (scope.OnBehalfOf is not { } caller)
        {
            return true;
        }

        // A result that leaves the peer must not bypass a circle's review.
        var awaitsReview = lesson.Stage.Has(StageReasons.AwaitsReview);
        if (scope.CallerMayRead(lesson.Audience, lesson.TaskType, directory))
        {
            return !awaitsReview || directory.GetRelation(caller.Peer) == PeerRelation.Self;
        }

        // As for a task's caller, a peer in a circle never shares its private lessons.
        return caller.SharesLessons && !awaitsReview && (directory.Circles.Count == 0 || (!lesson.Audience.IsPrivate && lesson.Audience == scope.Audience));
    }

    /// <summary>Returns whether a delivered lesson can reach another peer that may not read it otherwise.</summary>
    internal static bool Discloses(this ProjectScope scope, LessonInfo lesson, IPeerDirectory directory) =>
        scope.OnBehalfOf is { SharesLessons: true } caller
        && !scope.CallerMayRead(lesson.Audience, lesson.TaskType, directory)
        && directory.GetRelation(caller.Peer) != PeerRelation.Self;

    /// <summary>Returns the scope for a list. A seller shares only the lessons that are delivered, because each delivery is recorded.</summary>
    internal static ProjectScope WithoutSharedLessons(this ProjectScope scope) =>
        scope.OnBehalfOf is { SharesLessons: true } caller ? scope with { OnBehalfOf = caller with { SharesLessons = false } } : scope;
}
