using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Microsoft.Extensions.Caching.Memory;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Looks up the network tools that a client wants exposed as separate MCP tools (pinned tools). The results are cached, so that listing the tools again does
/// not wait for the network.
/// </summary>
internal sealed class PinnedToolResolver(IHyperspaceApi api, OutsideText outside) : IDisposable
{
    private const int MaxConcurrentLookups = 32;
    private const int MaxCachedTools = 1024;
    private static readonly TimeSpan CacheDuration = TimeSpan.FromMinutes(5);
    private readonly MemoryCache _cache = new(new MemoryCacheOptions { SizeLimit = MaxCachedTools });

    /// <summary>Returns the pinned tools that are currently available.</summary>
    /// <param name="pins">A comma-separated list of PEER/NAME or PEER/NAME#FINGERPRINT values. The fingerprint identifies the approved definition.</param>
    /// <param name="caller">The calling agent.</param>
    /// <param name="cancellationToken">A token that cancels the lookup.</param>
    public async Task<IReadOnlyList<PinnedTool>> ResolveAsync(string? pins, AgentCaller caller, CancellationToken cancellationToken)
    {
        var named = (pins ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        List<PinnedTool?> found = [];
        foreach (var chunk in named.Take(ApiLimits.MaxPinnedTools).Chunk(MaxConcurrentLookups))
        {
            found.AddRange(await Task.WhenAll(chunk.Select(FindAsync)));
        }

        return [.. found.OfType<PinnedTool>()];

        async Task<PinnedTool?> FindAsync(string pin)
        {
            var (id, approved) = pin.Split('#', 2) is [var name, var fingerprint] ? (name, fingerprint) : (pin, null);
            var tool = await ResolveAsync(id, caller.Scope.Partition, cancellationToken);
            await outside.Watch()(tool);
            return tool is null ? null : new PinnedTool(tool, approved, caller);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _cache.Dispose();

    private async Task<Tool?> ResolveAsync(string id, string partition, CancellationToken cancellationToken)
    {
        if (_cache.TryGetValue((id, partition), out Tool? cached))
        {
            return cached;
        }

        RequestScope.BeginInternal();
        var name = new Contracts.Tools.ToolId(id).GetName();
        var tools = (await api.CallAsync(new ToolDiscover(name, Limit: 100), cancellationToken)).List!;
        if (tools.FirstOrDefault(t => t.Id == id) is not { } tool)
        {
            return null;
        }

        _cache.Set((id, partition), tool, new MemoryCacheEntryOptions { Size = 1, AbsoluteExpirationRelativeToNow = CacheDuration });
        return tool;
    }
}
