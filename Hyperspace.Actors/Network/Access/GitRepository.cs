using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Access;

/// <summary>A working tree of a Git repository. It is read from the repository's files, because starting <c>git</c> would delay every hook.</summary>
public sealed partial class GitRepository
{
    /// <summary>The maximum length of <see cref="Name"/>.</summary>
    public const int MaxNameLength = 64;

    /// <summary>The prefix of an <see cref="Address"/> that is not a hosted remote.</summary>
    public const string LocalPrefix = "local:";

    private const int MaxLines = 10_000;
    private const int MaxCachedCommits = 1_024;
    private const int ShortCommitLength = 7;
    private const int HashBytes = 12;
    private static readonly TimeSpan GitTimeout = TimeSpan.FromSeconds(10);
    private static readonly ConcurrentDictionary<(string Folder, DateTime Changed), string> RootCommits = new();

    // The requests of a burst share one Git process.
    private static readonly ConcurrentDictionary<string, Lazy<string?>> RunningReads = new();

    private readonly string _gitFolder;
    private readonly Dictionary<string, string> _remotes = [];

    private GitRepository(string root, string gitFolder, bool isWorktree)
    {
        Root = root;
        _gitFolder = gitFolder;
        MainRoot = root;
        if (isWorktree)
        {
            MainRoot = Path.GetFileName(gitFolder).StartsWith('.') ? Path.GetDirectoryName(gitFolder)! : gitFolder;
        }

        var remote = "";
        foreach (var line in ReadLines(Path.Combine(gitFolder, "config")).Select(line => line.Trim()))
        {
            remote = line.StartsWith('[') ? RemoteSection().Match(line).Groups[1].Value : remote;
            if (remote.Length > 0 && line.Split('=', 2, StringSplitOptions.TrimEntries) is ["url", { Length: > 0 } url])
            {
                _remotes.TryAdd(remote, NormalizeRemote(url.Trim('"').Replace(@"\\", @"\", StringComparison.Ordinal)));
            }
        }
    }

    /// <summary>The canonical path of this working tree.</summary>
    public string Root { get; }

    /// <summary>The canonical path of the main working tree. It differs from <see cref="Root"/> in a linked worktree.</summary>
    public string MainRoot { get; }

    /// <summary>All remotes, each as <c>host/path</c> in lowercase, or as a canonical local path.</summary>
    public IReadOnlyCollection<string> Remotes => _remotes.Values;

    /// <summary>The remote <c>origin</c>, or else the first remote, or else an empty string.</summary>
    public string Remote => _remotes.GetValueOrDefault("origin") ?? Remotes.FirstOrDefault("");

    /// <summary>An ID that this clone and its worktrees keep when a remote changes. A new clone in the same folder has another ID.</summary>
    public string CheckoutId
    {
        get
        {
            if (field is not null)
            {
                return field;
            }

            // Git writes this file once, when it creates the repository.
            var description = new FileInfo(Path.Combine(_gitFolder, "description"));
            field = Hash(description.Exists ? $"{MainRoot} {description.LastWriteTimeUtc.Ticks}" : $"{MainRoot} {Remote}");
            return field;
        }
    }

    /// <summary>The key under which a circle lists the repository: its hosted <see cref="Remote"/>, or else a hash that reveals no local path.</summary>
    public string Address =>
        Remote switch
        {
            "" => LocalPrefix + CheckoutId,
            var path when Path.IsPathRooted(path) => LocalPrefix + Hash($"{path} {RootCommit}"),
            var hosted => hosted,
        };

    /// <inheritdoc cref="RepositoryIdentity.RootCommit"/>
    public string RootCommit => field ??= ReadRootCommit();

    /// <summary>
    /// The name under which teammates know the project, such as <c>team/shop</c>. A fork takes the name of its <c>upstream</c> remote. A repository without
    /// a hosted remote is named after its folder and its first commit, such as <c>shop@0b5bf91</c>.
    /// </summary>
    public string? Name
    {
        get
        {
            var remote = _remotes.GetValueOrDefault("upstream") ?? Remote;
            return GetName(new(MainRoot, remote, IsHosted(remote) ? "" : RootCommit));
        }
    }

    /// <summary>Returns the <see cref="Name"/> of a recorded repository.</summary>
    public static string? GetName(RepositoryIdentity repository)
    {
        var (path, remote, rootCommit) = repository;
        string name;
        if (IsHosted(remote))
        {
            name = remote[(remote.IndexOf('/', StringComparison.Ordinal) + 1)..];
        }
        else
        {
            name = TrimGitSuffix(Path.GetFileName(remote.Length > 0 ? remote : path));
            name += rootCommit.Length > 0 ? "@" + rootCommit[..ShortCommitLength] : "";
        }

        name = string.Concat(name.ToLowerInvariant().Where(IsNameCharacter).TakeLast(MaxNameLength));
        return name.Any(char.IsLetterOrDigit) ? name : null;
    }

    /// <summary>Returns the innermost working tree that contains a folder, or null if there is none.</summary>
    public static GitRepository? Find(string? folder)
    {
        for (var root = folder is null ? null : ProjectFolders.Normalize(folder); root is not null; root = Path.GetDirectoryName(root))
        {
            // In a worktree or a submodule, .git is a file that names the real folder.
            var git = Path.Combine(root, ".git");
            if (ReadGitLink(git, root) is { } linked)
            {
                return OpenLinked(root, linked);
            }

            if (Directory.Exists(git))
            {
                return new GitRepository(root, git, isWorktree: false);
            }
        }

        return null;
    }

    private static string? ReadGitLink(string file, string root)
    {
        var parts = ReadLines(file).FirstOrDefault()?.Split("gitdir:", 2);
        return parts is [_, var target] ? Resolve(target, root) : null;
    }

    // Only a worktree names a common folder. A submodule has its own.
    private static GitRepository OpenLinked(string root, string linked)
    {
        var path = ReadLines(Path.Combine(linked, "commondir")).FirstOrDefault();
        var common = path is null ? null : Resolve(path, linked);
        return new GitRepository(root, common ?? linked, isWorktree: common is not null);
    }

    /// <summary>Returns whether a character can occur in a <see cref="Name"/>.</summary>
    public static bool IsNameCharacter(char c) => char.IsLetterOrDigit(c) || c is '.' or '_' or '-' or '/' or '@';

    /// <summary>Returns the path in another working tree that corresponds to a path in this one.</summary>
    public string Map(string path, string otherRoot) => Path.GetFullPath(Path.GetRelativePath(Root, path), otherRoot);

    /// <summary>Returns the tracked files that match Git pathspecs, relative to <see cref="Root"/>. This method starts git.</summary>
    public string[] ListTracked(IEnumerable<string> pathspecs) => RunGit(["-C", Root, "ls-files", "-z", "--", .. pathspecs])?.Split('\0') ?? [];

    /// <summary>Returns git's output, an empty string after a timeout, or null if git fails or is not installed.</summary>
    private static string? RunGit(string[] arguments)
    {
        try
        {
            // A file system monitor, or the fetch of a partial clone, could run a command from the repository's configuration.
            using var git = Programs.Start(
                new ProcessStartInfo("git", ["-c", "core.fsmonitor=", .. arguments])
                {
                    RedirectStandardOutput = true,
                    RedirectStandardError = true,
                    Environment = { ["GIT_ALLOW_PROTOCOL"] = "" },
                }
            );

            // The read has its own thread, because a burst of requests can block the whole thread pool while it waits for this result.
            var output = Task.Factory.StartNew(git.StandardOutput.ReadToEnd, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            if (!git.WaitForExit(GitTimeout))
            {
                git.Kill();
                return "";
            }

            return git.ExitCode == 0 ? output.GetAwaiter().GetResult() : null;
        }
        catch (Win32Exception)
        {
            return null;
        }
    }

    private static bool IsHosted(string remote) => remote.Length > 0 && !Path.IsPathRooted(remote);

    private static string? Resolve(string path, string folder) => ProjectFolders.Normalize(Path.Combine(folder, path.Trim()));

    private static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, HashBytes);

    private static string TrimGitSuffix(string name) => name.EndsWith(".git", StringComparison.Ordinal) ? name[..^".git".Length] : name;

    private static List<string> ReadLines(string path)
    {
        try
        {
            return new FileInfo(path) is { Exists: true, Length: > 0 } ? [.. File.ReadLines(path).Take(MaxLines)] : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // An unreadable repository is still identified by its path.
            return [];
        }
    }

    private string NormalizeRemote(string url)
    {
        if (!url.StartsWith("file://", StringComparison.Ordinal) && HostedUrl().Match(url) is { Success: true } hosted)
        {
            return TrimGitSuffix($"{hosted.Groups["host"]}/{hosted.Groups["path"].Value.Trim('/')}".ToLowerInvariant());
        }

        var path = Resolve(url.Replace("file://", "", StringComparison.Ordinal), MainRoot) ?? "";
        return Path.GetFileName(path) == ".git" ? Path.GetDirectoryName(path)! : path;
    }

    private string ReadRootCommit()
    {
        // The oldest commit of a shallow clone is not the repository's first.
        var key = (_gitFolder, File.GetLastWriteTimeUtc(Path.Combine(_gitFolder, "config")));
        if (RootCommits.TryGetValue(key, out var known) || File.Exists(Path.Combine(_gitFolder, "shallow")))
        {
            return known ?? "";
        }

        if (RootCommits.Count >= MaxCachedCommits)
        {
            RootCommits.Clear();
        }

        // A repository without commits is read again next time. Without Git, the remote and the path identify the repository.
        var reading = RunningReads.GetOrAdd(_gitFolder, folder =>
            new(() => RunGit(["--git-dir", folder, "rev-list", "--first-parent", "--max-parents=0", "HEAD"]))
        );
        var commit = reading.Value?.Trim();
        if (commit is not null)
        {
            RootCommits[key] = commit;
        }

        RunningReads.TryRemove(KeyValuePair.Create(_gitFolder, reading));
        return commit ?? "";
    }

    [GeneratedRegex("""^\[remote\s+"(.+)"\]""", RegexOptions.IgnoreCase)]
    private static partial Regex RemoteSection();

    // A URL, or the scp form user@host:path. A single letter before the colon is a Windows drive.
    [GeneratedRegex(@"^(?:[\w+]+://(?:.*@)?(?<host>\[[^\]]+\]|[^/:]+)(?::\d*)?/|(?:[^/\\]*@)?(?<host>[^/\\:]{2,}):)(?<path>[^?#]*)")]
    private static partial Regex HostedUrl();
}
