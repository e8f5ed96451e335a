using Akka.Event;
using Hyperspace.Actors.Configuration;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>
/// A store that is not event-sourced. If the peer uses a database, the store's rows are in the database and each process mirrors them in a local file
/// (ADR-0059).
/// </summary>
/// <param name="FileName">The name of the mirror file in the data directory, which is also the store's name in the database.</param>
/// <param name="Open">Opens the file at a path and creates its tables.</param>
/// <param name="Tables">The names of the tables whose rows are stored in the database.</param>
internal sealed record SharedStore(string FileName, Func<string, SqliteConnection> Open, IReadOnlyList<string> Tables)
{
    /// <summary>The format name declared by builds that keep their stores in database rows. See <see cref="DatabaseOptions.Formats"/>.</summary>
    public const string Format = "rows:1";

    /// <summary>Configures a connection to maintain derived data, such as a full-text index, while rows from the database are applied.</summary>
    public Action<SqliteConnection> MaintainIndexes { get; init; } = _ => { };

    /// <summary>Returns a factory that starts writing this store to the peer's database, or null if the peer has no database.</summary>
    /// <param name="options">The peer's options, including this process's term.</param>
    /// <param name="log">The logger for write failures.</param>
    public Func<StoreOutboxWriter>? GetWriterFactory(PeerOptions options, ILoggingAdapter log) =>
        options.Database is { } database ? () => StoreOutboxWriter.Start(database, this, options.DataDirectory, warning => log.Warning("{0}", warning)) : null;
}
