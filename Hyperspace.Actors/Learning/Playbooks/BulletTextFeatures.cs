using System.Collections.Frozen;
using System.Text;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// The feature vector used to detect playbook lessons with nearly identical text. It counts words, word pairs and character trigrams. The vector is identical
/// on every peer, because it uses only integers and FNV-1a hashes. Two lessons match only if they have the same keywords in the same order. Keywords are
/// numbers, quoted words, compound words, contractions, capitalized words, and words that negate or reverse a sentence. For example, "with mode=any" does not
/// match "with mode=all".
/// </summary>
internal sealed class BulletTextFeatures
{
    // The threshold cos ≥ 0.90 (ACE, arXiv:2510.04618), squared for integer arithmetic: dot² · 100 ≥ 81 · |a|² · |b|².
    private const long ThresholdNumerator = 81;
    private const long ThresholdDenominator = 100;
    private const ulong FnvOffset = 14_695_981_039_346_656_037;
    private const ulong FnvPrime = 1_099_511_628_211;

    // Words that can reverse the meaning of a sentence. Listing one word of a pair of opposites is enough.
    private static readonly FrozenSet<string> PolarityWords = FrozenSet.ToFrozenSet(
        [
            "no",
            "not",
            "never",
            "none",
            "nor",
            "without",
            "avoid",
            "cannot",
            "stop",
            "except",
            "unless",
            "instead",
            "before",
            "after",
            "over",
            "than",
            "always",
            "only",
            "more",
            "less",
            "first",
            "last",
            "all",
            "any",
            "some",
            "every",
            "each",
            "both",
            "either",
            "neither",
            "least",
            "most",
            "fewer",
            "off",
            "down",
            "out",
            "from",
            "above",
            "below",
            "under",
            "true",
            "false",
            "high",
            "higher",
            "low",
            "lower",
            "long",
            "longer",
            "short",
            "shorter",
            "fast",
            "faster",
            "slow",
            "slower",
            "large",
            "larger",
            "small",
            "smaller",
            "early",
            "earlier",
            "late",
            "later",
            "new",
            "newer",
            "newest",
            "old",
            "older",
            "oldest",
            "left",
            "right",
            "push",
            "pull",
            "set",
            "may",
            "must",
            "good",
            "bad",
            "best",
            "worst",
        ],
        StringComparer.Ordinal
    );

    // Stems of words that have an opposite and many inflected forms.
    private static readonly string[] PolarityStems =
    [
        "enabl",
        "disabl",
        "allow",
        "permit",
        "den",
        "forbid",
        "accept",
        "reject",
        "refus",
        "increas",
        "decreas",
        "includ",
        "exclud",
        "succe",
        "fail",
        "start",
        "begin",
        "end",
        "open",
        "clos",
        "add",
        "remov",
        "delet",
        "creat",
        "read",
        "writ",
        "lock",
        "unlock",
        "encrypt",
        "decrypt",
        "ascend",
        "descend",
        "maxim",
        "minim",
        "primary",
        "secondary",
        "standby",
        "public",
        "private",
        "local",
        "remote",
        "client",
        "server",
        "source",
        "destination",
        "input",
        "output",
        "safe",
        "unsafe",
        "valid",
        "invalid",
        "keep",
        "drop",
        "send",
        "receiv",
        "buy",
        "sell",
        "trust",
        "distrust",
    ];

    private readonly ulong[] _features;
    private readonly long[] _counts;
    private readonly long _norm;

    private BulletTextFeatures(string key, SortedDictionary<ulong, long> features)
    {
        Key = key;
        _features = [.. features.Keys];
        _counts = [.. features.Values];
        _norm = _counts.Sum(count => count * count);
    }

    /// <summary>
    /// The words that strongly affect the text's meaning, such as numbers, quoted words and negations. Two playbook lessons are compared for similarity only if
    /// these words are the same in both.
    /// </summary>
    public string Key { get; }

    /// <summary>Extracts the features of a string of at most <see cref="PlaybookRules.MaxTextBytes"/> bytes.</summary>
    public static BulletTextFeatures FromText(string text)
    {
        var lower = text.ToLowerInvariant();
        var features = new SortedDictionary<ulong, long>();
        void Add(char kind, ReadOnlySpan<char> feature)
        {
            var hash = Hash(kind, feature);
            features[hash] = features.GetValueOrDefault(hash) + 1;
        }

        var words = SplitWords(lower);
        for (var i = 0; i < words.Count; i++)
        {
            Add('w', words[i]);
            if (i > 0)
            {
                Add('p', words[i - 1] + ' ' + words[i]);
            }
        }

        var line = ' ' + string.Join(' ', words) + ' ';
        for (var i = 0; i + 3 <= line.Length; i++)
        {
            Add('c', line.AsSpan(i, 3));
        }

        return new BulletTextFeatures(BuildKey(text), features);
    }

    /// <summary>
    /// Returns true if both texts have the same keywords and a cosine similarity of at least 0.90. The comparison uses integer arithmetic, so there are no
    /// rounding errors.
    /// </summary>
    public bool IsNearDuplicateOf(BulletTextFeatures other)
    {
        if (Key != other.Key)
        {
            return false;
        }

        long dot = 0;
        for (int i = 0, j = 0; i < _features.Length && j < other._features.Length; )
        {
            if (_features[i] == other._features[j])
            {
                dot += _counts[i++] * other._counts[j++];
            }
            else if (_features[i] < other._features[j])
            {
                i++;
            }
            else
            {
                j++;
            }
        }

        return (Int128)dot * dot * ThresholdDenominator >= (Int128)_norm * other._norm * ThresholdNumerator;
    }

    private static List<string> SplitWords(string lower)
    {
        var words = new List<string>();
        var word = new StringBuilder();
        foreach (var c in lower + ' ')
        {
            if (char.IsLetterOrDigit(c))
            {
                word.Append(c);
            }
            else if (word.Length > 0)
            {
                words.Add(word.ToString());
                word.Clear();
            }
        }

        return words;
    }

    private static string BuildKey(string text) =>
        string.Join(
            ' ',
            text.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                .Select(token => token.Trim('.', ',', ';', ':', '!', '?', '(', ')'))
                .Where(token => token.Any(c => !char.IsLetter(c) || char.IsUpper(c)) || IsPolarityWord(token))
                .Select(token => token.ToLowerInvariant())
        );

    private static bool IsPolarityWord(string word) =>
        PolarityWords.Contains(word) || Array.Exists(PolarityStems, stem => word.StartsWith(stem, StringComparison.Ordinal));

    private static ulong Hash(char kind, ReadOnlySpan<char> feature)
    {
        var hash = (FnvOffset ^ kind) * FnvPrime;
        foreach (var c in feature)
        {
            hash = (hash ^ c) * FnvPrime;
        }

        return hash;
    }
}
