using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Declares the journal format in which ratings and trust are stored.</summary>
public static class ReputationStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("reputation", () => ReputationJournal.Format)] };
}
