using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>
/// Orders notes that make the same kind of statement about the same subject, newest first. A search cannot tell whether such notes contradict each other, so
/// it hides none.
/// </summary>
internal static class NoteVersions
{
    /// <summary>The number of best results that are compared.</summary>
    public const int MaxCompared = 16;

    // A correction is often longer than the note that it corrects, which lowers its score.
    private const double MinScoreRatio = 0.4;
    private const double TiedScoreRatio = 0.9;
    private const double MinSharedTerms = 0.3;

    // A reworded statement with another value is usually above the first cosine. Another fact about the same subject is usually between the two.
    private const double RewordedCosine = 0.63;
    private const double RelatedCosine = 0.45;

    private static readonly string[] Prepositions = ["at", "for", "in", "of", "on", "to"];

    /// <summary>Moves each note directly before the best of its older versions, and gives it that version's score.</summary>
    /// <param name="ranked">The notes with their scores, best first.</param>
    /// <param name="query">The query's terms.</param>
    /// <param name="vectors">The embeddings, or null to compare only words.</param>
    public static List<MemoryNote> PutNewerFirst(IReadOnlyList<MemoryNote> ranked, IReadOnlyList<uint> query, VectorStore? vectors)
    {
        var distinctive = query.Where(term => !SearchQuery.IsCommon(term)).ToList();
        var ordered = new List<Candidate>();
        foreach (var note in ranked.Take(MaxCompared))
        {
            var candidate = new Candidate(note, new(() => [.. SearchTokenizer.GetTermSet(note.Content)]));
            var index = ordered.FindIndex(older => Updates(candidate, older, distinctive, vectors));
            if (index < 0)
            {
                ordered.Add(candidate);
            }
            else
            {
                ordered.Insert(index, candidate with { Note = note with { Score = ordered[index].Note.Score } });
            }
        }

        return [.. ordered.Select(candidate => candidate.Note), .. ranked.Skip(MaxCompared)];
    }

    private static bool Updates(Candidate newer, Candidate older, List<uint> query, VectorStore? vectors)
    {
        // A stranger can choose any date.
        if (
            !newer.Note.IsTrusted
            || newer.Note.At <= older.Note.At
            || newer.Note.Score < MinScoreRatio * older.Note.Score
            || SearchTokenizer.IsQuestion(newer.Note.Content)
        )
        {
            return false;
        }

        var missing = query.Where(older.Terms.Value.Contains).Except(newer.Terms.Value).ToList();
        var answersEqually = missing.Count == 0 || newer.Note.Score >= TiedScoreRatio * older.Note.Score;
        var sharesWording = older.Terms.Value.Count(newer.Terms.Value.Contains) >= MinSharedTerms * older.Terms.Value.Count;
        var isSameStatement = vectors?.CompareItems(VectorKind.Note, older.Note.Id, newer.Note.Id) switch
        {
            >= RewordedCosine => true,
            < RelatedCosine => false,
            _ => answersEqually && sharesWording,
        };
        return isSameStatement && (missing.Count == 0 || !NamesSubject(missing, older.Note.Content, newer.Terms.Value));
    }

    /// <summary>
    /// Returns whether a query term that the newer note lacks identifies the older note's subject. Embeddings barely distinguish "the staging database" from
    /// "the production database", so the word's role decides: a correction may reword a verb, but it repeats the subject.
    /// </summary>
    private static bool NamesSubject(List<uint> missing, string older, HashSet<uint> newer)
    {
        var words = older.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        var terms = Array.ConvertAll(words, SearchTokenizer.GetTermSet);
        var first = Array.FindIndex(terms, word => word.Length > 0);
        return Enumerable.Range(0, words.Length).Any(i => terms[i].Any(missing.Contains) && (i == first || IsName(words[i]) || IsQualifier(i)));

        static bool IsName(string word) => word.Any(char.IsDigit) || (word.Any(char.IsUpper) && word.Any(char.IsLower));

        // "The port for staging" and "the read timeout", but not "Maria owns billing".
        bool IsQualifier(int i)
        {
            var isVerb = terms[i - 1].Length > 0 && words[i].EndsWith('s');
            return Prepositions.Contains(words[i - 1]) || (!isVerb && i + 1 < words.Length && terms[i + 1].Any(newer.Contains));
        }
    }

    private sealed record Candidate(MemoryNote Note, Lazy<HashSet<uint>> Terms);
}
