using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A passage returned by a document search.</summary>
/// <param name="File">The file's path relative to the folder, with forward slashes.</param>
/// <param name="Passage">The matching passage.</param>
/// <param name="Score">The negated SQLite bm25 score. Higher is better.</param>
internal sealed record FoundPassage(string File, Passage Passage, double Score);

/// <summary>
/// An in-memory SQLite FTS5 index of the text files in one folder. Before each use, any file whose modification time or size has changed is indexed again.
/// <see cref="DocumentFolder"/> selects the files.
/// </summary>
internal sealed class DocumentIndex : IDisposable
{
    private readonly string _folder;
    private readonly DocumentFolder _documents;
    private readonly BeginWork? _beginWork;
    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly CancellationTokenSource _closing = new();
    private readonly SqliteStatements _database = new(SqliteFile.Open(SqliteFile.InMemory));
    private readonly Dictionary<string, Entry> _files = new(StringComparer.Ordinal);
    private List<Omission> _omissions = [];
    private long _nextRow = 1;

    /// <summary>Creates an empty index, which is built on first use.</summary>
    /// <param name="folder">The folder to index.</param>
    /// <param name="beginWork">Reports indexing progress.</param>
    public DocumentIndex(string folder, BeginWork? beginWork = null)
    {
        _folder = Path.GetFullPath(folder);
        _documents = new DocumentFolder(_folder);
        _beginWork = beginWork;
        _database.Execute("CREATE VIRTUAL TABLE passages USING fts5(title, heading, body, file UNINDEXED, line UNINDEXED, tokenize='porter unicode61')");
    }

    private sealed record Entry(DateTime LastWriteTime, long Length, long FirstRow, long Rows, string? Fault = null);

    /// <summary>Starts indexing in the background. If the folder cannot be read, the next query reports the error.</summary>
    public void StartIndexing() => _ = Task.Run(() => GetFilesAsync(_closing.Token));

    /// <summary>
    /// Returns the passages that best match <paramref name="words"/>. The caller chooses whether a passage must contain all of the words or at least one.
    /// </summary>
    public async Task<IReadOnlyList<FoundPassage>> SearchAsync(IReadOnlyList<string> words, bool requireAll, int limit, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            Refresh(cancellationToken);

            // SQLite compiles a statement again on every execution if its limit is a bare parameter.
            const string Select = """
                SELECT title, heading, body, file, line, -bm25(passages, 4.0, 3.0, 1.0) AS score
                FROM passages WHERE passages MATCH $0 ORDER BY score DESC, file, rowid LIMIT $1 + 0
                """;
            return _database.Query(Select, ToPassage, string.Join(requireAll ? " AND " : " OR ", words.Select(w => $"\"{w}\"")), limit);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>
    /// Returns the text of an indexed file, or null if there is no such file. Only names in the index are accepted, so a caller cannot read arbitrary paths.
    /// </summary>
    public async Task<string?> ReadAsync(string file, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            Refresh(cancellationToken);
            return _files.ContainsKey(file) ? ReadText(file) : null;
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Returns the relative paths of the indexed files.</summary>
    public async Task<IReadOnlyList<string>> GetFilesAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            Refresh(cancellationToken);
            return [.. _files.Keys.Order(StringComparer.Ordinal)];
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Returns the lines that name what the last query left out, and whether any file is indexed.</summary>
    /// <param name="maxNames">The maximum number of names for each reason.</param>
    /// <param name="cancellationToken">Cancels the wait for another query.</param>
    public async Task<(IReadOnlyList<string> Lines, bool HasText)> DescribeOmissionsAsync(int maxNames, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            List<string> faults = [.. _files.Values.Select(entry => entry.Fault).OfType<string>().Order(StringComparer.Ordinal)];
            string[] count = faults.Count > 0 ? [$"Files that were not searched because of their encoding: {faults.Count}."] : [];
            return ([.. count, .. faults.Take(maxNames), .. Omission.Describe(_omissions, maxNames)], faults.Count < _files.Count);
        }
        finally
        {
            _gate.Release();
        }
    }

    public void Dispose()
    {
        _closing.Cancel();
        _gate.Wait();
        _database.Dispose();
        _gate.Dispose();
        _closing.Dispose();
    }

    private void Refresh(CancellationToken cancellationToken)
    {
        var (seen, omissions) = _documents.List();
        _omissions = omissions;
        var changed = seen.Where(f =>
                !_files.TryGetValue(f.Key, out var entry) || entry.LastWriteTime != f.Value.LastWriteTimeUtc || entry.Length != f.Value.Length
            )
            .ToList();
        var deleted = _files.Keys.Where(f => !seen.ContainsKey(f)).ToList();
        if (changed.Count == 0 && deleted.Count == 0)
        {
            return;
        }

        using var work = _beginWork?.Invoke($"Indexing documents in {_folder}");
        using var transaction = _database.BeginTransaction();
        try
        {
            foreach (var file in deleted)
            {
                Remove(file);
            }

            for (var i = 0; i < changed.Count; i++)
            {
                cancellationToken.ThrowIfCancellationRequested();
                _closing.Token.ThrowIfCancellationRequested();
                work?.Report(i, changed.Count);
                Remove(changed[i].Key);
                try
                {
                    Add(changed[i].Key, changed[i].Value);
                }
                catch (InvalidDataException e)
                {
                    _files[changed[i].Key] = new Entry(changed[i].Value.LastWriteTimeUtc, changed[i].Value.Length, _nextRow, Rows: 0, e.Message);
                }
                catch (IOException)
                {
                    // The next refresh retries the file.
                    omissions.Add(new(changed[i].Key, Omission.Unreadable));
                }
            }
        }
        finally
        {
            // Commit partial progress, so that the next refresh resumes from here.
            transaction.Commit();
        }
    }

    private void Add(string name, FileInfo file)
    {
        var first = _nextRow;
        const string Insert = "INSERT INTO passages(rowid, title, heading, body, file, line) VALUES ($0, $1, $2, $3, $4, $5)";
        foreach (var passage in DocumentText.Split(Path.GetFileName(name), ReadText(name)))
        {
            _database.Execute(Insert, _nextRow++, passage.Title, passage.Heading, passage.Text, name, passage.Line);
        }

        _files[name] = new Entry(file.LastWriteTimeUtc, file.Length, first, _nextRow - first);
    }

    private void Remove(string name)
    {
        if (_files.Remove(name, out var entry))
        {
            _database.Execute("DELETE FROM passages WHERE rowid >= $0 AND rowid < $1", entry.FirstRow, entry.FirstRow + entry.Rows);
        }
    }

    private static FoundPassage ToPassage(SqliteDataReader row) =>
        new(row.GetString(3), new Passage(row.GetString(0), row.GetString(1), row.GetInt32(4), row.GetString(2)), row.GetDouble(5));

    // Limit the read as well, because a file can grow after it was enumerated. A buyer can see the error, so it has only the relative name.
    private string ReadText(string name)
    {
        var bytes = TextFile.ReadBytes(Path.Combine(_folder, name), DocumentLimits.MaxFileBytes);
        try
        {
            return TextFile.Decode(bytes, name);
        }
        catch (IOException e)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }
}
