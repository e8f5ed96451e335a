using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Loop;

/// <summary>Reads the learning data in a peer's data directory directly, bypassing the peer.</summary>
internal static class LearnerFiles
{
    /// <summary>
    /// Copies a killed peer's databases as the next process would find them. SQLite then recovers the copies and leaves the originals for the peer to recover.
    /// </summary>
    public static void Copy(string dataDirectory, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var file in Directory.GetFiles(dataDirectory, "*.db*").Where(file => !file.EndsWith("-shm", StringComparison.Ordinal)))
        {
            File.Copy(file, Path.Combine(to, Path.GetFileName(file)), overwrite: true);
        }
    }

    public static string CheckIntegrity(string directory, string file)
    {
        using var connection = Open(directory, file, SqliteOpenMode.ReadWrite);
        using var command = connection.CreateCommand();
        command.CommandText = "PRAGMA integrity_check";
        return (string)command.ExecuteScalar()!;
    }

    /// <summary>Returns the IDs of the runs that the peer recorded locally.</summary>
    public static HashSet<string> OwnRuns(string directory) => [.. Read(directory, "runs.db", "SELECT id FROM examples", row => row.GetString(0))];

    private static List<SignedEnvelope> ReadRecords(string directory, string type) =>
        Read(directory, RecordStore.FileName, $"SELECT bytes FROM records WHERE type = '{type}'", row =>
            SignedEnvelope.OpenAnyAudience((byte[])row[0], null, out _)!
        );

    /// <summary>Returns the totals of an author's outcomes, by capability.</summary>
    public static IReadOnlyDictionary<string, OutcomeSums> Sums(string directory, string author) =>
        Read(directory, MatrixStore.FileName, $"SELECT capability, sums FROM sums WHERE author = '{author}'", row =>
                (Capability: (string)row[0], Sums: OutcomeSums.FromWire(MatrixSums.Parser.ParseFrom((byte[])row[1]))!)
            )
            .ToDictionary(row => row.Capability, row => row.Sums, StringComparer.Ordinal);

    /// <summary>Returns the stored lessons and votes.</summary>
    public static List<SignedLesson> Lessons(string directory) =>
        [.. ReadRecords(directory, EnvelopeTypes.Lesson).Concat(ReadRecords(directory, EnvelopeTypes.LessonVote)).Select(record => SignedLesson.Read(record)!)];

    /// <summary>Returns how often each exemplar was retrieved, according to the stored credits.</summary>
    public static Dictionary<string, ulong> Credits(string directory) =>
        ReadRecords(directory, EnvelopeTypes.Outcomes)
            .Select(record => OutcomeHistory.Read(record)!)
            .Where(history => history.Kind == OutcomeKind.Exemplar)
            .ToDictionary(history => history.Subject, history => (ulong)history.Days.Sum(day => day.Count));

    private static List<T> Read<T>(string directory, string file, string sql, Func<SqliteDataReader, T> read)
    {
        using var connection = Open(directory, file, SqliteOpenMode.ReadWrite);
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        using var rows = command.ExecuteReader();
        var found = new List<T>();
        while (rows.Read())
        {
            found.Add(read(rows));
        }

        return found;
    }

    private static SqliteConnection Open(string directory, string file, SqliteOpenMode mode)
    {
        var connection = new SqliteConnection(
            new SqliteConnectionStringBuilder
            {
                DataSource = Path.Combine(directory, file),
                Mode = mode,
                Pooling = false,
            }.ToString()
        );
        connection.Open();
        return connection;
    }
}
