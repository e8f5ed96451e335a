using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Decides which of a scope's text may reach the caller for which its agent works. A scope without a caller has no such limit.</summary>
public sealed class CallerAccess(ProjectScope scope, IPeerDirectory directory)
{
    private ProjectScope CallersScope => field ??= directory.GetReaderScope(scope.OnBehalfOf!.Audience!);

    /// <summary>Returns whether the caller may read a run or a note.</summary>
    /// <param name="audience">The text's audience.</param>
    /// <param name="taskType">The text's task type, or null if it has none.</param>
    public bool MayRead(Audience audience, string? taskType)
    {
        if (scope.OnBehalfOf is not { } caller || audience.IsPublic)
        {
            return true;
        }

        var isInScope = caller.Audience is null || caller.Audience == scope.Audience || (!caller.Audience.IsPublic && CallersScope.Includes(audience));
        var isOfTenant = taskType is null ? caller.TaskTypes is null : caller.Allows(taskType);
        return isInScope && isOfTenant && directory.IsInAudience(caller.Peer, audience);
    }

    /// <summary>Returns whether the work may receive a lesson: the caller may read it, or the seller shares it.</summary>
    internal bool Admits(LessonInfo lesson)
    {
        if (scope.OnBehalfOf is not { } caller)
        {
            return true;
        }

        // A result that leaves the peer must not bypass a circle's review.
        var awaitsReview = lesson.Stage.Has(StageReasons.AwaitsReview);
        if (MayRead(lesson.Audience, lesson.TaskType))
        {
            return !awaitsReview || directory.GetRelation(caller.Peer) == PeerRelation.Self;
        }

        // As for a task's caller, a peer in a circle never shares its private lessons.
        return caller.SharesLessons && !awaitsReview && (directory.Circles.Count == 0 || (!lesson.Audience.IsPrivate && lesson.Audience == scope.Audience));
    }

    /// <summary>Returns whether a delivered lesson can reach another peer that may not read it otherwise.</summary>
    internal bool Discloses(LessonInfo lesson) =>
        scope.OnBehalfOf is { SharesLessons: true } caller
        && !MayRead(lesson.Audience, lesson.TaskType)
        && directory.GetRelation(caller.Peer) != PeerRelation.Self;
}
