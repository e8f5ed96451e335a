using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Declares the journal format in which blockchain transactions are persisted, and their retention.</summary>
public static class ChainStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new()
        {
            JournalFormats = [("chain", () => ChainJournal.Format)],
            GetRetentionRules = () =>
                [new(Journals.Payments, "chain-transactions") { Apply = (_, state, evt) => ((ChainState?)state ?? new()).Apply((ChainEvent)evt) }],
        };
}
