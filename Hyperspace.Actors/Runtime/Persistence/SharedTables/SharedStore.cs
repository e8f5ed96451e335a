using Akka.Event;
using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>
/// A store that keeps its data in tables instead of an event journal. If the peer uses PostgreSQL, the store's rows are kept there. Each process then has a
/// copy of the rows in a local SQLite file, called a mirror.
/// </summary>
/// <param name="FileName">The name of the mirror file in the data directory, which is also the store's name in the database.</param>
/// <param name="Open">Opens the file at a path and creates its tables.</param>
/// <param name="Tables">The names of the tables whose rows are stored in the database.</param>
internal sealed record SharedStore(string FileName, Func<string, SqliteConnection> Open, IReadOnlyList<string> Tables)
{
    /// <summary>
    /// The SQL that adds the rows of the attached file <c>unshared</c> to the store. Set it if an earlier build kept the store on each machine. A process then
    /// keeps its earlier rows until it next leads, and adds them.
    /// </summary>
    public string? MergeSql { get; init; }

    /// <summary>Returns a factory for the writer that copies this store's changes to PostgreSQL. Returns null if the peer does not use PostgreSQL.</summary>
    /// <param name="options">The peer's options, including this process's term.</param>
    /// <param name="log">The logger for write failures.</param>
    public Func<StoreOutboxWriter>? GetWriterFactory(PeerOptions options, ILoggingAdapter log) =>
        GetWriterFactory(options, warning => log.Warning("{0}", warning));

    /// <inheritdoc cref="GetWriterFactory(PeerOptions, ILoggingAdapter)"/>
    public Func<StoreOutboxWriter>? GetWriterFactory(PeerOptions options, ILogger log) =>
        GetWriterFactory(options, warning => log.LogWarning("{Warning}", warning));

    private Func<StoreOutboxWriter>? GetWriterFactory(PeerOptions options, Action<string> warn)
    {
        if (options.Database is not { } database)
        {
            return null;
        }

        return () => StoreOutboxWriter.Start(database, this, options.DataDirectory, warn);
    }
}
