using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Contracts.Tasks;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Files;

/// <summary>Keeps the contents of files in a cluster's database, from which the next leader restores them. All methods block.</summary>
internal sealed class PostgresFiles(DatabaseUrl url, long term)
{
    private const int ChunkBytes = 1 << 20;
    private const int TimeoutSeconds = 60;

    private volatile bool _hasTable;

    /// <summary>Moves the files of a peer that had no database until now.</summary>
    public static void Migrate(DatabaseUrl url, string folder, bool isLeader, Action<string> _)
    {
        if (isLeader && Directory.Exists(folder))
        {
            var database = new PostgresFiles(url, term: 0);
            foreach (var hash in Directory.GetFiles(folder).Select(Path.GetFileName).Where(FileRef.IsHash))
            {
                database.Upload(hash!, Path.Combine(folder, hash!));
                File.Delete(Path.Combine(folder, hash!));
            }
        }
    }

    /// <summary>Writes all files to a folder.</summary>
    public static void Copy(DatabaseSnapshot snapshot, string folder)
    {
        if (snapshot.HasTable("file_chunks"))
        {
            PrivateFiles.CreateDirectory(folder);
            snapshot.Read("SELECT hash, content FROM hyperspace.file_chunks ORDER BY hash, number", row =>
            {
                using var file = PrivateFiles.Open(Path.Combine(folder, Path.GetFileName(row.GetString(0))), FileMode.OpenOrCreate);
                file.Position = file.Length;
                file.Write(row.GetFieldValue<byte[]>(1));
            });
        }
    }

    /// <summary>Deletes the local copies of an earlier term, which no other leader's retention or erasure would reach.</summary>
    public static void ClearCache(string folder)
    {
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>Stores a file in one transaction, unless the database has it.</summary>
    public void Upload(string hash, string path)
    {
        using var connection = Open();
        using var transaction = connection.BeginTransaction();
        using var file = File.OpenRead(path);
        var buffer = new byte[Math.Clamp(file.Length, 1, ChunkBytes)];
        for (var number = 0; number == 0 || file.Position < file.Length; number++)
        {
            var chunk = new ArraySegment<byte>(buffer, 0, file.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false));
            if (Execute(connection, "INSERT INTO hyperspace.file_chunks VALUES ($1, $2, $3) ON CONFLICT DO NOTHING", hash, number, chunk) == 0)
            {
                return;
            }
        }

        transaction.Commit();
    }

    /// <summary>Writes a file to a new path. Returns false if the database does not have it.</summary>
    public bool Download(string hash, string path)
    {
        using var connection = Open();
        using var command = connection.Command("SELECT content FROM hyperspace.file_chunks WHERE hash = $1 ORDER BY number", hash);
        using var rows = command.ExecuteReader(System.Data.CommandBehavior.SequentialAccess);
        using var file = PrivateFiles.Open(path, FileMode.CreateNew);
        var isFound = false;
        while (rows.Read())
        {
            isFound = true;
            using var chunk = rows.GetStream(0);
            chunk.CopyTo(file);
        }

        file.Flush(flushToDisk: true);
        return isFound;
    }

    public List<string> List()
    {
        using var connection = Open();
        return connection.Query("SELECT hash FROM hyperspace.file_chunks WHERE number = 0", row => row.GetString(0));
    }

    /// <summary>Deletes files. The term keeps a replaced leader from deleting its successor's files.</summary>
    public void Delete(string[] hashes)
    {
        using var connection = Open();
        using var transaction = connection.BeginTransaction();
        Execute(connection, "SELECT hyperspace.hold_term($1, false)", term);
        Execute(connection, "DELETE FROM hyperspace.file_chunks WHERE hash = ANY($1)", [hashes]);
        transaction.Commit();
    }

    private static int Execute(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        using var command = connection.Command(sql, parameters);
        return command.ExecuteNonQuery();
    }

    private NpgsqlConnection Open()
    {
        if (!_hasTable)
        {
            using var connection = PostgresConnection.Open(url);
            const string Create = "CREATE TABLE IF NOT EXISTS hyperspace.file_chunks (hash text, number integer, content bytea, PRIMARY KEY (hash, number))";
            Execute(connection, $"SELECT pg_advisory_xact_lock({PostgresSchema.SchemaLockId}); {Create}");
            _hasTable = true;
        }

        return PostgresConnection.Open(url, TimeoutSeconds);
    }
}
