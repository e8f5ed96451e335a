using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.Common.Instructions;

/// <summary>The instructions that a client puts in every context by itself. They are read on first use.</summary>
/// <param name="client">The client's name in <c>hyperspace mcp install</c>.</param>
/// <param name="folder">The agent's working directory, or null if it is unknown.</param>
internal sealed partial class LoadedInstructions(string client, string? folder)
{
    private const int MaxFiles = 64;
    private const int MaxCodexBytes = 32 * 1024;
    private const int MaxMemoryLines = 200;

    // Hashes keep a session small.
    private readonly Lazy<HashSet<int>> _hashes = new(() => [.. Read(client, folder).Select(Hash)]);

    /// <summary>Returns whether a lesson is a passage or a line of the instructions. The text is compared, because a teammate's file can be newer.</summary>
    public bool Contains(string lesson) => _hashes.Value.Contains(Hash(lesson));

    private static int Hash(string text) => text.Trim(' ', '\r', '-', '*', '.').GetHashCode(StringComparison.Ordinal);

    private static List<string> Read(string client, string? folder)
    {
        var project = GitRepository.Find(folder);
        var memory = client == "claude" && project is not null ? Path.Combine(InstructionFile.GetMemoryFolder(project), "MEMORY.md") : null;
        List<string?> paths = [InstructionFile.GetUserFile(client), memory];
        for (
            var at = folder is null ? null : ProjectFolders.Normalize(folder);
            at is not null;
            at = project is null || at == project.Root ? null : Path.GetDirectoryName(at)
        )
        {
            paths.AddRange(FindIn(client, at));
        }

        var texts = new List<string>();
        for (var i = 0; i < Math.Min(paths.Count, MaxFiles); i++)
        {
            try
            {
                // A rule for certain paths is loaded only when the agent opens such a file.
                if (File.Exists(paths[i]) && InstructionFile.At(paths[i]!, project) is var file && file.ReadText() is var text && !PathsHeader().IsMatch(text))
                {
                    text =
                        client == "codex" ? Truncation.ToBytes(text, MaxCodexBytes)
                        : paths[i] == memory ? string.Join('\n', text.Split('\n').Take(MaxMemoryLines))
                        : text;
                    texts.AddRange([
                        .. text.Split('\n'),
                        .. new MarkdownLessons(text, file.Location).Lessons.Select(lesson => Redactor.Apply(lesson, Audience.Private)),
                    ]);
                    var imports = Import().Matches(text).Select(match => Path.GetFullPath(match.Value, Path.GetDirectoryName(file.FullName)!));
                    paths.AddRange(client is "claude" or "gemini" ? [.. imports.Except(paths)] : []);
                }
            }
            catch (Exception e) when (InstructionFile.IsUnreadable(e))
            {
                // Repeating a lesson is better than withholding it.
            }
        }

        return texts;
    }

    private static IEnumerable<string> FindIn(string client, string folder)
    {
        IEnumerable<string> Existing(params string[] names) => names.Select(name => Path.Combine(folder, name)).Where(File.Exists);
        return client switch
        {
            "claude" =>
            [
                .. Existing("CLAUDE.md", ".claude/CLAUDE.md", "CLAUDE.local.md").DefaultIfEmpty($"{folder}/AGENTS.md"),
                .. InstructionFile.List($"{folder}/.claude/rules", isRecursive: true),
            ],
            "codex" => Existing("AGENTS.override.md", "AGENTS.md").Take(1),
            "gemini" => Existing("GEMINI.md"),
            "opencode" => Existing("AGENTS.md", "CLAUDE.md").Take(1),
            "copilot" => Existing("AGENTS.md", "CLAUDE.md", "GEMINI.md", ".github/copilot-instructions.md"),
            _ => [],
        };
    }

    [GeneratedRegex(@"(?<=(?:^|\s)@)[\w.][\w./-]*\.mdc?\b")]
    private static partial Regex Import();

    [GeneratedRegex(@"\A---.*\n(?:(?!---).*\n)*?paths:")]
    private static partial Regex PathsHeader();
}
