using Akka.Event;
using Hyperspace.Actors.Configuration;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>A store that is no journal. Where a peer has a database its rows are there, and each process has a replica of them in a file (ADR-0059).</summary>
/// <param name="FileName">The replica's name in the data directory, and the store's name in the database.</param>
/// <param name="Open">Opens the file of a path, with all its tables.</param>
/// <param name="Tables">Those whose rows are in the database.</param>
internal sealed record SharedStore(string FileName, Func<string, SqliteConnection> Open, IReadOnlyList<string> Tables)
{
    /// <summary>What a build says that keeps its stores so; see <see cref="DatabaseOptions.Formats"/>.</summary>
    public const string Format = "rows:1";

    /// <summary>Has a connection keep up what is derived from the tables, such as a full-text index, while rows come from the database.</summary>
    public Action<SqliteConnection> KeepIndexes { get; init; } = _ => { };

    /// <summary>What begins to write this store into the database of a peer; null: it has none.</summary>
    /// <param name="options">The peer's, with the term of this process.</param>
    /// <param name="log">Told when rows can't be written.</param>
    public Func<RowWriter>? WriterFor(PeerOptions options, ILoggingAdapter log) =>
        options.Database is { } database ? () => RowWriter.Begin(database, this, options.DataDirectory, warning => log.Warning("{0}", warning)) : null;
}
