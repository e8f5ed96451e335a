using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>
/// Stores the files that are marked <see cref="DataFileUses.Failover"/>: as rows if the peer has a database, and otherwise in the data directory. A name is a
/// relative path with forward slashes. All methods block, and wait up to four seconds for an unavailable database.
/// </summary>
/// <param name="dataDirectory">The peer's data directory.</param>
/// <param name="database">The peer's database, or null. Writes are fenced by its term, unless the term is 0, as it is for a command-line tool.</param>
public sealed class SmallFiles(string dataDirectory, DatabaseOptions? database = null)
{
    /// <summary>Returns a file's location, for messages.</summary>
    public string Describe(string name) => database is null ? GetPath(name) : $"{name} in the table hyperspace.files";

    /// <summary>Returns a file's content up to <paramref name="maxBytes"/>, or null if the file does not exist.</summary>
    /// <exception cref="DatabaseException">The database is unavailable. This does not mean that the file is damaged.</exception>
    public byte[]? Read(string name, int maxBytes = 1 << 30)
    {
        if (database is not null)
        {
            return Query<byte[]>("SELECT substr(content, 1, $2) FROM hyperspace.files WHERE name = $1", name, maxBytes);
        }

        var path = GetPath(name);
        if (!Path.Exists(path))
        {
            return null;
        }

        try
        {
            using var file = new BinaryReader(File.OpenRead(path));
            return file.ReadBytes((int)Math.Min(file.BaseStream.Length, maxBytes));
        }
        catch (FileNotFoundException) when (!Path.Exists(path))
        {
            // Another thread has deleted the file since the check.
            return null;
        }
    }

    /// <summary>Returns the names of the files in a folder.</summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public IReadOnlyList<string> List(string folder)
    {
        if (database is not null)
        {
            return Query<string[]>("SELECT array_agg(name) FROM hyperspace.files WHERE starts_with(name, $1)", folder + "/") ?? [];
        }

        if (Directory.Exists(GetPath(folder)))
        {
            return Array.ConvertAll(Directory.GetFiles(GetPath(folder)), path => $"{folder}/{Path.GetFileName(path)}");
        }

        return [];
    }

    /// <summary>Reads the files in a folder as they are enumerated. A file that changes meanwhile can be missed or returned twice.</summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public IEnumerable<(string Name, byte[] Content)> ReadAll(string folder)
    {
        if (database is not null)
        {
            return ReadRows(folder);
        }

        return from path in Directory.Exists(GetPath(folder)) ? Directory.EnumerateFiles(GetPath(folder)) : []
            let name = $"{folder}/{Path.GetFileName(path)}"
            let content = Read(name)
            where content is not null
            select (name, content);
    }

    /// <summary>Creates or replaces a file atomically.</summary>
    /// <exception cref="IOException">The disk or the database cannot be written, or this process is no longer the leader.</exception>
    public void Write(string name, byte[] content)
    {
        if (database is not null)
        {
            Change("INSERT INTO hyperspace.files SELECT $2, $3 FROM fence ON CONFLICT (name) DO UPDATE SET content = excluded.content", name, content);
            return;
        }

        if (Path.GetDirectoryName(name) is { Length: > 0 } folder)
        {
            PrivateFiles.CreateDirectory(GetPath(folder));
        }

        PrivateFiles.Write(GetPath(name), content);
    }

    /// <summary>Deletes a file.</summary>
    /// <inheritdoc cref="Write" path="/exception"/>
    public void Delete(string name)
    {
        if (database is not null)
        {
            Change("DELETE FROM hyperspace.files USING fence WHERE name = $2", name);
            return;
        }

        File.Delete(GetPath(name));
        PrivateFiles.SyncEntry(GetPath(name));
    }

    private string GetPath(string name) => Path.Combine(dataDirectory, name);

    private IEnumerable<(string Name, byte[] Content)> ReadRows(string folder)
    {
        const string Page = "SELECT name, content FROM hyperspace.files WHERE starts_with(name, $1) AND name > $2 ORDER BY name LIMIT 100";
        for (var after = ""; ReadPage(after) is [.., var last] page; after = last.Name)
        {
            foreach (var file in page)
            {
                yield return file;
            }
        }

        List<(string Name, byte[] Content)> ReadPage(string after) =>
            Run(connection => connection.Query(Page, row => (row.GetString(0), row.GetFieldValue<byte[]>(1)), folder + "/", after));
    }

    private void Change(string sql, params object[] parameters)
    {
        try
        {
            const string Fence = "WITH fence AS (SELECT hyperspace.hold_term(coalesce(nullif($1, 0), term), false) FROM hyperspace.peer) ";
            Query<string>(Fence + sql, [database!.Term, .. parameters]);
        }
        catch (DatabaseException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    private T? Query<T>(string sql, params object[] parameters)
        where T : class =>
        Run(connection =>
        {
            using var command = connection.Command(sql, parameters);
            return command.ExecuteScalar() as T;
        });

    private T Run<T>(Func<Npgsql.NpgsqlConnection, T> query)
    {
        try
        {
            return PostgresConnection.RetryAsync(() => Task.FromResult(RunOnce())).GetAwaiter().GetResult();
        }
        catch (Exception e) when (e is System.Data.Common.DbException || PostgresConnection.IsOutage(e))
        {
            throw PostgresConnection.ToDatabaseException(database!.Url, e);
        }

        T RunOnce()
        {
            using var connection = PostgresConnection.Open(database!.Url);
            return query(connection);
        }
    }
}
