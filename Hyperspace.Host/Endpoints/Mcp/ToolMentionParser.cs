using System.Text.RegularExpressions;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The tools that a lesson is about, by ID.</summary>
/// <param name="Tools">All of the tools.</param>
/// <param name="Discouraged">The tools that the lesson advises against.</param>
/// <param name="Substitutes">The tools that the lesson recommends in place of the discouraged tools.</param>
internal sealed record ToolMentions(IReadOnlyList<string> Tools, IReadOnlyList<string> Discouraged, IReadOnlyList<string> Substitutes);

/// <summary>
/// Finds the tools that a lesson names: by ID, by name with or without the server prefix, or by a phrase such as "the profile tool". Names are found in any
/// language. Phrases and recommendations are recognized only in English.
/// </summary>
/// <param name="trustedIds">The IDs of the tools that a name may refer to. Strangers choose their tools' names, so their tools must not be included.</param>
internal sealed partial class ToolMentionParser(IReadOnlyList<string> trustedIds)
{
    private const int MaxPhraseWords = 3;
    private const int MaxToolsPerPhrase = 3;
    private const RegexOptions Options = RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture;

    private static readonly string[] WritingVerbs = ["add", "cancel", "create", "delete", "edit", "remove", "set", "update", "write"];

    private readonly ILookup<string, string> _byName = trustedIds
        .SelectMany(id => GetNames(id).Select(name => (Name: name, Id: id)))
        .ToLookup(tool => tool.Name, tool => tool.Id, StringComparer.OrdinalIgnoreCase);

    private readonly ILookup<string, string> _byWord = trustedIds
        .SelectMany(id => GetWords(GetName(id)).Distinct().Select(word => (Word: word, Id: id)))
        .ToLookup(tool => tool.Word, tool => tool.Id);

    /// <summary>Returns the name in a tool ID.</summary>
    public static string GetName(string toolId) => toolId[(toolId.IndexOf('/', StringComparison.Ordinal) + 1)..];

    /// <summary>Returns a fast prefilter for text that may name a tool. The filter has no false negatives and few false positives.</summary>
    public static Func<string, bool> CreateFilter(string toolId)
    {
        var name = GetNames(toolId)[^1];
        var words = GetWords(GetName(toolId));
        return text => Contains(text, name) || MayHavePhrase(text);

        bool MayHavePhrase(string text) => (Contains(text, "tool") || Contains(text, "endpoint")) && words.Exists(word => Contains(text, word));

        static bool Contains(string text, string part) => text.Contains(part, StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Returns whether a text has an HTTP status code, and all words of a tool's name or of its server's name.</summary>
    public static bool NamesStatus(string text, string toolId, string status)
    {
        var words = text.Contains(status, StringComparison.Ordinal) ? GetWords(text) : [];
        return words.Contains(status) && GetName(toolId).Split('.').Select(GetWords).Any(name => name.Count > 0 && name.TrueForAll(words.Contains));
    }

    /// <summary>Returns the tools that a lesson names.</summary>
    /// <param name="text">The lesson's text.</param>
    /// <param name="usedIds">The tools that the lesson's author used. They may be strangers' tools, and are preferred if a name is ambiguous.</param>
    public ToolMentions Parse(string text, IReadOnlyList<string> usedIds)
    {
        var found = FindMentions(text, usedIds);
        var toAvoid = new List<string>();
        var toUse = new List<string>();
        var toUseInstead = new List<string>();
        for (var i = 0; i < found.Count; i++)
        {
            var previousEnd = i == 0 ? 0 : found[i - 1].End;
            var nextStart = i + 1 < found.Count ? found[i + 1].Start : text.Length;
            var before = text[previousEnd..found[i].Start];
            var after = ClauseEnd().Split(text[found[i].End..nextStart], 2)[0];
            if (AvoidCue().IsMatch(before))
            {
                if (!Precondition().IsMatch(after))
                {
                    toAvoid.AddRange(found[i].Ids);
                }
            }
            else if (InsteadCue().IsMatch(after))
            {
                toUseInstead.AddRange(found[i].Ids);
            }
            else if (UseCue().IsMatch(before))
            {
                toUse.AddRange(found[i].Ids);
            }
            else if (DefectCue().IsMatch(after) && !Precondition().IsMatch(after))
            {
                toAvoid.AddRange(found[i].Ids);
            }
        }

        return Summarize(text, found, toAvoid, toUse, toUseInstead);
    }

    // The lists hold the tools that follow the patterns "avoid A", "use B" and "B instead". The last is explicit, so it takes precedence over "use B".
    private static ToolMentions Summarize(string text, List<Mention> found, List<string> toAvoid, List<string> toUse, List<string> toUseInstead)
    {
        List<string> tools = [.. found.SelectMany(mention => mention.Ids).Distinct()];
        var recommended = toUseInstead.Count > 0 ? toUseInstead : toUse;

        // "A needs an ID; use B first" recommends B in addition to A.
        var replacesPreceding = toUseInstead.Count > 0 || (toUse.Count > 0 && !Precondition().IsMatch(text) && !SequenceCue().IsMatch(text));
        var preceding = found.TakeWhile(mention => !mention.Ids.Exists(recommended.Contains)).LastOrDefault()?.Ids ?? [];
        var discouraged = toAvoid.Distinct().ToList();
        if (discouraged.Count == 0 && replacesPreceding)
        {
            discouraged.AddRange(preceding);
        }

        if (discouraged.Count == 0)
        {
            return new ToolMentions(tools, discouraged, Substitutes: []);
        }

        var candidates = recommended.Count > 0 ? recommended : tools;
        return new ToolMentions(tools, discouraged, [.. candidates.Except(discouraged)]);
    }

    private List<Mention> FindMentions(string text, IReadOnlyList<string> usedIds)
    {
        var mentions = new List<Mention>();
        var phrase = new List<Match>();
        foreach (Match token in Token().Matches(text))
        {
            var end = token.Index + token.Length;
            if (phrase.Count > 0 && !AreAdjacent(text, phrase[^1], token))
            {
                phrase.Clear();
            }

            if (token.Value.ToLowerInvariant() is "tool" or "endpoint")
            {
                if (FindLongestPhrase(text, phrase, token, usedIds) is { } mention)
                {
                    mentions.Add(mention);
                }

                phrase.Clear();
                continue;
            }

            var ids = ResolveName(token.Value, usedIds);
            if (ids.Count > 0 && (ids.Exists(usedIds.Contains) || IsUsedAsName(token, text)))
            {
                mentions.Add(new Mention(token.Index, end, ids));
                phrase.Clear();
            }
            else
            {
                phrase.Add(token);
            }
        }

        return mentions;
    }

    private static bool AreAdjacent(string text, Match first, Match second) =>
        text[(first.Index + first.Length)..second.Index].Trim(' ', '`', '"', '\'').Length == 0;

    private Mention? FindLongestPhrase(string text, List<Match> words, Match keyword, IReadOnlyList<string> usedIds)
    {
        foreach (var first in words.TakeLast(MaxPhraseWords))
        {
            var ids = ResolvePhrase(text[first.Index..keyword.Index], text, usedIds);
            if (ids.Count is > 0 and <= MaxToolsPerPhrase)
            {
                return new Mention(first.Index, keyword.Index + keyword.Length, ids);
            }
        }

        return null;
    }

    private List<string> ResolveName(string token, IReadOnlyList<string> usedIds)
    {
        if (token.Contains('/', StringComparison.Ordinal))
        {
            return [token];
        }

        // Some clients present a server's tools as mcp__SERVER__NAME.
        var name = token.StartsWith("mcp__", StringComparison.Ordinal) ? token.Split("__")[^1] : token;
        var ids = _byName[name].Union(usedIds.Where(id => GetNames(id).Contains(name, StringComparer.OrdinalIgnoreCase)));
        return KeepBest(ids, id => (usedIds.Contains(id), trustedIds.Contains(id), GetName(id) == name));
    }

    private List<string> ResolvePhrase(string phrase, string text, IReadOnlyList<string> usedIds)
    {
        var words = GetWords(phrase);
        if (words.Count == 0)
        {
            return [];
        }

        var noun = words[^1];
        var context = GetWords(text);
        var candidates = _byWord[noun].Union(usedIds).Where(id => !words.Except(GetWords(GetName(id))).Any());
        return KeepBest(candidates, id => (Score(id), usedIds.Contains(id)));

        // "The record tool" is crm_record rather than record_payment or delete_record, unless the lesson is about payments or deleting.
        int Score(string id)
        {
            var name = GetWords(GetName(id));
            var sharedWords = name.Intersect(context).Count();
            var nounBonus = name[^1] == noun ? 1 : 0;
            var unmentionedVerbs = name.Intersect(WritingVerbs).Except(context).Count();
            return sharedWords + nounBonus - unmentionedVerbs;
        }
    }

    // A name such as "search" or "count" is also an ordinary word.
    private static bool IsUsedAsName(Match token, string text) =>
        !PlainWord().IsMatch(token.Value)
        || UseCue().IsMatch(text.AsSpan(0, token.Index))
        || AvoidCue().IsMatch(text.AsSpan(0, token.Index))
        || NameCue().IsMatch(text.AsSpan(token.Index + token.Length));

    private static List<string> KeepBest<TRank>(IEnumerable<string> ids, Func<string, TRank> rank) =>
        [.. ids.GroupBy(rank).MaxBy(group => group.Key)?.AsEnumerable() ?? []];

    private static List<string> GetNames(string toolId)
    {
        var parts = GetName(toolId).Split('.', StringSplitOptions.RemoveEmptyEntries);
        return [GetName(toolId), .. Enumerable.Range(0, parts.Length).Skip(1).Select(i => string.Join('.', parts[i..]))];
    }

    // Removes each trailing "s", so that "the order tool" matches list_orders. Names and lessons are stemmed alike, so "status" may become "statu".
    // Short words such as "aws" and "dns" are rarely plurals.
    private static List<string> GetWords(string text) =>
        [.. Word().Matches(text).Select(word => word.Value.ToLowerInvariant()).Select(word => word.Length > 3 ? word.TrimEnd('s') : word)];

    // A word, a tool name or a tool ID with its peer ID: "search", "crm.get_user", "12D3KooW…/crm.get_user".
    [GeneratedRegex("(?:[A-Za-z0-9]{40,}/)?[A-Za-z0-9_]+(?:[.-][A-Za-z0-9_]+)*")]
    private static partial Regex Token();

    // One word of an identifier: "getHTTPStatus" has "get", "HTTP" and "Status".
    [GeneratedRegex("[A-Z]?[a-z0-9]+|[A-Z]+(?![a-z])")]
    private static partial Regex Word();

    // A token that could be ordinary prose: "search", "Search" or "SEARCH", but not "getUser" or "get_user".
    [GeneratedRegex(@"^(?:[A-Z]?[a-z]+|[A-Z]+)\z")]
    private static partial Regex PlainWord();

    // Punctuation that ends a clause. The period in "crm.search" and the hyphen in "get-user" do not.
    [GeneratedRegex(@"[;,:!?\n—]|\.\s|\s-\s")]
    private static partial Regex ClauseEnd();

    // Text after a plain word that marks it as a name: "search(", "search tool", "search returns".
    [GeneratedRegex("""^([`"(]|'(?!s)|\s+(tool|endpoint|is|only|returns|gives|fails|needs|requires|expects|takes|accepts|rejects|ignores)\b)""", Options)]
    private static partial Regex NameCue();

    // A recommendation directly before a name: "use X", "switch to the new X".
    [GeneratedRegex("""\b(use|call|prefer|try|via|switch to|(replaced|superseded) by)(\s+the(\s+\w+)?)?[\s`'"]*\z""", Options | RegexOptions.RightToLeft)]
    private static partial Regex UseCue();

    // A warning directly before a name: "never call X", "don't use X", "instead of X".
    [GeneratedRegex(
        """(\b(not|never|avoid|skip|stop|over|instead of|rather than|in place of)|n['’]t)(\s+(use|using|call|calling|trust|rely on|the))*[\s`'"]*\z""",
        Options | RegexOptions.RightToLeft
    )]
    private static partial Regex AvoidCue();

    // Text after a name that marks it as the substitute: "X instead", but not "X instead of Y", which AvoidCue handles.
    [GeneratedRegex(@"\binstead\b(?!\s+of\b)", Options)]
    private static partial Regex InsteadCue();

    // A defect after a name: "X is deprecated", but not "X is not deprecated".
    [GeneratedRegex(@"(?<!\b(not|never)\s)\b(stale|outdated|out of date|deprecated|obsolete|broken|unreliable)\b", Options)]
    private static partial Regex DefectCue();

    // A condition that restricts the use of a tool without discouraging it: "never call X without an ID".
    [GeneratedRegex(@"\b(without|unless|until|before|after|twice|again)\b", Options)]
    private static partial Regex Precondition();

    // A sign that tools are used together: "call Y first", "use Y to get the ID".
    [GeneratedRegex(@"\b(first|then|retry|prior|needs|requires|expects|takes|from|to (get|find|look|check|verify))\b", Options)]
    private static partial Regex SequenceCue();

    private sealed record Mention(int Start, int End, List<string> Ids);
}
