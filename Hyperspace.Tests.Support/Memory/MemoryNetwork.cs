using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Memory;

/// <summary>An in-process network of peers, each with its local API.</summary>
internal sealed class MemoryNetwork : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-memory-");
    private readonly List<Member> _members = [];

    /// <summary>The running peers.</summary>
    public IReadOnlyList<Member> Members => _members;

    /// <summary>Starts a network and waits until its peers have discovered each other.</summary>
    /// <param name="peers">The number of peers.</param>
    /// <param name="profile">Returns the profile of the peer with the given index. The default is the full profile.</param>
    /// <param name="strangers">If true, the peers are strangers. By default, two or more peers form the circle <see cref="TestCircles.Name"/>.</param>
    /// <param name="configure">Changes the options of the peer with the given index.</param>
    public static async Task<MemoryNetwork> StartAsync(
        int peers,
        Func<int, PeerProfile>? profile = null,
        bool strangers = false,
        Func<int, PeerOptions, PeerOptions>? configure = null
    )
    {
        var network = new MemoryNetwork();
        foreach (var i in Enumerable.Range(0, peers))
        {
            await network.JoinAsync($"peer{i}", profile?.Invoke(i) ?? PeerProfile.Full, options => configure?.Invoke(i, options) ?? options);
        }

        if (!strangers && peers > 1)
        {
            await TestCircles.CreateAsync([.. network.Members.Select(member => member.Api)]);
        }

        await network.WaitForConvergenceAsync();
        return network;
    }

    /// <summary>Starts a new peer as a stranger, or restarts a stopped peer with the same name. A restarted peer is still in its circles.</summary>
    public async Task<Member> JoinAsync(string name, PeerProfile profile = PeerProfile.Full, Func<PeerOptions, PeerOptions>? configure = null)
    {
        var data = Path.Combine(_directory.FullName, name);
        var options = new PeerOptions
        {
            DataDirectory = data,
            Profile = profile,
            Bootstrap = [.. _members.Take(1).Select(first => Multiaddr.Parse(first.Peer.Listen[0]))],
            Memory = new MemoryOptions { RepairInterval = TimeSpan.FromMilliseconds(500) },
        };
        var peer = await PeerProcess.StartAsync(configure?.Invoke(options) ?? options, apiPort: 0, CancellationToken.None);
        var member = new Member(name, profile, peer, ApiClient.ForDataDirectory(data));
        _members.Add(member);
        return member;
    }

    /// <summary>Stops a peer.</summary>
    public async Task LeaveAsync(Member member)
    {
        _members.Remove(member);
        member.Api.Dispose();
        await member.Peer.DisposeAsync();
    }

    /// <summary>Stops a peer and deletes its notes and their encryption key. The peer's identity is retained.</summary>
    public async Task LoseMemoryAsync(Member member)
    {
        await LeaveAsync(member);
        foreach (var file in Directory.GetFiles(Path.Combine(_directory.FullName, member.Name), "memory.*"))
        {
            File.Delete(file);
        }
    }

    /// <summary>Waits until every peer's ring contains all storage peers.</summary>
    public Task WaitForConvergenceAsync() =>
        Eventually.TrueAsync(
            async () =>
            {
                var known = await Task.WhenAll(_members.Select(async member => (await member.CallAsync("memory.status"))!["holders"]!.GetValue<int>()));
                return known.Distinct().Count() == 1 && known[0] == _members.Count(member => member.Profile == PeerProfile.Full);
            },
            what: "every peer has discovered all replica peers"
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members.ToList())
        {
            await LeaveAsync(member);
        }

        _directory.Delete(recursive: true);
    }

    /// <summary>A running peer and its API client.</summary>
    internal sealed record Member(string Name, PeerProfile Profile, PeerProcess Peer, ApiClient Api)
    {
        public Task<JsonNode?> CallAsync(string method, object? parameters = null) =>
            Api.CallAsync(method, (JsonObject?)System.Text.Json.JsonSerializer.SerializeToNode(parameters ?? new { }));

        public async Task<string> StoreAsync(string content, string? audience = null, string? sessionId = null) =>
            (
                await CallAsync(
                    "memory.store",
                    new
                    {
                        content,
                        audience,
                        sessionId,
                    }
                )
            )!["id"]!.GetValue<string>();

        public async Task<IReadOnlyList<string>> RecallAsync(string query, string scope = "mine", string? sessionId = null) => [.. (
                    await CallAsync(
                        "memory.recall",
                        new
                        {
                            query,
                            scope,
                            sessionId,
                        }
                    )
                )!.AsArray().Select(note => note!["content"]!.GetValue<string>())];
    }
}
