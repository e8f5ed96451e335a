using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tasks;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors;

/// <summary>
/// The journal and store formats that this build can read. Used to check compatibility when a peer fails over between processes of different builds.
/// </summary>
public static class PeerFormats
{
    private static readonly (string Name, JournalFormat Format)[] Formats =
    [
        ("bridge", TransferJournal.Format),
        ("chain", ChainJournal.Format),
        ("charge", ChargeJournal.Format),
        ("fetch", FetchJournal.Format),
        ("learning", LearningJournal.Format),
        ("ledger", LedgerJournal.Format),
        ("micropayments", ChannelJournal.Format),
        ("reputation", ReputationJournal.Format),
        ("state", SessionJournal.Format),
        ("tasks", TasksJournal.Format),
        ("tools", ToolsJournal.Format),
    ];

    /// <summary>
    /// The name and version of every event, snapshot and file format, for example <c>state/session-begun:1</c>. A build writes only formats that it can also
    /// read.
    /// </summary>
    public static IReadOnlyList<string> All { get; } =
    [
        .. Formats.SelectMany(format => format.Format.Manifests.Select(manifest => $"{format.Name}/{manifest}")),
        .. Enumerable.Range(1, ExperienceFile.SchemaVersion).Select(version => $"{ExperienceFile.FileName}:{version}"),
        .. Enumerable.Range(1, MatrixStore.Version).Select(version => $"{MatrixStore.FileName}:{version}"),
        SharedStore.Format,
    ];

    /// <summary>Creates the local mirrors of all stores whose rows are in the peer's database, for a peer that uses a database.</summary>
    /// <param name="dataDirectory">The directory that contains the mirror files.</param>
    /// <param name="log">Receives messages about the progress of long operations, synchronization failures, and mirror files that were moved aside.</param>
    public static StoreMirrorSet CreateStoreMirrors(string dataDirectory, Action<string> log) =>
        new([NoteStore.Shared, ExperienceFile.Shared, MatrixStore.Shared, PriceQuotes.Shared, LedgerFile.Shared], dataDirectory, log);
}
