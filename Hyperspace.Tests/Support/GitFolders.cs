using System.Diagnostics;

namespace Hyperspace.Tests.Circles;

/// <summary>A temporary folder in which tests create repositories with the real <c>git</c>.</summary>
internal sealed class GitFolders : IDisposable
{
    private readonly string _root = Actors.Network.Access.ProjectFolders.Normalize(Directory.CreateTempSubdirectory("hyperspace-git-").FullName)!;

    /// <summary>Returns the full path of a folder, which need not exist.</summary>
    public string this[string name] => Path.Combine(_root, name);

    /// <summary>Creates a repository with two commits, and returns its path.</summary>
    public string Create(string name, string? origin = null)
    {
        Git("", "init", name);
        Git(name, "commit", "--allow-empty", "-m", Guid.NewGuid().ToString());
        Git(name, "commit", "--allow-empty", "-m", "Second");
        return SetOrigin(name, origin);
    }

    /// <summary>Clones a repository, optionally replaces the clone's origin, and returns its path.</summary>
    public string Clone(string source, string name, string? origin = null, params string[] options)
    {
        Git("", ["clone", .. options, "file://" + this[source], name]);
        return SetOrigin(name, origin);
    }

    public string AddWorktree(string source, string name)
    {
        Git(source, "worktree", "add", "--detach", this[name]);
        return this[name];
    }

    public void Git(string folder, params string[] arguments)
    {
        using var git = Process.Start(
            new ProcessStartInfo("git", ["-c", "user.name=Test", "-c", "user.email=test@example.com", .. arguments])
            {
                WorkingDirectory = this[folder],
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { ["GIT_CONFIG_GLOBAL"] = this["no-config"] },
            }
        )!;
        var errors = git.StandardError.ReadToEnd();
        git.WaitForExit();
        Assert.True(git.ExitCode == 0, errors);
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private string SetOrigin(string name, string? origin)
    {
        if (origin is not null)
        {
            Git(name, "config", "remote.origin.url", origin);
        }

        return this[name];
    }
}
