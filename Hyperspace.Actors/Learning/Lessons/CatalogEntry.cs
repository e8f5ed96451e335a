using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A lesson or an example run in the <see cref="LessonCatalog"/>.</summary>
/// <param name="Id">The bullet ID or trajectory ID.</param>
/// <param name="TaskType">The task type under which the entry is stored.</param>
/// <param name="Text">The searchable text: a lesson's text, or a run's input.</param>
/// <param name="Author">The author's peer ID.</param>
/// <param name="Audience">The peers that may see the entry.</param>
/// <param name="CreatedAt">The time at which the entry was signed, by the author's clock.</param>
public abstract record CatalogEntry(string Id, string TaskType, string Text, string Author, Audience Audience, DateTimeOffset CreatedAt)
{
    /// <summary>Returns the entry as a scope may see it, or null if the entry is outside the scope or its author is a stranger there.</summary>
    internal CatalogEntry? In(ProjectScope scope, IPeerDirectory directory, LessonCatalog catalog)
    {
        if (this is not LessonEntry { Lesson: var stored })
        {
            var isInScope = scope.Allows(TaskType) && scope.Includes(Audience) && scope.CallerMayRead(Audience, TaskType, directory);
            return isInScope && directory.In(scope).IsTrusted(Author, Audience) ? this : null;
        }

        if (
            stored.In(scope) is not { } lesson
            || !(scope.Allows(TaskType) || (scope.ReadsGeneralLessons && IsForEveryAgent(lesson, directory)))
            || !(lesson.IsSubscribed || directory.In(scope).IsTrusted(lesson.Author, lesson.Audience))
        )
        {
            return null;
        }

        lesson = catalog.GetStaged(lesson, scope, directory);

        // Text that is held or withdrawn is for a person to read.
        var isForPerson = (!lesson.IsDelivered || lesson.IsQuarantined) && !scope.OwnsText(lesson.TenantId);
        if (isForPerson || !scope.WorkMayReceive(lesson, directory))
        {
            return null;
        }

        lesson = lesson.Files.Count > 0 ? lesson.InCheckout(scope) : lesson;
        return ReferenceEquals(lesson, stored) ? this : new LessonEntry(TaskType, lesson);
    }

    // Without a circle, every lesson is private, so that audience is no decision against the peer's tokens.
    private bool IsForEveryAgent(LessonInfo lesson, IPeerDirectory directory) =>
        TaskType == Contracts.Tasks.TaskTypes.Default && (!lesson.Audience.IsPrivate || directory.Circles.Count == 0);
}

/// <summary>A lesson in the <see cref="LessonCatalog"/>.</summary>
public sealed record LessonEntry(string TaskType, LessonInfo Lesson)
    : CatalogEntry(Lesson.Id, TaskType, Lesson.Text, Lesson.Author, Lesson.Audience, Lesson.LearntAt ?? DateTimeOffset.UnixEpoch)
{
    /// <summary>Whether the lesson is active, or its playbook can make it so.</summary>
    internal bool MayBeActive => Lesson is { IsDelivered: true } or { Revision: not null } or { Section: PlaybookSections.Feedback };

    /// <summary>Whether the lesson awaits a person's approval, or its playbook can make it so.</summary>
    internal bool MayAwaitPerson =>
        Lesson is not { Stage.Reasons: 0, Revision: null, HeldFor: null, Evidence.Check: null, Origin: < Contracts.Wire.TextOrigin.Web }
        || PlaybookSections.IsFromFeedback(Lesson);

    /// <summary>Returns whether another entry has the same content. Lists are compared by their items.</summary>
    public bool Equals(LessonEntry? other) =>
        other is not null
        && TaskType == other.TaskType
        && Lesson with
        {
            Files = other.Lesson.Files,
            Sources = other.Lesson.Sources,
            Tools = other.Lesson.Tools,
            AppliesWhen = other.Lesson.AppliesWhen,
            Before = other.Lesson.Before,
            Evidence = Lesson.Evidence with { Ratings = other.Lesson.Evidence.Ratings },
            Origins = other.Lesson.Origins,
        } == other.Lesson
        && Lesson.Files.SequenceEqual(other.Lesson.Files)
        && Lesson.Sources.SequenceEqual(other.Lesson.Sources)
        && Lesson.AppliesWhen.SequenceEqual(other.Lesson.AppliesWhen)
        && Lesson.Before.SequenceEqual(other.Lesson.Before)
        && Lesson.Tools.SequenceEqual(other.Lesson.Tools)
        && Lesson.Evidence.Ratings.SequenceEqual(other.Lesson.Evidence.Ratings)
        && Lesson.Origins.SequenceEqual(other.Lesson.Origins);

    /// <inheritdoc/>
    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);
}

/// <summary>A successful run in the <see cref="LessonCatalog"/>. The run's steps stay on disk.</summary>
public sealed record RunEntry(string Id, string TaskType, string Text, string Author, Audience Audience, DateTimeOffset CreatedAt, double Reward)
    : CatalogEntry(Id, TaskType, Text, Author, Audience, CreatedAt);
