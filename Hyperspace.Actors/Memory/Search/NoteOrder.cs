using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Orders search results so that outdated notes do not outrank their corrections.</summary>
internal static class NoteOrder
{
    // An author controls the chain of replacements, and each link may cost a disk read.
    private const int MaxChainLength = 32;

    /// <summary>
    /// Places each replacement directly before the highest-ranked note that it replaces, and gives it that note's score. A replacement that is not in the
    /// list is inserted.
    /// </summary>
    /// <param name="ranked">The notes, best first.</param>
    /// <param name="read">Reads a replacement that is not in the list. Returns null if the replacement must not be returned.</param>
    public static List<MemoryNote> PutReplacementsFirst(IReadOnlyList<MemoryNote> ranked, Func<string, MemoryNote?> read)
    {
        var ordered = new List<MemoryNote>();
        var seen = new HashSet<string>(StringComparer.Ordinal);
        var chain = new Stack<MemoryNote>();
        foreach (var first in ranked)
        {
            for (var note = first; note is not null; note = FindReplacement(note))
            {
                if (note.Author != first.Author && first.Audience.CircleId is null)
                {
                    break;
                }

                if (!seen.Add(note.Id))
                {
                    break;
                }

                chain.Push(note with { Score = first.Score });
            }

            ordered.AddRange(chain);
            chain.Clear();
        }

        return ordered;

        MemoryNote? FindReplacement(MemoryNote note)
        {
            if (note.ReplacedBy is not { } id)
            {
                return null;
            }

            return ranked.FirstOrDefault(other => other.Id == id) ?? (chain.Count < MaxChainLength ? read(id) : null);
        }
    }
}
