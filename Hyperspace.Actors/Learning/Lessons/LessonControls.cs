using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The facts that decide which changes of a lesson are possible, and whom they affect.</summary>
/// <param name="Erased">The audiences from which a deletion erases the lesson. Empty if it only hides the lesson on this peer.</param>
/// <param name="Circle">The circle that has the lesson, or null.</param>
public sealed record LessonStanding(IReadOnlyList<Audience> Erased, CircleInfo? Circle)
{
    /// <summary>Whether this peer is an admin of the circle.</summary>
    public bool IsAdmin { get; init; }

    /// <summary>Whether a correction needs an admin's approval.</summary>
    public bool NeedsReview { get; init; }

    /// <summary>Whether another person has also recorded the lesson.</summary>
    public bool HasOtherAuthor { get; init; }

    /// <summary>Whether the lesson corrects another person's lesson, which returns after a deletion.</summary>
    public bool CorrectsOtherAuthor { get; init; }

    /// <summary>Whether this peer has rejected the lesson.</summary>
    public bool IsRejectedHere { get; init; }

    /// <summary>Whether an admin's takedown is in force.</summary>
    public bool IsTakenDown { get; init; }
}

/// <summary>Predicts the effects of changes with the rules that carry them out, and lists hidden lessons. This type is thread-safe.</summary>
public sealed class LessonControls
{
    private readonly LessonProjection _view;
    private readonly LearningAccess _access;

    internal LessonControls(LessonProjection view, LearningAccess access)
    {
        _view = view;
        _access = access;
    }

    /// <summary>Returns a lesson's standing in a scope.</summary>
    public LessonStanding GetStanding(LessonInfo lesson, ProjectScope scope) =>
        _view.Read(state =>
        {
            var policy = new LessonAudiencePolicy(state, _access, scope);
            var deletion = new LessonDeletion(lesson.TaskType, state, scope, new(lesson.TaskType, state, scope, policy));
            var isTakenDown = state.IsTakenDown(lesson.Id);

            // A takedown leaves its author a private copy, whose owner is the circle.
            var circle = lesson
                .GetAudiences()
                .Where(audience => audience.CircleId is not null || (isTakenDown && audience.Owner.Length > 0))
                .Select(audience => _access.Directory.In(scope).FindCircle(Audience.ForCircle(audience.Owner)))
                .FirstOrDefault(found => found is not null);
            return new LessonStanding(deletion.Delete(lesson).Audiences, circle)
            {
                IsAdmin = circle is not null && state.IsAdmin(circle.Audience),
                NeedsReview = circle is not null && state.NeedsReview(circle.Audience),
                HasOtherAuthor = deletion.HasOtherAuthor(lesson.Id),
                CorrectsOtherAuthor = state.GetReports(lesson.Id).SelectMany(report => report.Lesson!.Replaces).Any(deletion.HasOtherAuthor),
                IsRejectedHere = state.GetVotes(lesson.Id).Exists(vote => vote.Author == state.Self && vote.Vote!.IsRejected),
                IsTakenDown = isTakenDown,
            };
        });

    /// <summary>Returns the lessons that the user has hidden in a scope. A token's scope has none.</summary>
    public async Task<List<LessonEntry>> ListHiddenAsync(ProjectScope scope, CancellationToken cancellationToken)
    {
        await _view.Catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        if (scope.Tenant is not null || scope.OnBehalfOf is not null)
        {
            return [];
        }

        var hidden = _view.Read(state => state.ListHidden().ToList());
        return [.. hidden.Select(lesson => new LessonEntry(lesson.TaskType, lesson).In(scope, _access.Directory, _view.Catalog)).OfType<LessonEntry>()];
    }

    /// <inheritdoc cref="LessonState.GetWordings"/>
    public List<string> GetWordings(LessonInfo lesson) => lesson.Rewords is null ? [lesson.Id] : _view.Read(state => state.GetWordings(lesson.Id));
}
