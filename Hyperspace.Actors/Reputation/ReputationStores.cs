using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Reputation;

/// <summary>Declares the file and the journal format in which ratings and trust are stored.</summary>
public static class ReputationStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(RecordStore.GetFileName(Ratings.SetName), DataFileUses.None, DataFileKind.Database))
        {
            JournalFormats = [("reputation", () => ReputationJournal.Format)],
        };
}
