using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>Stems words with the <c>porter</c> and <c>unicode61</c> tokenizers of SQLite's full-text search (FTS5). This type is thread-safe.</summary>
internal static class Stemmer
{
    private const int MaxCachedWords = 65_536;

    private const string Schema = """
        CREATE VIRTUAL TABLE words USING fts5 (word, content='', tokenize='porter unicode61 remove_diacritics 2');
        CREATE VIRTUAL TABLE stems USING fts5vocab (words, row);
        """;

    private static readonly Dictionary<string, string> Cache = new(StringComparer.Ordinal);
    private static readonly SqliteStatements Database = new(SqliteFile.Open(SqliteFile.InMemory, Schema));

    /// <summary>Returns the stem of a lowercase word of letters and digits.</summary>
    public static string Stem(string word)
    {
        lock (Cache)
        {
            if (Cache.TryGetValue(word, out var stem))
            {
                return stem;
            }

            if (Cache.Count >= MaxCachedWords)
            {
                Cache.Clear();
            }

            Database.Execute("INSERT INTO words (words) VALUES ('delete-all')");
            Database.Execute("INSERT INTO words (rowid, word) VALUES (1, $0)", word);
            return Cache[word] = Database.Scalar("SELECT term FROM stems") as string ?? word;
        }
    }
}
