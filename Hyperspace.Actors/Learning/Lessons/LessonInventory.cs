using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// Lists a scope's lessons for review and editing, including held, withheld and replaced ones. To give lessons to an agent, use
/// <c>LessonSelector</c>. Results reflect all earlier writes. This type is thread-safe.
/// </summary>
public sealed class LessonInventory
{
    private readonly LessonCatalog _catalog;
    private readonly IPeerDirectory _directory;

    internal LessonInventory(LessonCatalog catalog, IPeerDirectory directory)
    {
        _catalog = catalog;
        _directory = directory;
    }

    /// <summary>Returns the lessons of a task type, or of all task types if it is null.</summary>
    public async Task<List<LessonEntry>> ListAsync(ProjectScope scope, string? taskType, CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return SelectLessons(_catalog.GetAll(taskType), scope);
    }

    /// <summary>Returns the lessons that may await a person's approval. Most lessons cannot, and are skipped before their playbook is applied.</summary>
    public async Task<List<LessonEntry>> ListApprovableAsync(ProjectScope scope, CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return SelectLessons(_catalog.GetAll().Where(entry => entry is LessonEntry { MayAwaitPerson: true }), scope);
    }

    /// <summary>Returns the lessons of all scopes without waiting for the latest writes, so that a failing store cannot block a diagnosis.</summary>
    public IEnumerable<LessonEntry> ListLoaded() => _catalog.GetAll().OfType<LessonEntry>();

    /// <summary>Returns the lessons whose ID starts with a lowercase prefix.</summary>
    public async Task<List<LessonEntry>> FindAsync(ProjectScope scope, string idPrefix, CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return SelectLessons(_catalog.Find(idPrefix), scope);
    }

    /// <summary>Returns each task type that has lessons or example runs, and whether a scope may see any of them.</summary>
    public async Task<Dictionary<string, bool>> GetTaskTypesAsync(ProjectScope scope, CancellationToken cancellationToken)
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return _catalog
            .GetTaskTypes()
            .ToDictionary(name => name, name => _catalog.GetAll(name).Any(entry => entry.In(scope, _directory, _catalog) is not null));
    }

    private List<LessonEntry> SelectLessons(IEnumerable<CatalogEntry> entries, ProjectScope scope) =>
        [.. entries.OfType<LessonEntry>().Select(entry => entry.In(scope.WithoutSharedLessons(), _directory, _catalog)).OfType<LessonEntry>()];
}
