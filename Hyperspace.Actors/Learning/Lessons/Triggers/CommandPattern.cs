using System.IO.Enumeration;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>Matches a shell command line against a trigger that has a command.</summary>
internal static class CommandPattern
{
    // The length of the longest word that is read as a group of short options, such as "-xzvf".
    private const int MaxOptionGroupLength = 5;

    private static readonly string[] HarmlessOptions = ["--help", "--dry-run", "--dryrun"];

    /// <summary>Returns whether one of an action's commands fires a trigger. If the trigger is a pipeline, the line must have its other commands too.</summary>
    public static bool Matches(LessonTrigger trigger, AgentAction action)
    {
        var patterns = ShellCommand.Parse(trigger.Command!);
        if (!patterns.TrueForAll(pattern => action.Commands.Any(command => HasWords(command, pattern))))
        {
            return false;
        }

        // Text such as "| head" or "$(nproc)" belongs to the line, and not to one of its commands.
        if (trigger.Unless.Any(IsInLine))
        {
            return false;
        }

        var missingText = trigger.Contains is { } required && !IsInLine(required) ? required : null;
        return MatchesInOrder(trigger, patterns[^1], action.Commands, missingText);

        bool IsInLine(string text) => TextPattern.IsInArguments(IsAcrossCommands(text) ? text : $"$({text}", action.Arguments);
    }

    /// <summary>Returns a program's name without its folder and version, such as <c>python</c> for <c>/bin/python3.12</c>.</summary>
    public static string GetFamily(string program) => Path.GetFileName(program).Split('@')[0].AsSpan().TrimEnd("0123456789.").ToString();

    // An earlier command can prepare a later one, as in "export TZ=UTC && jest" and "echo 'DROP TABLE a' | psql".
    private static bool MatchesInOrder(LessonTrigger trigger, ShellCommand pattern, IEnumerable<ShellCommand> commands, string? missingText)
    {
        foreach (var command in commands)
        {
            if (HasWords(command, pattern))
            {
                var hasText = missingText is null || Mentions(command, missingText);
                if (hasText && !IsExempt(command, trigger))
                {
                    return true;
                }
            }
            else if (trigger.Unless.Any(text => Provides(command, text)))
            {
                return false;
            }
            else if (missingText is not null && command.IsRoutine && Provides(command, missingText))
            {
                missingText = null;
            }
        }

        return false;
    }

    private static bool IsAcrossCommands(string text) => text.AsSpan().ContainsAny("|&<>") || text.Contains("$(", StringComparison.Ordinal);

    private static bool IsExempt(ShellCommand command, LessonTrigger trigger)
    {
        if (trigger.Unless.Any(text => Mentions(command, text)))
        {
            return true;
        }

        var triggerText = $"{trigger.Command} {trigger.Contains}";
        return HarmlessOptions.Any(option => command.Words.Contains(option) && !triggerText.Contains(option, StringComparison.Ordinal));
    }

    private static bool Provides(ShellCommand earlier, string text) => !text.StartsWith('-') && Mentions(earlier, text);

    private static bool Mentions(ShellCommand command, string text)
    {
        // Case distinguishes short options, as in "git branch -d" and "-D".
        if (text is ['-', var option] && !char.IsAsciiDigit(option))
        {
            return Normalize(command.Words).Any(word => word.StartsWith(text, StringComparison.Ordinal));
        }

        var isSingleOption = text.StartsWith('-') && !text.AsSpan().ContainsAny(' ', '=');
        return TextPattern.IsInArguments(text, command.Text) || (isSingleOption && HasAll(command.Words, [text]));
    }

    private static bool HasWords(ShellCommand command, ShellCommand pattern)
    {
        // A trigger of one word may be about the exact name, as in "python, not python3". It is also too common among other programs' arguments.
        var isAlone = pattern.Words.Count == 1;
        var arguments = command.GetArguments(name => IsProgram(name) || (!isAlone && IsVersion(name)));
        if (arguments is null)
        {
            return false;
        }

        var programIndex = command.Words.Count - arguments.Count - 1;
        if (isAlone && !command.Launches(programIndex))
        {
            return false;
        }

        return HasAll(command.Variables.Concat(arguments), pattern.Words.Skip(1)) && HasAll(command.Variables.Concat(command.Words), pattern.Variables);

        bool IsProgram(string name) => IsMatch(pattern.Program, name.Split('@')[0]) || name == pattern.Program;

        bool IsVersion(string name) => GetFamily(name) == pattern.Program;
    }

    private static bool HasAll(IEnumerable<string> words, IEnumerable<string> patterns)
    {
        var present = Normalize(words).ToList();
        return Normalize(patterns).All(pattern => pattern == "*" || present.Exists(word => IsSameWord(pattern, word)));
    }

    // "data" also names "data/old", "react" names "react@19", and "manage.py" names "src/manage.py".
    private static bool IsSameWord(string pattern, string word)
    {
        if (IsMatch(pattern, word) || IsMatch($"{pattern}/*", word) || IsMatch($"{pattern}@*", word))
        {
            return true;
        }

        var isPath = pattern.AsSpan().ContainsAny('.', '/') && pattern.Any(char.IsLetter);
        if (isPath && IsMatch($"*/{pattern}", word))
        {
            return true;
        }

        var isPhrase = pattern.Contains(' ', StringComparison.Ordinal);
        return isPhrase && TextPattern.IsInArguments(pattern, word);
    }

    private static bool IsMatch(string pattern, string word) =>
        pattern == word || FileSystemName.MatchesSimpleExpression(pattern, word, ignoreCase: !pattern.StartsWith('-'));

    // "--db=local" equals "--db local", and "-rf" equals "-f -r".
    private static IEnumerable<string> Normalize(IEnumerable<string> words) =>
        words.SelectMany(word => word.Split('=', StringSplitOptions.RemoveEmptyEntries)).SelectMany(NormalizeWord);

    private static IEnumerable<string> NormalizeWord(string word)
    {
        if (word == "--force")
        {
            return ["-f"];
        }

        var isOptionGroup = word.StartsWith('-') && word.Length is > 1 and <= MaxOptionGroupLength && word.Skip(1).All(char.IsAsciiLetter);
        if (isOptionGroup)
        {
            return word.Skip(1).Select(letter => $"-{letter}");
        }

        if (word.StartsWith("./", StringComparison.Ordinal) && word != "./")
        {
            return [word[2..].TrimEnd('/')];
        }

        var hasTrailingSlash = word.EndsWith('/') && word != "/";
        return [hasTrailingSlash ? word[..^1] : word];
    }
}
