using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Identity;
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

    /// <summary>Whether an admin has restored the lesson, so that another member's correction needs an admin's approval.</summary>
    public bool IsRestored { get; init; }

    /// <summary>Whether the lesson corrects a lesson that its circle still has.</summary>
    public bool HasSharedOriginal { get; init; }

    /// <summary>Whether agents receive the lesson only after its playbook is resumed.</summary>
    public bool IsPaused { get; init; }

    /// <summary>The circles of the scope in which an edit replaces the lesson.</summary>
    public IReadOnlyList<Audience> SharedWith { get; init; } = [];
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
            var originals = state.GetReports(lesson.Id).SelectMany(report => report.Lesson!.Replaces).SelectMany(state.GetReports);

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
                CorrectsOtherAuthor = deletion.RestoresOriginal(lesson.Id),
                IsRejectedHere = state.GetVotes(lesson.Id).Exists(vote => vote.Author == state.Self && vote.Vote!.IsRejected),
                IsTakenDown = isTakenDown,
                IsRestored = circle is not null && state.IsRestored(lesson.Id, circle.Audience),
                HasSharedOriginal = originals.Any(report => report.Audience == circle?.Audience),
                IsPaused = IsPaused(lesson, scope),
                SharedWith = policy.GetAudiences(lesson).FindAll(audience => audience.CircleId is not null),
            };
        });

    /// <inheritdoc cref="Playbook.Withholds"/>
    public bool IsPaused(LessonInfo lesson, ProjectScope scope) =>
        _view.Catalog.GetPlaybook(lesson.TaskType).Withholds(lesson, scope.IsUnrestricted ? _access.Directory.GetReaderScope(lesson.Audience) : scope);

    /// <summary>Returns whether a record that awaits review is a lesson that agents receive only after its playbook is resumed.</summary>
    public bool IsPaused(SignedEnvelope record, ProjectScope scope) =>
        SignedLesson.Read(record) is { Lesson: not null } report && IsPaused(_view.Read(state => state.Preview(report)), scope);

    /// <summary>Returns the IDs of the corrections of the lessons whose ID starts with a prefix, in all scopes.</summary>
    public List<string> FindCorrections(string idPrefix) =>
        _view.Read(state => state.FindCorrected(idPrefix).SelectMany(state.ListCorrections).Select(report => report.LessonId).Distinct().ToList());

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
