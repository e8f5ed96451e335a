using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods for the repositories of the request's circle.</summary>
internal sealed class RepositoryMethods(RepositoryLists repositories, IPeerDirectory directory, SharingFindings findings) : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.CircleRepositories _, CancellationToken _) => Task.FromResult(List())),
            ApiMethod.Create((Dto.CircleAddRepository request, CancellationToken _) => AddAsync(request)),
            ApiMethod.Create((Dto.CircleRemoveRepository request, CancellationToken _) => RemoveAsync(request.Name)),
        ];

    private CircleInfo GetCircle() =>
        directory.FindCircle(directory.GetRequestScope().Audience)
        ?? throw JsonRpcException.BadParams("This project has no circle. Nothing was changed. Create or join a circle, or name one with --circle.");

    private IReadOnlyList<Dto.CircleRepository> List() =>
        [
            .. from circle in directory.In(directory.GetRequestScope()).Circles
            let listed = repositories.Catalog.GetListed(circle.Audience).Select(ToApi).OrderBy(row => row.Project, StringComparer.Ordinal)
            from row in listed.Concat(findings.FindUnlisted(circle).Select(project => new Dto.CircleRepository(circle.Name, project, null, null)))
            select row,
        ];

    private async Task<Dto.CircleRepository> AddAsync(Dto.CircleAddRepository request)
    {
        RequestScope.Caller.RequirePerson();
        var folder = RequestScope.Caller.Folder ?? throw JsonRpcException.BadParams("Pass 'folder', the absolute path of the repository.");
        var repository = GitRepository.Find(folder)
            ?? throw JsonRpcException.BadParams($"{folder} is not in a Git repository. To share it, run 'hyperspace circle use NAME --folder DIR'.");
        var circle = GetCircle();
        var added = await repositories.AddAsync(circle.Audience, repository, request.Separate);
        if (added.IsRefused)
        {
            throw JsonRpcException.FromRefusal(added.Refusal);
        }

        if (directory.Projects.Resolve(folder).Audience != circle.Audience)
        {
            RequestScope.Notice = $"This clone still has another audience. To change that, run 'hyperspace circle use {circle.Name} --folder .' in it.";
        }

        return ToApi(added.Value);
    }

    private async Task<IReadOnlyList<Dto.CircleRepository>> RemoveAsync(string name)
    {
        var removed = await repositories.RemoveAsync(GetCircle().Audience, name);
        if (removed.IsRefused)
        {
            throw JsonRpcException.FromRefusal(removed.Refusal);
        }

        return List();
    }

    private Dto.CircleRepository ToApi(RepositoryListing listing) =>
        new(
            directory.GetAudienceName(listing.Circle),
            listing.Entry.Project,
            listing.Entry.Address,
            directory.GetDisplayName(listing.Author, listing.Circle) ?? listing.Author
        );
}
