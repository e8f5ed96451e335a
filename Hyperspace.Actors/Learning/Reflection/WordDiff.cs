using System.Text;
using System.Text.RegularExpressions;
using DiffPlex;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>An edit of an answer, in the format of <c>git diff --word-diff=plain</c>. A model that reads both whole texts misses small changes.</summary>
internal sealed partial class WordDiff
{
    // A remark or a label can share a few words with the answer. An edit keeps at least this many characters, and this share of the answer.
    private const int MinKeptLength = 40;
    private const double MinKeptShare = 0.25;

    // A shorter match between two changes is chance, and joins them.
    private const int MinPassageLength = 16;

    // The comparison takes quadratic time. English text of the maximum length has about 3,000 words.
    private const int MaxWords = 4_000;

    private readonly List<Passage> _passages;

    private WordDiff(List<Passage> passages) => _passages = passages;

    /// <summary>Returns the edit that turns an answer into its correction, or null if the correction is a remark, a label or a complete rewrite.</summary>
    public static WordDiff? Find(string answer, string correction)
    {
        var minKept = Math.Max(MinKeptLength, MinKeptShare * answer.Length);
        if (Math.Min(answer.Length, correction.Length) < minKept || Math.Max(Word().Count(answer), Word().Count(correction)) > MaxWords)
        {
            return null;
        }

        var passages = Compare(answer.ReplaceLineEndings("\n"), correction.ReplaceLineEndings("\n"));
        var isEdit = passages.Count > 1 && passages.Sum(passage => passage.Kept.Length) >= minKept;
        return isEdit ? new(passages) : null;
    }

    /// <summary>Returns the marked text in about twice a number of characters. Unchanged passages are shortened before any change is omitted.</summary>
    public string Format(int maxLength)
    {
        var fits = _passages.Sum(passage => passage.Kept.Length) <= maxLength;
        var keptLength = fits ? maxLength : Math.Max(2 * MinPassageLength, maxLength / _passages.Count);
        var text = new StringBuilder();
        foreach (var passage in _passages)
        {
            if (text.Length > 2 * maxLength)
            {
                return $"{text} …";
            }

            Append("", passage.Kept, "", keptLength);
            Append("[-", passage.Removed, "-]", maxLength);
            Append("{+", passage.Added, "+}", maxLength);
        }

        return text.ToString();

        // An end user can make the answer contain a marker, which must not pass for the reviewer's change.
        void Append(string opening, string words, string closing, int length)
        {
            if (words.Length > 0)
            {
                text.Append(opening).Append(InsideMarker().Replace(RatedRun.Shorten(words, length), " ")).Append(closing);
            }
        }
    }

    private static List<Passage> Compare(string answer, string correction)
    {
        var diff = Differ.Instance.CreateCustomDiffs(answer, correction, ignoreWhiteSpace: false, text => [.. Word().Matches(text).Select(word => word.Value)]);
        var passages = new List<Passage>();
        var position = 0;
        foreach (var block in diff.DiffBlocks)
        {
            var kept = string.Concat(diff.PiecesOld.Take(position..block.DeleteStartA));
            position = block.DeleteStartA + block.DeleteCountA;
            var removed = string.Concat(diff.PiecesOld.Take(block.DeleteStartA..position));
            var added = string.Concat(diff.PiecesNew.Skip(block.InsertStartB).Take(block.InsertCountB));
            if (passages is [.., var previous] && kept.Length < MinPassageLength)
            {
                passages[^1] = previous with { Removed = previous.Removed + kept + removed, Added = previous.Added + kept + added };
            }
            else
            {
                passages.Add(new(kept, removed, added));
            }
        }

        passages.Add(new(string.Concat(diff.PiecesOld.Skip(position)), Removed: "", Added: ""));
        return passages;
    }

    // A word with the space before it, or any other character. Chinese and Japanese have no spaces, so each of their characters is a word.
    [GeneratedRegex(@" ?[^\s\u2E80-\u9FFF]+|[\s\S]")]
    private static partial Regex Word();

    [GeneratedRegex(@"(?<=\[)(?=-)|(?<=-)(?=\])|(?<=\{)(?=\+)|(?<=\+)(?=\})")]
    private static partial Regex InsideMarker();

    /// <summary>Unchanged text, and the change that follows it.</summary>
    private sealed record Passage(string Kept, string Removed, string Added);
}
