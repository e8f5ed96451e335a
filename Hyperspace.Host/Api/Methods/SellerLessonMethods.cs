using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods for the lessons that travel with this peer's tools.</summary>
internal sealed class SellerLessonMethods(PeerActors actors)
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.ToolListLessons r, CancellationToken ct) => AskAsync(new SellerLessonCommands.List(r.Name), ct)),
            ApiMethod.Create((Dto.ToolAddLesson r, CancellationToken ct) => AskAsync(new SellerLessonCommands.Add(r.Name, r.Text), ct)),
            ApiMethod.Create((Dto.ToolApproveLesson r, CancellationToken ct) => ApproveAsync(r.Id, ct)),
            ApiMethod.Create((Dto.ToolRejectLesson r, CancellationToken ct) => AskAsync(new SellerLessonCommands.Review(r.Id, IsApproved: false), ct)),
        ];

    private Task<IReadOnlyList<Dto.ProviderLesson>> ApproveAsync(string id, CancellationToken cancellationToken)
    {
        RequestScope.Caller.RequirePerson();
        return AskAsync(new SellerLessonCommands.Review(id, IsApproved: true), cancellationToken);
    }

    private async Task<IReadOnlyList<Dto.ProviderLesson>> AskAsync(object command, CancellationToken cancellationToken)
    {
        var found = await actors.AskAsync<ActorKeys.Tools, SellerLessons>(command, cancellationToken: cancellationToken);
        return ApiResults.MapAll(found.Lessons, lesson => new Dto.ProviderLesson(
            lesson.Id,
            lesson.Tool,
            lesson.Text,
            lesson.Status.ToString().ToLowerInvariant(),
            lesson.Buyers
        ));
    }
}
