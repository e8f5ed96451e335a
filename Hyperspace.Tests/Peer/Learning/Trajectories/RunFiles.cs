using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning.Trajectories;

/// <summary>A record store and its view of runs, in a temporary directory. The local peer is author 1, and all others start as strangers.</summary>
internal sealed class RunFiles : IDisposable
{
    public static readonly string Self = Runs.Author(1).PeerId.ToString();

    private readonly RecordStore _records = new(SqliteFile.InMemory, Self, new FakeTimeProvider(Runs.Now));
    private RunCopies? _store;

    public RunFiles() => Records = new(_records, Runs.Author(1), new HybridClock(new FakeTimeProvider(Runs.Now)), TimeProvider.System, NullLogger.Instance);

    public string Folder { get; } = Directory.CreateTempSubdirectory("hyperspace-runs-").FullName;

    public FakePeerDirectory Peers { get; } = new(Self, PeerRelation.Stranger);

    public RecordExchange Records { get; }

    public void Trust(int author) => Peers.Set(Runs.Author(author).PeerId.ToString(), PeerRelation.Trusted);

    public RecordStore Store => _records;

    public RunFile File => field ??= new(Folder);

    /// <summary>Opens the index of copies, after closing the previous one.</summary>
    public RunCopies Open(ExperienceLimits? limits = null)
    {
        var time = new FakeTimeProvider(Runs.Now);
        _store?.Dispose();
        return _store = new RunCopies(
            Self,
            File,
            Records,
            new(new SqlRunStore(File, File.Changes, time), Records, time),
            limits ?? new ExperienceLimits(),
            Peers
        );
    }

    public void Dispose()
    {
        _store?.Dispose();
        File.Dispose();
        Records.Dispose();
        _records.Dispose();
        Directory.Delete(Folder, recursive: true);
    }
}
