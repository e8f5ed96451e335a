using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Handles the <c>lessons.*</c> requests with <c>forBuyers</c>. Those lessons travel with this peer's tools, so the tool registry owns them.</summary>
internal sealed class SellerLessonMethods(PeerActors actors, PeerIdentity identity)
{
    public async Task<Dto.LessonPage> ListAsync(Dto.LessonsList request, CancellationToken cancellationToken)
    {
        if (
            request with
            {
                OnBehalfOf = null,
            } != new Dto.LessonsList(Status: request.Status, Limit: request.Limit, Offset: request.Offset, Tool: request.Tool, ForBuyers: true)
        )
        {
            throw JsonRpcException.BadParams("Lessons for buyers can be selected only by 'tool' and 'status'. Remove the other filters.");
        }

        var all = await AskAsync(new SellerLessonCommands.List(request.Tool), cancellationToken);
        var matches = all.Where(lesson => request.Status is null || lesson.Status == request.Status).ToList();
        return new([.. matches.Skip(request.Offset).Take(request.Limit)], matches.Count);
    }

    public async Task<Dto.Lesson> AddAsync(Dto.LessonsAdd request, CancellationToken cancellationToken)
    {
        // An ignored audience would publish a lesson that its author meant to restrict.
        if (
            request.Tools is not [var tool]
            || request with { OnBehalfOf = null } != new Dto.LessonsAdd(request.Text, Tools: request.Tools, Folder: request.Folder, ForBuyers: true)
        )
        {
            throw JsonRpcException.BadParams("Nothing was added. For a lesson for buyers, pass only the text, and your tool's name in 'tools'.");
        }

        var lessons = await AskAsync(new SellerLessonCommands.Add(tool, request.Text), cancellationToken);
        return lessons[^1];
    }

    public async Task<Dto.ReviewResult> ReviewAsync(Dto.LessonsReview request, CancellationToken cancellationToken)
    {
        if (request is not { Ids: [var id], Decision: "approve" or "takedown" })
        {
            throw JsonRpcException.BadParams("Nothing was changed. Approve or take down one lesson for buyers at a time.");
        }

        var review = new SellerLessonCommands.Review(id, IsApproved: request.Decision == "approve");
        if (review.IsApproved)
        {
            RequestScope.Caller.RequirePerson();
        }

        await AskAsync(review, cancellationToken);
        return new([], Waiting: false);
    }

    private async Task<IReadOnlyList<Dto.Lesson>> AskAsync(object command, CancellationToken cancellationToken)
    {
        var found = await actors.AskAsync<ActorKeys.Tools, SellerLessons>(command, cancellationToken: cancellationToken);
        return ApiResults.MapAll(found.Lessons, ToApi);
    }

    private Dto.Lesson ToApi(SellerLesson lesson)
    {
        LessonStage stage = lesson.Status switch
        {
            SellerLessonStatus.Approved => default,
            SellerLessonStatus.Rejected => new(StageReasons.Rejected),
            _ => new(StageReasons.AwaitsPerson),
        };
        var origin = lesson switch
        {
            { Buyers: 0 } => "agent",
            { Status: SellerLessonStatus.Approved } => "person",
            _ => OutsideText.Stranger,
        };
        return new(
            lesson.Id,
            lesson.Text,
            TaskTypes.Default,
            identity.PeerId.ToString(),
            AuthorName: null,
            DateTimeOffset.UnixEpoch,
            Project: null,
            Audience: "buyers",
            stage.Status,
            ReplacedBy: null,
            Generated: lesson.Buyers > 0,
            [lesson.Tool],
            ToolChanged: false,
            Ratings: [],
            Reason: stage.ReasonName,
            Origin: origin,
            Buyers: lesson.Buyers
        );
    }
}
