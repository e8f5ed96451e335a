using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>A planned change to one file.</summary>
/// <param name="Path">The file's path.</param>
/// <param name="Before">The current contents, or null if the file does not exist.</param>
/// <param name="After">The new contents, or null to delete the file.</param>
internal sealed record FileChange(string Path, string? Before, string? After)
{
    /// <summary>Returns the preview line for a change that removes something from the file.</summary>
    public string DescribeRemoval(string removed) => After is null ? $"{Path} will be deleted." : $"{removed} will be removed from {Path}.";
}

/// <summary>
/// Collects changes to text files in memory before writing them. The changes can then be previewed, and nothing is written if any file is invalid.
/// </summary>
/// <param name="basis">Earlier changes to build on, or null to start from the files on disk.</param>
internal sealed class FileChanges(FileChanges? basis = null)
{
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private readonly OrderedDictionary<string, (FileChange Change, ConfigurationEditor? Editor)> _files = new(StringComparer.Ordinal);

    /// <summary>Lines for the preview, which describe the changes to the user.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>The files whose contents change.</summary>
    public IReadOnlyList<FileChange> Changed => [.. _files.Keys.ToList().Select(GetChange).Where(change => change.After != change.Before)];

    /// <summary>Returns a file's contents with the changes so far, or null if the file does not exist.</summary>
    public string? Read(string path) => GetChange(path).After;

    /// <summary>Returns the editor for a JSON or TOML file. A missing file is created by the first edit, and a file that is left empty is deleted.</summary>
    public ConfigurationEditor Edit(string path)
    {
        var change = GetChange(path);
        if (_files[path].Editor is not { } editor)
        {
            editor = ConfigurationEditor.Create(path, change.After ?? "");
            _files[path] = (change, editor);
        }

        return editor;
    }

    /// <summary>Creates or replaces a whole file, or deletes the file if <paramref name="text"/> is null.</summary>
    public void Write(string path, string? text) => _files[path] = (GetChange(path) with { After = text }, null);

    /// <summary>Writes the changes. Each file is replaced atomically.</summary>
    /// <param name="folder">The root folder for cleanup. Its subdirectories are removed when their last file is deleted.</param>
    public void Apply(string folder)
    {
        foreach (var (path, _, after) in Changed)
        {
            if (after is not null)
            {
                WriteAtomically(path, after);
                continue;
            }

            File.Delete(path);
            DeleteEmptyParents(path, folder);
        }
    }

    private static void DeleteEmptyParents(string path, string folder)
    {
        var directory = new FileInfo(path).Directory!;
        while (IsBelow(directory, folder) && directory.LinkTarget is null && !directory.EnumerateFileSystemInfos().Any())
        {
            directory.Delete();
            directory = directory.Parent!;
        }
    }

    private static bool IsBelow(DirectoryInfo directory, string folder) =>
        directory.FullName.StartsWith(Path.TrimEndingDirectorySeparator(folder) + Path.DirectorySeparatorChar, StringComparison.Ordinal);

    private static string? ReadFile(string path)
    {
        try
        {
            // The file is written again as UTF-8, and keeps its byte order mark.
            return StrictUtf8.GetString(TextFile.ReadBytes(path, UserFileLimits.MaxClientFileBytes));
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (DecoderFallbackException)
        {
            throw new CommandException($"Cannot edit {path}: the file is not valid UTF-8. Nothing was written. Convert the file, then run the command again.");
        }
    }

    private static void WriteAtomically(string path, string text)
    {
        // If the file is a symbolic link, as in a dotfiles repository, write to its target.
        var target = FilePaths.ResolveLinks(path);
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        PrivateFiles.Write(target, StrictUtf8.GetBytes(text), temporary =>
        {
            if (!OperatingSystem.IsWindows() && File.Exists(target))
            {
                File.SetUnixFileMode(temporary, File.GetUnixFileMode(target));
            }

            PrivateFiles.Replace(temporary, target);
        });
    }

    private FileChange GetChange(string path)
    {
        if (!_files.TryGetValue(path, out var file))
        {
            var before = basis is null ? ReadFile(path) : basis.Read(path);
            file = (new FileChange(path, before, before), Editor: null);
            _files[path] = file;
        }

        if (file.Editor is not { } editor || editor.Text == (file.Change.After ?? ""))
        {
            return file.Change;
        }

        var shouldDelete = editor.IsEmpty && new FileInfo(path).LinkTarget is null;
        return file.Change with { After = shouldDelete ? null : editor.Text };
    }
}
