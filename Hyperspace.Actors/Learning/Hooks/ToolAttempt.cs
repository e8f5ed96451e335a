using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>A coding agent's tool call.</summary>
/// <param name="Text">A shell command line, or else the tool's name.</param>
/// <param name="IsShell">Whether the call is a shell command line.</param>
public sealed partial record ToolAttempt(string Text, bool IsShell)
{
    private const int MaxBytes = 16_384;
    private const int MaxLineLength = 200;
    private const int MaxJudgedLines = 200;
    private const int MaxUncheckedLines = 4;

    /// <summary>The simple commands of the call. Any other tool counts as one command without arguments.</summary>
    public List<ShellCommand> Commands => IsShell ? ShellCommand.Parse(Text) : [new([], [Text], "")];

    /// <summary>The last command that is not routine, or null if there is none.</summary>
    public ShellCommand? Main => Commands.FindLast(command => !command.IsRoutine);

    /// <summary>The main program, or else the tool's name.</summary>
    public string Name => (Main ?? Commands.LastOrDefault())?.Program ?? "";

    /// <summary>Whether failures of this call are part of normal work, such as a search without a match.</summary>
    public bool IsRoutine => Main is null;

    /// <summary>Whether the call only reads, filters or edits files.</summary>
    public bool IsFileTool => Commands.TrueForAll(command => command.IsFileTool);

    /// <summary>Whether the call edits a file.</summary>
    public bool IsEdit => Commands.Exists(command => Editor().IsMatch(string.Join(' ', command.Words)));

    /// <summary>Describes a call of a tool other than the shell.</summary>
    public static ToolAttempt FromTool(string name) => new(Truncation.ToBytes(name, MaxLineLength), IsShell: false);

    /// <summary>Describes a shell command line.</summary>
    public static ToolAttempt FromCommand(string command) => new(Truncation.ToBytes(command.Trim(), MaxBytes), IsShell: true);

    /// <summary>Removes terminal escape sequences from a call's output.</summary>
    public static string RemoveColors(string output) => TerminalEscape().Replace(output, "");

    /// <summary>Returns the line that best describes the call's failure, which can be empty, or null if the call did not fail.</summary>
    /// <param name="output">The call's output or error message.</param>
    /// <param name="isError">Whether the client reported an error or a nonzero exit code. A pipe or a later command can hide both.</param>
    public string? FindError(string output, bool isError)
    {
        var lines = GetLines(output);
        var codes = RemoveEchoedExitCodes(lines);
        var commands = Commands;
        if (IsShell && IsRoutine)
        {
            return FindReaderError(lines, commands, isError);
        }

        var isEmptyFilter = lines.Count == 0 && commands is [.., { Operator: "|", Program: "grep" or "rg" }];
        if ((isError && !isEmptyFilter) || codes.Exists(code => code != "0"))
        {
            if (FindDiagnostic(lines) is { } diagnostic)
            {
                return diagnostic;
            }

            return IsShell ? FindLastMessage(lines) : lines.FirstOrDefault("");
        }

        return IsShell ? FindHiddenError(lines, commands) : null;
    }

    /// <summary>Returns the lines that may be errors of an unusual form, if a pipe or a later command hides the exit code.</summary>
    public List<string> GetUncheckedLines(string output)
    {
        var commands = Commands;
        if (IsRoutine || !commands.Exists(command => command.Operator is not ("" or "&&")) || ReadsFile(commands))
        {
            return [];
        }

        var lines = SkipPassed(GetLines(output));
        return [.. lines.Where(FailureText.HasErrorWord).Take(MaxUncheckedLines - 1).Union(lines.TakeLast(1))];
    }

    private static List<string> GetLines(string output) =>
        [
            .. RemoveColors(output)
                .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .TakeLast(MaxJudgedLines)
                .Select(line => Truncation.ToLength(line, MaxLineLength)),
        ];

    private static List<string> SkipPassed(List<string> lines)
    {
        if (lines.Exists(FailureSummary().IsMatch))
        {
            return lines;
        }

        var lastSuccess = lines.FindLastIndex(SuccessLine().IsMatch);
        return lines[(lastSuccess + 1)..];
    }

    private static string? FindDiagnostic(List<string> lines)
    {
        var errors = lines.FindAll(line => ErrorLine().IsMatch(line) || UsageError().IsMatch(line));
        return errors.Find(line => !ErrorSignature.IsSummary(line)) ?? errors.FirstOrDefault();
    }

    // Hints, a usage text or a list of names can follow the message.
    private static string FindLastMessage(List<string> lines)
    {
        var messages = lines.TakeWhile(line => !Advice().IsMatch(line));
        return messages.LastOrDefault(line => line.Contains(' ', StringComparison.Ordinal)) ?? lines.LastOrDefault("");
    }

    // diff and grep exit with 1 after printing data. Only the programs' own complaints are errors.
    private static string? FindReaderError(List<string> lines, List<ShellCommand> commands, bool isError)
    {
        var usage = lines.Take(isError ? lines.Count : 1).FirstOrDefault(UsageError().IsMatch);
        if (!isError)
        {
            var isMixed = commands.Count > 1 && !commands.TrueForAll(command => command.IsFileTool);
            return isMixed ? usage : null;
        }

        return usage ?? lines.FindLast(IsComplaint) ?? "";

        bool IsComplaint(string line) =>
            OwnError().IsMatch(line) || commands.Exists(command => line.Contains($"{command.Program}: ", StringComparison.Ordinal));
    }

    private string? FindHiddenError(List<string> lines, List<ShellCommand> commands)
    {
        if (!ReadsFile(commands))
        {
            return FindDiagnostic(SkipPassed(lines));
        }

        // The output of "make && cat errors.md" is mostly the file, and the exit code is reliable.
        return commands.Exists(command => command.Operator == "|") ? lines.Find(FailureSummary().IsMatch) : null;
    }

    private bool ReadsFile(List<ShellCommand> commands) => commands.Exists(command => ReadsFile(command, commands));

    private bool ReadsFile(ShellCommand command, List<ShellCommand> commands)
    {
        if (!IsReader(command) || command.Words is not [_, .., var file])
        {
            return false;
        }

        // A file that the line names twice is the log of its own command.
        if (Text.AsSpan().Count(file) >= 2)
        {
            return false;
        }

        var isDocument = Path.GetExtension(file) is ".md" or ".rst";
        return command.Operator == "&&" || isDocument || commands[^1] == commands.FindLast(other => !other.IsRoutine);
    }

    private static bool IsReader(ShellCommand command)
    {
        var readsPipe = command.Operator is "|" or "|&";
        var printsFiles = command.Program is "cat" or "head" or "tail" or "sed" or "grep" or "rg" or "git";
        if (readsPipe || !printsFiles || !command.IsRoutine)
        {
            return false;
        }

        var editsInPlace = command.Program == "sed" && command.Words.Contains("-i");
        return !editsInPlace && !command.Words.Any(word => word is "status" or "--stat" or "--oneline");
    }

    // Finds the output of commands such as "echo rc=$?".
    private List<string> RemoveEchoedExitCodes(List<string> lines)
    {
        var codes = new List<string>();
        foreach (var echo in Commands.Where(command => command.Program == "echo"))
        {
            if (ExitCodeVariable().Split(string.Join(' ', echo.Words.Skip(1)).Trim()) is [var before, var after])
            {
                var pattern = $@"^{Regex.Escape(before)}(\d+){Regex.Escape(after)}$";
                var index = lines.FindLastIndex(line => Regex.IsMatch(line, pattern));
                if (index >= 0)
                {
                    codes.Add(lines[index][before.Length..^after.Length]);
                    lines.RemoveAt(index);
                }
            }
        }

        return codes;
    }

    [GeneratedRegex(@"\$\?|\$\{PIPESTATUS\[0\]\}|\$LASTEXITCODE")]
    private static partial Regex ExitCodeVariable();

    [GeneratedRegex(@"\e\[[0-9;?]*[A-Za-z]")]
    private static partial Regex TerminalEscape();

    // Diagnostics have a shape. The word "error" alone also occurs in file names, test names and "0 errors".
    [GeneratedRegex(
        """
            ^(?!(?i:\W*(?:npm\ )?warn|.*\bwarning:)|[✓✔+"{]|\[\S+\ [0-9a-f]{7,}\])(?:
              (?:.*[:\]-]\ +|E\ +|Uncaught\ |CMake\ )?(?:(?i:(?:fatal\ )?error|fatal|panic)(?:\[\w+\]|\ [A-Z]*\d+)?
                |[\w.]*(?:Error|Exception)(?:\ \[\w+\])?):(?!\ *(?:0|null|None|false)\b)
              |(?:\[|---\ )?(?:ERROR|FATAL|FAIL(?:ED|URE)?|ERR_[A-Z_]+)\b(?!:?\ *0)|npm\ (?:ERR!|error)
                |[Ee]rror\ (?:response|from|Command|during|while)|E:\ |not\ ok\ |\*\*\ \(|curl:\ \(\d
              |(?:\S+:\ )?(?i:cannot|can't|could\ not|unable\ to|failed\ to|refusing\ to)\ |\d+:\d+\ +error\ |\#\ fail\ [1-9]
              |(?!hint|note|info|debug|fix|feat)[a-z][\w.-]*:\ .*\b(?:missing|invalid|unknown|unrecognized|illegal|unexpected|unbound|rejected
                |is\ not)\b(?![.:=])
              |.*(?:\ \*\*\*\ |\ not\ found$|command\ not\ found|No\ such\ file\ or\ directory
                |(?i:permission\ denied|connection\ refused|build\ fail(?:ed|ure))|undefined\ reference
                |No\ module\ named|Segmentation\ fault|\ panicked\ at\ |\.go:\d+:\d+:\ 
                |(?<![\w.:])[1-9]\d*\ (?:fail$|failed|failing|failures?|errors?)\b(?!\ \w+ing)|\bFailed:\ +[1-9]))
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex ErrorLine();

    [GeneratedRegex(@"^(?:\S*sh|\(eval\)|fatal|error):|^Error (?:response )?from |^Cannot connect |^permission denied |^HTTP \d{3}")]
    private static partial Regex OwnError();

    [GeneratedRegex(
        @"^(?:[\w-]+: )?(?:unknown|unrecognized|invalid|illegal) (?:\w+ )?(?:flag|option|command|field)\b|^accepts .* arg\(s\)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex UsageError();

    [GeneratedRegex(@"^(?:(?:hint|help|usage):|(?:see|try|run) .*help\b)", RegexOptions.IgnoreCase)]
    private static partial Regex Advice();

    [GeneratedRegex(@"^(?:(?:multi|notebook)?edit|write(?:_file)?|replace|create|apply_patch|(?:sed|perl) -p?i)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Editor();

    // Playwright and Jest count passes after failures, and a later test project can pass.
    [GeneratedRegex(@"^(?:(?:Test (?:Suites|Files)|Tests):? +)?[1-9]\d* failed(?:$|,| [|(])|^[1-9]\d* fail$|^Failed! |^test result: FAILED")]
    private static partial Regex FailureSummary();

    // Passing tests can log errors before their summary.
    [GeneratedRegex(
        @"^(?!.*\b[1-9]\d* (?:fail|error))(?:OK$|0 fail$|Passed!|.*(?:\b\d+ pass(?:ed|ing)\b|\b0 failures|# fail 0|Build succeeded|BUILD SUCCESS"
            + @"|Successfully installed))"
    )]
    private static partial Regex SuccessLine();
}
