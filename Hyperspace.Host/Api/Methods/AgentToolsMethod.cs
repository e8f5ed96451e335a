using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>agent.tools</c>.</summary>
internal sealed class AgentToolsMethod(PeerActors actors, IPeerDirectory directory, CachedTools cached) : IApiMethods
{
    // Model providers accept 64 characters, and a suffix takes nine.
    private const int MaxNameLength = 55;
    private const int SuffixBytes = 4;
    private const int MaxCandidates = 100;
    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(5);

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.AgentTools request, CancellationToken ct) => ListAsync(request, ct))];

    private static string GetFunctionName(Dto.Tool tool) =>
        string.Concat(tool.Name.Take(MaxNameLength).Select(c => char.IsAsciiLetterOrDigit(c) || c == '-' ? c : '_'));

    private static string GetSuffix(Dto.Tool tool) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(tool.Id)).AsSpan(0, SuffixBytes));

    private async Task<IReadOnlyList<Dto.Tool>> ListAsync(Dto.AgentTools request, CancellationToken cancellationToken)
    {
        // This peer's private tools can read local files, which an agent that serves end users must not do by default.
        var scope = actors.Scope;
        var grant = RequestScope.Caller.Tools;
        var shared = cached
            .ListTrusted(scope)
            .Where(tool => tool.Relation is PeerRelation.Self or PeerRelation.Member)
            .Where(tool => grant is null ? !tool.Definition.Audience.IsPrivate : TenantAccess.IsGranted(grant, tool))
            .Select(tool => ApiResults.From(tool, directory))
            .Where(tool => tool.PerTokens == 0 && (tool.Price == 0 || request.HasBudget));
        var named = await Task.WhenAll((request.Include ?? []).Select(id => FindAsync(id, request.HasBudget, cancellationToken)));

        // A stranger's tool always has a suffix, so that it cannot replace one of the agent's own tools.
        return
        [
            .. from sameName in shared.Concat(named).DistinctBy(tool => tool.Id).GroupBy(GetFunctionName)
            from tool in sameName
            let isAmbiguous = sameName.Count() > 1 || tool.Trust == "stranger"
            orderby sameName.Key, tool.Id
            select tool with
            {
                Name = isAmbiguous ? $"{sameName.Key}_{GetSuffix(tool)}" : sameName.Key,
            },
        ];
    }

    private async Task<Dto.Tool> FindAsync(string id, bool hasBudget, CancellationToken cancellationToken)
    {
        var name = new ToolId(id).GetName();
        var discover = new ToolCommands.Discover(name, Capabilities: [], MinReputation: null, MaxPrice: null, MaxCandidates, SearchTimeout) { MinScore = 0 };
        var found = await actors.AskAsync<ActorKeys.Tools, DiscoveryResult>(discover, cancellationToken: cancellationToken);
        var match = found.Tools.Select(tool => ApiResults.From(tool, directory)).FirstOrDefault(tool => tool.Id == id);
        return match switch
        {
            null => throw JsonRpcException.FromRefusal(
                new Refusal(ErrorCodes.ToolNotFound, $"Tool '{id}' was not found. Pass an ID (PEER/NAME) from 'hyperspace discover'.")
            ),
            { PerTokens: > 0 } => throw JsonRpcException.BadParams($"Tool '{id}' streams its result. Call it with tool.stream."),
            { Price: > 0 } paid when !hasBudget => throw JsonRpcException.BadParams($"Tool '{id}' costs {paid.Price} {paid.Currency} per call. Set a budget."),
            var tool => tool,
        };
    }
}
