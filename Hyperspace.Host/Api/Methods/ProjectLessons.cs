using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Selects lessons by the place in which the current request works, without a query. This type is thread-safe.</summary>
internal sealed class ProjectLessons(LessonCatalog catalog, IPeerDirectory directory, LessonResults results)
{
    /// <summary>The folder of the latest action that a hook has reported, or null if there is none.</summary>
    public string? WorkFolder { get; set; }

    /// <summary>Returns where in the project a new lesson was learned. An MCP server stays in the folder in which it started, so hooks know better.</summary>
    public string GetLocation() =>
        directory.GetRequestScope() is var scope
        && scope.Location.Length == 0
        && !RequestScope.IsPerson
        && WorkFolder is { } folder
        && directory.Projects.Resolve(folder) is var work
        && work.Project == scope.Project
            ? work.Location
            : scope.Location;

    /// <summary>Returns the usable lessons of the project, most valuable first.</summary>
    /// <param name="getBonus">Returns the value to add to a lesson's score.</param>
    /// <param name="cancellationToken">Cancels the wait for earlier writes.</param>
    public async Task<IEnumerable<Dto.Lesson>> ListAsync(Func<BulletView, double> getBonus, CancellationToken cancellationToken) =>
        directory.GetRequestScope().Project is null ? [] : await FindAsync(lesson => lesson.Project is not null, getBonus, cancellationToken);

    /// <summary>Returns the usable lessons that meet a condition and do not belong to another project, most valuable first.</summary>
    public async Task<IEnumerable<Dto.Lesson>> FindAsync(
        Func<BulletView, bool> condition,
        Func<BulletView, double> getBonus,
        CancellationToken cancellationToken
    )
    {
        await catalog.WaitUntilCurrentAsync(cancellationToken);
        var scope = directory.GetRequestScope();
        return from stored in catalog.GetAll().OfType<LessonEntry>()
            where condition(stored.Lesson)
            let entry = stored.In(scope, directory) as LessonEntry
            let lesson = entry?.Lesson
            where lesson is { IsDelivered: true, IsDisputed: false, IsGenerated: false, Origin: < TextOrigin.Stranger }
            where lesson.Project is null || scope.Project is null || GitRepository.Matches(scope.Project, lesson.Project)
            orderby lesson.Score + scope.GetNearness(lesson.Location) + getBonus(lesson) descending, lesson.Confirmations descending, lesson.LearntAt descending
            select results.ToApi(entry);
    }
}
