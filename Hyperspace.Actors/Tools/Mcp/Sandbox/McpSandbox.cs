using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>
/// Builds the file system that a stdio MCP server sees. It contains only the system folders, the server's program, a private home directory and the paths
/// that the user granted. The data directory, the real home directory, /tmp, /run and other processes are not visible.
/// </summary>
/// <param name="dataDirectory">The peer's data directory.</param>
/// <param name="homeDirectory">The user's home directory, or null to read it from the environment.</param>
internal sealed class McpSandbox(string dataDirectory, string? homeDirectory = null)
{
    /// <summary>The folder in the data directory that holds the servers' private home directories.</summary>
    public const string HomesFolder = "mcp-homes";

    private const string Temp = "/tmp";
    private const string FallbackHome = "/home/sandbox";
    private const string OwnersCaches = "/.caches";
    private const string NpxPackages = ".npm/_npx";
    private const int BuyerHashBytes = 16;

    // Takes pairs of a source and a target, then "--" and the server's command. The copy runs in the sandbox, where links are harmless and size limits apply.
    private const string CopyCachesScript = """
        while [ "$1" != -- ]; do
          command -p rmdir "$2" 2>/dev/null
          [ -e "$2" ] || { command -p mkdir -p "$2.new" && command -p cp -a "$1/." "$2.new" && command -p mv "$2.new" "$2"; } &
          shift 2
        done
        wait
        shift
        exec "$@"
        """;

    // resolv.conf is often a link into /run.
    private static readonly string[] SystemPaths =
    [
        "/usr",
        "/bin",
        "/sbin",
        "/lib",
        "/lib32",
        "/lib64",
        "/etc",
        "/etc/resolv.conf",
        "/opt",
        "/sys",
        "/nix/store",
        "/home/linuxbrew/.linuxbrew",
    ];

    // A peer that runs as root owns these secrets. /etc/default holds the settings of the peer's service.
    private static readonly string[] SystemSecrets =
    [
        "/etc/shadow",
        "/etc/shadow-",
        "/etc/gshadow",
        "/etc/gshadow-",
        "/etc/ssh",
        "/etc/ssl/private",
        "/etc/default",
    ];

    // Only the owner's instance writes these download caches, because they hold code. A buyer starts with a copy, which saves another download.
    // Servers also store their users' data in installed packages, so those are copied from an installer that has served nobody.
    // uvx runs its packages inside its cache, so that cache is not shared.
    private static readonly string[] PackageCaches = [".npm/_cacache", NpxPackages];

    // Sorted from the weakest access to the strongest.
    private enum Access
    {
        Hidden,
        Link,
        Read,
        Write,
        Private,
    }

    private string Data => Resolve(dataDirectory);

    private string Home =>
        (homeDirectory ?? Environment.GetEnvironmentVariable("HOME")) is ['/', _, ..] home ? Path.TrimEndingDirectorySeparator(home) : FallbackHome;

    /// <summary>Returns whether a server with these settings runs in a sandbox on this machine.</summary>
    public static bool IsUsed(SandboxSettings? settings) => settings is not { IsDisabled: true } && Bubblewrap.UnavailableReason is null;

    /// <summary>Returns the reason why a grant is rejected, or null if all grants are valid.</summary>
    public string? Validate(SandboxSettings settings) =>
        settings
            .AllowRead.Select(path => ValidateGrant(path, Access.Read))
            .Concat(settings.AllowWrite.Select(path => ValidateGrant(path, Access.Write)))
            .FirstOrDefault(problem => problem is not null);

    /// <summary>Returns whether an installer has completed an npx installation for the server with this key.</summary>
    public bool HasPackage(string key) => Directory.EnumerateDirectories(CreateCache(key, NpxPackages)).Any(tree => File.Exists($"{tree}/package-lock.json"));

    /// <summary>Changes the start settings of a server, so that it runs in the sandbox.</summary>
    /// <param name="start">The start settings. The file name must be a full path.</param>
    /// <param name="key">The server's key, which names its private home directory.</param>
    /// <param name="settings">The grants, or null for none.</param>
    /// <param name="buyer">The buyer that the process serves, or null for the owner. Each buyer has a separate home directory.</param>
    /// <param name="isInstaller">Whether the process installs the package that the other instances copy.</param>
    /// <param name="certificates">The paths of additional certificate authorities.</param>
    /// <exception cref="IOException">A grant is invalid, or the private home directory cannot be created.</exception>
    public void Wrap(
        ProcessStartInfo start,
        string key,
        SandboxSettings? settings,
        McpBuyer? buyer = null,
        bool isInstaller = false,
        params string[] certificates
    )
    {
        settings ??= new SandboxSettings([], []);
        if (Validate(settings) is { } problem)
        {
            throw new IOException(problem);
        }

        // Strangers are unlimited in number, so their home directories exist only in memory.
        var privateHome = buyer switch
        {
            null => CreateFolder(key),
            { IsTrusted: true } => CreateFolder($"{key}.{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(buyer.Id)), 0, BuyerHashBytes)}"),
            _ => null,
        };
        var home = Resolve(Home);
        var current = start.WorkingDirectory.Length > 0 ? Resolve(start.WorkingDirectory) : Environment.CurrentDirectory;
        var mounts = GetMounts(start, settings, privateHome, certificates);
        AddPackageCaches(start, mounts, key, isOwner: buyer is null, isInstaller);
        if (privateHome is not null)
        {
            foreach (var path in mounts.Select(mount => mount.Path).Append(current))
            {
                RemoveLinks(privateHome, home, path);
            }
        }

        start.Environment["HOME"] = Home;
        start.Environment.Remove("TMPDIR");
        var isLimited = privateHome is null && Bubblewrap.CanLimitSize;
        List<string> devices = ["--dev", "/dev"];
        if (isLimited)
        {
            devices.AddRange(["--remount-ro", "/dev", .. InMemory("/dev/shm", ToolLimits.MaxStrangerTempBytes)]);
        }

        var folders = mounts.SelectMany(mount => ToArguments(mount, isLimited));
        Bubblewrap.Wrap(start, [.. folders, "--dir", current, "--chdir", current, "--proc", "/proc", .. devices, "--remount-ro", "/"]);
    }

    private static string Resolve(string path) => Path.TrimEndingDirectorySeparator(FilePaths.ResolveLinks(Path.GetFullPath(path)));

    private static string[] InMemory(string path, int? maxBytes) =>
        maxBytes is { } size ? ["--size", size.ToString(CultureInfo.InvariantCulture), "--tmpfs", path] : ["--tmpfs", path];

    private static string[] ToArguments(Mount mount, bool isLimited) =>
        mount.Access switch
        {
            Access.Hidden when File.Exists(mount.Path) => ["--ro-bind", "/dev/null", mount.Path],
            Access.Hidden => InMemory(mount.Path, isLimited ? ToolLimits.MaxStrangerTempBytes : null),
            Access.Link => ["--symlink", mount.Source, mount.Path],
            Access.Read => ["--ro-bind", mount.Source, mount.Path],
            Access.Private when mount.Source.Length == 0 => InMemory(mount.Path, isLimited ? ToolLimits.MaxStrangerHomeBytes : null),
            _ => ["--bind", mount.Source, mount.Path],
        };

    // The server can plant links in its home directory. bubblewrap would follow them while it creates mount points.
    private static void RemoveLinks(string privateHome, string home, string mountPoint)
    {
        if (!FilePaths.IsInside(home, mountPoint))
        {
            return;
        }

        var path = privateHome;
        foreach (var name in Path.GetRelativePath(home, mountPoint).Split('/'))
        {
            path = Path.Combine(path, name);
            if (name != "." && new FileInfo(path).LinkTarget is not null)
            {
                File.Delete(path);
            }
        }
    }

    private void AddPackageCaches(ProcessStartInfo start, List<Mount> mounts, string key, bool isOwner, bool isInstaller)
    {
        List<string> copies = [];
        foreach (var cache in PackageCaches.Select(name => Path.Combine(Resolve(Home), name)))
        {
            var overlapping = mounts.FindLast(mount => FilePaths.IsInside(mount.Path, cache) || FilePaths.IsInside(cache, mount.Path));
            if (overlapping?.Access != Access.Private)
            {
                continue;
            }

            var source = CreateCache(key, cache);
            var original = Path.Combine(OwnersCaches, Path.GetFileName(cache));
            var mayWrite = cache.EndsWith(NpxPackages, StringComparison.Ordinal) ? isInstaller : isOwner;
            if (mayWrite)
            {
                mounts.Add(new Mount(cache, source, Access.Write));
            }
            else if (Directory.EnumerateFileSystemEntries(source).Any())
            {
                mounts.Add(new Mount(original, source, Access.Read));
                copies.AddRange([original, cache]);
            }
        }

        if (copies.Count > 0)
        {
            string[] arguments = ["-c", CopyCachesScript, "sh", .. copies, "--", start.FileName, .. start.ArgumentList];
            start.FileName = "/bin/sh";
            start.Environment["npm_config_update_notifier"] = "false"; // npm would look for its own update in each new home directory.
            start.ArgumentList.Clear();
            Array.ForEach(arguments, start.ArgumentList.Add);
        }
    }

    private string CreateCache(string key, string cache) => CreateFolder($"{key}.{Path.GetFileName(cache)}");

    private string CreateFolder(string name)
    {
        var homes = Path.Combine(Data, HomesFolder);
        PrivateFiles.CreateDirectory(homes);
        PrivateFiles.CreateDirectory(Path.Combine(homes, name));
        return Path.Combine(homes, name);
    }

    private string? ValidateGrant(string path, Access access)
    {
        if (!Path.IsPathFullyQualified(path) || !Path.Exists(path))
        {
            return $"Cannot grant access to '{path}': expected the absolute path of an existing file or folder.";
        }

        // A server that can write above the data directory could rename a folder in between, and so move the directory out of hiding.
        var real = Resolve(path);
        if (FilePaths.IsInside(Data, real) || (access == Access.Write && FilePaths.IsInside(real, Data)))
        {
            return $"Cannot grant access to '{path}' because it overlaps the peer's data directory. Grant another folder.";
        }

        if (FilePaths.IsInside(real, Resolve(Home)))
        {
            return $"Cannot grant access to '{path}' because it contains the home directory and its secrets. Grant the folders that the server needs.";
        }

        return null;
    }

    private List<Mount> GetMounts(ProcessStartInfo start, SandboxSettings settings, string? privateHome, IEnumerable<string> certificates)
    {
        var data = Data;
        var home = Resolve(Home);
        string[] tooBroad = [data, home, Resolve(Path.GetTempPath()), Temp];
        List<string> writable = [Path.Combine(data, HomesFolder), .. settings.AllowWrite.Select(Resolve)];
        var program = ProgramFiles
            .Find(start.FileName, start.ArgumentList, writable, start.WorkingDirectory)
            .Concat(certificates)
            .Where(path => IsMountable(Resolve(path)));

        // A path that leads through a writable folder is not mounted, because the server could have replaced a part of it with a link to a secret.
        var readable = SystemPaths.Where(Path.Exists).Concat(program).Concat(settings.AllowRead);
        var granted = readable.Select(path => CreateMount(path, Access.Read)).Concat(settings.AllowWrite.Select(path => CreateMount(path, Access.Write)));
        var safe = granted.Where(mount => !FilePaths.GetResolutionSteps(mount.Path).Exists(IsBelowWritable)).Append(new Mount(Home, home, Access.Private));

        // Each path is mounted at its real location, and is linked from the requested location if that differs.
        var visible = safe.SelectMany(mount => new[] { mount with { Path = mount.Source }, mount with { Access = Access.Link } })
            .Where(mount => mount.Access != Access.Link || mount.Path != mount.Source);
        var hidden = SystemSecrets.Where(Path.Exists).Select(Resolve).Append(data).Select(path => new Mount(path, path, Access.Hidden));

        return SelectEffectiveMounts(visible.Concat(hidden), privateHome);

        bool IsMountable(string real) => !FilePaths.IsInside(data, real) && !tooBroad.Any(folder => FilePaths.IsInside(real, folder));

        bool IsBelowWritable(string path) => writable.Exists(folder => folder != path && FilePaths.IsInside(folder, path));
    }

    private static Mount CreateMount(string path, Access access) => new(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)), Resolve(path), access);

    private static List<Mount> SelectEffectiveMounts(IEnumerable<Mount> wanted, string? privateHome)
    {
        List<Mount> mounts = [new Mount(Temp, Temp, Access.Hidden)];
        foreach (var mount in wanted.OrderBy(mount => mount.Path.Length).ThenByDescending(mount => mount.Access))
        {
            // The closest mount above a path determines whether the path is visible so far.
            var above = mounts.FindLast(other => FilePaths.IsInside(other.Path, mount.Path))?.Access ?? Access.Hidden;
            var visible = above == Access.Private ? Access.Hidden : above;
            var changesAccess = mount.Access == Access.Hidden ? visible >= Access.Read : mount.Access > visible;
            if (changesAccess)
            {
                mounts.Add(mount.Access == Access.Private ? mount with { Source = privateHome ?? "" } : mount);
            }
        }

        return mounts;
    }

    private sealed record Mount(string Path, string Source, Access Access);
}
