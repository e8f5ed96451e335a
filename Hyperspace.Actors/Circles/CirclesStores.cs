using Hyperspace.Actors.Circles.Records;
using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Circles;

/// <summary>Declares the file and the journal format in which circles are stored.</summary>
public static class CirclesStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(CircleRecordStore.FileName, DataFileUses.Backup, DataFileKind.Database))
        {
            JournalFormats = [("circles", () => CirclesJournal.Format)],
        };
}
