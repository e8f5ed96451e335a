using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>One simple command of a shell command line, without quotes and redirections. The parser is approximate, so it must not guard security.</summary>
/// <param name="Variables">The leading variable assignments.</param>
/// <param name="Words">The program and its arguments. Never empty.</param>
/// <param name="Operator">The operator before the command, such as <c>|</c>. Empty for the first command.</param>
public sealed partial record ShellCommand(IReadOnlyList<string> Variables, IReadOnlyList<string> Words, string Operator)
{
    // Agents use these tools and programs to look around and edit. Their output is data, and a miss teaches nothing.
    private static readonly FrozenSet<string> RoutineNames = (
        "[ [[ test cd pwd echo printf true : exit export set sleep for done fi ls tree cat bat nl less more head tail sed awk cut tr sort uniq wc tee jq "
        + "date basename dirname realpath column tac strings yq fd ag du "
        + "grep egrep zgrep zcat rg find diff which type command man stat file journalctl dmesg get-content select-string read write edit multiedit "
        + "notebookedit glob replace apply_patch todowrite view create read_file read_many_files write_file list_directory grep_search"
    )
        .Split(' ')
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    private static readonly string[] Launchers = "sudo env time timeout nice nohup watch xargs ssh sh bash node python npx bunx uvx pnpm yarn run exec".Split(
        ' '
    );

    /// <summary>The program's name, without its directory.</summary>
    public string Program => Path.GetFileName(Words[0]);

    /// <summary>Whether the program is a file reader, a filter, an editor or a shell built-in.</summary>
    public bool IsFileTool => RoutineNames.Contains(Program);

    /// <summary>Whether the command only reads, filters or edits.</summary>
    public bool IsRoutine => RoutineNames.Contains(Program) || Viewer().IsMatch(string.Join(' ', Words));

    /// <summary>The files to which the standard output is redirected.</summary>
    public IReadOnlyList<string> Outputs { get; init; } = [];

    /// <summary>The command's here-document, or an empty string.</summary>
    public string Input { get; init; } = "";

    /// <summary>The variables, the words and the here-document as one string.</summary>
    public string Text => string.Join(' ', Variables.Concat(Words.Select(word => word is "" ? "''" : word)).Append(Input));

    /// <summary>Splits a command line into its simple commands, including those of <c>sh -c</c> and <c>ssh</c>. Comments are skipped.</summary>
    public static List<ShellCommand> Parse(string line) => new ShellParser(line).Parse();

    /// <summary>Returns whether the word at an index is the program, or follows a launcher such as <c>sudo</c> or <c>uv run</c>.</summary>
    public bool Launches(int index) => index == 0 || Words.Take(index).Any(word => Launchers.Contains(CommandPattern.GetFamily(word)));

    /// <summary>Returns the arguments with which the command runs a program, directly or through a wrapper such as <c>uv run</c>. Otherwise null.</summary>
    public List<string>? GetArguments(Func<string, bool> isProgram)
    {
        var candidates = MayRunAnotherProgram() ? Words : Words.Take(1);
        foreach (var (index, word) in candidates.Index())
        {
            if (index > 0 && IsPackageVerb(word))
            {
                return null;
            }

            if (isProgram(Path.GetFileName(word)))
            {
                return [.. Words.Skip(index + 1)];
            }
        }

        return null;
    }

    // The words after such a verb name programs without running them.
    private static bool IsPackageVerb(string word) => word is "install" or "i" or "add" or "remove" or "uninstall" or "show" or "info" or "list" or "help";

    private bool MayRunAnotherProgram()
    {
        if (Program is "git" or "rm" or "cp" or "mv" or "mkdir" or "chmod" or "touch" or "pkill")
        {
            return false;
        }

        return !IsFileTool || Words.Contains("-exec");
    }

    [GeneratedRegex(
        @"^(?:git|gh|docker|kubectl)(?: compose| --no-pager)?(?: \S+){0,2}? (?:status|diff|logs?|show|blame|grep|view|ls-files)(?: |$)"
            + @"|^(?:sudo|xargs|ssh \S+|(?:docker|docker compose|kubectl) exec(?: -\S+)* \S+)(?: -\S+)* (?:cat|grep|tail|head|journalctl)(?: |$)"
            + @"| --(?:help|version)$"
    )]
    private static partial Regex Viewer();
}
