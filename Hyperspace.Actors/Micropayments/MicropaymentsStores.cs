using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Declares the files and journal formats in which payments and the ledger are stored, and their retention.</summary>
public static class MicropaymentsStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(LedgerFile.FileName, DataFileUses.None, DataFileKind.Database) { Owner = Component.Payments, SharedTables = () => LedgerFile.Shared },
            new DataFile(LedgerAuditor.FileName, DataFileUses.Local, DataFileKind.Database) { Owner = null },
            new DataFile(LedgerCompaction.FileName, DataFileUses.Local, DataFileKind.Database) { Owner = null },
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
                ("wallet", () => TokenTransferState.Format),
            ],
            GetRetentionRules = GetRetentionRules,
        };

    // Only strangers' closed credit channels are deleted. The final state of other channels and of charges rejects replayed vouchers and authorizations.
    private static IEnumerable<RetentionRule> GetRetentionRules() =>
        [
            new(Journals.Payments, "") { CheckpointAsync = LedgerActor.CompactAsync },
            new(Journals.Payments, "payer-channel-")
            {
                Apply = (key, snapshot, evt) =>
                    new PayerChannelSnapshot((((PayerChannelSnapshot?)snapshot)?.State ?? new PayerChannelState(ChannelKey.Parse(key))).Apply(evt)),
            },
            new(Journals.Payments, "payee-channel-")
            {
                ExpireAsync = PayeeChannelActor.ExpireAsync,
                Apply = (id, snapshot, evt) =>
                    new PayeeChannelSnapshot((((PayeeChannelSnapshot?)snapshot)?.State ?? new PayeeChannelState(new ChannelId(id))).Apply(evt)),
                Trim = (CountRequests, (snapshot, requests) => KeepNewest(((PayeeChannelSnapshot)snapshot).State, requests)),
            },
            new(Journals.Payments, "charge-")
            {
                Apply = (key, snapshot, evt) => new ChargeSnapshot((((ChargeSnapshot?)snapshot)?.State ?? new ChargeState(new PayerKey(key))).Apply(evt)),
            },
            new(Journals.Payments, "charged-payers") { Apply = (_, payers, evt) => ((ChargedPayersState?)payers ?? new([])).Apply(evt) },
            new(Journals.Payments, TokenTransferActor.Id)
            {
                Apply = (_, state, evt) => ((TokenTransferState?)state ?? TokenTransferState.Empty).Apply((TokenTransfer)evt),
            },
        ];

    // An upper bound: every event but a delivery may add a request.
    private static int CountRequests(object evt) =>
        evt switch
        {
            ChannelBatch batch => batch.Events.Sum(CountRequests),
            PayeeChannelEvents.Delivered => 0,
            _ => 1,
        };

    private static PayeeChannelSnapshot KeepNewest(PayeeChannelState state, int requests) =>
        new(state with { Requests = state.Requests.KeepNewest(requests + ChannelLimits.MinRetainedRequests) });
}
