using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>
/// Orders notes that answer a query about equally well and share much of their wording, newest first. A search cannot tell whether such notes contradict
/// each other, so it hides none.
/// </summary>
internal static class NoteVersions
{
    /// <summary>The number of best results that are compared.</summary>
    public const int MaxCompared = 16;

    // A correction is often longer than the note that it corrects, which lowers its score.
    private const double MinScoreRatio = 0.4;
    private const double TiedScoreRatio = 0.9;
    private const double MinSharedTerms = 0.3;

    // Notes of one day more often complement than correct each other.
    private static readonly TimeSpan MinAge = TimeSpan.FromDays(1);

    /// <summary>Moves each note directly before the best of its older versions, and gives it that version's score.</summary>
    /// <param name="ranked">The notes with their scores, best first.</param>
    /// <param name="query">The query's terms.</param>
    public static List<MemoryNote> PutNewerFirst(IReadOnlyList<MemoryNote> ranked, IReadOnlyList<uint> query)
    {
        var distinctive = query.Where(term => !SearchQuery.IsCommon(term)).ToList();
        var ordered = new List<Candidate>();
        foreach (var note in ranked.Take(MaxCompared))
        {
            var candidate = new Candidate(note, new(() => [.. SearchTokenizer.GetTermSet(note.Content)]));
            var index = ordered.FindIndex(older => Updates(candidate, older, distinctive));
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

    private static bool Updates(Candidate newer, Candidate older, List<uint> query)
    {
        // A stranger can choose any date.
        if (!newer.Note.IsTrusted || newer.Note.At - older.Note.At < MinAge)
        {
            return false;
        }

        // A note about production does not update the note about staging that the query asks for.
        var coversQuery = query.Where(older.Terms.Value.Contains).All(newer.Terms.Value.Contains);
        var shared = older.Terms.Value.Count(newer.Terms.Value.Contains);
        return shared >= MinSharedTerms * older.Terms.Value.Count && newer.Note.Score >= (coversQuery ? MinScoreRatio : TiedScoreRatio) * older.Note.Score;
    }

    private sealed record Candidate(MemoryNote Note, Lazy<HashSet<uint>> Terms);
}
