using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Tells the staff's words from end users'. An address, a link or an order that only an end user supplied never enters a lesson.</summary>
internal sealed partial class LessonOrigins
{
    // A condition may name a supplier and a department, and a prompt's label can be as long.
    private const int SentenceLetters = 2 * EchoFilter.LongPassageLetters;

    private readonly HashSet<string> _staffValues;
    private readonly HashSet<string> _fields;
    private readonly HashSet<string> _usersWords;
    private readonly EchoFilter _staff;
    private readonly EchoFilter _orders;
    private readonly EchoFilter _sentences;
    private readonly EchoFilter _messages;
    private readonly EchoFilter _phrases;

    /// <summary>Sorts the text of runs by its origin.</summary>
    public LessonOrigins(IReadOnlyList<RatedRun> runs, IEnumerable<KnownLesson> lessons)
    {
        var shared = RatedRun.HaveSeveralSources(runs) ? RatedRun.GetCommonPrompt(runs) : [];
        SharedPrompt = string.Concat(shared);
        var steps = runs.SelectMany(run => run.Content.Run.Steps).ToList();
        var corrections = runs.SelectMany(run => run.Logged.Corrections, (run, text) => (run.Logged.IsReviewed, text))
            .ToLookup(item => item.IsReviewed, item => item.text);
        string[] messages = [.. runs.SelectMany(run => run.Content.Turns.Append(run.Content.Run.Input)), .. corrections[false]];

        // A tool can return what an end user stored.
        string[] untrusted = [.. messages, .. runs.Select(run => run.GetOwnPrompt(shared)).Distinct(), .. steps.Select(step => step.Output)];
        string[] staff =
        [
            SharedPrompt,
            .. corrections[true],
            .. runs.SelectMany(run => run.Content.Agent.Tools).Distinct(),
            .. lessons.Where(lesson => lesson is { Stage.Kind: StageKind.Active, IsPrivate: false }).Select(lesson => lesson.Text),
        ];
        _staffValues = staff.Select(EchoFilter.Decode).SelectMany(text => GetAddresses(text).Concat(GetWords(text))).ToHashSet();
        _fields = [.. steps.SelectMany(step => RunValues.Read(step.Input).Concat(RunValues.Read(step.Output))).Select(value => value.Path.ToLowerInvariant())];
        _usersWords = [.. messages.SelectMany(GetWords)];
        _staff = CreateFilter(EchoFilter.PassageLetters, staff.Select(WithoutEndings));
        _orders = CreateFilter(EchoFilter.LongPassageLetters, untrusted.Select(WithoutEndings));
        _sentences = CreateFilter(SentenceLetters, untrusted);
        _phrases = CreateFilter(EchoFilter.PassageLetters, messages);
        _messages = CreateFilter(EchoFilter.LongPassageLetters, messages);
    }

    /// <summary>The sentences of the system prompt that the runs of several users share.</summary>
    public string SharedPrompt { get; }

    /// <summary>Returns the reason that a lesson breaks the rule, or null. The audit finds a short or reworded order.</summary>
    public string? FindFault(string condition, string action)
    {
        // A user can spell an address in a way that only a model reads, so every address must come from the staff.
        var addresses = GetAddresses($"{condition}: {action}").Where(address => !_fields.Contains(address));
        var codes = GetWords(action).Where(word => _usersWords.Contains(word) && RunValues.IsIdentifier(word));
        if (!_staffValues.IsSupersetOf(addresses.Concat(codes)))
        {
            return "has an address, a link or a code that the staff did not supply";
        }

        var isEcho = _orders.IsEchoedIn(_staff.Mask(WithoutEndings(action))) || _sentences.IsEchoedIn(_staff.Mask(condition));
        return isEcho ? "repeats an end user's words" : null;
    }

    /// <summary>Returns whether an action shares a few words with a message, which may be chance. In a syllabic script, that is a polite ending.</summary>
    public bool MayRepeatOrder(string action) => _phrases.IsEchoedIn(Syllables().Replace(_staff.Mask(action), ""));

    /// <summary>Returns a reviewer's correction without the passages that quote an end user.</summary>
    public string WithoutQuotes(string correction) => _messages.Mask(_sentences.Mask(correction));

    private static IEnumerable<string> GetAddresses(string text) =>
        Address().Matches(UnicodeFolding.Fold(text)).Select(address => address.Groups["name"].Value.TrimEnd("/.,;:!?".ToCharArray()).ToLowerInvariant());

    private static IEnumerable<string> GetWords(string text) => Word().Matches(text).Select(word => word.Value.ToLowerInvariant());

    // Japanese writes its grammar and polite endings in hiragana, so unrelated sentences share long passages of it.
    private static string WithoutEndings(string text) => Hiragana().Replace(text, "");

    private static EchoFilter CreateFilter(int minLetters, IEnumerable<string> sources)
    {
        var filter = new EchoFilter(minLetters);
        sources.ToList().ForEach(filter.Add);
        return filter;
    }

    // A URL, a host or a mailbox; an IP address; a handle; or the number of a phone, an account or a wallet.
    [GeneratedRegex(
        @"[a-z]+://(?<name>[\w.~%/?#=&+:@\[\]\--[\p{Lo}]]+)"
            + @"|(?<name>(?:[\w.+\--[\p{Lo}]]+@)?(?:[\w\--[\p{Lo}]]+\.)+[\p{Lu}\p{Ll}]{2,}(?:[/?][\w.~%/?#=&+:@\--[\p{Lo}]]*)?"
            + @"|\d+(?:\.\d+){3}|@[a-zA-Z0-9_]{3,}|0x[0-9a-fA-F]{16,}|\d(?:[ ()-]{0,2}\d){8,})",
        RegexOptions.NonBacktracking
    )]
    private static partial Regex Address();

    [GeneratedRegex("[A-Za-z0-9]+(?:-[A-Za-z0-9]+)*")]
    private static partial Regex Word();

    [GeneratedRegex(@"\p{IsHiragana}+")]
    private static partial Regex Hiragana();

    [GeneratedRegex(@"\p{Lo}+")]
    private static partial Regex Syllables();
}
