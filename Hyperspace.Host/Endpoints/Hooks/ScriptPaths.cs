using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Finds the literal paths in a command's inline code and in the scripts that it starts. No hook reports a path that a program computes.</summary>
internal static partial class ScriptPaths
{
    private const int MaxScripts = 8;
    private const int MaxScriptBytes = 256 * 1024;
    private const int MaxPathsPerScript = 256;

    private static readonly string[] Extensions = ".sh .bash .zsh .ps1 .bat .cmd .py .js .mjs .cjs .ts .rb .pl .php .lua .fsx .csx".Split();

    /// <summary>Returns the existing folders that a shell command may read.</summary>
    public static IEnumerable<string> ListFolders(AgentAction? action, string? workingDirectory)
    {
        if (action is not { Commands.Count: > 0 } || workingDirectory is null)
        {
            return [];
        }

        string[] folders = [.. action.ListFolders(workingDirectory).Prepend(workingDirectory).Distinct().Take(MaxScripts)];
        var names = action.Commands.Where(command => !command.IsFileTool).SelectMany(ListScripts);
        var scripts = Resolve(names, folders).Where(File.Exists).Take(MaxScripts).ToList();

        // Running an installed program is not reading the repository in which it was built.
        var inline = FindPaths(action.Arguments).Except(action.Commands.Select(command => command.Words[0]));
        var named = scripts.SelectMany(script => Resolve(FindPaths(Read(script)), [.. folders, Path.GetDirectoryName(script)!]));
        return Resolve(inline, folders).Concat(scripts).Concat(named).Select(path => AgentAction.FindExistingFolder(null, path)).OfType<string>();
    }

    private static IEnumerable<string> ListScripts(ShellCommand command)
    {
        string[] implied = command.Words[0] switch
        {
            "make" => ["Makefile"],
            "just" => ["justfile"],
            "npm" or "pnpm" or "yarn" or "bun" => ["package.json"],
            ['.', _, ..] program => [program],
            _ => [],
        };
        return command.Words.Where(word => Extensions.Contains(Path.GetExtension(word))).Union(implied);
    }

    private static IEnumerable<string> Resolve(IEnumerable<string> paths, string[] folders) =>
        paths
            .Take(MaxPathsPerScript)
            .SelectMany(path => folders.Select(folder => Path.Combine(folder, AgentAction.ExpandHome(path))))
            .Distinct()
            .Where(Path.Exists);

    private static IEnumerable<string> FindPaths(string code) => OutwardPath().Matches(code).Select(match => match.Value).Distinct();

    private static string Read(string script)
    {
        try
        {
            // A pipe or a device has no length, and would block the hook.
            var file = new FileInfo(ProjectFolders.Normalize(script) ?? script);
            return file.Length is > 0 and <= MaxScriptBytes ? File.ReadAllText(file.FullName) : "";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The agent runs as the same user, so it cannot run the script either.
            return "";
        }
    }

    // A path that can leave the working directory: it starts at a parent folder, the home folder or a root.
    [GeneratedRegex(@"(?:\.\.[/\\]|(?:~|\$HOME|\$\{HOME\}|\b[A-Z]:)[/\\]|(?<![\w./\\])/\w)[\w./\\@+-]*")]
    private static partial Regex OutwardPath();
}
