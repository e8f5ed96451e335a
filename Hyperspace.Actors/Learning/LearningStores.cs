using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Learning;

/// <summary>Declares the persistent data that the learning feature uses.</summary>
public static class LearningStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(ExperienceFile.FileName, DataFileUses.None, DataFileKind.Database) { Owner = Component.Learning },
            new DataFile(RunLog.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Learning, SharedTables = () => RunLog.Shared }
        )
        {
            JournalFormats = [("learning", () => LearningJournal.Format)],
        };
}
