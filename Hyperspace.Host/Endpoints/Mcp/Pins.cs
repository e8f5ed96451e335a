using Hyperspace.Client;
using Hyperspace.Client.Api;
using Microsoft.Extensions.Caching.Memory;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Finds the tools that are pinned. What was found is remembered for a while, so that a list of tools never waits for the network twice.</summary>
/// <param name="api">The peer.</param>
internal sealed class Pins(IHyperspaceApi api) : IDisposable
{
    private const int MaxPins = 32;
    private const int MaxKnown = 1024;
    private static readonly TimeSpan Fresh = TimeSpan.FromMinutes(5);
    private readonly MemoryCache _known = new(new MemoryCacheOptions { SizeLimit = MaxKnown });

    /// <summary>The pinned tools that can be had.</summary>
    /// <param name="pins">PEER/NAME, or PEER/NAME#FINGERPRINT of what was approved; separated by commas.</param>
    /// <param name="caller">Whose calls these are.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<IReadOnlyList<PinnedTool>> FindAsync(string? pins, AgentCaller caller, CancellationToken cancellationToken)
    {
        var found = await Task.WhenAll(
            (pins ?? "")
                .Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .Take(MaxPins)
                .Select(async pin =>
                {
                    var (id, approved) = pin.Split('#', 2) is [var name, var fingerprint] ? (name, fingerprint) : (pin, null);
                    return await FindAsync(id, cancellationToken) is { } tool ? new PinnedTool(tool, approved, caller) : null;
                })
        );
        return [.. found.OfType<PinnedTool>()];
    }

    /// <inheritdoc/>
    public void Dispose() => _known.Dispose();

    private async Task<Tool?> FindAsync(string id, CancellationToken cancellationToken)
    {
        if (_known.TryGetValue(id, out Tool? known))
        {
            return known;
        }

        var name = id[(id.LastIndexOf('/') + 1)..];
        var tools = (await api.CallAsync(new ToolDiscover(name, Limit: 100), cancellationToken)).List!;
        if (tools.FirstOrDefault(t => t.Id == id) is not { } tool)
        {
            return null;
        }

        _known.Set(id, tool, new MemoryCacheEntryOptions { Size = 1, AbsoluteExpirationRelativeToNow = Fresh });
        return tool;
    }
}
