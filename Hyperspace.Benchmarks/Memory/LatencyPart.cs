using System.Diagnostics;
using Hyperspace.Actors.Memory;
using Hyperspace.Benchmarks.Loop;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>
/// Measures the latency of a query to all peers, compared with the same query on a plain SQLite FTS5 database that contains all notes. Also measures the
/// throughput of storing notes.
/// </summary>
internal static class LatencyPart
{
    private const int Peers = 6;
    private const int QueryCount = 300;
    private const int NotesPerSession = 50;

    // The number of notes stored through the API. The other notes are written before the peers start.
    private const int NotesStoredViaApi = 10_000;
    private const int Vocabulary = 20_000;
    private const int Stopwords = 60;
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(30);

    public static async Task<IReadOnlyList<Figure>> RunAsync(int notes, DirectoryInfo? keep, Action<string> progress, CancellationToken cancellationToken)
    {
        var random = new Random(1);
        var texts = Enumerable.Range(0, notes + NotesStoredViaApi).Select(_ => GenerateText(random, 24)).ToList();
        var sessions = texts.Take(notes).Chunk(NotesPerSession).Select((some, i) => ($"s{i}", (IReadOnlyList<string>)some)).ToList();
        var isDataReused = keep is not null && Directory.Exists(Path.Combine(keep.FullName, "peer0"));
        await using var peers = await MemoryPeers.StartAsync(Peers, directories => NoteSeeder.WriteAsync(directories, sessions), keep, cancellationToken);
        await peers.WaitUntilSettledAsync(cancellationToken, notes * ReplicationLimits.ReplicationFactor);
        progress($"{notes:N0} notes loaded");
        var storesPerSecond = isDataReused ? (double?)null : await StoreAsync(peers, texts[notes..], cancellationToken);
        using var file = CreateIndex(texts);
        var (ours, theirs) = (new List<double>(), new List<double>());
        // Warm up until the code is fully optimized and the replicas have synchronized the new notes.
        for (var warm = Stopwatch.StartNew(); warm.Elapsed < WarmUp; )
        {
            await MemoryPeers.RecallAsync(peers[random.Next(Peers)], GenerateText(random, 6), 10, cancellationToken);
        }

        var (watch, before) = (new Stopwatch(), GetCpuTime(peers));
        for (var i = 0; i < QueryCount; i++)
        {
            var query = GenerateText(random, 6);
            watch.Restart();
            await MemoryPeers.RecallAsync(peers[i % Peers], query, 10, cancellationToken);
            ours.Add(watch.Elapsed.TotalMilliseconds);
            watch.Restart();
            Search(file, query);
            theirs.Add(watch.Elapsed.TotalMilliseconds);
        }

        var cpuTime = (GetCpuTime(peers) - before).TotalMilliseconds / QueryCount;
        ours.Sort();
        theirs.Sort();
        return
        [
            new Figure($"memory.recall over {Peers} peers with {notes / 2:N0} notes each, p50", ours[QueryCount / 2], "ms", AtMost: 10),
            new Figure("memory.recall compared with one database, p50", ours[QueryCount / 2], "ms", theirs[QueryCount / 2], "SQLite FTS5", RatioAtMost: 15),
            new Figure("memory.recall compared with one database, p99", ours[QueryCount * 99 / 100], "ms", theirs[QueryCount * 99 / 100], "SQLite FTS5"),
            new Figure("memory.recall, CPU time of all peers per query", cpuTime, "ms"),
            .. storesPerSecond is { } stores ? [new Figure("memory.store, 64 concurrent", stores, "/s")] : Array.Empty<Figure>(),
        ];
    }

    /// <summary>Stores notes through the API and returns the number stored per second.</summary>
    private static async Task<double> StoreAsync(MemoryPeers peers, IReadOnlyList<string> texts, CancellationToken cancellationToken)
    {
        var watch = Stopwatch.StartNew();
        await Parallel.ForEachAsync(
            Enumerable.Range(0, texts.Count / NotesPerSession),
            new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = cancellationToken },
            async (session, token) =>
            {
                foreach (var text in texts.Skip(session * NotesPerSession).Take(NotesPerSession))
                {
                    await MemoryPeers.StoreAsync(peers[session % Peers], text, $"t{session}", token);
                }
            }
        );
        return texts.Count / watch.Elapsed.TotalSeconds;
    }

    private static TimeSpan GetCpuTime(MemoryPeers peers) =>
        TimeSpan.FromTicks(
            peers.Running.Sum(peer =>
            {
                using var process = Process.GetProcessById(peer.ProcessId);
                return process.TotalProcessorTime.Ticks;
            })
        );

    // Word frequencies follow Zipf's law, as in natural language: the n-th word has a share of 1/n. The most frequent words are skipped as stop words.
    private static string GenerateText(Random random, int words) =>
        string.Join(
            ' ',
            Enumerable.Range(0, words).Select(_ => "w" + (int)(Stopwords * Math.Exp(random.NextDouble() * Math.Log((double)Vocabulary / Stopwords))))
        );

    private static SqliteConnection CreateIndex(IReadOnlyList<string> texts)
    {
        var file = new SqliteConnection("Data Source=:memory:");
        file.Open();
        Execute(file, "CREATE VIRTUAL TABLE notes USING fts5 (text, tokenize='porter unicode61')");
        using var transaction = file.BeginTransaction();
        using var insert = file.CreateCommand();
        insert.CommandText = "INSERT INTO notes VALUES ($text)";
        var text = insert.Parameters.Add("$text", SqliteType.Text);
        foreach (var one in texts)
        {
            text.Value = one;
            insert.ExecuteNonQuery();
        }

        transaction.Commit();
        return file;
    }

    private static void Search(SqliteConnection file, string query)
    {
        using var command = file.CreateCommand();
        command.CommandText = "SELECT text FROM notes WHERE notes MATCH $match ORDER BY rank LIMIT 10";
        command.Parameters.AddWithValue("$match", string.Join(" OR ", query.Split(' ')));
        using var reader = command.ExecuteReader();
        while (reader.Read()) { }
    }

    private static void Execute(SqliteConnection file, string sql)
    {
        using var command = file.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}
