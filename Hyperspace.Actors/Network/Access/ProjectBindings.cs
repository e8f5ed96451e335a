using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Access;

/// <summary>The audience that the user chose for a folder.</summary>
/// <param name="Folder">The canonical path.</param>
/// <param name="Audience">A circle, or private.</param>
/// <param name="Repositories">The folder's repositories at the time of the choice. The choice also applies to their other clones.</param>
public sealed record ProjectBinding(string Folder, Audience Audience, IReadOnlyList<RepositoryIdentity> Repositories);

/// <summary>Decides to which audience a folder belongs. If the evidence conflicts, the folder is private. This type is thread-safe.</summary>
/// <param name="bindings">The user's choices.</param>
/// <param name="fallback">The scope of a folder to which no choice applies.</param>
public sealed class ProjectBindings(IReadOnlyList<ProjectBinding> bindings, ProjectScope fallback)
{
    private const int MaxScanDepth = 3;
    private const int MaxScannedFolders = 4_096;
    private const int MaxRepositories = 256;
    private const int MaxNesting = 4;
    private const int IdBytes = 12;
    private static readonly ProjectScope Unbound = new(Audience.Private, ScopeKind.Unbound);

    /// <summary>Whether paths that differ only in case name the same folder.</summary>
    public bool IgnoresCase { get; init; } = OperatingSystem.IsWindows() || OperatingSystem.IsMacOS();

    /// <summary>Returns the circles' repositories and the known checkouts, which change independently of the bindings.</summary>
    public Func<ProjectCatalog> GetCatalog { get; init; } = () => ProjectCatalog.Empty;

    /// <summary>The circles whose lists of repositories apply.</summary>
    public IReadOnlyList<Audience> Circles { get; init; } = [];

    /// <summary>Whether the user has made any folder private.</summary>
    public bool HasPrivateProjects => bindings.Any(binding => binding.Audience.IsPrivate);

    private List<RepositoryIdentity> Known => field ??= [.. bindings.SelectMany(Rescan)];

    /// <summary>Returns the repository that contains a canonical folder, or else the repositories up to three levels below it.</summary>
    public static IReadOnlyList<RepositoryIdentity> Scan(string folder) => [.. FindRepositories(folder).Select(Describe)];

    /// <summary>Returns the identity of a checkout in the scope of an audience.</summary>
    public ProjectIdentity Identify(GitRepository repository, Audience audience) => GetCatalog().Identify(repository, audience, GetBound(audience));

    /// <summary>Returns the scope of a request from a folder, or of a request without a folder.</summary>
    public ProjectScope Resolve(string? folder)
    {
        if (folder is null || ProjectFolders.Normalize(folder) is not { } path)
        {
            return folder is null || bindings.Count == 0 ? fallback : Unbound;
        }

        // A folder that this peer cannot see, such as one in a container, could be a clone of a bound project.
        var repository = GitRepository.Find(path);
        var scope = bindings.Count == 0 ? null : Find(path, nesting: 0);
        scope ??= FindByListing(repository);
        scope ??= MayUseFallback(path, repository) ? fallback : Unbound;
        var ids = GetIds(path, repository);
        scope = scope with
        {
            Audience = scope.Kind == ScopeKind.Unbound ? Audience.PrivateTo(ids[0]) : scope.Audience,
            ProjectIds = [.. ids, .. scope.ProjectIds],
        };
        return repository is null ? scope : AddProject(scope, repository, path);
    }

    /// <summary>Returns a coding agent's scope. It is confined unless the circle lists, or the user has bound, every place in which the agent worked.</summary>
    /// <param name="scope">The scope that any other caller would have.</param>
    /// <param name="folder">The agent's working directory, or null if it is unknown.</param>
    /// <param name="checkouts">The working trees that the agent has used.</param>
    public ProjectScope ConfineAgent(ProjectScope scope, string? folder, IReadOnlyList<string> checkouts)
    {
        if (scope.Audience.IsPrivate)
        {
            return scope;
        }

        // A folder that this peer cannot see, such as one in a container, could be any repository.
        ProjectScope Locate(string? path) => path is null || Directory.Exists(path) ? Resolve(path) : Resolve(path) with { Checkout = path };

        // An agent that starts above its repositories is judged by those that it enters.
        var start = Locate(folder);
        var places = checkouts.Where(checkout => checkout != start.Checkout).Select(Locate).ToList();
        if (places.Count == 0 || start.Checkout is not null || start.Kind != ScopeKind.Default)
        {
            places.Insert(0, start);
        }

        // A repository takes precedence, because a lesson about a network tool can leave from a plain folder.
        var outside = places.Where(place => place.Audience != scope.Audience || !place.IsListed);
        if (outside.MaxBy(place => place.Checkout is not null) is { } unlisted)
        {
            return scope with { IsConfined = true, UnlistedCheckout = unlisted.Checkout, RelatedProject = unlisted.RelatedProject };
        }

        return places is [var only] ? scope with { Project = only.Project, ProjectAliases = only.ProjectAliases, Checkout = only.Checkout } : scope;
    }

    /// <summary>Returns whether a folder, or a bound folder or repository inside it, belongs to a project outside a scope.</summary>
    /// <param name="folder">The folder.</param>
    /// <param name="scope">The scope.</param>
    /// <param name="allowsUnbound">Whether an unbound folder counts as inside the scope, because the user has granted it to the request.</param>
    public bool HasOtherProject(string folder, ProjectScope scope, bool allowsUnbound)
    {
        var boundInside = bindings.Select(binding => binding.Folder).Where(bound => FilePaths.IsInside(ProjectFolders.Normalize(folder) ?? folder, bound));
        var nested = bindings.Count == 0 ? [] : FindNested(folder).Select(repository => repository.Root);
        var scopes = boundInside.Concat(nested).Append(folder).Select(Resolve);
        return scopes.Any(other => IsRestricted(other) && !scope.CanCall(other.Audience));

        bool IsRestricted(ProjectScope other) => other.Kind == ScopeKind.Bound || (other.Kind == ScopeKind.Unbound && !allowsUnbound);
    }

    private bool MayUseFallback(string path, GitRepository? repository) =>
        bindings.Count == 0 || repository is not null || (Directory.Exists(path) && !MayBeRenamed(path));

    private string[] GetIds(string path, GitRepository? repository) =>
        repository switch
        {
            null => [GetId(path)],
            { Remote.Length: > 0 } => [GetId(repository.Remote), GetId(repository.MainRoot)],
            _ => [GetId(repository.MainRoot)],
        };

    private static IEnumerable<GitRepository> FindNested(string folder)
    {
        List<GitRepository?> found = [];
        List<string> level = [folder];
        for (var depth = 0; depth < MaxScanDepth; depth++)
        {
            var children = level
                .Where(FilePaths.IsReadableFolder)
                .SelectMany(parent => Directory.EnumerateDirectories(parent, "*", new EnumerationOptions()))
                .Where(child => Path.GetFileName(child) != "node_modules")
                .Take(MaxScannedFolders)
                .ToLookup(child => Path.Exists(Path.Combine(child, ".git")));
            found.AddRange(children[true].Select(GitRepository.Find));
            level = [.. children[false]];
        }

        return found.OfType<GitRepository>().Take(MaxRepositories);
    }

    private static IEnumerable<GitRepository> FindRepositories(string folder)
    {
        var outer = GitRepository.Find(folder);
        if (outer?.Root == folder)
        {
            return [outer];
        }

        return FindNested(folder).Prepend(outer).OfType<GitRepository>();
    }

    private static RepositoryIdentity Describe(GitRepository repository) => new(repository.MainRoot, repository.Remote, repository.RootCommit);

    // Adds the repositories that were cloned, or given their first remote, after the choice. Only a private choice extends to a changed remote.
    private IEnumerable<RepositoryIdentity> Rescan(ProjectBinding binding)
    {
        Func<GitRepository, RepositoryIdentity, bool> continues = binding.Audience.IsPrivate ? GetCatalog().IsSameProject : GetCatalog().IsClone;
        var found = FindRepositories(binding.Folder).Where(now => binding.Repositories.All(old => old.Path != now.MainRoot || continues(now, old)));
        return binding.Repositories.Union(found.Select(Describe));
    }

    private static ProjectScope? Combine(IEnumerable<ProjectScope?> scopes) =>
        scopes.OfType<ProjectScope>().DistinctBy(scope => scope.Audience).OrderBy(scope => scope.Audience.Value, StringComparer.Ordinal).ToList() switch
        {
            [] => null,
            [var only] => only,
            var several => several.Find(scope => scope.IsPrivateProject) ?? Unbound,
        };

    private List<RepositoryIdentity> GetBound(Audience audience) =>
        [.. bindings.Where(binding => binding.Audience == audience && !audience.IsPrivate).SelectMany(binding => binding.Repositories)];

    private ProjectScope AddProject(ProjectScope scope, GitRepository repository, string path)
    {
        var identity = Identify(repository, scope.Audience);
        var isListed = identity.IsListed || scope.IsListed;
        return scope with
        {
            Checkout = repository.Root,
            Project = identity.Name,
            ProjectAliases = identity.Aliases,
            RelatedProject = isListed ? null : identity.Related,
            IsListed = isListed,
            Location = path == repository.Root ? "" : Path.GetRelativePath(repository.Root, path).Replace('\\', '/'),
        };
    }

    // The new remote may be a personal one. A choice for a parent folder covers any remote.
    private bool IsRepointed(GitRepository repository, Audience audience)
    {
        var same = Known.FindAll(known => GetCatalog().IsSameProject(repository, known));
        if (same.Count == 0 || same.Exists(known => GetCatalog().IsClone(repository, known)))
        {
            return false;
        }

        return FindByPath(Path.GetDirectoryName(repository.MainRoot))?.Audience != audience;
    }

    private bool IsReplaced(GitRepository repository, string path)
    {
        var enclosing = bindings.Where(binding => FilePaths.IsInside(binding.Folder, repository.Map(path, repository.MainRoot)));
        if (enclosing.MaxBy(binding => binding.Folder.Length) is not { } nearest)
        {
            return false;
        }

        return nearest.Repositories.Any(old => old.Path == repository.MainRoot && !GetCatalog().IsSameProject(repository, old));
    }

    // After a change of both its folder and its remote, a private repository looks like a fork.
    private bool MayBeMovedFromPrivate(GitRepository repository)
    {
        var missing = Known.Where(known => ProjectCatalog.Resembles(repository, known) && !Directory.Exists(known.Path));
        return missing.Any(known => FindByPath(known.Path) is { IsPrivateProject: true });
    }

    // The user's choice to keep the whole peer private takes precedence over a teammate's listing.
    private ProjectScope? FindByListing(GitRepository? repository)
    {
        if (repository is null || fallback.Kind == ScopeKind.Bound)
        {
            return null;
        }

        var circles = Circles.Where(circle => GetCatalog().Find(repository, circle) is not null);
        return Combine(circles.Select(circle => circle == fallback.Audience ? fallback : new ProjectScope(circle)));
    }

    // Outside Git, nothing identifies a renamed folder, so any neighbor of a missing private folder could be that folder.
    private bool MayBeRenamed(string path) =>
        bindings.Any(b =>
            b.Audience.IsPrivate
            && Path.GetDirectoryName(b.Folder) is { } parent
            && parent != path
            && FilePaths.IsInside(parent, path)
            && !Directory.Exists(b.Folder)
        );

    private ProjectScope? Find(string? path, int nesting)
    {
        if (nesting == MaxNesting || GitRepository.Find(path) is not { } repository)
        {
            return FindByPath(path);
        }

        var scope = FindByRepository(repository, path!, nesting);
        if (scope is null)
        {
            // A fork, or a copy of a template, may or may not be the same project.
            var related = Known.Where(known => ProjectCatalog.Resembles(repository, known));
            return related.Any(known => FindByPath(known.Path) is { } other && other.Audience != fallback.Audience) ? Unbound : null;
        }

        return !scope.Audience.IsPrivate && IsRepointed(repository, scope.Audience) ? scope with { IsListed = false } : scope;
    }

    private ProjectScope? FindByRepository(GitRepository repository, string path, int nesting)
    {
        ProjectScope? FindInside(string root) => FindByPath(repository.Map(path, root), root);

        // A choice for this checkout ends its link to an earlier remote.
        var own = Combine([FindInside(repository.Root), FindInside(repository.MainRoot)]);
        var same = Known.FindAll(known => own is null ? GetCatalog().IsSameProject(repository, known) : GetCatalog().IsClone(repository, known));
        List<string> roots = [.. same.Select(known => known.Path).Union([repository.Root, repository.MainRoot])];
        if (own is { Audience.IsPrivate: false } && IsReplaced(repository, path))
        {
            return Unbound;
        }

        // A choice for the repository itself takes precedence over a choice for a parent folder.
        var chosen = Combine(roots.Select(FindInside));
        var source = Path.IsPathFullyQualified(repository.Remote) ? repository.Map(path, repository.Remote) : null;
        var scope = chosen is { IsPrivateProject: true } ? chosen : own ?? chosen;
        scope ??= Combine(roots.Select(Path.GetDirectoryName).Append(source).Select(outer => Find(outer, nesting + 1)));

        if (own is not null || scope is not { Audience.IsPrivate: false })
        {
            return scope;
        }

        // Without a remote, only the first commit links this repository to a missing one. That can keep text private, but cannot let it out.
        var isGuess = repository.Remote.Length == 0 && roots.Except([repository.Root, repository.MainRoot]).Any();
        if (isGuess && scope.Audience != FindByPath(repository.MainRoot)?.Audience)
        {
            return Unbound;
        }

        return chosen is null && MayBeMovedFromPrivate(repository) ? Unbound : scope;
    }

    // Returns the scope of the nearest bound parent, looking no higher than the given root.
    private ProjectScope? FindByPath(string? path, string root = "")
    {
        for (; path?.Length >= root.Length; path = Path.GetDirectoryName(path))
        {
            var matches = bindings.Where(b => b.Folder.Equals(path, StringComparison.OrdinalIgnoreCase));
            if (matches.MaxBy(b => b.Folder == path) is { } binding)
            {
                var id = GetId(binding.Folder);
                if (IgnoresCase || binding.Folder == path)
                {
                    var audience = binding.Audience.IsPrivate ? Audience.PrivateTo(id) : binding.Audience;
                    return new ProjectScope(audience) { ProjectIds = [id], IsListed = true };
                }

                // The folder may still be the same, because Linux can mount a file system that ignores case, as WSL does.
                return Unbound;
            }
        }

        return null;
    }

    private string GetId(string location)
    {
        var canonical = IgnoresCase ? location.ToLowerInvariant() : location;
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(canonical));
        return ProjectScope.ProjectPrefix + Convert.ToHexStringLower(hash, 0, IdBytes);
    }
}
