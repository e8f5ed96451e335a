using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Declares the journal format of circles, and the file with the times of their last syncs.</summary>
public static class CirclesStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(Sync.SyncTimes.FileName, DataFileUses.Local)) { JournalFormats = [("circles", () => CirclesJournal.Format)] };
}
