using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.State;

/// <summary>Declares the journal format in which sessions are stored.</summary>
public static class StateStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("state", () => SessionJournal.Format)] };
}
