using System.IO.Enumeration;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents.Instructions;

/// <summary>A file with instructions or memories for a coding agent.</summary>
/// <param name="FullName">The file's canonical path.</param>
/// <param name="Root">The root of the project to which the file applies, or else the file's folder.</param>
internal sealed record InstructionFile(string FullName, string Root)
{
    private const int MaxBytes = 1024 * 1024;

    private static readonly InstructionPaths[] ClientPaths = KnownClients.ProjectInstructions;
    private static readonly Regex KnownPath = new($"^(?<location>.*?/)??(?:{string.Join('|', ClientPaths.Select(paths => paths.Pattern))})$");

    /// <summary>The canonical paths of the files that clients load in every project.</summary>
    public static IEnumerable<string> UserFiles => KnownClients.Agents.Select(agent => FilePaths.ResolveLinks(agent.UserInstructions));

    /// <summary>The file's path in its repository. Any other path would name the user, so its folder is replaced by <c>#HASH</c>.</summary>
    public string Source => IsInRepository ? RelativePath : $"{Path.GetFileName(FullName)}#{PathHash}";

    /// <summary>The subfolder of the project to which the file applies, or an empty string for the whole project.</summary>
    public string Location => IsInRepository ? KnownPath.Match(RelativePath).Groups["location"].Value : "";

    /// <summary>Whether the file belongs to the user instead of the team.</summary>
    public bool IsPersonal => !IsInRepository || ClientPaths.Any(paths => paths.PersonalFile == Path.GetFileName(FullName));

    // A client's own files stay personal in a repository of dotfiles.
    private bool IsInRepository =>
        FilePaths.IsInside(Root, FullName)
        && Path.Exists(Path.Combine(Root, ".git"))
        && !UserFiles.Contains(FullName)
        && !ClientFolders.Any(folder => FilePaths.IsInside(folder, FullName));

    private static IEnumerable<string> ClientFolders => KnownClients.Agents.SelectMany(agent => agent.MemoryRoots).Select(FilePaths.ResolveLinks);

    private string PathHash => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(FullName)), 0, 3);

    private string RelativePath => Path.GetRelativePath(Root, FullName).Replace('\\', '/');

    /// <summary>Returns whether a path has the extension of an instruction file.</summary>
    public static bool IsMarkdown(string path)
    {
        var extension = Path.GetExtension(path).ToLowerInvariant();
        return extension is ".md" or ".mdc" or ".markdown" || KnownClients.RuleFiles.Contains(extension);
    }

    /// <summary>Describes a file. An agent's memories of the current project belong to that project.</summary>
    public static InstructionFile At(string path, GitRepository? current)
    {
        var real = FilePaths.ResolveLinks(Path.GetFullPath(path));
        var folder = Path.GetDirectoryName(real)!;
        var isMemory = current is not null && GetMemoryFolders(current).Contains(folder);
        var project = isMemory ? current : GitRepository.Find(folder);
        return new InstructionFile(real, project?.Root ?? folder);
    }

    /// <summary>Returns the instruction files in a folder, except for dependencies, other repositories and links, which could lead to any file.</summary>
    public static IEnumerable<string> FindIn(string folder, bool isRecursive)
    {
        var options = new EnumerationOptions { RecurseSubdirectories = isRecursive, AttributesToSkip = FileAttributes.ReparsePoint };
        var files = new FileSystemEnumerable<string>(folder, (ref entry) => entry.ToFullPath(), options)
        {
            ShouldIncludePredicate = (ref entry) => !entry.IsDirectory && KnownPath.IsMatch(entry.ToFullPath().Replace('\\', '/')),
            ShouldRecursePredicate = (ref entry) => IsSearched(entry.FileName.ToString()) && !Path.Exists(Path.Combine(entry.ToFullPath(), ".git")),
        };
        return files.Order(StringComparer.Ordinal);
    }

    /// <summary>Returns the canonical paths of the folders for the agents' memories of a project.</summary>
    public static IEnumerable<string> GetMemoryFolders(GitRepository project) =>
        KnownClients.Agents.Select(agent => Path.GetDirectoryName(agent.GetMemoryFile(project))).OfType<string>().Select(FilePaths.ResolveLinks);

    /// <summary>Returns the files with the agents' memories of a project.</summary>
    public static IEnumerable<string> FindMemories(GitRepository project) =>
        GetMemoryFolders(project).Where(Directory.Exists).SelectMany(folder => Directory.GetFiles(folder, "*.md", new EnumerationOptions()));

    /// <summary>Returns whether an exception means that a file cannot be read or parsed.</summary>
    public static bool IsUnreadable(Exception e) => e is CommandException or IOException or UnauthorizedAccessException or ArgumentException;

    /// <summary>Reads the file. A device or a pipe has no length, and is not opened.</summary>
    public string ReadText() => new FileInfo(FullName).Length == 0 ? "" : UserFile.ReadText(FullName, MaxBytes);

    private static bool IsSearched(string folderName) =>
        folderName switch
        {
            "node_modules" or "vendor" or "site-packages" => false,
            ['.', ..] => ClientPaths.Any(paths => paths.HiddenFolder == folderName),
            _ => true,
        };
}
