using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Chain;

/// <summary>Declares the persistent data that chain transactions use.</summary>
public static class ChainStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("chain", () => ChainJournal.Format)] };
}
