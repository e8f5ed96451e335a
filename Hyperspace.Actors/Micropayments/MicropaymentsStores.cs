using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Declares the files and journal formats in which payments and the ledger are stored.</summary>
public static class MicropaymentsStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(LedgerFile.FileName, DataFileUses.None, DataFileKind.Database) { SharedTables = () => LedgerFile.Shared },
            new DataFile(LedgerAuditor.FileName, DataFileUses.None, DataFileKind.Database),
            new DataFile(ChallengeKey.FileName, DataFileUses.Backup | DataFileUses.Export) { EnsureCreated = directory => ChallengeKey.LoadOrCreate(directory) }
        )
        {
            JournalFormats =
            [
                ("bridge", () => TransferJournal.Format),
                ("charge", () => ChargeJournal.Format),
                ("fetch", () => FetchJournal.Format),
                ("ledger", () => LedgerJournal.Format),
                ("micropayments", () => ChannelJournal.Format),
                ("quotas", () => QuotaState.Format),
            ],
        };
}
