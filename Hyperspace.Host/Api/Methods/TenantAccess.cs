using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Confines a token's requests to the task types and tools that it was given. Data that a request lists or names by ID, such as a session or a run, is
/// checked against the <see cref="ProjectScope"/> where it is stored.
/// </summary>
internal sealed class TenantAccess(PeerActors actors, CachedTools cached)
{
    private const int MaxEchoedLength = 128;

    /// <summary>Returns whether a grant includes a tool. A pattern never includes a private tool, because such a tool can read local files.</summary>
    public static bool IsGranted(IReadOnlyList<string> granted, DiscoveredTool tool)
    {
        var name = tool.Definition.Name;

        // A provider token chooses its own names, so only an ID grants its tools.
        var isNamedByTeam = tool is { Relation: PeerRelation.Self or PeerRelation.Member, Definition.IsFromToken: false };
        return granted.Contains(tool.Id.Value) || (isNamedByTeam && granted.Any(Matches));

        bool Matches(string pattern) =>
            pattern == name || (pattern.EndsWith('*') && !tool.Definition.Audience.IsPrivate && name.StartsWith(pattern[..^1], StringComparison.Ordinal));
    }

    /// <summary>Returns whether the caller may learn that the peer subscribes to a topic. A token sees only the topics of its task types.</summary>
    public static bool SeesTopic(string topic) => RequestScope.Caller.Grant?.TaskTypes.Contains(Topics.FindTaskType(topic)) ?? true;

    /// <summary>Returns the request to handle. Other callers' requests are unchanged.</summary>
    /// <exception cref="JsonRpcException">The request names a task type, a tool or a session that its token may not use.</exception>
    public async Task<Dto.IRequest> ConfineAsync(Dto.IRequest request, CancellationToken cancellationToken)
    {
        if (RequestScope.Caller.Grant is not { } grant)
        {
            return request;
        }

        if (request is Dto.GossipSubscribe subscribe && Topics.FindTaskType(subscribe.Topic) is { } followed && !grant.TaskTypes.Contains(followed))
        {
            throw DeniedTaskType(grant, followed);
        }

        if (RequestScope.Caller.Tools is { } tools)
        {
            RequireTools(tools, GetTools(request));
        }

        if (RequestScope.Caller.ProviderId is { } provider && request is not (Dto.StateEnd or Dto.StateCancel or Dto.StateResume))
        {
            var lent = await actors.AskAsync<ActorKeys.Workers, LentSessions>(new WorkerCommands.ListSessions(provider), cancellationToken: cancellationToken);
            RequestScope.Replace(actors.Scope with { LentSessions = lent.Ids });
        }

        if (FindUncheckedSession(request) is { Length: > 0 } session)
        {
            await actors.GetSessionAsync(session, cancellationToken);
        }

        return ConfineTaskType(request, grant);
    }

    /// <summary>Returns a request with one of a grant's task types.</summary>
    /// <exception cref="JsonRpcException">The request names another task type.</exception>
    public static Dto.IRequest ConfineTaskType(Dto.IRequest request, TokenGrant grant) =>
        WithTaskType(request, taskType => ResolveTaskType(grant, taskType ?? TaskTypes.Default));

    // These requests only cite their session, reach it without the caller's scope, or return a cached result without asking it.
    private static string? FindUncheckedSession(Dto.IRequest request) =>
        request switch
        {
            Dto.ToolInvoke invoke => invoke.SessionId,
            Dto.ToolStream stream => stream.SessionId,
            // A note can have a free label instead, such as the ID of an MCP run.
            Dto.MemoryStore note when note.SessionId?.StartsWith("ses_", StringComparison.OrdinalIgnoreCase) == true => note.SessionId,
            Dto.MicropaymentsChannelPay pay => pay.SessionId,
            Dto.RecursiveResume resume => resume.SessionId,
            Dto.SelfImprovingRecordTrajectory run => run.SessionId,
            _ => null,
        };

    private static IEnumerable<string> GetTools(Dto.IRequest request) =>
        request switch
        {
            Dto.AgentTools tools => tools.Include ?? [],
            Dto.ToolInvoke { Fallback: not null } => throw Denied("The token is limited to its tools, and 'fallback' selects others. Omit it."),
            Dto.MicropaymentsChannelOpen or Dto.MicropaymentsChannelPay => throw Denied("The token pays only for its tools. Call tool.invoke."),
            // A skill's ID has three parts, and needs no grant.
            Dto.MatrixFeedback vote when (vote.Id ?? vote.Result?.Id) is { } id && id.Split('/').Length == 2 => [id],
            Dto.ToolInvoke invoke => [invoke.ToolId],
            Dto.ToolStream stream => [stream.ToolId],
            _ => [],
        };

    private static Dto.IRequest WithTaskType(Dto.IRequest request, Func<string?, string> resolve) =>
        request switch
        {
            Dto.AgentStep step => step with { TaskType = resolve(step.TaskType) },
            Dto.LearningBeginReflection begin => begin with { TaskType = resolve(begin.TaskType) },
            Dto.LearningContext context => context with { TaskType = resolve(context.TaskType) },
            Dto.LearningReflect reflect => reflect with { TaskType = resolve(reflect.TaskType) },
            Dto.LessonsAdd add => add with { TaskType = resolve(add.TaskType) },
            Dto.PlaybookShow show => show with { TaskType = resolve(show.TaskType) },
            // A run of another task type must not fail the task.
            Dto.RecursiveComplete { Runs: { } runs } done => done with
            {
                Runs = [.. runs.Select(run => run.TaskType == TaskTypes.Default ? run with { TaskType = resolve(run.TaskType) } : run)],
            },
            Dto.RunsErase { TaskType: not null } erase => erase with { TaskType = resolve(erase.TaskType) },
            Dto.RunsList { Input: not null } search => search with { TaskType = resolve(search.TaskType) },
            Dto.SelfImprovingCurriculum curriculum => curriculum with { TaskType = resolve(curriculum.TaskType) },
            Dto.SelfImprovingRecordTrajectory run => run with { TaskType = resolve(run.TaskType) },
            _ => request,
        };

    private static string ResolveTaskType(TokenGrant grant, string taskType)
    {
        if (grant.TaskTypes.Contains(taskType))
        {
            return taskType;
        }

        return taskType == TaskTypes.Default ? grant.TaskTypes[0] : throw DeniedTaskType(grant, taskType);
    }

    private static JsonRpcException DeniedTaskType(TokenGrant grant, string taskType) =>
        Denied($"The token does not allow the task type '{Shorten(taskType)}'. Use one of: {string.Join(", ", grant.TaskTypes)}.");

    private static string Shorten(string text) => Truncation.ToLength(text, MaxEchoedLength);

    private static JsonRpcException Denied(string message) => JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, message));

    private void RequireTools(IReadOnlyList<string> granted, IEnumerable<string> ids)
    {
        if (ids.FirstOrDefault(id => !MayCall(id)) is { } refused)
        {
            throw Denied(
                $"The token does not allow the tool '{Shorten(refused)}', or the tool is offline. The operator grants tools with 'token create --tool'."
            );
        }

        bool MayCall(string id) =>
            cached.Find(id, actors.Scope) is { } tool ? IsGranted(granted, tool) : id.Contains('/', StringComparison.Ordinal) && granted.Contains(id);
    }
}
