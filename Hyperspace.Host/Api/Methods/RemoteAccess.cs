using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Common;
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
/// Confines a remote token's requests to the task types and tools that it names. Data that a request names by ID, such as a session or a run, is checked
/// against <see cref="ProjectScope.TaskTypes"/> where it is stored.
/// </summary>
internal sealed class RemoteAccess(PeerActors actors, CachedTools cached)
{
    private const int MaxEchoedLength = 128;

    /// <summary>Returns whether a grant includes a tool. A pattern never includes a private tool, because such a tool can read local files.</summary>
    public static bool IsGranted(RemoteGrant grant, DiscoveredTool tool)
    {
        var name = tool.Definition.Name;
        return grant.Tools.Contains(tool.Id.Value) || (tool.Relation is PeerRelation.Self or PeerRelation.Member && grant.Tools.Any(Matches));

        bool Matches(string pattern) =>
            pattern == name || (pattern.EndsWith('*') && !tool.Definition.Audience.IsPrivate && name.StartsWith(pattern[..^1], StringComparison.Ordinal));
    }

    /// <summary>Returns the request to handle. Other callers' requests are unchanged.</summary>
    /// <exception cref="JsonRpcException">The request names a task type, a tool or a session that its token may not use.</exception>
    public async Task<Dto.IRequest> ConfineAsync(Dto.IRequest request, CancellationToken cancellationToken)
    {
        if (RequestScope.Caller.Grant is not { } grant)
        {
            return request;
        }

        switch (request)
        {
            case Dto.AgentStep step:
                return step with { TaskType = ResolveTaskType(grant, step.TaskType) };
            case Dto.LearningBeginReflection begin:
                return begin with { TaskType = ResolveTaskType(grant, begin.TaskType) };
            case Dto.AgentTools tools:
                RequireTools(grant, tools.Include ?? []);
                return tools;
            case Dto.ToolInvoke { Fallback: not null }:
                throw Denied("A remote token cannot use 'fallback', which selects other tools. Omit it.");
            case Dto.ToolInvoke invoke:
                RequireTools(grant, [invoke.ToolId]);

                // An interrupted call's result is returned without asking its session.
                await actors.GetSessionAsync(invoke.SessionId, cancellationToken);
                return invoke;
            default:
                return request;
        }
    }

    private static string ResolveTaskType(RemoteGrant grant, string taskType)
    {
        if (grant.TaskTypes.Contains(taskType))
        {
            return taskType;
        }

        return taskType == TaskTypes.Default
            ? grant.TaskTypes[0]
            : throw Denied($"The token does not allow the task type '{Shorten(taskType)}'. Use one of: {string.Join(", ", grant.TaskTypes)}.");
    }

    private static string Shorten(string text) => Truncation.ToLength(text, MaxEchoedLength);

    private static JsonRpcException Denied(string message) => JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, message));

    private void RequireTools(RemoteGrant grant, IEnumerable<string> ids)
    {
        if (ids.FirstOrDefault(id => !MayCall(id)) is { } refused)
        {
            throw Denied(
                $"The token does not allow the tool '{Shorten(refused)}', or the tool is offline. The operator grants tools with 'token create --tool'."
            );
        }

        bool MayCall(string id) =>
            cached.Find(id, actors.Scope) is { } tool ? IsGranted(grant, tool) : id.Contains('/', StringComparison.Ordinal) && grant.Tools.Contains(id);
    }
}
