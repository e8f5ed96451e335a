using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Learning.Triggers;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>A coding agent's tool call.</summary>
/// <param name="Text">A shell command line, or else the tool's name.</param>
/// <param name="IsShell">Whether the call is a shell command line.</param>
internal sealed partial record ToolAttempt(string Text, bool IsShell)
{
    private const int MaxBytes = 16_384;
    private const int MaxLineLength = 200;
    private const int MaxJudgedLines = 200;

    /// <summary>The simple commands of the call. Any other tool counts as one command without arguments.</summary>
    public List<ShellCommand> Commands => IsShell ? ShellCommand.Parse(Text) : [new([], [Text], "")];

    /// <summary>The last command that is not routine, or null if there is none.</summary>
    public ShellCommand? Main => Commands.FindLast(command => !command.IsRoutine);

    /// <summary>The main program, or else the tool's name.</summary>
    public string Name => (Main ?? Commands.LastOrDefault())?.Program ?? "";

    /// <summary>Whether failures of this call are part of normal work, such as a search without a match.</summary>
    public bool IsRoutine => Main is null;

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
        var lines = RemoveColors(output)
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .TakeLast(MaxJudgedLines)
            .Select(line => Truncation.ToLength(line, MaxLineLength))
            .ToList();
        var codes = RemoveEchoedExitCodes(lines);
        var commands = Commands;
        if (IsShell && IsRoutine)
        {
            // diff and grep exit with 1 after printing data. Only the programs' own complaints are errors.
            return isError
                ? lines.FindLast(line =>
                    OwnError().IsMatch(line) || commands.Exists(command => line.Contains($"{command.Program}: ", StringComparison.Ordinal))
                ) ?? ""
                : null;
        }

        // The output of "make && cat errors.md" is mostly the file, and the exit code is reliable.
        var isJudged = IsShell && !commands.Exists(ReadsFile);
        var error = lines
            .Skip(isError || lines.Exists(FailureSummary().IsMatch) ? 0 : lines.FindLastIndex(SuccessLine().IsMatch) + 1)
            .FirstOrDefault(ErrorLine().IsMatch);
        var isEmptyFilter = lines.Count == 0 && commands is [.., { Operator: "|", Program: "grep" or "rg" }];
        return (isError && !isEmptyFilter) || codes.Exists(code => code != "0") ? error ?? (IsShell ? lines.LastOrDefault("") : lines.FirstOrDefault(""))
            : isJudged ? error
            : IsShell && commands.Exists(command => command.Operator == "|") ? lines.Find(FailureSummary().IsMatch)
            : null;

        // A file that the line names twice is the log of its own command.
        bool ReadsFile(ShellCommand command) =>
            command
                is {
                    Operator: not ("|" or "|&"),
                    Program: "cat" or "head" or "tail" or "sed" or "grep" or "rg" or "git",
                    IsRoutine: true,
                    Words: [_, .., var file]
                }
            && !command.Words.Any(word => word is "status" or "--stat" or "--oneline" || (word == "-i" && command.Program == "sed"))
            && Text.AsSpan().Count(file) < 2
            && (command.Operator == "&&" || Path.GetExtension(file) is ".md" or ".rst" || commands[^1] == commands.FindLast(other => !other.IsRoutine));
    }

    /// <summary>
    /// Returns whether this call retries an earlier call. It must run the same program or a variant, such as <c>python3</c> for <c>python</c>, and repeat
    /// more than half of the earlier call's words, in any order.
    /// </summary>
    public bool Retries(ToolAttempt earlier)
    {
        if (earlier.Main is not { } main || !IsShell)
        {
            return this == earlier;
        }

        // "npm run lint" does not retry "npm run build", but "make -j1" retries "make -j8".
        var words = main.Words.Skip(1).Where(word => !word.StartsWith('-') && word is not ("run" or "exec" or "compose")).Distinct().ToList();
        return Commands.Exists(command =>
            !command.IsRoutine
            && command.GetArguments(name => IsVariant(name, main.Program) || IsVariant(main.Program, name)) is { } arguments
            && (
                words.Count > 0
                    ? 2 * (1 + words.Intersect(arguments).Count()) > 1 + words.Count
                    : arguments is not ["clean" or "install" or "init" or "setup" or "deps", ..]
            )
        );

        static bool IsVariant(string longer, string shorter) => longer.Length < 2 * shorter.Length && longer.Contains(shorter, StringComparison.Ordinal);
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
                if (lines.FindLastIndex(line => Regex.IsMatch(line, pattern)) is >= 0 and var index)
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
                |(?<![\w.:])[1-9]\d*\ (?:failed|failing|failures?|errors?)\b(?!\ \w+ing)|\bFailed:\ +[1-9]))
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex ErrorLine();

    [GeneratedRegex(@"^(?:\S*sh|\(eval\)|fatal|error):|^Error (?:response )?from |^Cannot connect |^permission denied |^HTTP \d{3}")]
    private static partial Regex OwnError();

    // Playwright and Jest count passes after failures, and a later test project can pass.
    [GeneratedRegex(@"^(?:(?:Test (?:Suites|Files)|Tests):? +)?[1-9]\d* failed(?:$|,| [|(])|^Failed! |^test result: FAILED")]
    private static partial Regex FailureSummary();

    // Passing tests can log errors before their summary.
    [GeneratedRegex(
        @"^(?!.*\b[1-9]\d* (?:fail|error))(?:OK$|Passed!|.*(?:\b\d+ pass(?:ed|ing)\b|\b0 failures|# fail 0|Build succeeded|BUILD SUCCESS"
            + @"|Successfully installed))"
    )]
    private static partial Regex SuccessLine();
}
