using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Cli.Demo;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>
/// Measures which lessons the MCP tool <c>recall</c> of a peer process returns. Each lesson is recorded with its subject as the task type, and each query is
/// sent without a task type. Only the text of the answer is examined, so any build can be measured.
/// </summary>
internal static class RecallQualityPart
{
    private const double TargetPercent = 90;

    /// <summary>Measures this build, and a baseline build if its program is given.</summary>
    public static async Task<IReadOnlyList<Figure>> RunAsync(
        IReadOnlyList<string> sets,
        string? baseline,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        progress($"recording {LessonData.Lessons.Count} lessons and sending the queries");
        var figures = await MeasureAsync(sets, null, cancellationToken);
        if (baseline is null)
        {
            return figures;
        }

        progress("measuring the baseline");
        var old = await MeasureAsync(sets, baseline, cancellationToken);
        return [.. figures.Zip(old, (figure, other) => figure with { Peer = other.Value, PeerName = "baseline build" })];
    }

    private static async Task<List<Figure>> MeasureAsync(IReadOnlyList<string> sets, string? program, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-lessons-");
        try
        {
            await using var peer = await ChildPeer.StartAsync(
                new ChildPeerOptions("lessons", Path.Combine(directory.FullName, "peer")) { Program = program },
                cancellationToken
            );
            var texts = new Dictionary<string, string>(StringComparer.Ordinal);
            foreach (var lesson in LessonData.Lessons)
            {
                var request = new JsonObject
                {
                    ["taskType"] = lesson.Subject,
                    ["outcome"] = "success",
                    ["insights"] = new JsonArray(lesson.Text),
                };

                // Redaction may change the text, so look for the stored text.
                texts[lesson.Id] = (await peer.Api.CallAsync("learning.reflect", request, cancellationToken))!["bullets"]![0]!["text"]!.GetValue<string>();
            }

            // An older build finds only the task types whose context has been requested.
            foreach (var subject in LessonData.Lessons.Select(lesson => lesson.Subject).Distinct())
            {
                await peer.Api.CallAsync("learning.context", new JsonObject { ["taskType"] = subject }, cancellationToken);
            }

            var figures = new List<Figure>();
            foreach (var set in sets)
            {
                var answers = new List<Answer>();
                foreach (var query in LessonData.GetQueries(set))
                {
                    var text = await RecallAsync(peer, query.Query, cancellationToken);
                    var found = texts
                        .Select(lesson => (Id: lesson.Key, At: text.IndexOf(lesson.Value, StringComparison.Ordinal)))
                        .Where(lesson => lesson.At >= 0);
                    answers.Add(new Answer(query, [.. found.OrderBy(lesson => lesson.At).Select(lesson => lesson.Id)], TokenCounter.Count(text)));
                }

                figures.AddRange(answers.Count == 0 ? [] : Summarize(set, answers));
            }

            return figures;
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    // Each query uses a new MCP session, so that earlier answers cannot affect it.
    private static async Task<string> RecallAsync(ChildPeer peer, string query, CancellationToken cancellationToken)
    {
        var options = new HttpClientTransportOptions
        {
            Endpoint = new Uri(peer.ApiUrl, "mcp"),
            AdditionalHeaders = new Dictionary<string, string> { ["Authorization"] = $"Bearer {peer.Token}" },
        };
        await using var client = await McpClient.CreateAsync(new HttpClientTransport(options), cancellationToken: cancellationToken);
        var result = await client.CallToolAsync("recall", new Dictionary<string, object?> { ["query"] = query }, cancellationToken: cancellationToken);
        var text = string.Join('\n', result.Content.OfType<TextContentBlock>().Select(block => block.Text));
        return result.IsError == true ? throw new InvalidOperationException($"The recall tool failed: {text}") : text;
    }

    private static IEnumerable<Figure> Summarize(string set, List<Answer> answers)
    {
        var related = answers.FindAll(answer => answer.Query.Relevant.Count > 0);
        var unrelated = answers.FindAll(answer => answer.Query.Relevant.Count == 0);
        var nonEmpty = answers.Where(answer => answer.Lessons.Count > 0).DefaultIfEmpty(answers[0]).ToList();
        return
        [
            new($"{set}: a relevant lesson is in the answer ({related.Count} queries)", Percent(related, a => a.HasRelevant), "%", AtLeast: TargetPercent),
            new($"{set}: the same, error messages only", Percent(related.Where(a => a.Query.Kind == "error"), a => a.HasRelevant), "%"),
            new($"{set}: the same, task descriptions only", Percent(related.Where(a => a.Query.Kind == "task"), a => a.HasRelevant), "%"),
            new($"{set}: a relevant lesson is first", Percent(related, a => a.Lessons.Take(1).Any(a.Query.Relevant.Contains)), "%"),
            new(
                $"{set}: an unrelated query gets no lesson ({unrelated.Count} queries)",
                Percent(unrelated, a => a.Lessons.Count == 0),
                "%",
                AtLeast: TargetPercent
            ),
            new($"{set}: mean lessons per non-empty answer", nonEmpty.Average(answer => answer.Lessons.Count), ""),
            new($"{set}: mean tokens per non-empty answer", nonEmpty.Average(answer => answer.Tokens), ""),
        ];

        static double Percent(IEnumerable<Answer> items, Func<Answer, bool> isMet) => items.Average(answer => isMet(answer) ? 100.0 : 0);
    }

    private sealed record Answer(SampleQuery Query, IReadOnlyList<string> Lessons, int Tokens)
    {
        public bool HasRelevant => Lessons.Any(Query.Relevant.Contains);
    }
}
