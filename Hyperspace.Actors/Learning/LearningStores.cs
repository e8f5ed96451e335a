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
            new DataFile(RunFile.FileName, DataFileUses.Backup, DataFileKind.Database)
            {
                Owner = Component.Learning,
                PrepareDatabase = PostgresRunSchema.Prepare,
                CopyFromDatabase = PostgresRunSchema.Copy,
                Salvage = RunFile.Salvage,
            }
        )
        {
            JournalFormats = [("learning", () => LearningJournal.Format)],
        };
}
