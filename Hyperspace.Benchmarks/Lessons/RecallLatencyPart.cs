using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Api;
using Hyperspace.Host.Process;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>
/// Measures the latency of <c>learning.recall</c> with many lessons, from the HTTP request to the parsed response. The peer runs in this process, and the
/// lessons are put directly into its catalog. The baseline is a direct call to an in-memory SQLite FTS5 table, for the ten best texts that contain any of the
/// query's words other than stop words.
/// </summary>
internal static partial class RecallLatencyPart
{
    private const int Rounds = 3;

    public static async Task<IReadOnlyList<Figure>> RunAsync(int count, Action<string> progress, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-lessons-");
        try
        {
            progress($"indexing {count} lessons");
            var lessons = Generate(count);
            await using var peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, apiPort: 0, cancellationToken);
            using var api = ApiClient.ForDataDirectory(directory.FullName);
            var catalog = peer.Services.GetRequiredService<LessonCatalog>();
            await catalog.WaitUntilCurrentAsync(cancellationToken);
            foreach (var subject in lessons.GroupBy(lesson => lesson.Subject))
            {
                catalog.Apply(new([.. subject.Select(lesson => lesson.ToEntry(peer.PeerId))], []));
            }

            using var database = SqliteFile.Open(SqliteFile.InMemory, "CREATE VIRTUAL TABLE lessons USING fts5 (text, tokenize='porter unicode61');");
            using var insert = database.Command("INSERT INTO lessons SELECT value FROM json_each($texts)", ("$texts", ToJson(lessons)));
            insert.ExecuteNonQuery();
            var queries = LessonData.GetQueries(LessonData.Development);
            var (ours, theirs, answered) = (new Latencies(), new Latencies(), 0);

            // Round 0 warms up both sides.
            for (var round = 0; round <= Rounds; round++)
            {
                progress($"round {round} of {Rounds}");
                (ours, theirs, answered) = round == 1 ? (new Latencies(), new Latencies(), 0) : (ours, theirs, answered);
                foreach (var query in queries.Select(query => query.Query))
                {
                    var start = Stopwatch.GetTimestamp();
                    var items = await api.CallAsync("learning.recall", new JsonObject { ["query"] = query }, cancellationToken);
                    ours.Add(Stopwatch.GetElapsedTime(start));
                    answered += items!.AsArray().Count > 0 ? 1 : 0;

                    var words = Word()
                        .Matches(query)
                        .Select(word => word.Value.ToLowerInvariant())
                        .Distinct()
                        .Where(word => SearchTokenizer.Tokenize(word).Count > 0);
                    var match = string.Join(" OR ", words.Select(word => $"\"{word}\""));
                    start = Stopwatch.GetTimestamp();
                    using var select = database.Command("SELECT text FROM lessons WHERE lessons MATCH $match ORDER BY rank LIMIT 10", ("$match", match));
                    using var reader = select.ExecuteReader();
                    while (reader.Read()) { }

                    theirs.Add(Stopwatch.GetElapsedTime(start));
                }
            }

            var name = $"learning.recall over HTTP, {catalog.GetAll().Count} lessons";
            return
            [
                new Figure($"{name}, p50", ours.Percentile(0.5), "ms", theirs.Percentile(0.5), "SQLite FTS5 in process", RatioAtMost: 1),
                new Figure($"{name}, p99", ours.Percentile(0.99), "ms", theirs.Percentile(0.99), "SQLite FTS5 in process"),
                new Figure($"{name}, non-empty answers", 100.0 * answered / (Rounds * queries.Count), "%"),
            ];
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    /// <summary>Returns the written lessons, followed by lessons that each join halves of two random lessons on one subject and a unique name.</summary>
    private static List<SampleLesson> Generate(int count)
    {
        var (random, written) = (new Random(1), LessonData.Lessons);
        var bySubject = written.GroupBy(lesson => lesson.Subject).ToDictionary(subject => subject.Key, subject => subject.ToArray());
        return [.. Enumerable.Range(0, count).Select(i => i < written.Count ? written[i] : Combine(i, bySubject[written[i % written.Count].Subject]))];

        SampleLesson Combine(int number, SampleLesson[] subject)
        {
            var (first, second) = (subject[random.Next(subject.Length)].Text.Split(' '), subject[random.Next(subject.Length)].Text.Split(' '));
            var text = string.Join(' ', first.Take(first.Length / 2).Append($"name{number}").Concat(second.Skip(second.Length / 2)));
            return new SampleLesson($"generated-{number}", subject[0].Subject, text);
        }
    }

    private static string ToJson(List<SampleLesson> lessons) => System.Text.Json.JsonSerializer.Serialize(lessons.Select(lesson => lesson.Text));

    [GeneratedRegex(@"[\p{L}\p{N}]+")]
    private static partial Regex Word();
}
