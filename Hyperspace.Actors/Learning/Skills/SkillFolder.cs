using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Skills;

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
            foreach (var entry in Directory.EnumerateFileSystemEntries(parent).Where(IsContent))
            {
                var path = prefix + Path.GetFileName(entry);
                var target = new FileInfo(FilePaths.ResolveLinks(entry));
                var isLoop = target.LinkTarget is not null || FilePaths.IsInside(target.FullName, parent);
                if (isLoop || !FilePaths.IsInside(root, target.FullName))
                {
                    throw SkillFormat.Invalid($"the link {path} leaves the folder or forms a loop. Replace it with a copy.");
                }

                var size = target.Exists ? target.Length : 0;
                total += size;
                count++;
                if (SkillFormat.ValidateSize(path, size, total, count) is { } error)
                {
                    throw new SkillException(ErrorCodes.TooLarge, "Invalid skill: " + error);
                }

                if (Directory.Exists(target.FullName))
                {
                    waiting.Enqueue((path + "/", target.FullName));
                }
                else
                {
                    var file = ReadFile(target.FullName, path) ?? throw SkillFormat.Invalid($"the link {path} has no target. Remove it.");
                    files.Add(file);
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

        var bytes = file.Length == 0 ? [] : File.ReadAllBytes(location);
        var isExecutable = !OperatingSystem.IsWindows() && (file.UnixFileMode & ExecuteBits) != 0;
        return new SkillFile(path, bytes, isExecutable);
    }

    /// <summary>Returns the folders of an installation. One client's folder may be a link to another's.</summary>
    public static List<string> GetFolders(SkillInstallation installation) =>
        [.. installation.Parents.Select(parent => Path.Combine(FilePaths.ResolveLinks(parent), installation.Name)).Distinct()];

    /// <summary>Returns the files that an installation will own, with absolute paths. A user's file that already has the content stays the user's.</summary>
    /// <exception cref="SkillException">Something that the user wrote, edited or linked is in the way.</exception>
    public static List<SkillEntry> Claim(SkillInstallation installed, IReadOnlyList<SkillFile> files)
    {
        var claimed = new List<SkillEntry>();
        foreach (var folder in GetFolders(installed))
        {
            foreach (var file in files)
            {
                var foreign = FindForeign(installed, folder, file.Path);
                if (foreign is null)
                {
                    claimed.Add(new SkillEntry(file.Entry) { Path = Path.GetFullPath(file.Path, folder) });
                }
                else if (!IsPresent(folder, file))
                {
                    throw new SkillException(ErrorCodes.Conflict, $"{foreign} was edited, or belongs to another skill. Nothing was installed. Move it away.");
                }
            }
        }

        return claimed;
    }

    /// <summary>Replaces an installation's files, or deletes them if there are no new files. The user's files stay. A failure undoes all changes.</summary>
    public static void Write(SkillInstallation installed, IReadOnlyList<SkillFile> files)
    {
        using var transaction = new FileTransaction();
        foreach (var folder in GetFolders(installed))
        {
            if (files.Count > 0 || Directory.Exists(folder))
            {
                Stage(transaction, installed, folder, files);
            }
        }

        transaction.Commit();
    }

    private static void Stage(FileTransaction transaction, SkillInstallation installed, string folder, IReadOnlyList<SkillFile> files)
    {
        transaction.CreateStagingFolderBeside(folder);
        var changed = files.Where(file => !IsPresent(folder, file)).ToList();
        var unchangedPaths = files.Except(changed).Select(file => file.Path);
        var ownedPaths = installed
            .Files.Where(file => FilePaths.IsInside(folder, file.Path))
            .Select(file => Path.GetRelativePath(folder, file.Path).Replace('\\', '/'));
        foreach (var path in ownedPaths.Except(unchangedPaths))
        {
            var location = Path.Combine(folder, path);
            if (File.Exists(location) && FindForeign(installed, folder, path) is null)
            {
                transaction.StageDeletion(location);
            }
        }

        // A client sees a new skill only when it is complete.
        foreach (var file in changed.OrderBy(file => file.Path == SkillFormat.MainFile))
        {
            transaction.StageWrite(Path.Combine(folder, file.Path), file);
        }
    }

    private static bool IsContent(string entry) => Path.GetFileName(entry) is not (".git" or ".DS_Store" or "__pycache__");

    private static bool IsPresent(string folder, SkillFile file) => file.Entry.Equals(ReadFile(Path.Combine(folder, file.Path), file.Path)?.Entry);

    /// <summary>Returns the link or the user's file that is at a path or on the way to it, or null if there is none.</summary>
    private static string? FindForeign(SkillInstallation installed, string folder, string path)
    {
        var segments = path.Split('/');
        for (var depth = 0; depth <= segments.Length; depth++)
        {
            var step = new FileInfo(Path.Combine(folder, string.Join('/', segments[..depth])));
            if (step.LinkTarget is not null || (step.Exists && !IsAsInstalled(installed, step.FullName, path)))
            {
                return step.FullName;
            }
        }

        return null;
    }

    private static bool IsAsInstalled(SkillInstallation installed, string location, string path)
    {
        var hash = ReadFile(location, path)?.Entry.Sha256;
        return installed.Files.Any(file => file.Path == location && file.Sha256 == hash);
    }

    /// <summary>Writes and deletes files by moving them out of and into staging folders, so that every step can be undone.</summary>
    private sealed class FileTransaction : IDisposable
    {
        private readonly List<(string From, string To)> _moves = [];
        private readonly List<string> _stagingFolders = [];

        // Staged files have numbers as names, so that no client loads them.
        private string NextStagedPath => Path.Combine(_stagingFolders[^1], $"{_moves.Count}");

        public void CreateStagingFolderBeside(string folder)
        {
            var staging = Directory.CreateDirectory(Path.Combine(Path.GetDirectoryName(folder)!, $".hyperspace-{Guid.NewGuid():N}"));
            _stagingFolders.Add(staging.FullName);
        }

        public void StageDeletion(string location) => _moves.Add((location, NextStagedPath));

        public void StageWrite(string location, SkillFile file)
        {
            var staged = NextStagedPath;
            _moves.Add((staged, location));
            File.WriteAllBytes(staged, file.Bytes);
            if (file.IsExecutable && !OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(staged, File.GetUnixFileMode(staged) | ExecuteBits);
            }
        }

        public void Commit()
        {
            var completed = new Stack<(string From, string To)>();
            try
            {
                foreach (var move in _moves)
                {
                    Move(move.From, move.To);
                    completed.Push(move);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                foreach (var move in completed)
                {
                    Move(move.To, move.From);
                }

                throw;
            }
        }

        public void Dispose()
        {
            foreach (var folder in _stagingFolders.FindAll(Directory.Exists))
            {
                Directory.Delete(folder, recursive: true);
            }
        }

        // A move never overwrites, and leaves no empty folder behind.
        private void Move(string from, string to)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(to)!);
            File.Move(from, to);
            var folder = Directory.GetParent(from)!;
            while (!_stagingFolders.Contains(folder.FullName) && !folder.EnumerateFileSystemInfos().Any())
            {
                folder.Delete();
                folder = folder.Parent!;
            }
        }
    }
}
