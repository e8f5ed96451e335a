using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A file or folder that is not indexed.</summary>
/// <param name="Name">The relative path. A folder's path ends with a slash.</param>
/// <param name="Reason">The cause, which completes "Not searched, because".</param>
internal sealed record Omission(string Name, string Reason)
{
    public const string Unreadable = "they cannot be read";

    /// <summary>Returns one line for each reason, with at most <paramref name="maxNames"/> names.</summary>
    public static List<string> Describe(IEnumerable<Omission> omissions, int maxNames) =>
        [
            .. from omission in omissions
            group omission.Name by omission.Reason into names
            let rest = names.Count() > maxNames ? $" and {names.Count() - maxNames} more" : ""
            select $"Not searched, because {names.Key}: {string.Join(", ", names.Take(maxNames))}{rest}",
        ];
}

/// <summary>
/// Lists the text files of a folder, apart from hidden files, links, installed packages and the paths in <c>.gitignore</c> files. It never enters a folder that
/// it leaves out. This type is not thread-safe.
/// </summary>
/// <param name="root">The folder's full path.</param>
internal sealed class DocumentFolder(string root)
{
    private const string IgnoreFileName = ".gitignore";

    private static readonly HashSet<string> Extensions = new(StringComparer.OrdinalIgnoreCase) { ".md", ".markdown", ".txt", ".text", ".rst", ".adoc", ".org" };
    private static readonly EnumerationOptions AllEntries = new() { IgnoreInaccessible = false, AttributesToSkip = FileAttributes.None };

    private Dictionary<string, ParsedFile> _ignoreFiles = [];

    /// <summary>Returns the files within <see cref="DocumentLimits"/> by their relative paths, and the others apart from hidden files.</summary>
    public (Dictionary<string, FileInfo> Files, List<Omission> Omissions) List()
    {
        var walk = new Walk(_ignoreFiles);
        walk.Visit(new DirectoryInfo(root), "", walk.ReadParentRules(root));
        _ignoreFiles = walk.IgnoreFiles;
        return (walk.Files, walk.Omissions);
    }

    private sealed record ParsedFile(DateTime LastWriteTime, long Length, IgnoreFile Rules);

    /// <summary>The rules of one folder, which apply before those of its parents.</summary>
    /// <param name="File">The rules.</param>
    /// <param name="Prefix">The path from the rules' folder down to the root, if the rules are above it.</param>
    /// <param name="Start">The length of the path from the root down to the rules' folder, if the rules are below it.</param>
    /// <param name="Parent">The rules of the next folder above, or null.</param>
    private sealed record Rules(IgnoreFile File, string Prefix, int Start, Rules? Parent)
    {
        public bool Ignores(string path) => File.Ignores(Prefix + path[Start..]) ?? Parent?.Ignores(path) ?? false;
    }

    private sealed class Walk(Dictionary<string, ParsedFile> earlier)
    {
        private long _totalBytes;

        public Dictionary<string, FileInfo> Files { get; } = [];

        public List<Omission> Omissions { get; } = [];

        public Dictionary<string, ParsedFile> IgnoreFiles { get; } = [];

        public Rules? ReadParentRules(string root)
        {
            var folder = FilePaths.ResolveLinks(root);
            var top = GitRepository.Find(folder)?.Root ?? folder;
            var names = Path.GetRelativePath(top, folder).Split(Path.DirectorySeparatorChar);
            Rules? rules = null;
            for (var i = 0; i < names.Length && names[0] is not ("." or ".."); i++)
            {
                var file = new FileInfo(Path.Combine([top, .. names[..i], IgnoreFileName]));
                rules = Read(file) is { } read ? new(read, $"{string.Join('/', names[i..])}/", Start: 0, rules) : rules;
            }

            // A user who names a folder of ignored pages, such as a generated site, wants them searched.
            return rules?.Ignores("page.md") == true ? null : rules;
        }

        public void Visit(DirectoryInfo folder, string path, Rules? rules)
        {
            FileSystemInfo[] entries;
            try
            {
                entries = folder.GetFileSystemInfos("*", AllEntries);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                Omissions.Add(new(path.Length > 0 ? path : "./", Omission.Unreadable));
                return;
            }

            if (Array.Find(entries, entry => entry.Name == IgnoreFileName) is FileInfo file && Read(file) is { } own)
            {
                rules = new(own, Prefix: "", path.Length, rules);
            }

            // The order decides which files exceed a limit, so it must be the same for every search.
            var candidates = entries.Where(entry => entry is DirectoryInfo || Extensions.Contains(entry.Extension));
            foreach (var entry in candidates.Where(IsVisible).OrderBy(entry => entry.Name, StringComparer.Ordinal))
            {
                var name = entry is DirectoryInfo ? $"{path}{entry.Name}/" : path + entry.Name;
                if (FindReasonToOmit(entry, name, rules) is { } reason)
                {
                    Omissions.Add(new(name, reason));
                }
                else if (entry is FileInfo document)
                {
                    Files[name] = document;
                    _totalBytes += document.Length;
                }
                else
                {
                    Visit((DirectoryInfo)entry, name, rules);
                }
            }
        }

        // An entry that was deleted meanwhile has no attributes to read.
        private static bool IsVisible(FileSystemInfo entry) => entry.Exists && (entry.Attributes & (FileAttributes.Hidden | FileAttributes.System)) == 0;

        private string? FindReasonToOmit(FileSystemInfo entry, string name, Rules? rules) =>
            entry switch
            {
                DirectoryInfo { Name: ToolFolders.PackagesFolder } => "they hold installed packages",
                _ when rules?.Ignores(name) == true => $"a {IgnoreFileName} file lists them",
                _ when entry.Attributes.HasFlag(FileAttributes.ReparsePoint) => "they are links",
                FileInfo { Length: > DocumentLimits.MaxFileBytes } => $"they exceed the limit of {DocumentLimits.MaxFileBytes >> 20} MiB for one file",
                _ when Files.Count >= DocumentLimits.MaxFiles => $"the folder exceeds the limit of {DocumentLimits.MaxFiles} files",
                FileInfo file when _totalBytes + file.Length > DocumentLimits.MaxTotalBytes =>
                    $"the folder exceeds the limit of {DocumentLimits.MaxTotalBytes >> 20} MiB of text",
                _ => null,
            };

        private IgnoreFile? Read(FileInfo file)
        {
            // Git follows no link here either. A pipe, which would block the read, has no length.
            if (file is not { Exists: true, Length: > 0 } || file.Attributes.HasFlag(FileAttributes.ReparsePoint))
            {
                return null;
            }

            if (!earlier.TryGetValue(file.FullName, out var parsed) || parsed.LastWriteTime != file.LastWriteTimeUtc || parsed.Length != file.Length)
            {
                try
                {
                    using var reader = new StreamReader(new MemoryStream(TextFile.ReadBytes(file.FullName, DocumentLimits.MaxFileBytes)));
                    parsed = new(file.LastWriteTimeUtc, file.Length, new IgnoreFile(reader.ReadToEnd()));
                }
                catch (IOException)
                {
                    // As in Git, rules that cannot be read ignore nothing.
                    return null;
                }
            }

            IgnoreFiles[file.FullName] = parsed;
            return parsed.Rules;
        }
    }
}
