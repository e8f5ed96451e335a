using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Skills;

/// <summary>Reads and writes the folders of skills. No other code changes an installed file.</summary>
internal static class SkillFolder
{
    private const UnixFileMode ExecuteBits = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>Reads a folder, in the order of the paths. A link within the folder is read as its target.</summary>
    /// <exception cref="SkillException">The folder has no skill or is too large, or a link leaves it.</exception>
    public static List<SkillFile> Read(string folder)
    {
        if (!Path.IsPathFullyQualified(folder) || !File.Exists(Path.Combine(folder, SkillFormat.MainFile)))
        {
            throw SkillFormat.Invalid($"'{folder}' has no {SkillFormat.MainFile}. Pass the absolute path of one skill's folder.");
        }

        var root = FilePaths.ResolveLinks(Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder)));
        var files = new List<SkillFile>();
        var waiting = new Queue<(string, string)>([("", root)]);
        var count = 0;
        var total = 0L;
        while (waiting.TryDequeue(out var next))
        {
            var (prefix, parent) = next;
            foreach (var entry in Directory.EnumerateFileSystemEntries(parent).Where(e => Path.GetFileName(e) is not (".git" or ".DS_Store" or "__pycache__")))
            {
                var path = prefix + Path.GetFileName(entry);
                var target = new FileInfo(FilePaths.ResolveLinks(entry));
                if (!FilePaths.IsInside(root, target.FullName) || target.LinkTarget is not null || FilePaths.IsInside(target.FullName, parent))
                {
                    throw SkillFormat.Invalid($"the link {path} leaves the folder or forms a loop. Replace it with a copy.");
                }

                var size = target.Exists ? target.Length : 0;
                if (SkillFormat.ValidateSize(path, size, total += size, ++count) is { } error)
                {
                    throw new SkillException(ErrorCodes.TooLarge, "Invalid skill: " + error);
                }

                if (Directory.Exists(target.FullName))
                {
                    waiting.Enqueue((path + "/", target.FullName));
                }
                else
                {
                    files.Add(ReadFile(target.FullName, path) ?? throw SkillFormat.Invalid($"the link {path} has no target. Remove it."));
                }
            }
        }

        return [.. files.OrderBy(file => file.Path, StringComparer.Ordinal)];
    }

    /// <summary>Reads a file, or returns null if it is missing or too large. A pipe or device has no length, and is never opened.</summary>
    public static SkillFile? ReadFile(string location, string path)
    {
        if (new FileInfo(location) is not { Exists: true, LinkTarget: null, Length: <= SkillLimits.MaxFileBytes } file)
        {
            return null;
        }

        return new(path, file.Length == 0 ? [] : File.ReadAllBytes(location), !OperatingSystem.IsWindows() && (file.UnixFileMode & ExecuteBits) != 0);
    }

    /// <summary>Returns the folders of an installation. One client's folder may be a link to another's.</summary>
    public static List<string> GetFolders(SkillInstallation installation) =>
        [.. installation.Parents.Select(parent => Path.Combine(FilePaths.ResolveLinks(parent), installation.Name)).Distinct()];

    /// <summary>Returns the files that an installation will own, with absolute paths. A user's file that already has the content stays the user's.</summary>
    /// <exception cref="SkillException">Something that the user wrote, edited or linked is in the way.</exception>
    public static List<SkillEntry> Claim(SkillInstallation installed, IReadOnlyList<SkillFile> files) =>
        [
            .. from folder in GetFolders(installed)
            from file in files
            let foreign = FindForeign(installed, folder, file.Path)
            where foreign is null || !IsPresent(folder, file)
            select foreign is null
                ? new SkillEntry(file.Entry) { Path = Path.GetFullPath(file.Path, folder) }
                : throw new SkillException(ErrorCodes.Conflict, $"{foreign} was edited, or belongs to another skill. Nothing was installed. Move it away."),
        ];

    /// <summary>Replaces an installation's files, or deletes them if there are no new files. The user's files stay. A failure undoes all changes.</summary>
    public static void Write(SkillInstallation installed, IReadOnlyList<SkillFile> files)
    {
        var moves = new List<(string From, string To)>();
        var done = 0;
        var temporary = new List<string>();
        try
        {
            foreach (var folder in GetFolders(installed).Where(folder => files.Count > 0 || Directory.Exists(folder)))
            {
                // Staged files have numbers as names, so that no client loads them.
                temporary.Add(Directory.CreateDirectory(Path.Combine(Path.GetDirectoryName(folder)!, $".hyperspace-{Guid.NewGuid():N}")).FullName);
                string GetStagedPath() => Path.Combine(temporary[^1], $"{moves.Count}");
                var changed = files.Where(file => !IsPresent(folder, file)).ToList();
                var owned = installed.Files.Where(file => FilePaths.IsInside(folder, file.Path)).Select(file => Path.GetRelativePath(folder, file.Path));
                foreach (var path in owned.Select(path => path.Replace('\\', '/')).Except(files.Except(changed).Select(file => file.Path)))
                {
                    if (File.Exists(Path.Combine(folder, path)) && FindForeign(installed, folder, path) is null)
                    {
                        moves.Add((Path.Combine(folder, path), GetStagedPath()));
                    }
                }

                // A client sees a new skill only when it is complete.
                foreach (var file in changed.OrderBy(file => file.Path == SkillFormat.MainFile))
                {
                    moves.Add((GetStagedPath(), Path.Combine(folder, file.Path)));
                    File.WriteAllBytes(moves[^1].From, file.Bytes);
                    if (file.IsExecutable && !OperatingSystem.IsWindows())
                    {
                        File.SetUnixFileMode(moves[^1].From, File.GetUnixFileMode(moves[^1].From) | ExecuteBits);
                    }
                }
            }

            for (; done < moves.Count; done++)
            {
                Move(moves[done].From, moves[done].To);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            moves.Take(done).Reverse().ToList().ForEach(move => Move(move.To, move.From));
            throw;
        }
        finally
        {
            temporary.FindAll(Directory.Exists).ForEach(folder => Directory.Delete(folder, recursive: true));
        }

        // A move never overwrites, and leaves no empty folder behind.
        void Move(string from, string to)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(to)!);
            File.Move(from, to);
            for (
                var folder = Directory.GetParent(from)!;
                !temporary.Contains(folder.FullName) && !folder.EnumerateFileSystemInfos().Any();
                folder = folder.Parent!
            )
            {
                folder.Delete();
            }
        }
    }

    private static bool IsPresent(string folder, SkillFile file) => file.Entry.Equals(ReadFile(Path.Combine(folder, file.Path), file.Path)?.Entry);

    /// <summary>Returns the link or the user's file that is at a path or on the way to it, or null if there is none.</summary>
    private static string? FindForeign(SkillInstallation installed, string folder, string path) =>
        path.Split('/')
            .Select((_, i) => string.Join('/', path.Split('/')[..(i + 1)]))
            .Prepend("")
            .Select(step => new FileInfo(Path.Combine(folder, step)))
            .FirstOrDefault(step =>
                step.LinkTarget is not null
                || (
                    step.Exists
                    && ReadFile(step.FullName, path)?.Entry.Sha256 is var hash
                    && !installed.Files.Any(f => f.Path == step.FullName && f.Sha256 == hash)
                )
            )
            ?.FullName;
}
