using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Access;

/// <summary>The current entry for one address in a circle's list of repositories.</summary>
/// <param name="Circle">The circle.</param>
/// <param name="Author">The peer ID of the member that wrote the entry.</param>
/// <param name="Entry">The entry, which may be a removal.</param>
public sealed record RepositoryListing(Audience Circle, string Author, RepositoryEntry Entry);

/// <summary>The project to which a checkout belongs, as one circle sees it.</summary>
/// <param name="Name">The name for new lessons, or null if the repository has no usable name.</param>
/// <param name="Aliases">The names whose lessons apply in the checkout.</param>
/// <param name="IsListed">Whether the circle lists the checkout's present remote.</param>
/// <param name="Related">For an unlisted checkout, the circle's project that it was or resembles, or null.</param>
public sealed record ProjectIdentity(string? Name, IReadOnlyList<string> Aliases, bool IsListed, string? Related);

/// <summary>
/// Identifies projects, for lessons, listings and bindings. An earlier remote or a resemblance lets a project's lessons into a checkout, but only a remote
/// that a person has listed or bound lets an agent's text out.
/// </summary>
/// <param name="Listings">The entries of all circles' lists.</param>
/// <param name="Checkouts">The remotes that this machine's checkouts have had, oldest first.</param>
public sealed record ProjectCatalog(IReadOnlyList<RepositoryListing> Listings, IReadOnlyList<RepositoryEntry> Checkouts)
{
    private readonly ILookup<string, RepositoryEntry> _history = Checkouts.ToLookup(known => known.Checkout);

    /// <summary>The catalog without entries.</summary>
    public static ProjectCatalog Empty { get; } = new([], []);

    /// <summary>Returns the repositories that a circle lists.</summary>
    public IEnumerable<RepositoryListing> GetListed(Audience circle) => Listings.Where(listing => listing.Circle == circle && !listing.Entry.IsRemoved);

    /// <summary>Returns whether a checkout has the remote of a recorded repository. If none was recorded, the checkout's first remote counts.</summary>
    public bool IsClone(GitRepository repository, RepositoryIdentity known) =>
        known.Remote.Length > 0
            ? known.Remote == repository.Remote || known.Remote == repository.Address
            : IsInPlace(repository, known) && FindFormerName(repository) is null;

    /// <summary>Returns whether a checkout may be a fork of a recorded repository, or a copy of the same template.</summary>
    public static bool Resembles(GitRepository repository, RepositoryIdentity known) =>
        repository.Remotes.Contains(known.Remote) || SharesRoot(repository, known);

    /// <summary>Returns whether a checkout is a clone of a recorded repository, or was one before its remote or its folder changed.</summary>
    public bool IsSameProject(GitRepository repository, RepositoryIdentity known)
    {
        if (IsClone(repository, known) || IsInPlace(repository, known))
        {
            return true;
        }

        if (GetHistory(repository).Any(earlier => earlier.Address == known.Remote))
        {
            return true;
        }

        // Without a remote, a copy could be a new project from a template. It can be the same project only if the original has moved.
        return known.Remote.Length == 0 && repository.Remote.Length == 0 && !Directory.Exists(known.Path) && SharesRoot(repository, known);
    }

    /// <summary>Returns a circle's entry for a checkout's present remote, or else for an earlier remote, or null.</summary>
    public RepositoryEntry? Find(GitRepository repository, Audience circle)
    {
        var matches =
            from listing in Listings
            where listing.Circle == circle && IsSameProject(repository, ToIdentity(listing.Entry))
            orderby listing.Entry.Address == repository.Address descending
            select listing.Entry;
        return matches.FirstOrDefault() is { IsRemoved: false } entry ? entry : null;
    }

    /// <summary>Returns the identity of a checkout in the scope of an audience, given the repositories that the user has bound to that audience.</summary>
    public ProjectIdentity Identify(GitRepository repository, Audience audience, IReadOnlyList<RepositoryIdentity> bound)
    {
        var listed = GetListed(audience).Select(listing => listing.Entry).ToList();
        var own = Find(repository, audience);
        var project = own?.Project ?? FindRelated(repository, listed, bound);
        var formerName = FindFormerName(repository);
        var isListed = own?.Address == repository.Address;

        // A copy of a template that is listed as a separate project drops the template's name.
        var earlier = GetHistory(repository).Where(known => own is null || !listed.Exists(other => other.Address == known.Address));
        var entries = listed.Where(entry => entry.Project == project).Concat(earlier);
        var names = entries.Select(entry => entry.Name).Append(project).Append(repository.Name);
        return new ProjectIdentity(
            Name: own?.Project ?? formerName ?? repository.Name,
            Aliases: [.. names.OfType<string>().Distinct()],
            IsListed: isListed,
            Related: isListed ? null : project
        );
    }

    private static RepositoryIdentity ToIdentity(RepositoryEntry entry) => new("", entry.Address, entry.RootCommit);

    private static bool SharesRoot(GitRepository repository, RepositoryIdentity known) =>
        known.RootCommit.Length > 0 && known.RootCommit == repository.RootCommit;

    private static bool IsInPlace(GitRepository repository, RepositoryIdentity known) =>
        known.Path == repository.MainRoot && (known is { Remote: "", RootCommit: "" } || SharesRoot(repository, known));

    // Returns null while the checkout has its first hosted remote.
    private string? FindFormerName(GitRepository repository)
    {
        var first = GetHistory(repository).FirstOrDefault(known => !known.Address.StartsWith(GitRepository.LocalPrefix, StringComparison.Ordinal));
        return first?.Address == repository.Address ? null : first?.Name;
    }

    // Projects from one template share their first commit, so it identifies a project only if no other has it.
    private string? FindRelated(GitRepository repository, List<RepositoryEntry> listed, IReadOnlyList<RepositoryIdentity> bound)
    {
        var name = repository.Name;
        if (listed.Find(entry => entry.Name == name) is { } namesake)
        {
            return namesake.Project;
        }

        List<string?> projects = [.. listed.Where(entry => Resembles(repository, ToIdentity(entry))).Select(entry => entry.Project)];
        if (projects.Count == 0 && !bound.Any(known => IsClone(repository, known)))
        {
            projects.AddRange(bound.Where(known => Resembles(repository, known)).Select(GitRepository.GetName));
        }

        return projects.Distinct().ToList() is [var only] ? only : null;
    }

    private IEnumerable<RepositoryEntry> GetHistory(GitRepository repository) => _history[repository.CheckoutId];
}
