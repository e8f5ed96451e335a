using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Access;

/// <summary>The current entry for one address in a circle's list of repositories.</summary>
/// <param name="Circle">The circle.</param>
/// <param name="Author">The peer ID of the member that wrote the entry.</param>
/// <param name="Entry">The entry, which may be a removal.</param>
public sealed record RepositoryListing(Audience Circle, string Author, RepositoryEntry Entry);

/// <summary>The project to which a checkout belongs, as one circle sees it.</summary>
/// <param name="Name">The name for new lessons, or null if the repository has no usable name.</param>
/// <param name="Aliases">The names whose lessons apply in the checkout.</param>
/// <param name="IsListed">Whether the circle lists a present or earlier remote of the checkout.</param>
/// <param name="Related">For an unlisted checkout, the listed project with the same name or first commit, or null.</param>
public sealed record ProjectIdentity(string? Name, IReadOnlyList<string> Aliases, bool IsListed, string? Related);

/// <summary>Identifies projects. A resemblance lets a project's lessons into a checkout, but only a listed address lets text out.</summary>
/// <param name="Listings">The entries of all circles' lists.</param>
/// <param name="Checkouts">The remotes that this machine's checkouts have had, oldest first.</param>
public sealed record ProjectCatalog(IReadOnlyList<RepositoryListing> Listings, IReadOnlyList<RepositoryEntry> Checkouts)
{
    /// <summary>The catalog without entries.</summary>
    public static ProjectCatalog Empty { get; } = new([], []);

    /// <summary>Returns the repositories that a circle lists.</summary>
    public IEnumerable<RepositoryListing> GetListed(Audience circle) => Listings.Where(listing => listing.Circle == circle && !listing.Entry.IsRemoved);

    /// <summary>Returns a circle's entry for a checkout's present remote, or else for an earlier remote, or null.</summary>
    public RepositoryEntry? Find(GitRepository repository, Audience circle)
    {
        var matches =
            from address in GetHistory(repository).Select(known => known.Address).Prepend(repository.Address)
            from listing in Listings
            where listing.Circle == circle && listing.Entry.Address == address
            select listing.Entry;
        return matches.FirstOrDefault() is { IsRemoved: false } entry ? entry : null;
    }

    /// <summary>Returns the identity of a checkout in the scope of an audience.</summary>
    public ProjectIdentity Identify(GitRepository repository, Audience audience)
    {
        var listed = GetListed(audience).Select(listing => listing.Entry).ToList();
        var own = Find(repository, audience);
        var related = own is null ? FindRelated(repository, listed) : null;
        var history = GetHistory(repository).ToList();
        var first = history.Find(known => !known.Address.StartsWith(GitRepository.LocalPrefix, StringComparison.Ordinal));
        var formerName = first?.Address == repository.Address ? null : first?.Name;
        var project = (own ?? related)?.Project;

        // A copy of a template that is listed as a separate project drops the template's name.
        var earlier = history.Where(known => own is null || !listed.Exists(other => other.Address == known.Address));
        var names = listed.Where(entry => entry.Project == project).Concat(earlier).Select(entry => entry.Name).Append(project).Append(repository.Name);
        return new(own?.Project ?? formerName ?? repository.Name, [.. names.OfType<string>().Distinct()], own is not null, related?.Project);
    }

    // Projects from one template share their first commit, so it identifies a project only if no other has it.
    private static RepositoryEntry? FindRelated(GitRepository repository, List<RepositoryEntry> listed)
    {
        var name = repository.Name;
        if (listed.Find(entry => entry.Name == name) is { } namesake)
        {
            return namesake;
        }

        var relatives = listed.Where(entry => entry.RootCommit.Length > 0 && entry.RootCommit == repository.RootCommit);
        return relatives.DistinctBy(entry => entry.Project).ToList() is [var only] ? only : null;
    }

    private IEnumerable<RepositoryEntry> GetHistory(GitRepository repository) => Checkouts.Where(known => known.Checkout == repository.CheckoutId);
}
