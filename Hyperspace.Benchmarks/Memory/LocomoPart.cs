using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>
/// Measures recall on LoCoMo, a data set of ten long conversations and questions with known evidence. Each turn becomes a note of <c>{sessionId, content}</c>
/// that includes the caption of its photo, if any. The metric is the fraction of a question's evidence among the top results. The baseline is a single
/// in-process index.
/// </summary>
internal static partial class LocomoPart
{
    private const int Peers = 6;
    private static readonly int[] Cutoffs = [1, 5, 10, 25];

    /// <summary>Runs the benchmark on every conversation in the folder.</summary>
    /// <param name="data">The folder that contains the conversations.</param>
    /// <param name="embedder">The peers' embedding model, or null to use no model.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the benchmark.</param>
    public static async Task<IReadOnlyList<Figure>> RunAsync(DirectoryInfo data, string? embedder, Action<string> progress, CancellationToken cancellationToken)
    {
        var (network, single, questions) = (new double[Cutoffs.Length], new double[Cutoffs.Length], 0);
        foreach (var file in data.GetFiles("*.json", SearchOption.AllDirectories).OrderBy(file => file.Name, StringComparer.Ordinal))
        {
            var conversation = Conversation.Read(StrictJson.ParseNode(await File.ReadAllTextAsync(file.FullName, cancellationToken))!);
            progress($"{file.Name}: {conversation.Turns.Count} turns, {conversation.Questions.Count} questions");
            await using var peers = await MemoryPeers.StartAsync(Peers, cancellationToken, ["--embedder", embedder ?? "none"]);
            var (turnIds, index) = (new Dictionary<string, string>(StringComparer.Ordinal), new MemoryIndex());
            var sessions = conversation.Turns.GroupBy(turn => turn.Session, StringComparer.Ordinal).ToList();
            await Parallel.ForEachAsync(
                sessions,
                new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken },
                async (session, token) =>
                {
                    foreach (var turn in session)
                    {
                        var (id, _) = await MemoryPeers.StoreAsync(peers[0], turn.Text, turn.Session, token);
                        lock (turnIds)
                        {
                            turnIds[id] = turn.Id;
                        }
                    }
                }
            );
            ulong seq = 0;
            foreach (var turn in conversation.Turns)
            {
                var note = new NoteInfo
                {
                    Id = turn.Id,
                    Scope = MemoryScope.ForSharedNotes("", new(turn.Session), Audience.Public),
                    Seq = ++seq,
                };
                index.Add(note, SearchTokenizer.CountWords(turn.Text));
            }

            // A search does not wait for the embeddings of other peers' notes, so a first round makes the peers compute them.
            foreach (var (i, question) in embedder is null ? [] : conversation.Questions.Index())
            {
                await MemoryPeers.RecallAsync(peers[(questions + i) % Peers], question.Text, Cutoffs[^1], cancellationToken);
            }

            foreach (var question in conversation.Questions)
            {
                var peer = peers[questions++ % Peers];
                var found = await MemoryPeers.RecallAsync(peer, question.Text, Cutoffs[^1], cancellationToken);
                Add(network, [.. found.Select(id => turnIds[id])], question);
                var terms = SearchTokenizer.GetQueryTerms(question.Text);
                Add(single, [.. index.Search(terms, _ => true, Cutoffs[^1]).Rank(Cutoffs[^1]).Select(ranked => ranked.Candidate.Id)], question);
            }

            progress(
                $"so far R@5 {network[1] / questions:0.000}, R@10 {network[2] / questions:0.000}; single index {single[1] / questions:0.000}, "
                    + $"{single[2] / questions:0.000}"
            );
        }

        double?[] targets = embedder is null ? [null, 0.67, 0.77, null] : [null, 0.72, 0.81, null];
        List<Figure> figures =
        [
            .. Cutoffs.Select(
                (cutoff, i) =>
                    new Figure(
                        $"LoCoMo, {questions} questions{(embedder is null ? "" : ", with a model")}: evidence in the top {cutoff}",
                        Math.Round(network[i] / questions, 3),
                        "",
                        Math.Round(single[i] / questions, 3),
                        "single lexical index",
                        AtLeast: targets[i]
                    )
            ),
        ];
        if (embedder is null)
        {
            figures.Add(
                new Figure(
                    "LoCoMo, maximum difference from a single index",
                    Math.Round(Cutoffs.Select((_, i) => Math.Abs(network[i] - single[i]) / questions).Max(), 4),
                    "",
                    AtMost: 0.01
                )
            );
        }

        return figures;
    }

    private static void Add(double[] sums, IReadOnlyList<string> found, Question question)
    {
        for (var i = 0; i < Cutoffs.Length; i++)
        {
            sums[i] += (double)question.Evidence.Count(found.Take(Cutoffs[i]).Contains) / question.Evidence.Count;
        }
    }

    private sealed record Turn(string Session, string Id, string Text);

    private sealed record Question(string Text, IReadOnlyList<string> Evidence);

    private sealed partial record Conversation(IReadOnlyList<Turn> Turns, IReadOnlyList<Question> Questions)
    {
        public static Conversation Read(JsonNode file)
        {
            var conversation = (file["conversation"] ?? file).AsObject();
            var turns = conversation
                .Select(part => (part.Value, Session: SessionName().Match(part.Key)))
                .Where(part => part.Session.Success)
                .OrderBy(part => int.Parse(part.Session.Groups[1].Value, System.Globalization.CultureInfo.InvariantCulture))
                .SelectMany(part =>
                    part.Value!.AsArray()
                        .Select(turn => new Turn(part.Session.Value, turn!["dia_id"]!.GetValue<string>(), $"{turn["text"]} {turn["blip_caption"]}".Trim()))
                )
                .Where(turn => turn.Text.Length > 0)
                .ToList();
            var ids = turns.Select(turn => turn.Id).ToHashSet(StringComparer.Ordinal);
            var questions = file["qa"]!
                .AsArray()
                .Select(question => new Question(
                    question!["question"]!.ToString(),
                    [
                        .. (question["evidence"]?.AsArray() ?? [])
                            .SelectMany(e => TurnId().Matches(e!.ToString()))
                            .Select(m => m.Value)
                            .Where(ids.Contains)
                            .Distinct(),
                    ]
                ))
                .Where(question => question.Evidence.Count > 0)
                .ToList();
            return new Conversation(turns, questions);
        }

        [GeneratedRegex("^session_([0-9]+)$")]
        private static partial Regex SessionName();

        [GeneratedRegex("D[0-9]+:[0-9]+")]
        private static partial Regex TurnId();
    }
}
