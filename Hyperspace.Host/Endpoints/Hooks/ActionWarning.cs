using System.IO.Enumeration;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Triggers;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>An action that a lesson warns about. The lesson must name the action: similarity cannot tell "never run X" from "always run X".</summary>
/// <param name="Words">A program and the arguments that the action must have, a tool's name, or a file pattern.</param>
/// <param name="Remedies">The sets of arguments or variables that make the action safe.</param>
/// <param name="IsFile">Whether the action is editing a file.</param>
internal sealed partial record ActionWarning(List<string> Words, List<List<string>> Remedies, bool IsFile)
{
    private const string Negation = @"\b(?:never|not|don['’]t|shouldn['’]t|avoid|instead of|rather than)";
    private const string Word =
        @"(?!(?:run|running|use|the|a|it|on|in|at|as|to|for|from|with|without|when|while|if|unless|because|before|after|against|and|or|here"
        + @"|directly)\b)[\w./=-]*\w(?::\w+)*";
    private static readonly ConditionalWeakTable<string, List<ActionWarning>> Cache = [];

    /// <summary>Returns the warnings in a lesson's text, which must be English.</summary>
    public static List<ActionWarning> Find(string lesson) => Cache.GetValue(lesson, Parse);

    /// <summary>Returns whether the warning is about one of a call's commands, or about a file that the call edits.</summary>
    public bool Matches(IReadOnlyList<ShellCommand> commands, IReadOnlyList<string> files) => IsFile ? files.Any(MatchesFile) : commands.Any(MatchesCommand);

    private static List<ActionWarning> Parse(string lesson)
    {
        // Code and prose alternate, so the code has the odd indexes.
        var parts = (lesson.Contains('`', StringComparison.Ordinal) ? lesson : UnmarkedCode().Replace(lesson, "`${code}`")).Split('`');
        var (warned, advised, isNegated) = (new List<ActionWarning>(), new List<List<string>>(), false);
        for (var i = 1; i + 1 < parts.Length; i += 2)
        {
            var (before, words, after) = (parts[i - 1], Split(parts[i]), parts[i + 1]);
            var (link, next) = (after.Trim().ToLowerInvariant(), Split(parts.ElementAtOrDefault(i + 2) ?? ""));
            isNegated = Negated().IsMatch(before) || (isNegated && before.Trim(' ', ',') is "" or "or" or "nor" or "/");
            var (isRequired, command, options) = (Required().IsMatch(before), words.FindAll(word => !IsOption(word)), words.FindAll(IsOption));
            if (words is [])
            {
                continue;
            }

            // "To debug, pass `-v` to `pytest`" is a tip, and says nothing against the plain command.
            var isTip = !isNegated && !Otherwise().IsMatch(lesson) && Tip().IsMatch(string.Join('`', parts[..i]));
            if (next is [_, ..] && IsOption(words[0]) && link is "to" or "with" or "for" or "when running" or "when you run" or "before running")
            {
                warned.AddRange(isTip ? [] : [isNegated ? new([.. next, .. words], [], false) : new(next, [words], false)]);
                i += 2;
            }
            else if (next is [var first, ..] && IsOption(first) && link is "with" or "without" or "needs" or "requires" or "only with")
            {
                var isBad = isNegated || !Advised().IsMatch(before);
                if (isBad ? isNegated || link != "with" || Harm().IsMatch(parts.ElementAtOrDefault(i + 3) ?? "") : !isTip)
                {
                    warned.Add(link == (isBad ? "with" : "without") ? new([.. words, .. next], [], false) : new(words, [next], false));
                }

                i += 2;
            }
            else if (isNegated || (!isTip && Harm().IsMatch(after) && !Advised().IsMatch(before)))
            {
                warned.Add(new(words, [], words.Count == 1 && (Editing().IsMatch(before) || link.StartsWith("is generated", StringComparison.Ordinal))));
            }
            else
            {
                advised.Add(words);
                if (isRequired && options.Count > 0 && words.SkipWhile(IsOption).TakeWhile(command.Contains).ToList() is [_, ..] plain)
                {
                    warned.Add(new(plain, [], false));
                }
            }
        }

        // "Never run `x migrate`. Use `x migrate --local`." must let the second command pass.
        foreach (var warning in warned)
        {
            var variants = advised.Where(words => IsOption(words[0]) || warning.Words.TrueForAll(words.Contains));
            warning.Remedies.AddRange(variants.Select(words => words.Except(warning.Words).ToList()).Where(added => added.Count > 0));
        }

        return warned;
    }

    private static bool IsOption(string word) => word.StartsWith('-') || word.Contains('=', StringComparison.Ordinal);

    private static List<string> Split(string code) =>
        [.. Placeholder().Replace(code, "").Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(word => word.Trim('"', '\''))];

    // "--db=local" equals "--db local", and "-rf" equals "-f -r".
    private static IEnumerable<string> Normalize(IEnumerable<string> words) =>
        words.SelectMany(word =>
            word == "--force" ? ["-f"]
            : word is ['-', _, ..] and { Length: <= 4 } && word.Skip(1).All(char.IsAsciiLetter) ? word.Skip(1).Select(letter => $"-{letter}")
            : word.Split('=', StringSplitOptions.RemoveEmptyEntries)
                .Select(part => part.Length > 2 ? part.TrimEnd('/').Replace("./", "", StringComparison.Ordinal) : part)
        );

    private bool MatchesFile(string file) =>
        Normalize(Words).FirstOrDefault() is { } pattern
        && FileSystemName.MatchesSimpleExpression($"*/{pattern.TrimStart('/')}/*", $"/{file.Replace('\\', '/')}/");

    private bool MatchesCommand(ShellCommand command)
    {
        var program = Path.GetFileName(Words[0]);
        if (
            command.GetArguments(name => name.Split('@')[0] == program || (name == command.Program && name.EndsWith($"_{program}", StringComparison.Ordinal)))
            is not { } arguments
        )
        {
            return false;
        }

        // A single word is too common among other programs' arguments.
        var all = Normalize(command.Variables.Concat(command.Words)).ToHashSet();
        return (
                Words.Count > 1
                || (
                    !command.IsRoutine
                    && command.Words.SkipLast(arguments.Count + 1).LastOrDefault()
                        is null
                            or "sudo"
                            or "sh"
                            or "bash"
                            or "npx"
                            or "node"
                            or "python"
                            or "python3"
                            or "time"
                )
            )
            && !Normalize(Words.Skip(1)).Except(Normalize(arguments)).Any()
            && Words.Skip(1).Take(1).All(word => !word.All(char.IsAsciiLetter) || arguments.Contains(word))
            && !all.Overlaps(["--help", "--dry-run"])
            && !Remedies.Exists(remedy => all.IsSupersetOf(Normalize(remedy)));
    }

    [GeneratedRegex(
        $"""(?<!\w)(?<quote>["'])(?<code>[^"']+)\k<quote>(?!\w)|(?<=(?:{Negation}|\balways) (?:run|running|use|call) )(?<code>{Word}(?: {Word})*)"""
            + $"""|(?<={Negation} (?:hand-)?(?:edit|modify) )(?<code>[\w*-]*[./][\w*./-]*[\w*/])|(?<!\S)(?<code>{Word} {Word})(?= without -)"""
            + $"""|(?<= with(?:out)? )(?<code>-{Word})""",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex UnmarkedCode();

    // "Builders edit but never run X" describes, and forbids nothing.
    [GeneratedRegex(
        @"(?<!\b(?:does|did|is|are|was|will|could|they|it|that|which|who|\w+ but) |\) but )"
            + Negation
            + "[*,]*(?: (?:ever|run|running|use|using|call|calling|execute|do|pass|add|try|(?:hand-)?edit(?:ing)?|modify|change|touch|manually"
            + "|directly|the|a|plain|bare|command|files?|in|under|inside|anything|generated|script|folder))*[*:]* $",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Negated();

    [GeneratedRegex(@"\b(?:always|must|only) (?:run|use|call) $", RegexOptions.IgnoreCase)]
    private static partial Regex Required();

    [GeneratedRegex(@"(?<!(?:if|when) you )\b(?:run|use|call|start|try) $", RegexOptions.IgnoreCase)]
    private static partial Regex Advised();

    [GeneratedRegex(
        @"(?:(?:^|[.;] )(?:(?:if|when)(?! you | \w+ing\b)|to(?! avoid| prevent))|\byou (?:can|may)) (?:(?![.;] |always|must).)*$",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Tip();

    [GeneratedRegex(@"\b(?:otherwise|without (?:it|that|this)|or (?:it|else)|by default|the default)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Otherwise();

    [GeneratedRegex(@"\b(?:edit|editing|modify|change|touch)\b[^.;]*$", RegexOptions.IgnoreCase)]
    private static partial Regex Editing();

    [GeneratedRegex(
        @"^,?(?: (?:it|also|silently|alone|will|would|can|command|here|permanently))* "
            + @"(?:(?:wipe|destroy|delete|drop|erase|overwrite|corrupt|break|hang|leak)s?\b"
            + @"|is (?:generated|dangerous|destructive|forbidden|unsafe|not allowed)|(?:must|should) (?:not|never) be"
            + @"|(?:(?!\b(?:not|never|avoids|instead)\b)[^.;]){0,50}\b(?:shared|production|staging) (?:\w+ )?(?:database|db|cluster|bucket))",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Harm();

    [GeneratedRegex(@"<[\w -]+>|(?<= )(?:\.\.\.|…|FILE|NAME|PATH)(?= |$)")]
    private static partial Regex Placeholder();
}
