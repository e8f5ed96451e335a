using System.Security.Cryptography;
using Hyperspace.Client;
using Microsoft.Extensions.Caching.Memory;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// A cache of the runs that agents perform on this peer over MCP. If an agent uses the ID of an evicted run, the run is rebuilt from its sessions.
/// </summary>
/// <param name="api">The peer's API.</param>
internal sealed class AgentRunCache(IHyperspaceApi api, TimeProvider time) : IDisposable
{
    /// <summary>The maximum length of a run ID.</summary>
    public const int MaxIdCharacters = 128;

    /// <summary>The default budget of a run, in USDC.</summary>
    public const decimal DefaultBudget = 1;

    private const int MaxRuns = 4096;
    private static readonly TimeSpan IdleRetention = TimeSpan.FromHours(12);
    private readonly MemoryCache _runs = new(new MemoryCacheOptions { SizeLimit = MaxRuns });
    private readonly Lock _gate = new();

    /// <summary>The cache of multi-part tool results, shared by all runs.</summary>
    public LongResultCache LongResults { get; } = new();

    /// <summary>Generates a random run ID.</summary>
    public static string NewId() => RandomNumberGenerator.GetHexString(12, lowercase: true);

    /// <summary>Returns the run with the specified ID, creating it on first use.</summary>
    /// <param name="id">The run ID.</param>
    /// <param name="budget">The total budget of the run, in USDC.</param>
    /// <param name="owner">The run's owner. The same ID names a different run for each owner.</param>
    public AgentRun GetOrCreate(string id, decimal budget, RunOwner owner = default)
    {
        lock (_gate)
        {
            return _runs.GetOrCreate((id, budget, owner), entry =>
            {
                entry.SetSize(1).SetSlidingExpiration(IdleRetention);
                return new AgentRun(id, budget, api, time) { Owner = owner };
            })!;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _runs.Dispose();
}
