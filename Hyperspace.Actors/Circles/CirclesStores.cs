using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Circles;

/// <summary>Declares the journal format in which circles are stored.</summary>
public static class CirclesStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("circles", () => CirclesJournal.Format)] };
}
