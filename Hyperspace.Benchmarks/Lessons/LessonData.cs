using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>A lesson of the benchmark.</summary>
internal sealed record SampleLesson(string Id, string Subject, string Text)
{
    /// <summary>Returns the lesson as a catalog entry, with its subject as the tag.</summary>
    public LessonEntry ToEntry(string author) =>
        new(
            Subject,
            new LessonInfo(Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Id)), 0, 16), "insights", Text, 0, 0, 0.5, [], 1) { Author = author }
        );
}

/// <summary>A query of the benchmark.</summary>
/// <param name="Kind">"task" for a task description, or "error" for a raw error message.</param>
/// <param name="Query">The text.</param>
/// <param name="Relevant">The IDs of the lessons that answer the query. Empty for an unrelated query.</param>
internal sealed record SampleQuery(string Kind, string Query, IReadOnlyList<string> Relevant);

/// <summary>The lessons and queries of the benchmark. They were written without access to the ranking code.</summary>
internal static class LessonData
{
    /// <summary>The set of queries on which the ranking may be tuned.</summary>
    public const string Development = "development";

    /// <summary>The set of queries that only measures the ranking. Never tune on it.</summary>
    public const string HeldOut = "held-out";

    /// <summary>The lessons.</summary>
    public static IReadOnlyList<SampleLesson> Lessons { get; } = Read<SampleLesson>("lessons");

    /// <summary>Returns the queries of a set, or an empty list if the set has no file.</summary>
    public static IReadOnlyList<SampleQuery> GetQueries(string set) => Read<SampleQuery>(set);

    private static List<T> Read<T>(string name)
    {
        using var reader = new StreamReader(typeof(LessonData).Assembly.GetManifestResourceStream($"{name}.jsonl") ?? Stream.Null);
        var lines = reader.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return [.. lines.Select(line => JsonSerializer.Deserialize<T>(line, JsonSerializerOptions.Web)!)];
    }
}
