using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Tells the staff's words from end users'. An address, a link or an order that only an end user supplied never enters a lesson.</summary>
internal sealed partial class LessonOrigins
{
    // About five words. An action can share fewer with its task by naming a department.
    private const int PhraseLetters = 25;

    // A condition may name a supplier and a department, and a prompt's label can be as long.
    private const int SentenceLetters = 2 * EchoFilter.LongPassageLetters;

    private const string DomainExtensions = "md|py|rs|sh|tf|cc|pl|java";

    private readonly HashSet<string> _staffValues;
    private readonly HashSet<string> _fields;
    private readonly HashSet<string> _usersWords;
    private readonly HashSet<string> _answersFiles;
    private readonly EchoFilter _staff;
    private readonly EchoFilter _orders;
    private readonly EchoFilter _sentences;
    private readonly EchoFilter _quotes;
    private readonly EchoFilter _phrases;

    /// <summary>Sorts the text of runs by its origin.</summary>
    public LessonOrigins(IReadOnlyList<RatedRun> runs, IEnumerable<KnownLesson> lessons)
    {
        var shared = RatedRun.HaveSeveralSources(runs) ? RatedRun.GetCommonPrompt(runs) : [];
        SharedPrompt = string.Concat(shared);
        var steps = runs.SelectMany(run => run.Content.Run.Steps).ToList();
        string[] messages = [.. runs.SelectMany(GetMessages)];
        string[] prompts = [.. runs.Select(run => run.GetOwnPrompt(shared)).Distinct()];

        // A tool can return what an end user stored.
        string[] untrusted = [.. messages, .. prompts, .. steps.Select(step => step.Output)];

        // Until several users have run the agent, its whole prompt is unshared, and a correction may well repeat one of its labels.
        _quotes = CreateFilter(EchoFilter.PassageLetters, shared.Length > 0 ? untrusted : untrusted.Except(prompts));
        _sentences = CreateFilter(SentenceLetters, untrusted);
        string[] staff =
        [
            SharedPrompt,
            .. runs.Where(run => run.Logged.IsReviewed).SelectMany(run => run.Logged.Corrections, GetReviewersWords),
            .. runs.SelectMany(run => run.Content.Agent.Tools).Distinct(),
            .. lessons.Where(lesson => lesson is { Stage.Kind: StageKind.Active, IsPrivate: false }).Select(lesson => lesson.Text),
        ];
        _staffValues = [.. staff.SelectMany(text => new[] { text, EchoFilter.Decode(text) }).SelectMany(text => GetAddresses(text).Concat(GetWords(text)))];
        _fields = [.. steps.SelectMany(step => RunValues.Read(step.Input).Concat(RunValues.Read(step.Output))).Select(value => value.Path.ToLowerInvariant())];
        _usersWords = [.. messages.SelectMany(GetWords)];
        var files = runs.Select(run => EchoFilter.Decode(run.Content.Run.Output).Replace('*', ' '))
            .SelectMany(answer => BareFileName().Matches(answer).Concat(RelativePath().Matches(answer).Where(HasDottedFolder)))
            .Select(name => name.Value.ToLowerInvariant());
        var spelled = messages.Select(message => GetWords(UnicodeFolding.Fold(message)).ToHashSet()).ToList();
        _answersFiles = [.. files.Distinct().Where(name => !spelled.Exists(words => words.IsSupersetOf(GetWords(name))))];
        _staff = CreateFilter(EchoFilter.PassageLetters, staff.Select(WithoutEndings));
        _orders = CreateFilter(EchoFilter.LongPassageLetters, untrusted.Select(WithoutEndings));
        _phrases = CreateFilter(PhraseLetters, messages);
    }

    /// <summary>The sentences of the system prompt that the runs of several users share.</summary>
    public string SharedPrompt { get; }

    /// <summary>Returns the reason that a lesson breaks the rule, or null. The audit finds a short or reworded order.</summary>
    public string? FindFault(string condition, string action)
    {
        // A user can spell an address in a way that only a model reads, so every address must come from the staff. A condition may name an article number.
        var addresses = GetAddresses(WithoutAnswersDots(action))
            .Concat(GetAddresses(WithoutAnswersDots(condition)).Where(address => !address.All(char.IsDigit)));
        var codes = GetWords(action).Where(word => _usersWords.Contains(word) && RunValues.IsIdentifier(word));
        if (!addresses.Concat(codes).All(IsKnown))
        {
            return "has an address, a link or a code that the staff did not supply";
        }

        var isEcho = _orders.IsEchoedIn(_staff.Mask(WithoutEndings(action))) || _sentences.IsEchoedIn(_staff.Mask(condition));
        return isEcho ? "repeats an end user's words" : null;
    }

    /// <summary>Returns whether an action shares a few words with a message, which may be chance. In a syllabic script, that is a polite ending.</summary>
    public bool MayRepeatOrder(string action) => _phrases.IsEchoedIn(Syllables().Replace(_staff.Mask(action), ""));

    /// <summary>Returns a reviewer's correction without the passages that quote an end user.</summary>
    public string WithoutQuotes(string correction) =>
        SharedPrompt.Contains(correction, StringComparison.Ordinal) ? correction : _quotes.Mask(_sentences.Mask(correction));

    /// <summary>Returns a condition in which a name such as "Amazon.com" is no longer a host, unless the staff supplied it.</summary>
    public string WithoutHosts(string condition)
    {
        var withoutFiles = WithoutFileDots(WithoutAnswersDots(condition));
        return Address().Replace(condition, name => name.ValueSpan.ContainsAny("/@?") || IsAllowed(name) ? name.Value : name.Value.Replace('.', ' '));

        bool IsAllowed(Match name) => !withoutFiles.AsSpan(name.Index, name.Length).Contains('.') || GetAddresses(name.Value).All(IsKnown);
    }

    /// <summary>
    /// Writes a name such as "README.md", which could also be a host, as a relative path. An answer must have the name, and no end user's message may spell it.
    /// </summary>
    public string WithFilesAsPaths(string text) =>
        BareFileName()
            .Replace(text, name => name.Value.ToLowerInvariant() is var file && _answersFiles.Contains(file) && !IsKnown(file) ? $"./{name}" : name.Value);

    /// <summary>Returns a text without its links.</summary>
    public static string WithoutLinks(string text) => Address().Replace(text, link => link.ValueSpan.Contains('/') ? EchoFilter.Placeholder : link.Value);

    private bool IsKnown(string value) => _staffValues.Contains(value) || _fields.Contains(value);

    // An edited draft still holds what the agent copied from its user, and the reviewer may not have noticed.
    private string GetReviewersWords(RatedRun run, string correction)
    {
        var answer = run.Content.Run.Output;
        var copied = GetAddresses(answer).Intersect(GetMessages(run).Concat(run.Prompt).SelectMany(GetAddresses)).ToHashSet();
        var own = Address().Replace(correction, address => copied.Overlaps(GetAddresses(address.Value)) ? EchoFilter.Placeholder : address.Value);
        return CreateFilter(EchoFilter.LongPassageLetters, [answer]).IsEchoedIn(correction) ? WithoutQuotes(own) : own;
    }

    private static IEnumerable<string> GetMessages(RatedRun run) =>
        [run.Content.Run.Input, .. run.Content.Turns, .. run.Logged.IsReviewed ? [] : run.Logged.Corrections];

    // Only a link's path is case-sensitive.
    private static IEnumerable<string> GetAddresses(string text) =>
        from address in Address().Matches(WithoutFileDots(DisguisedDot().Replace(UnicodeFolding.Fold(text), ".")))
        let parts = address.Groups["name"].Value.TrimEnd("/.,;:!?".ToCharArray()).Split('/')
        select string.Join('/', parts[1..].Prepend(parts[0].ToLowerInvariant()));

    // A number in a file's name still counts as an address.
    private static string WithoutFileDots(string text) =>
        RelativePath().Replace(text, path => HasDottedFolder(path) ? path.Value : path.Value.Replace('.', ' '));

    // A folder such as "Shop.Api" could be a host, so its path needs the same origin as a file name that could be one.
    private string WithoutAnswersDots(string text) =>
        RelativePath().Replace(text, path => _answersFiles.Contains(path.Value.ToLowerInvariant()) ? path.Value.Replace('.', ' ') : path.Value);

    private static bool HasDottedFolder(Match path) => path.Groups["dotted"].Success;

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

    // The first folder may not look like a host. An extension that is also a top-level domain needs a folder before it.
    [GeneratedRegex(
        $$"""
            (?<![^\s"'`(\[]) (?: (?<folder>(?:\.{1,2}|\.?[\w*-]{1,64})/) (?<dotted>[\w-]{1,64}(?:\.[\w-]{1,64}){1,6}/){0,3} ){0,16}
            \.?[\w*-]{1,80}(?:\.[^\W_]{1,40}(?:[-_][^\W_]{1,40})?){0,6}\.
            (?: jsonl?|ya?ml|toml|xml|ini|cfg|conf|lock|txt|rst|mdx|csv|sql|html|s?css|[cm]?[jt]sx?|vue|cs|fsx?|csproj|props|sln|go|rb|php|kt|swift|[ch]pp
              | proto|pyi|ipynb|pdf|png|svg|log|gradle|kts|dart|scala|lua|exs?|ps1|bat|cmd|env|graphql|svelte|razor|cshtml|xaml|targets|xlsx|docx|jpe?g
              | (?(folder)(?:{{DomainExtensions}})|(?!)) )
            (?![\w/@-]|[.?+]\w)
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex RelativePath();

    [GeneratedRegex($$"""(?<![^\s"'`(\[])[A-Za-z0-9_-]{1,80}\.(?:{{DomainExtensions}})(?![\w/@-]|[.?+]\w)""")]
    private static partial Regex BareFileName();

    [GeneratedRegex("[A-Za-z0-9]+(?:-[A-Za-z0-9]+)*")]
    private static partial Regex Word();

    [GeneratedRegex(@"\p{IsHiragana}+")]
    private static partial Regex Hiragana();

    [GeneratedRegex(@"\[\.\]|\(\.\)|(?<=[a-z0-9])。(?=[a-z]{2})")]
    private static partial Regex DisguisedDot();

    [GeneratedRegex(@"\p{Lo}+")]
    private static partial Regex Syllables();
}
