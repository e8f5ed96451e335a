using System.Text;
using System.Text.Json;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>A change that an agent is about to make to a file.</summary>
/// <param name="Path">The file's path.</param>
/// <param name="Added">The new text, as far as it is known.</param>
/// <param name="Removed">The text that the new text replaces.</param>
public sealed record PlannedEdit(string Path, string Added, string Removed = "");

/// <summary>A tool call that an agent is about to make, in the terms of triggers.</summary>
/// <param name="Tool">The tool's name, as the agent's client spells it.</param>
/// <param name="Arguments">A shell command line, or else one line of <c>name=value</c> for each argument.</param>
public sealed record AgentAction(string Tool, string Arguments)
{
    /// <summary>The simple commands of a shell command line. Empty for any other tool.</summary>
    public IReadOnlyList<ShellCommand> Commands { get; init; } = [];

    /// <summary>The changes to files.</summary>
    public IReadOnlyList<PlannedEdit> Edits { get; init; } = [];

    /// <summary>The path of the project's working tree, to which globs are relative, or null if it is unknown.</summary>
    public string? Checkout { get; init; }

    /// <summary>Describes a shell command line, including the files that it visibly writes.</summary>
    public static AgentAction FromCommand(string line)
    {
        var commands = ShellCommand.Parse(line);
        return new("bash", line) { Commands = commands, Edits = [.. EditParser.ReadCommands(commands), .. EditParser.ReadPatch(line)] };
    }

    /// <summary>Describes a call of a tool other than the shell.</summary>
    public static AgentAction FromTool(string name, JsonElement arguments)
    {
        var lines = new StringBuilder();
        Flatten("", arguments, lines);
        return new(name, lines.ToString());
    }

    /// <summary>Returns the action as it applies in a working directory inside a working tree. Either can be unknown.</summary>
    public AgentAction In(string? folder, string? checkout) =>
        this with
        {
            Checkout = checkout,
            Edits = [.. Edits.Select(edit => edit with { Path = Path.Combine(folder ?? "", edit.Path) })],
        };

    /// <summary>Returns the folder in which the action edits a file or to which it changes, or null if it stays in the working directory.</summary>
    public string? FindFolder(string? workingDirectory) =>
        this switch
        {
            { Edits: [var edit, ..] } => Path.GetDirectoryName(Path.Combine(workingDirectory ?? "", edit.Path)),
            { Commands: [{ Words: ["cd", var folder] }, ..] } => Path.Combine(workingDirectory ?? "", folder),
            _ => null,
        };

    /// <summary>Returns the existing folder that a path or a glob names or lies in, or null if there is none.</summary>
    public static string? FindExistingFolder(string? workingDirectory, string path)
    {
        var folder = GetFolder(workingDirectory, path.Split('*', 2)[0]);
        return Directory.Exists(folder) ? folder : null;
    }

    /// <summary>Returns every folder in which the action edits a file.</summary>
    public IEnumerable<string> ListEditedFolders(string? workingDirectory) => Edits.Select(edit => GetFolder(workingDirectory, edit.Path));

    /// <summary>Returns the existing folders that the commands' arguments name, and that the commands may therefore read.</summary>
    public IEnumerable<string> ListNamedFolders(string? workingDirectory)
    {
        var current = workingDirectory ?? "";
        foreach (var command in Commands)
        {
            var folders = command.Words.Skip(1).Select(word => FindExistingFolder(current, word.Split('=', 2)[^1]));
            foreach (var folder in folders.OfType<string>())
            {
                yield return folder;
            }

            if (command.Words is ["cd" or "pushd", .., var target])
            {
                current = FindExistingFolder(current, target) ?? current;
            }
        }
    }

    /// <summary>Returns every folder in which the action runs a command, apart from the working directory.</summary>
    public IEnumerable<string> ListFolders(string? workingDirectory)
    {
        var current = workingDirectory ?? "";
        foreach (var command in Commands)
        {
            if (command.Words is ["cd" or "pushd", .., var folder])
            {
                // A subshell, 'cd -' or 'popd' may have undone the earlier changes.
                yield return Path.Combine(workingDirectory ?? "", ExpandHome(folder));
                current = Path.Combine(current, ExpandHome(folder));
                yield return current;
            }
            else if (command.Words is [_, "-C", var other, ..])
            {
                yield return Path.Combine(current, ExpandHome(other));
            }
        }
    }

    private static string GetFolder(string? workingDirectory, string path)
    {
        var full = Path.Combine(workingDirectory ?? "", ExpandHome(path));
        return Directory.Exists(full) ? full : Path.GetDirectoryName(full) ?? full;
    }

    /// <summary>Replaces a leading <c>~</c> or <c>$HOME</c> with the home folder.</summary>
    public static string ExpandHome(string path) =>
        path.Split('/', 2) is ["~" or "$HOME" or "${HOME}", .. var rest]
            ? Path.Combine([Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), .. rest])
            : path;

    private static void Flatten(string name, JsonElement value, StringBuilder lines)
    {
        // A name is repeated for each value below it, so only a bounded name keeps the text linear in the size of the arguments.
        const int MaxNameLength = 64;
        name = name[Math.Max(0, name.Length - MaxNameLength)..];
        switch (value.ValueKind)
        {
            case JsonValueKind.Object when value.GetPropertyCount() > 0:
                foreach (var member in value.EnumerateObject())
                {
                    Flatten(name.Length == 0 ? member.Name : $"{name}.{member.Name}", member.Value, lines);
                }

                break;
            case JsonValueKind.Array when value.GetArrayLength() > 0:
                foreach (var item in value.EnumerateArray())
                {
                    Flatten(name, item, lines);
                }

                break;
            case not JsonValueKind.Undefined:
                var text = value.ValueKind == JsonValueKind.String ? value.GetString() : value.GetRawText();
                lines.Append(name).Append('=').Append(text).Append('\n');
                break;
        }
    }
}
