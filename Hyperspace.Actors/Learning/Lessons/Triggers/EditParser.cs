using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>Finds the changes to files in patches and shell commands. It cannot see the files that a script or a generator writes.</summary>
public static partial class EditParser
{
    /// <summary>Returns the changes of a unified diff, or of a patch in the format of <c>apply_patch</c>.</summary>
    public static IEnumerable<PlannedEdit> ReadPatch(string patch)
    {
        // The split yields the preamble, and then each file's name and body in turn.
        foreach (var file in FileHeader().Split(patch).Skip(1).Chunk(2))
        {
            var path = file[0].Trim();
            var lines = file[1].Split('\n');
            yield return new PlannedEdit(path, JoinMarked(lines, '+'), JoinMarked(lines, '-'));
        }
    }

    /// <summary>Returns the changes that commands make with redirections, <c>tee</c>, <c>cp</c>, <c>sed -i</c> and <c>perl -i</c>.</summary>
    internal static IEnumerable<PlannedEdit> ReadCommands(IReadOnlyList<ShellCommand> commands)
    {
        var folder = "";
        for (var i = 0; i < commands.Count; i++)
        {
            if (commands[i].Words is ["cd", var target])
            {
                folder = Path.Combine(folder, target);
            }

            var piped = i > 0 && commands[i].Operator == "|" ? GetKnownOutput(commands[i - 1]) : "";
            foreach (var edit in Read(commands[i], piped))
            {
                yield return edit with
                {
                    Path = Path.Combine(folder, edit.Path),
                };
            }
        }
    }

    private static string JoinMarked(string[] lines, char mark) => string.Join('\n', lines.Where(line => line.StartsWith(mark)).Select(line => line[1..]));

    private static string GetKnownOutput(ShellCommand command) =>
        command.Program is "echo" or "printf" ? string.Join(' ', command.Words.Skip(1)) : command.Input;

    private static IEnumerable<PlannedEdit> Read(ShellCommand command, string piped)
    {
        if (command.GetArguments(name => name is "sed" or "gsed" or "perl") is { } arguments && arguments.Exists(InPlaceOption().IsMatch))
        {
            return ReadInPlace(arguments);
        }

        var added = piped + GetKnownOutput(command);
        return GetWrittenFiles(command).Select(file => new PlannedEdit(file, added));
    }

    private static IEnumerable<string> GetWrittenFiles(ShellCommand command)
    {
        if (command.Program is "cp" or "mv")
        {
            return [command.Words[^1]];
        }

        if (command.GetArguments(name => name == "tee") is { } targets)
        {
            return targets.Where(word => !word.StartsWith('-'));
        }

        // Another program's redirected output is usually the proper way to regenerate a file.
        return command.IsRoutine ? command.Outputs : [];
    }

    private static IEnumerable<PlannedEdit> ReadInPlace(List<string> arguments)
    {
        var operands = arguments.FindAll(word => word.Length > 0 && !word.StartsWith('-'));
        var scriptCount = Math.Max(1, arguments.Count(word => word == "-e"));
        var scripts = operands.Take(scriptCount).Select(ReadScript).ToList();
        var added = string.Join('\n', scripts.Select(script => script.Added));
        var removed = string.Join('\n', scripts.Select(script => script.Removed));
        return operands.Skip(scripts.Count).Select(file => new PlannedEdit(file, added, removed));
    }

    private static (string Added, string Removed) ReadScript(string script)
    {
        if (Substitution().Match(script) is { Success: true } substitution)
        {
            return (Unescape(substitution.Groups["new"].Value), Unescape(substitution.Groups["old"].Value));
        }

        return script.EndsWith("/d", StringComparison.Ordinal) ? ("", Unescape(script)) : (Unescape(script), "");

        static string Unescape(string text) => text.Replace("\\", "", StringComparison.Ordinal);
    }

    [GeneratedRegex(@"^(?:\*\*\* (?:Add|Update|Delete) File: |\+\+\+ (?:b/)?)([^\t\n]+)", RegexOptions.Multiline)]
    private static partial Regex FileHeader();

    [GeneratedRegex("^(?:-[0Eprn]*i|--in-place)")]
    private static partial Regex InPlaceOption();

    // A sed substitution such as 1,5s/old/new/, with any delimiter.
    [GeneratedRegex(@"^[\d,$]*s(\W)(?<old>(?>(?:\\.|(?!\1).)*))\1(?<new>(?>(?:\\.|(?!\1).)*))", RegexOptions.Singleline)]
    private static partial Regex Substitution();
}
