using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>Finds the files that a command needs in order to run: its executable, its interpreter, its script and their libraries.</summary>
internal static class ProgramFiles
{
    private const string Packages = "node_modules";
    private const int MaxShebangBytes = 256;

    // An installation prefix such as ~/.local or ~/.cargo also holds data and credentials, so only these entries are used.
    private static readonly string[] PrefixEntries = ["bin", "shims", "lib", "lib64", "libexec", "ssl", "pyvenv.cfg", "pyenv.d", "version", "versions"];
    private static readonly string[] ScriptExtensions = [".js", ".mjs", ".cjs", ".ts", ".mts", ".py", ".rb", ".php", ".sh", ".dll", ".jar"];
    private static readonly string[] ProjectFiles = ["package.json", "pyproject.toml"];

    /// <summary>Returns the existing files and folders that a command needs. The caller must skip broad folders, such as the home directory.</summary>
    /// <param name="executable">The full path of the executable.</param>
    /// <param name="arguments">The command's arguments. The first one that names a script file is treated as the program.</param>
    /// <param name="writable">The real paths that the server can change. Links and shebang lines in them are never followed.</param>
    /// <param name="directory">The command's working directory, or an empty string for this process's.</param>
    public static IEnumerable<string> Find(string executable, IEnumerable<string> arguments, IReadOnlyList<string> writable, string directory = "")
    {
        // A server that deletes its script must not turn a later argument into the program.
        var script = arguments
            .Where(argument => ScriptExtensions.Contains(Path.GetExtension(argument)))
            .Select(argument => Path.GetFullPath(Path.Combine(directory, argument)))
            .FirstOrDefault(file => File.Exists(file) || IsWritable(file, writable));
        string?[] programs = [executable, IsWritable(executable, writable) ? null : FindInterpreter(executable), script];
        return programs
            .OfType<string>()
            .SelectMany(file => FollowLinks(file, writable))
            .SelectMany(file => GetInstallation(file).Append(file))
            .Where(Path.Exists);
    }

    private static bool IsWritable(string path, IReadOnlyList<string> writable) =>
        FilePaths.GetResolutionSteps(path).Exists(step => writable.Any(folder => FilePaths.IsInside(folder, step)));

    private static IEnumerable<string> FollowLinks(string file, IReadOnlyList<string> writable)
    {
        for (var links = 0; links < FilePaths.MaxLinks; links++)
        {
            yield return file;
            if (IsWritable(file, writable) || new FileInfo(file).LinkTarget is not { } target)
            {
                break;
            }

            // The path as written also names the links to folders that the sandbox needs. It is wrong if ".." follows such a link.
            var written = Path.GetFullPath(target, FilePaths.ResolveLinks(Path.GetDirectoryName(file)!));
            var real = FilePaths.ResolveLinks(file);
            file = FilePaths.ResolveLinks(written) == real ? written : real;
        }
    }

    private static IEnumerable<string> GetInstallation(string file)
    {
        var ancestors = new List<string>();
        for (var folder = Path.GetDirectoryName(file); folder is not null; folder = Path.GetDirectoryName(folder))
        {
            ancestors.Add(folder);
        }

        if (ancestors.FindLast(folder => Path.GetFileName(folder) == Packages) is { } packages)
        {
            return [packages];
        }

        var project = ancestors.Take(3).FirstOrDefault(folder => ProjectFiles.Any(name => File.Exists(Path.Combine(folder, name))));
        IEnumerable<string> siblings = Path.GetFileName(ancestors[0]) is "bin" or "shims"
            ? PrefixEntries.Select(entry => Path.Combine(ancestors[1], entry))
            : [ancestors[0]];
        return project is null ? siblings : [.. siblings, project, .. ancestors.Select(folder => Path.Combine(folder, Packages))];
    }

    // Reads lines such as "#!/usr/bin/env node" and "#!/home/ann/venv/bin/python".
    private static string? FindInterpreter(string executable)
    {
        var start = new byte[MaxShebangBytes];
        using var file = File.OpenRead(executable);
        var length = file.Read(start);
        var line = Encoding.UTF8.GetString(start, 0, length).Split('\n')[0];
        if (!line.StartsWith("#!", StringComparison.Ordinal))
        {
            return null;
        }

        var words = line[2..].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        var name = words.FirstOrDefault(word => Path.GetFileName(word) != "env" && !word.StartsWith('-'));
        return name is null ? null : Programs.Find(name);
    }
}
