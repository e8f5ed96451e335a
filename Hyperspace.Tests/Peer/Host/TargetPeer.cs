using System.Text.Json.Nodes;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Host;

/// <summary>
/// The peer that the hostile tests attack, one test at a time. The peer runs in a separate process so that other tests do not affect its memory usage or log.
/// </summary>
public sealed class TargetPeer : IAsyncLifetime
{
    /// <summary>The task type that the peer follows.</summary>
    public const string TaskType = "hostile";

    private const long MaxGrowthBytes = 150 << 20;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-target-");
    private long _memoryAtStart;
    private int _logLinesRead;

    internal ChildPeer Peer { get; private set; } = null!;

    internal Multiaddr Address => Multiaddr.Parse(Peer.Listen);

    internal PeerId PeerId => Address.PeerId!;

    public async Task InitializeAsync()
    {
        // Measure memory with the runtime's default allocation budget instead of the one in tests.runsettings.
        var environment = new Dictionary<string, string> { ["DOTNET_GCgen0size"] = "0" };
        Peer = await ChildPeer.StartAsync(new("target", Path.Combine(_directory.FullName, "target")) { Environment = environment }, CancellationToken.None);
        await Peer.Api.CallAsync("learning.follow", new JsonObject { ["taskType"] = TaskType });
        await Eventually.TrueAsync(async () => (await InfoAsync())["topics"]!.AsArray().Any(t => t!.GetValue<string>() == "hyperspace/trajectories/hostile"));
        await SnapshotAsync();
        _memoryAtStart = (await InfoAsync())["memoryBytes"]!.GetValue<long>();
    }

    public async Task DisposeAsync()
    {
        await Peer.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    /// <summary>Calls <c>node.info</c>, which must respond even under attack.</summary>
    internal async Task<JsonNode> InfoAsync() => (await Peer.Api.CallAsync("node.info").WaitAsync(HangGuard.Timeout))!;

    internal async Task<long> GossipCounterAsync(string name) => (await InfoAsync())["gossip"]![name]!.GetValue<long>();

    /// <summary>Returns a snapshot of all state that remote peers could have changed: tools, runs and the playbook.</summary>
    internal async Task<string> SnapshotAsync()
    {
        var tools = await Peer.Api.CallAsync("tool.discover", new JsonObject { ["limit"] = 100, ["timeoutMs"] = 100 });
        var taskType = new JsonObject { ["taskType"] = TaskType };
        var playbook = await Peer.Api.CallAsync("lessons.list", new JsonObject { ["taskType"] = TaskType, ["includePublic"] = true });
        var runs = await Peer.Api.CallAsync("runs.list", new JsonObject { ["includePublic"] = true });
        return $"{tools!.ToJsonString()} {playbook!.ToJsonString()} {runs!.ToJsonString()}";
    }

    /// <summary>Asserts that the peer responds, stays within its memory growth limit and has logged no new errors.</summary>
    internal async Task AssertHealthyAsync()
    {
        var grown = (await InfoAsync())["memoryBytes"]!.GetValue<long>() - _memoryAtStart;
        Assert.True(grown < MaxGrowthBytes, $"The peer's memory usage grew by {grown >> 20} MiB.");
        var log = await File.ReadAllLinesAsync(Peer.LogFile);
        var defects = log.Skip(_logLinesRead)
            .Where(l => l.StartsWith("fail:", StringComparison.Ordinal) || l.StartsWith("crit:", StringComparison.Ordinal))
            .ToList();
        _logLinesRead = log.Length;
        Assert.True(defects.Count == 0, string.Join('\n', defects.Distinct()));
    }
}

/// <summary>The collection of tests that share the target peer and run sequentially.</summary>
[CollectionDefinition(Name)]
public sealed class HostileTests : ICollectionFixture<TargetPeer>
{
    public const string Name = "hostile";
}
