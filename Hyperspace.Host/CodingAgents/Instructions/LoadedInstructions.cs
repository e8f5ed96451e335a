using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.CodingAgents.Instructions;

/// <summary>The instructions that a client puts in every context by itself. They are read on first use.</summary>
/// <param name="agent">The coding agent.</param>
/// <param name="folder">The agent's working directory, or null if it is unknown.</param>
internal sealed partial class LoadedInstructions(AgentAdapter agent, string? folder)
{
    private const int MaxFiles = 64;

    // Hashes keep a session small.
    private readonly Lazy<HashSet<int>> _hashes = new(() => [.. Read(agent, folder).Select(Hash)]);

    /// <summary>Returns whether a lesson is a passage or a line of the instructions. The text is compared, because a teammate's file can be newer.</summary>
    public bool Contains(string lesson) => _hashes.Value.Contains(Hash(lesson));

    private static int Hash(string text) => text.Trim(' ', '\r', '-', '*', '.').GetHashCode(StringComparison.Ordinal);

    private static List<string> Read(AgentAdapter agent, string? folder)
    {
        var project = GitRepository.Find(folder);
        var memory = project is null ? null : agent.GetMemoryFile(project);
        List<string?> paths = [agent.UserInstructions, memory, .. GetFoldersUpToRoot(folder, project).SelectMany(agent.FindInstructions)];
        List<string> texts = [];
        for (var i = 0; i < Math.Min(paths.Count, MaxFiles); i++)
        {
            if (paths[i] is not { } path || !File.Exists(path))
            {
                continue;
            }

            try
            {
                var file = InstructionFile.At(path, project);
                var text = agent.GetLoadedText(path, file.ReadText());
                texts.AddRange(text.Split('\n'));
                texts.AddRange(new MarkdownLessons(text, file.Location).Lessons.Select(lesson => Redactor.Apply(lesson, Audience.Private)));
                var imports = Import().Matches(text).Select(match => Path.GetFullPath(match.Value, Path.GetDirectoryName(file.FullName)!));
                paths.AddRange(agent.ImportsInstructions ? [.. imports.Except(paths)] : []);
            }
            catch (Exception e) when (InstructionFile.IsUnreadable(e))
            {
                // Repeating a lesson is better than withholding it.
            }
        }

        return texts;
    }

    private static IEnumerable<string> GetFoldersUpToRoot(string? folder, GitRepository? project)
    {
        var current = folder is null ? null : ProjectFolders.Normalize(folder);
        while (current is not null)
        {
            yield return current;
            current = project is null || current == project.Root ? null : Path.GetDirectoryName(current);
        }
    }

    [GeneratedRegex(@"(?<=(?:^|\s)@)[\w.][\w./-]*\.mdc?\b")]
    private static partial Regex Import();
}
