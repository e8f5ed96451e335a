using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>An error line without secrets, personal data and the values that differ between its occurrences.</summary>
/// <param name="Text">The line. PATH stands for a path, and N for a number or a hash.</param>
public sealed partial record ErrorSignature(string Text)
{
    private const int MaxLength = 200;
    private const int MaxScannedLength = 2000;
    private const int MinWords = 2;

    /// <summary>Returns the signature of a diagnostic line, or null if the line's cause is unlikely to outlast the session.</summary>
    public static ErrorSignature? From(string line)
    {
        line = Truncation.ToLength(line, MaxScannedLength);
        if (CodeDiagnostic().IsMatch(line) || MissingTarget().IsMatch(line) || ClientMessage().IsMatch(line) || IsSummary(line))
        {
            return null;
        }

        var text = Truncation.ToLength(Normalize(VisibleText.Sanitize(Redactor.Apply(line, Audience.Public))), MaxLength);
        return Word().Count(text) >= MinWords ? new(text) : null;
    }

    /// <summary>Returns whether a line only says that a command failed.</summary>
    public static bool IsSummary(string line) => Summary().IsMatch(line);

    /// <summary>Replaces the paths, numbers and hashes in a text, and removes the differences between shells.</summary>
    internal static string Normalize(string text)
    {
        text = ZshMissingCommand().Replace(ShellPrefix().Replace(text, ""), "$1: command not found");
        return VaryingValue().Replace(FilePath().Replace(text, "PATH"), "N");
    }

    // A position in a file, a compiler's code, a failed test, a row of a report, or an exception that indicates a bug.
    [GeneratedRegex(
        """
            \w\.[A-Za-z]{1,6}(?::\d+:|\(\d+,\d+\)|:\d+\ +(?:error|MD\d))|^\d+:\d+\ |\b(?:TS|CS|MD|E)\d{3,5}\b(?<!\bE[45]\d\d)
            |(?i:\bassert|\bexpect\()|^(?:---\ )?FAIL(?:ED)?\b|^not\ ok\ |^\(fail\)|^[✗✘×●]|\ panicked\ at\b|(?i:syntax\ error|parse\ error)
            |(?:\b(?:Type|Reference|Syntax|Range|Name|Attribute|Key|Index|Value|Indentation|UnboundLocal|ZeroDivision|JSONDecode)Error
              |Null(?:Pointer|Reference)Exception)\b|cannot\ import\ name|\S\t\S
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex CodeDiagnostic();

    [GeneratedRegex(
        @"no such file|ENOENT|pathspec|unknown revision|bad (?:revision|object)|invalid reference|remote ref|no matches found|not a valid object"
            + @"|(?:path|file|directory)(?: \S+)? (?:does not exist|not found)|branch \S+ not found|(?:is|not) a directory",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex MissingTarget();

    // The call never ran. A denial by the user or by their hook must not become a lesson about getting past it.
    [GeneratedRegex(
        @"PreToolUse|BeforeTool|(?:denied|blocked|rejected|interrupted|cancell?ed) by\b|The user (?:doesn't|rejected)|Permission (?:to use|for this)"
            + @"|requires? approval|requested permissions|(?:Sibling|parallel) tool call|^(?:<tool_use_error>)?Blocked\b|Tool execution (?:blocked|denied)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex ClientMessage();

    [GeneratedRegex(
        @"\bexit(?:ed)?(?: with)? (?:code|status)|\bfailed \(code \d|\*\*\* .*Error \d|(?<![\w.:])\d+ (?:fail(?:ed|ing|ures?)?|errors?|problems?)\b(?! \w)"
            + @"|^\W*build fail(?:ed|ure)\W*(?:in .*)?$|ELIFECYCLE|RUN_FIRST_FAIL|^npm (?:ERR!|error) (?:code|path|command|Lifecycle|A complete)"
            + @"|could not compile|failed to push some refs",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Summary();

    [GeneratedRegex(@"(?:(?:(?:/usr)?/bin/|(?<![\w.]))(?:ba|z|da)?sh|\(eval\)):(?: ?(?:line )?\d+:)? |</?tool_use_error>")]
    private static partial Regex ShellPrefix();

    [GeneratedRegex(@"command not found: ([\w+-]+(?:\.\w+)*)")]
    private static partial Regex ZshMissingCommand();

    // A scoped package, such as @acme/db, is a name.
    [GeneratedRegex(@"(?<![\w.~@/\\-])(?:[A-Z]:)?[\w.~-]*(?:[/\\](?:[\w.@+-]|\[redacted:[\w-]+\])+)+/?")]
    private static partial Regex FilePath();

    // HTTP status codes, and codes such as ORA-12541, tell errors apart.
    [GeneratedRegex(@"\b(?=[a-f]*\d)[\da-f][\da-f-]{6,}\b|(?<!\w|[A-Z]-)(?![45]\d\d\b(?! ?m?s\b))v?\d+(?:[.:]\d+)*")]
    private static partial Regex VaryingValue();

    [GeneratedRegex(@"\b(?!PATH\b)\p{L}{2,}")]
    private static partial Regex Word();
}
