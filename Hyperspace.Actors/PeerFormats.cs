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
/// What this build reads of journals and of the stores beside them, for processes of several builds that take a peer over from each other.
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

    /// <summary>Each kind of event and snapshot, as <c>state/session-begun:1</c>, and each form of a file. A build writes no others than it reads.</summary>
    public static IReadOnlyList<string> All { get; } =
    [
        .. Formats.SelectMany(format => format.Format.Manifests.Select(manifest => $"{format.Name}/{manifest}")),
        .. Enumerable.Range(1, ExperienceFile.Version).Select(version => $"{ExperienceFile.FileName}:{version}"),
        .. Enumerable.Range(1, MatrixStore.Version).Select(version => $"{MatrixStore.FileName}:{version}"),
        SharedStore.Format,
    ];

    /// <summary>The files in a data directory of all stores whose rows are in the database, where a peer has one.</summary>
    /// <param name="dataDirectory">Has them.</param>
    /// <param name="tell">Told how far long work is, when they can't be kept up, and when one is put aside.</param>
    public static Replicas ReplicasIn(string dataDirectory, Action<string> tell) =>
        new([NoteStore.Shared, ExperienceFile.Shared, MatrixStore.Shared, ShownPrices.Shared, LedgerFile.Shared], dataDirectory, tell);
}
