using System.Globalization;
using System.Numerics.Tensors;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Circles;
using Microsoft.Extensions.AI;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>
/// Measures the parts of a note search that grow with the number of passages: the word index and the vector store. A passage has eight related sentences.
/// Only the distinct sentences are embedded, because 800,000 would take hours. The baseline scans float vectors, as the store did before it quantized them.
/// </summary>
internal static class NoteSearchPart
{
    private const int Passages = 100_000;
    private const int BaselinePassages = 20_000;
    private const int SentencesPerPassage = 8;
    private const int Nearest = 10;

    public static async Task<IReadOnlyList<Figure>> RunAsync(Action<string> progress)
    {
        progress("embedding the sentences");
        var sentences = LessonData.Lessons.Select(lesson => lesson.Text).Distinct().ToList();
        var queries = LessonData.GetQueries(LessonData.HeldOut).Select(query => query.Query).ToList();
        var vectors = new Dictionary<string, float[]>();
        using var model = new TextEmbedder(OnnxModel.Default, TimeProvider.System);
        foreach (var text in sentences.Union(queries))
        {
            if (await model.EmbedAsync([text], Audience.Public, ProjectScope.Unrestricted) is [var vector])
            {
                vectors[text] = vector;
            }
        }

        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-notes-");
        try
        {
            using var generator = new KnownVectors(vectors);
            var embedder = new TextEmbedder(OnnxModel.Default, TimeProvider.System, generator: generator);
            using var store = new VectorStore(embedder, new() { DataDirectory = directory.FullName }, TimeProvider.System, NullLogger.Instance);
            queries = queries.FindAll(vectors.ContainsKey);
            var recall = await MeasureRecallAsync(store, vectors, sentences.FindAll(vectors.ContainsKey), queries);
            progress($"indexing {Passages} passages");
            return [recall, .. await MeasureTimeAsync(store, vectors, queries)];
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async Task<Figure> MeasureRecallAsync(VectorStore store, Dictionary<string, float[]> vectors, List<string> sentences, List<string> queries)
    {
        sentences.ForEach(text => store.Put(VectorKind.Lesson, text, [text], Audience.Public));
        await store.EmbedPendingAsync();
        var found = 0;
        foreach (var query in queries)
        {
            await store.PrepareAsync(query, ProjectScope.Unrestricted, isExplicit: true, VectorKind.Lesson);
            var exact = sentences.OrderByDescending(text => TensorPrimitives.Dot(vectors[text], vectors[query])).Take(Nearest);
            found += store.Compare(VectorKind.Lesson, query).OrderByDescending(hit => hit.Value).Take(Nearest).IntersectBy(exact, hit => hit.Key).Count();
        }

        return new($"recall@{Nearest} against exact search, {sentences.Count} embeddings", 100.0 * found / (Nearest * queries.Count), "%", AtLeast: 98);
    }

    private static async Task<Figure[]> MeasureTimeAsync(VectorStore store, Dictionary<string, float[]> vectors, List<string> queries)
    {
        var random = new Random(1);
        var subjects = LessonData
            .Lessons.Where(lesson => vectors.ContainsKey(lesson.Text))
            .GroupBy(lesson => lesson.Subject, lesson => lesson.Text)
            .Select(texts => texts.ToArray())
            .ToList();
        var ids = Enumerable.Range(0, Passages).Select(i => i.ToString("x64", CultureInfo.InvariantCulture)).ToList();
        var words = new MemoryIndex();
        var baselineWords = new MemoryIndex();
        var floats = new Dictionary<string, float[][]>();
        foreach (var (i, id) in ids.Index())
        {
            const int PassagesPerDocument = 20;
            var document = i / PassagesPerDocument;
            var texts = random.GetItems(subjects[document % subjects.Count], SentencesPerPassage);
            var note = new NoteInfo
            {
                Id = id,
                Scope = new("author", document.ToString("x32", CultureInfo.InvariantCulture)),
                Seq = (ulong)i + 1,
            };
            var counts = SearchTokenizer.CountWords(string.Join(' ', texts));
            words.Add(note, counts);

            // A stranger's vectors are not written to disk, which no search reads.
            store.Put(VectorKind.Note, id, texts, Audience.Public, isFromStranger: true);
            if (i < BaselinePassages)
            {
                baselineWords.Add(note, counts);
                floats[id] = Array.ConvertAll(texts, text => vectors[text].ToArray());
            }
        }

        await store.EmbedPendingAsync();
        GC.Collect();
        var ours = new Latencies();
        var baseline = new Latencies();
        foreach (var query in queries)
        {
            await store.PrepareAsync(query, ProjectScope.Unrestricted, isExplicit: true, VectorKind.Note);
            ours.Add(Time(words, query, () => store.Compare(VectorKind.Note, query, [], NoteSimilarity.MinCosine)));
            baseline.Add(Time(baselineWords, query, () => Scan(floats, vectors[query])));
        }

        return
        [
            new("passages indexed by meaning", store.Count(VectorKind.Note, ids).Embedded, "passages", AtLeast: Passages),
            new(
                $"CPU time of a search, {Passages} passages, p50",
                ours.Percentile(0.5),
                "ms",
                baseline.Percentile(0.5),
                $"floats, {BaselinePassages} passages",
                RatioAtMost: 2
            ),
        ];
    }

    private static TimeSpan Time(MemoryIndex words, string query, Func<Dictionary<string, double>> compare)
    {
        var start = Environment.CpuUsage.TotalTime;
        words.Search(SearchTokenizer.GetQueryTerms(query), _ => true, 2 * NoteSimilarity.CandidateCount);
        GC.KeepAlive(compare().Where(hit => hit.Value >= NoteSimilarity.MinCosine).OrderByDescending(hit => hit.Value).ToList());
        return Environment.CpuUsage.TotalTime - start;
    }

    private static Dictionary<string, double> Scan(Dictionary<string, float[][]> passages, float[] query)
    {
        var cosines = new Dictionary<string, double>();
        foreach (var (id, vectors) in passages)
        {
            foreach (var vector in vectors)
            {
                cosines[id] = Math.Max(cosines.GetValueOrDefault(id), TensorPrimitives.Dot(query, vector));
            }
        }

        return cosines;
    }

    private sealed class KnownVectors(Dictionary<string, float[]> vectors) : IEmbeddingGenerator<string, Embedding<float>>
    {
        public Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
            IEnumerable<string> values,
            EmbeddingGenerationOptions? options = null,
            CancellationToken cancellationToken = default
        ) => Task.FromResult(new GeneratedEmbeddings<Embedding<float>>(values.Select(text => new Embedding<float>(vectors[text]))));

        public object? GetService(Type serviceType, object? serviceKey = null) => null;

        public void Dispose() { }
    }
}
