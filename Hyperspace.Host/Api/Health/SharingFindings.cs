using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Finding = Hyperspace.Client.Api.Finding;

namespace Hyperspace.Host.Api.Health;

/// <summary>Finds the text that does not reach a circle until a person decides: held text, and work in repositories that are not listed.</summary>
internal sealed class SharingFindings(PeerActors actors, LessonInventory inventory, IPeerDirectory directory)
{
    /// <summary>The name of the check for text that awaits approval.</summary>
    public const string Held = "held";

    /// <summary>The name of the check for repositories that need listing.</summary>
    public const string Repositories = "repositories";

    /// <summary>The name of the check for the lessons that wait to travel with a tool.</summary>
    public const string ToolLessons = "tool lessons";

    private const int MaxNamedProjects = 10;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns the findings for the current request. A null item is a check that passed.</summary>
    public async Task<IEnumerable<Finding?>> CheckAsync(CancellationToken cancellationToken) =>
        [await CheckHeldAsync(cancellationToken), await CheckToolLessonsAsync(cancellationToken), CheckLink(), .. directory.Circles.Select(CheckList)];

    /// <summary>Returns the projects that a circle's lessons name and that no member has added or removed, those with the most lessons first.</summary>
    public List<string> FindUnlisted(CircleInfo circle)
    {
        var decided = GetListings(circle).SelectMany(listing => new[] { listing.Entry.Project, listing.Entry.Name }).ToHashSet();
        var projects =
            from entry in inventory.ListLoaded()
            where entry.Audience == circle.Audience && entry.Lesson.Project is { } project && !decided.Contains(project)
            group entry by entry.Lesson.Project! into lessons
            orderby lessons.Count() descending, lessons.Key
            select lessons.Key;
        return [.. projects];
    }

    private IEnumerable<RepositoryListing> GetListings(CircleInfo circle) =>
        directory.Projects.GetCatalog().Listings.Where(listing => listing.Circle == circle.Audience);

    private async Task<Finding?> CheckHeldAsync(CancellationToken cancellationToken)
    {
        var count = inventory.ListLoaded().Count(entry => entry.Lesson is { HeldFor: not null, ReplacedBy: null });
        try
        {
            var list = new MemoryCommands.List(Limit: int.MaxValue, IsUnapproved: true);
            var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(list, AskTimeout, cancellationToken, ProjectScope.Unrestricted);
            count += found.Notes.Count(note => note.HeldFor is not null);
        }
        catch (JsonRpcException)
        {
            // The health check reports a failing memory, and the rest of the diagnosis is most needed then.
        }

        var subject = count == 1 ? "1 lesson or note waits" : $"{count} lessons or notes wait";
        return count == 0 ? null : Findings.Warning(Held, $"{subject} for your approval.", "Run 'hyperspace lessons pending --circle all'.");
    }

    private async Task<Finding?> CheckToolLessonsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var found = await actors.AskAsync<ActorKeys.Tools, SellerLessons>(new SellerLessonCommands.List(null), AskTimeout, cancellationToken);
            var count = found.Lessons.Count(lesson => lesson.Status == SellerLessonStatus.Pending);
            return count == 0
                ? null
                : Findings.Warning(ToolLessons, $"Lessons for your tools' buyers await your approval: {count}.", "Run 'hyperspace lessons list --for-buyers'.");
        }
        catch (JsonRpcException)
        {
            // The check of the backends reports a registry that does not respond.
            return null;
        }
    }

    private Finding? CheckLink()
    {
        if (directory.Projects.Resolve(RequestScope.Caller.Folder) is not { RelatedProject: { } project })
        {
            return null;
        }

        return Findings.Warning(
            Repositories,
            $"This repository resembles {project}, but is not listed, so your agents' work here stays private.",
            "If it is the same project, run 'hyperspace circle add-repo'. Otherwise, run 'hyperspace circle use private --folder .'."
        );
    }

    private Finding? CheckList(CircleInfo circle)
    {
        if (GetListings(circle).Any() || FindUnlisted(circle) is not [_, ..] projects)
        {
            return null;
        }

        // A project's name is as confidential as its circle's lessons.
        var isVisible = RequestScope.Caller.IsPerson || directory.Projects.Resolve(RequestScope.Caller.Folder).Audience == circle.Audience;
        var names = isVisible ? $" Its lessons name {string.Join(", ", projects.Take(MaxNamedProjects))}." : "";
        return Findings.Warning(
            Repositories,
            $"The circle '{circle.Name}' lists no repositories, so coding agents share only from folders that you have bound.{names}",
            "Run 'hyperspace circle add-repo' in each repository that belongs to the team."
        );
    }
}
