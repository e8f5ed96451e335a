using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Configuration;

/// <summary>The database that has a peer's journals instead of files of its data directory.</summary>
/// <param name="Url">Where it is.</param>
/// <param name="Cluster">What the processes call themselves that take this peer over from each other; null: there is one process.</param>
public sealed record DatabaseOptions(DatabaseUrl Url, string? Cluster = null)
{
    /// <summary>The file of a data directory that says where its journals are instead.</summary>
    public const string MarkFile = "database";

    /// <summary>Which of the processes that have run this peer is this one, counted from 1: the database takes nothing from an earlier one.</summary>
    public long Term { get; init; }

    /// <summary>The latest time, in unix milliseconds, that processes of earlier terms may have signed.</summary>
    public ulong SignedUntilMs { get; init; }

    /// <summary>What this build reads of journals: it does not run a peer of which another build may have written more. Empty: that is not looked at.</summary>
    public IReadOnlyList<string> Formats { get; init; } = [];

    /// <summary>Imports the SQLite stores of the data directory when its journals move into the database, or null to import only the journals.</summary>
    public Action<DatabaseOptions, CancellationToken>? ImportStores { get; init; }

    /// <summary>Where this process takes connections of those that stand by when it runs the peer; null: they only wait.</summary>
    public ClusterEndpoint? Listen { get; init; }

    /// <summary>What this process shows to the others.</summary>
    public ProcessStatus Status { get; init; } = new();
}
