using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Sqlite;

namespace Hyperspace.Actors.Learning;

/// <summary>Declares the persistent data that the learning feature uses.</summary>
public static class LearningStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(ExperienceFile.FileName, DataFileUses.None, DataFileKind.Database),
            new DataFile(CatalogCache.FileName, DataFileUses.None, DataFileKind.Database)
        )
        {
            JournalFormats = [("learning", () => LearningJournal.Format)],
        };

    /// <summary>
    /// Deletes the cache of the lesson catalog. Only the leader updates the cache, so a copy on a follower would retain text that was retracted later.
    /// </summary>
    public static void DeleteCache(string dataDirectory) => SqliteFile.Delete(Path.Combine(dataDirectory, CatalogCache.FileName));
}
