using System.Runtime.InteropServices;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>Caches embeddings in <c>vectors.db</c>. Writes run in the background, in call order, and a failure is only logged.</summary>
internal sealed class VectorFile(PeerOptions options, ILogger log) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string Name = "vectors.db";

    private const string Schema = "CREATE TABLE IF NOT EXISTS vectors (key TEXT PRIMARY KEY, digest BLOB, width INTEGER, data BLOB);";

    private readonly SqliteDatabase _database = new(Path.Combine(options.DataDirectory, Name), Schema) { CreateMirror = Shared.GetWriterFactory(options, log) };

    /// <summary>The table that a cluster's database holds.</summary>
    public static SharedStore Shared { get; } =
        new(Name, path => SqliteFile.Open(path, Schema), ["vectors"]) { MergeSql = "INSERT OR IGNORE INTO main.vectors SELECT * FROM unshared.vectors" };

    /// <summary>Whether the file exists, or is being created.</summary>
    public bool Exists { get; private set; } = File.Exists(Path.Combine(options.DataDirectory, Name));

    /// <summary>Creates the file.</summary>
    public void Create()
    {
        Exists = true;
        Write(_ => { });
    }

    /// <summary>Returns the vectors that were saved with a key and a digest, or null. This method is thread-safe.</summary>
    public QuantizedVectors? Read(string? key, byte[] digest)
    {
        try
        {
            const string Sql = "SELECT width, data FROM vectors WHERE key = $0 AND digest = $1 AND width <> 0";
            return _database.Read(file => file.Query(Sql, Parse, key, digest)).FirstOrDefault();
        }
        catch (Exception e) when (e is SqliteException or IOException or DatabaseException or ObjectDisposedException)
        {
            log.LogDebug("Failed to read an embedding, so it is computed again: {Reason}", e.Message);
            return null;
        }

        // A negative width marks bytes. Earlier releases stored floats.
        static QuantizedVectors? Parse(SqliteDataReader row) =>
            row.GetInt32(0) < 0
                ? new(MemoryMarshal.Cast<byte, sbyte>((byte[])row[1]).ToArray(), -row.GetInt32(0))
                : QuantizedVectors.From([.. MemoryMarshal.Cast<byte, float>((byte[])row[1]).ToArray().Chunk(row.GetInt32(0))]);
    }

    /// <summary>Adds or replaces a row.</summary>
    public void Save(string key, byte[] digest, QuantizedVectors vectors) =>
        Write(file => file.Execute("INSERT OR REPLACE INTO vectors VALUES ($0, $1, $2, $3)", key, digest, -vectors.Width, vectors.ToBytes()));

    /// <summary>Erases a row, if it exists.</summary>
    public void Erase(string key) => Write(file => Erase(file, key));

    /// <summary>Erases the rows whose key has a prefix, if a function selects the rest of the key.</summary>
    public void Erase(string prefix, Predicate<string> isLeftOver) =>
        Write(file =>
        {
            var keys = file.Query("SELECT key FROM vectors WHERE key GLOB $0", row => row.GetString(0), prefix + "*");
            keys.FindAll(key => isLeftOver(key[prefix.Length..])).ForEach(key => Erase(file, key));
        });

    /// <summary>Completes the pending writes, and ignores later ones.</summary>
    public void Dispose()
    {
        Exists = false;
        _database.Dispose();
    }

    private void Erase(SqliteStatements file, string key)
    {
        if (file.Execute("DELETE FROM vectors WHERE key = $0", key) > 0)
        {
            _database.Erase();
        }
    }

    private void Write(Action<SqliteStatements> statements)
    {
        if (Exists)
        {
            WriteAsync().LogFailure(log, "save embeddings");
        }

        async Task WriteAsync()
        {
            try
            {
                await _database.WriteLocallyAsync(statements).ConfigureAwait(false);
            }
            catch (ObjectDisposedException)
            {
                // The peer is stopping. The next start sweeps the file.
            }
            catch (Exception e) when (e is SqliteException or IOException or DatabaseException)
            {
                log.LogWarning("Failed to update {File}. The next start repairs it. Reason: {Reason}", Name, e.Message);
            }
        }
    }
}
