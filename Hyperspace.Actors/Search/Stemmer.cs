using Hyperspace.Actors.Common;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Search;

/// <summary>Stems words with the <c>porter</c> and <c>unicode61</c> tokenizers of SQLite's full-text search (FTS5). This type is thread-safe.</summary>
internal sealed class Stemmer : IDisposable
{
    private const int MaxCachedWords = 65_536;

    private const string Schema = """
        CREATE VIRTUAL TABLE words USING fts5 (word, content='', contentless_delete=1, tokenize='porter unicode61 remove_diacritics 2');
        CREATE VIRTUAL TABLE stems USING fts5vocab (words, row);
        """;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, uint> _cache = new(StringComparer.Ordinal);
    private readonly SqliteConnection _connection = SqliteFile.Open(SqliteFile.InMemory, Schema);
    private readonly SqliteCommand _insert;
    private readonly SqliteCommand _read;
    private readonly SqliteCommand _delete;

    /// <summary>Creates a stemmer. Construction is relatively slow because it opens an in-memory SQLite database.</summary>
    public Stemmer()
    {
        _insert = _connection.Command("INSERT INTO words (rowid, word) VALUES (1, $word)", ("$word", ""));
        _read = _connection.Command("SELECT term FROM stems");
        _delete = _connection.Command("DELETE FROM words WHERE rowid = 1");
    }

    /// <summary>Returns the 32-bit FNV-1a hash of a word's stem.</summary>
    /// <param name="word">A lowercase word of letters and digits.</param>
    public uint Hash(string word)
    {
        lock (_gate)
        {
            if (_cache.TryGetValue(word, out var hash))
            {
                return hash;
            }

            if (_cache.Count >= MaxCachedWords)
            {
                _cache.Clear();
            }

            return _cache[word] = Fnv1a.Hash(Stem(word));
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _insert.Dispose();
        _read.Dispose();
        _delete.Dispose();
        _connection.Dispose();
    }

    private string Stem(string word)
    {
        _insert.Parameters[0].Value = word;
        _insert.ExecuteNonQuery();
        var stem = _read.ExecuteScalar() as string;
        _delete.ExecuteNonQuery();
        return stem ?? word;
    }
}
