using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Tests.Memory;

public class MemoryIndexTests
{
    private static readonly string[] Vocabulary = ["harbour", "ice", "ship", "captain", "storm", "rope", "sail", "anchor", "gull", "tide"];

    [Fact]
    public void Terms_are_stemmed_ignore_case_and_accents_and_use_bigrams_for_CJK_text()
    {
        Assert.Equal(SearchTokenizer.GetQueryTerms("Cafés RUNNING"), SearchTokenizer.GetQueryTerms("cafe runs"));
        Assert.Empty(SearchTokenizer.GetQueryTerms("What is the ...?"));
        Assert.Subset(SearchTokenizer.CountWords("我喜欢吃苹果和香蕉").Terms.Keys.ToHashSet(), SearchTokenizer.GetQueryTerms("苹果").ToHashSet());
        Assert.Equal(3, SearchTokenizer.CountWords("ship, ships and 汉 the").Length);
    }

    [Fact]
    public void Note_that_answers_a_matching_question_ranks_above_the_question()
    {
        var index = new MemoryIndex();
        Add(index, "a", 1, "Where did you buy the bicycle?");
        Add(index, "b", 2, "In Lisbon, from an old man.");
        Add(index, "c", 3, "Nice weather today.");
        Add(index, "d", 9, "Nothing of the kind.", "s2");
        var answer = index.Search(SearchTokenizer.GetQueryTerms("Who sold the bicycle?"), _ => true, 10);
        Assert.Equal(["b", "a", "c"], answer.Rank(10).Select(ranked => ranked.Candidate.Id));
        Assert.Equal(0.5, answer.Rank(10)[0].Score);
        Assert.Equal(1, index.Search(SearchTokenizer.GetQueryTerms("Where did you buy the bicycle?"), _ => true, 10).Rank(10)[0].Score);
        index.Remove("a");
        Assert.Empty(index.Search(SearchTokenizer.GetQueryTerms("bicycle"), _ => true, 10).Candidates);
    }

    /// <summary>After any sequence of additions and removals, the index behaves like a new index that contains only the remaining notes.</summary>
    [Property]
    public bool Removed_notes_do_not_affect_search_results(int seed)
    {
        var random = new Random(seed);
        var (index, remaining) = (new MemoryIndex(), new Dictionary<int, (ulong Seq, string Scope, string Text)>());
        for (var i = 0; i < 60; i++)
        {
            if (remaining.Count > 0 && random.Next(3) == 0)
            {
                var gone = remaining.Keys.ElementAt(random.Next(remaining.Count));
                remaining.Remove(gone);
                index.Remove($"{gone}");
            }
            else
            {
                var note = ((ulong)(1 + ((i * 37) % 61)), $"s{random.Next(3)}", Text(random));
                remaining.Add(i, note);
                Add(index, $"{i}", note.Item1, note.Item3, note.Item2);
            }
        }

        var fresh = new MemoryIndex();
        foreach (var (i, note) in remaining)
        {
            Add(fresh, $"{i}", note.Seq, note.Text, note.Scope);
        }

        return Same(
            index.Search(SearchTokenizer.GetQueryTerms("ship in a storm"), _ => true, 100),
            fresh.Search(SearchTokenizer.GetQueryTerms("ship in a storm"), _ => true, 100)
        );
    }

    /// <summary>Notes spread over many vnodes are ranked as if they were in a single index.</summary>
    [Property]
    public bool Merged_results_of_several_indexes_equal_those_of_a_single_index(int seed)
    {
        var random = new Random(seed);
        var (whole, parts) = (new MemoryIndex(), Enumerable.Range(0, 5).Select(_ => new MemoryIndex()).ToList());
        for (var i = 0; i < 80; i++)
        {
            var (scope, text) = (random.Next(12), Text(random));
            Add(whole, $"{i}", (ulong)i + 1, text, $"s{scope}");
            Add(parts[scope % 5], $"{i}", (ulong)i + 1, text, $"s{scope}");
        }

        var question = SearchTokenizer.GetQueryTerms("captain and gulls on the ice");
        return Same(
            whole.Search(question, _ => true, 100),
            RecallResult.Merge([.. parts.Select(part => part.Search(question, _ => true, 100))], question.Count)
        );
    }

    /// <summary>Removing most notes compacts the index, which renumbers the remaining notes.</summary>
    [Fact]
    public void Compacted_index_returns_the_same_results_as_a_new_index()
    {
        var (random, index, fresh) = (new Random(1), new MemoryIndex(), new MemoryIndex());
        var notes = Enumerable.Range(0, 4000).Select(i => (Id: $"{i}", Seq: (ulong)random.Next(1, 9999), Text: Text(random), Scope: $"s{i % 40}")).ToList();
        notes.ForEach(note => Add(index, note.Id, note.Seq, note.Text, note.Scope));
        var remaining = notes.Where((note, i) => i % 40 > 3 && i % 5 == 0).ToList();
        notes.Except(remaining).OrderBy(_ => random.Next()).ToList().ForEach(note => index.Remove(note.Id));
        remaining.ForEach(note => Add(fresh, note.Id, note.Seq, note.Text, note.Scope));
        Add(index, "new", 5, "A ship of ice.", "s5");
        Add(fresh, "new", 5, "A ship of ice.", "s5");
        var question = SearchTokenizer.GetQueryTerms("captain and gulls on the ice");
        Assert.True(Same(index.Search(question, _ => true, notes.Count), fresh.Search(question, _ => true, notes.Count)));
    }

    /// <summary>
    /// A query for some vnodes returns the same candidates as an index of only those vnodes. The statistics include only the vnodes marked as counted.
    /// </summary>
    [Property]
    public bool Vnodes_outside_the_query_do_not_affect_results(int seed)
    {
        var (random, whole, asked, counted) = (new Random(seed), new MemoryIndex(), new MemoryIndex(), new MemoryIndex());
        var vnodes = Enumerable
            .Range(0, 12)
            .ToDictionary(scope => scope, scope => MemoryScope.ForSharedNotes("author", new($"s{scope}"), Audience.Public).Vnode);
        for (var i = 0; i < 80; i++)
        {
            var (scope, text) = (random.Next(12), Text(random));
            foreach (var index in new[] { whole, scope < 8 ? asked : null, scope < 4 ? counted : null }.OfType<MemoryIndex>())
            {
                Add(index, $"{i}", (ulong)i + 1, text, $"s{scope}");
            }
        }

        whole.Clear(vnodes[8]);
        var question = SearchTokenizer.GetQueryTerms("captain and gulls on the ice");
        var some = new QueriedVnodes([vnodes[0], vnodes[1], vnodes[2], vnodes[3]], [vnodes[4], vnodes[5], vnodes[6], vnodes[7]]);
        var answer = whole.Search(question, some, _ => true, 100, CancellationToken.None);
        return Same(answer, counted.Search(question, _ => true, 100) with { Candidates = asked.Search(question, _ => true, 100).Candidates });
    }

    private static bool Same(RecallResult a, RecallResult b) =>
        (a.Items.Count, a.Items.Length, a.Scopes.Length) == (b.Items.Count, b.Items.Length, b.Scopes.Length)
        && a.Items.DocumentFrequencies.SequenceEqual(b.Items.DocumentFrequencies)
        && a.Rank(100).Select(r => (r.Candidate.Id, Math.Round(r.Score, 5))).SequenceEqual(b.Rank(100).Select(r => (r.Candidate.Id, Math.Round(r.Score, 5))));

    private static string Text(Random random) =>
        string.Join(' ', Enumerable.Range(0, random.Next(1, 8)).Select(_ => Vocabulary[random.Next(Vocabulary.Length)]));

    private static void Add(MemoryIndex index, string id, ulong seq, string text, string scope = "s1") =>
        index.Add(
            new NoteInfo
            {
                Id = id,
                Scope = MemoryScope.ForSharedNotes("author", new(scope), Audience.Public),
                Seq = seq,
            },
            SearchTokenizer.CountWords(text)
        );
}
