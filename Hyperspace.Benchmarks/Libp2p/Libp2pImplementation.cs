using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>A libp2p implementation under test. Its peers are processes that accept the commands described in <c>Net/README.md</c>.</summary>
/// <param name="Name">The name shown in the report.</param>
/// <param name="StartOneAsync">Starts a peer on loopback.</param>
internal sealed record Libp2pImplementation(string Name, Func<Task<JsonLinesPeer>> StartOneAsync)
{
    /// <summary>The bare peer from the same build as the benchmarks.</summary>
    public static Libp2pImplementation Hyperspace { get; } = new("Hyperspace", () => NetProcess.StartAsync());

    /// <summary>Returns a major version of js-libp2p, run through the interop test harness. It is not bundled, as in an ordinary installation.</summary>
    public static Libp2pImplementation Js(int majorVersion) =>
        new($"js-libp2p {majorVersion}", () =>
            JsonLinesPeer.StartAsync(
                $"js-libp2p {majorVersion}",
                new ProcessStartInfo("node", ["peer.mjs"]) { WorkingDirectory = NpmFolder.PathOf($"libp2p-{majorVersion}") }
            )
        );

    /// <summary>Starts several peers.</summary>
    public async Task<PeerGroup> StartAsync(int count)
    {
        var group = new PeerGroup();
        try
        {
            for (var i = 0; i < count; i++)
            {
                group.Peers.Add(await StartOneAsync());
            }

            return group;
        }
        catch
        {
            await group.DisposeAsync();
            throw;
        }
    }
}

/// <summary>A group of peer processes that are stopped together. If the benchmark dies, each peer exits because its standard input closes.</summary>
internal sealed class PeerGroup : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    public List<JsonLinesPeer> Peers { get; } = [];

    public JsonLinesPeer this[int i] => Peers[i];

    /// <summary>Connects every peer to every other peer.</summary>
    public async Task DialAllAsync()
    {
        for (var i = 0; i < Peers.Count; i++)
        {
            for (var j = 0; j < i; j++)
            {
                await Peers[i].CallAsync("dial", new { ma = $"{Peers[j].Addresses[0]}" }, Timeout);
            }
        }
    }

    /// <summary>Subscribes all peers to a topic in count-only mode, and waits until each has all other peers in its mesh.</summary>
    public async Task JoinTopicAsync(string topic, CancellationToken cancellationToken)
    {
        foreach (var peer in Peers)
        {
            await peer.CallAsync("subscribe", new { topic, quiet = true });
        }

        await WaitUntilAsync("topic", new { topic }, r => r.GetProperty("mesh").GetArrayLength() == Peers.Count - 1, cancellationToken);
    }

    /// <summary>Polls each peer with a command until its response satisfies a condition.</summary>
    public async Task WaitUntilAsync(string command, object arguments, Func<JsonElement, bool> condition, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        foreach (var peer in Peers)
        {
            while (!condition(await peer.CallAsync(command, arguments)))
            {
                if (clock.Elapsed > Timeout)
                {
                    throw new TimeoutException(
                        $"Timed out waiting for the expected response to '{command}' from {peer.Process.ProcessName} {peer.PeerId}. "
                            + $"Current response: {await peer.CallAsync(command, arguments)}"
                    );
                }

                await timer.WaitForNextTickAsync(cancellationToken);
            }
        }
    }

    /// <summary>Returns the total CPU time of all peers, in milliseconds.</summary>
    public double GetCpuMilliseconds() =>
        Peers.Sum(p =>
        {
            p.Process.Refresh();
            return p.Process.TotalProcessorTime.TotalMilliseconds;
        });

    public async ValueTask DisposeAsync()
    {
        foreach (var peer in Peers)
        {
            await peer.DisposeAsync();
        }
    }
}
