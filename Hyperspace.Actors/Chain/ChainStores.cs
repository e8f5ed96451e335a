using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Chain;

/// <summary>Declares the journal format in which blockchain transactions are persisted.</summary>
public static class ChainStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("chain", () => ChainJournal.Format)] };
}
