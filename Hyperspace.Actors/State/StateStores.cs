using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.State;

/// <summary>Declares the persistent data of sessions.</summary>
public static class StateStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("state", () => SessionJournal.Format)] };
}
