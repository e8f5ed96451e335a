using System.Security.Cryptography;
using Hyperspace.Client;
using Microsoft.Extensions.Caching.Memory;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The runs that agents have at this peer over MCP. One that is forgotten goes on from its sessions when it is named again.</summary>
/// <param name="api">The peer.</param>
internal sealed class AgentRuns(IHyperspaceApi api) : IDisposable
{
    /// <summary>Longest id of a run.</summary>
    public const int MaxIdCharacters = 128;

    /// <summary>What a run may spend unless its client says otherwise, in USDC.</summary>
    public const decimal DefaultBudget = 1;

    private const int MaxRuns = 4096;
    private static readonly TimeSpan Forgotten = TimeSpan.FromHours(12);
    private readonly MemoryCache _runs = new(new MemoryCacheOptions { SizeLimit = MaxRuns });
    private readonly Lock _gate = new();

    /// <summary>An id for a run.</summary>
    public static string NewId() => RandomNumberGenerator.GetHexString(12, lowercase: true);

    /// <summary>The run of an id, which begins with its first call.</summary>
    /// <param name="id">Names it.</param>
    /// <param name="budget">What it may spend in all, in USDC.</param>
    public AgentRun Get(string id, decimal budget)
    {
        lock (_gate)
        {
            return _runs.GetOrCreate((id, budget), entry =>
            {
                entry.SetSize(1).SetSlidingExpiration(Forgotten);
                return new AgentRun(id, budget, api);
            })!;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _runs.Dispose();
}
