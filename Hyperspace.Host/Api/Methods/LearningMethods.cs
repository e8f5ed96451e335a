using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p.PubSub;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>selfImproving.*</c> and <c>learning.*</c> API methods.</summary>
internal static class LearningMethods
{
    // Allows five seconds each for the author and three neighbors, plus overhead.
    private static readonly TimeSpan GetTimeout = TimeSpan.FromSeconds(25);

    public static IEnumerable<ApiMethod> All(PeerActors actors, IPubSub gossip) =>
        [
            ApiMethod.Create((Dto.LearningTaskTypes request, CancellationToken _) => Task.FromResult(ListTaskTypes(request, gossip))),
            ApiMethod.Create(
                async (Dto.SelfImprovingRecordTrajectory request, CancellationToken ct) =>
                    new Dto.RecordedRun(
                        (await actors.AskAsync<ActorKeys.Learning, TrajectoryRecorded>(ToRecordCommand(request), cancellationToken: ct)).TrajectoryId
                    )
            ),
            ApiMethod.Create(
                async (Dto.SelfImprovingPreview request, CancellationToken ct) =>
                {
                    var record = new Dto.SelfImprovingRecordTrajectory(
                        request.TaskType,
                        request.Steps,
                        request.Reward,
                        request.Input,
                        request.Output,
                        request.SessionId,
                        request.ContextId,
                        request.Repairs
                    );
                    var preview = await actors.AskAsync<ActorKeys.Learning, TrajectoryPreview>(
                        new TrajectoryCommands.Preview(ToRecordCommand(record)),
                        cancellationToken: ct
                    );
                    return new Dto.RunPreview(
                        ApiResults.From(preview.Run) with
                        {
                            TrajectoryId = null,
                        },
                        ApiResults.MapAll(preview.Replacements, r => new Dto.Replacement(r.Field, r.Kind, r.Count)),
                        preview.Bytes,
                        preview.BodyByHash
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.SelfImprovingCurriculum request, CancellationToken ct) =>
                {
                    var curriculum = await actors.AskAsync<ActorKeys.Learning, CurriculumView>(
                        new TrajectoryCommands.Curriculum(request.TaskType, request.Limit),
                        cancellationToken: ct
                    );
                    return ApiResults.MapAll(curriculum.Goals, g => new Dto.PracticeGoal(
                        g.Goal,
                        g.Input,
                        g.SuccessRate,
                        g.Attempts,
                        g.Value,
                        g.Why,
                        g.FailedTrajectoryId
                    ));
                }
            ),
            ApiMethod.Create(
                async (Dto.SelfImprovingQuery request, CancellationToken ct) =>
                {
                    var query = new TrajectoryCommands.Query(request.TaskType, request.Input.ToText(), request.Limit);
                    return ApiResults.MapAll(
                        (await actors.AskAsync<ActorKeys.Learning, TrajectoryMatches>(query, cancellationToken: ct)).Trajectories,
                        ApiResults.From
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.SelfImprovingGet request, CancellationToken ct) =>
                {
                    var get = new TrajectoryCommands.Get(request.TaskType, request.TrajectoryId, request.Full);
                    var found = await actors.AskAsync<ActorKeys.Learning, TrajectoryFound>(get, GetTimeout, ct);
                    return ApiResults.From(found.Run) with { Full = found.Full };
                }
            ),
            ApiMethod.Create(
                async (Dto.LearningReflect request, CancellationToken ct) =>
                {
                    var reflect = new TrajectoryCommands.Reflect(request.TaskType, request.Execution.ToText(), request.Outcome == "success", request.Insights);
                    return new Dto.PlaybookBullets(
                        ApiResults.MapAll(
                            (await actors.AskAsync<ActorKeys.Learning, BulletsReflected>(reflect, cancellationToken: ct)).Bullets,
                            ApiResults.From
                        )
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.LearningFollow request, CancellationToken ct) =>
                    new Dto.FollowedTaskType(
                        (
                            await actors.AskAsync<ActorKeys.Learning, TaskTypeFollowed>(new TrajectoryCommands.Follow(request.TaskType), cancellationToken: ct)
                        ).TaskType
                    )
            ),
            ApiMethod.Create(
                async (Dto.LearningPlaybook request, CancellationToken ct) =>
                {
                    var playbook = await actors.AskAsync<ActorKeys.Learning, PlaybookView>(
                        new TrajectoryCommands.GetPlaybook(request.TaskType),
                        cancellationToken: ct
                    );
                    return new Dto.PlaybookBullets(ApiResults.MapAll(playbook.Bullets, ApiResults.From));
                }
            ),
            ApiMethod.Create(
                async (Dto.LearningContext request, CancellationToken ct) =>
                {
                    var notes = await ContextNotes.FindAsync(actors, request, ct);
                    var command = new TrajectoryCommands.GetContext(request.TaskType, request.Input.ToText(), request.Limit)
                    {
                        TokenBudget = request.TokenBudget - notes.Tokens,
                        SessionId = request.SessionId,
                    };
                    var context = await actors.AskAsync<ActorKeys.Learning, LearningContext>(command, cancellationToken: ct);
                    return new Dto.RunContext(
                        ApiResults.MapAll(context.Bullets, ApiResults.From),
                        ApiResults.MapAll(context.Exemplars, ApiResults.From),
                        context.ContextId,
                        context.Tokens + notes.Tokens,
                        notes.Notes
                    );
                }
            ),
        ];

    /// <summary>
    /// Lists the task types that this peer or its connected peers subscribe to. Each task type has its own gossip topic, so the list is derived from the peers'
    /// topic subscriptions.
    /// </summary>
    private static IReadOnlyList<Dto.KnownTaskType> ListTaskTypes(Dto.LearningTaskTypes request, IPubSub gossip)
    {
        var localTopics = gossip.Topics.Where(t => t.StartsWith(Topics.TrajectoriesPrefix, StringComparison.Ordinal)).ToHashSet(StringComparer.Ordinal);
        var remoteTopics = gossip.GetRemoteTopics(Topics.TrajectoriesPrefix);
        return
        [
            .. localTopics
                .Union(remoteTopics.Keys)
                .Select(topic => (Name: topic[Topics.TrajectoriesPrefix.Length..], Topic: topic))
                .Select(t => new Dto.KnownTaskType(
                    t.Name,
                    localTopics.Contains(t.Topic),
                    remoteTopics.GetValueOrDefault(t.Topic),
                    request.Query is { } query ? Math.Round(NameSearch.Score(query, t.Name), 3) : 1
                ))
                .Where(t => t.Score > 0)
                .OrderByDescending(t => t.Score)
                .ThenByDescending(t => t.Peers)
                .ThenBy(t => t.TaskType, StringComparer.Ordinal)
                .Take(request.Limit),
        ];
    }

    private static TrajectoryCommands.Record ToRecordCommand(Dto.SelfImprovingRecordTrajectory request) =>
        new(request.TaskType, request.Input.ToText(), ApiResults.MapAll(request.Steps, ToStepView), request.Output.ToText(), request.Reward, request.SessionId)
        {
            ContextId = request.ContextId,
            Repairs = request.Repairs,
        };

    private static TrajectoryStepView ToStepView(Dto.RunStep step) =>
        new(
            step.Kind,
            step.Name ?? step.Tool ?? throw JsonRpcException.BadParams("Each step requires a 'name': the tool id or a description of the action."),
            step.Thought,
            step.Input.ToText(),
            step.Output.ToText() ?? step.Observation.ToText(),
            step.Cost.ToAmount(step.Currency),
            TimeSpan.FromMilliseconds(step.DurationMs),
            step.Ok,
            step.Error
        );
}
