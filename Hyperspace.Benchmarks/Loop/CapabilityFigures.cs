using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>
/// Measures the cost of receiving a gossiped capability record, including all signature checks and the updates to the catalog and search index.
/// </summary>
internal static class CapabilityFigures
{
    private const int Warmup = 2000;
    private const int Records = 4000;
    private const int BatchSize = 200;
    private static readonly TimeSpan BatchDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Publishes one record per author to <paramref name="receiver"/>, then a renewal of each record, and measures the receiver's CPU time for both phases.
    /// Renewals are the steady-state load, because each peer renews its record once a minute.
    /// </summary>
    /// <exception cref="InvalidOperationException">A record did not arrive.</exception>
    public static async Task<IReadOnlyList<Figure>> MeasureReceiveAsync(ChildPeer receiver, CancellationToken cancellationToken)
    {
        using var keys = KeyPair.Generate();
        await using var network = new Libp2pSwitch(new SwitchOptions { KeyPair = keys });
        await using var gossip = new GossipSubService(network, keys);
        await network.StartAsync(cancellationToken);
        await network.DialAsync(Multiaddr.Parse(receiver.Listen), cancellationToken);
        await WaitUntilAsync(() => gossip.GetSubscribers(Topics.Capabilities).Count > 0, cancellationToken);

        var authors = Enumerable.Range(0, Warmup + Records).Select(_ => CreateAuthor()).ToList();
        try
        {
            await PublishAsync(gossip, authors.Take(Warmup).Select((author, i) => CreateRecord(author, i, 1)), cancellationToken);
            var before = await WaitUntilIdleAsync(receiver, cancellationToken);
            await PublishAsync(gossip, authors.Skip(Warmup).Select((author, i) => CreateRecord(author, Warmup + i, 1)), cancellationToken);
            var between = await WaitUntilIdleAsync(receiver, cancellationToken);
            await PublishAsync(gossip, authors.Skip(Warmup).Select((author, i) => CreateRecord(author, Warmup + i, 2)), cancellationToken);
            var after = await WaitUntilIdleAsync(receiver, cancellationToken);
            for (var i = Warmup; i < authors.Count; i += Records / 10)
            {
                var found = await receiver.Api.CallAsync("tool.discover", new JsonObject { ["query"] = GetToolName(i) }, cancellationToken);
                if (!found!.AsArray().Any(tool => tool!["name"]!.GetValue<string>() == GetToolName(i)))
                {
                    throw new InvalidOperationException($"The capability record for {GetToolName(i)} did not arrive.");
                }
            }

            return
            [
                new Figure("receiver CPU time per capability record, new author", (between - before).TotalMicroseconds / Records, "µs"),
                new Figure("receiver CPU time per capability record, renewal", (after - between).TotalMicroseconds / Records, "µs"),
            ];
        }
        finally
        {
            authors.ForEach(author => author.Keys.Dispose());
        }
    }

    private static string GetToolName(int number) => string.Create(CultureInfo.InvariantCulture, $"bench{number}.search");

    public static PeerIdentity CreateAuthor()
    {
        var (keys, wallet) = (KeyPair.Generate(), Secp256k1Wallet.FromPrivateKey(RandomNumberGenerator.GetBytes(32)));
        return new PeerIdentity(keys, wallet, IdentityBindings.Create(keys, wallet, DateTimeOffset.UtcNow));
    }

    private static ReadOnlyMemory<byte> CreateRecord(PeerIdentity author, int number, ulong sequence)
    {
        var tool = new ToolDefinition(
            GetToolName(number),
            "Searches documents for words and gives the passages that hold them.",
            ["search"],
            """{"type":"object","required":["query"],"properties":{"query":{"type":"string"}}}""",
            Amount.MicroUsdc(100)
        );
        var record = CapabilityRecords.Build(author, new PeerOptions { DataDirectory = "" }, [], [tool], [], sequence);
        return CapabilityRecords.Seal(author, record, new HybridClock(TimeProvider.System).Next()).Bytes;
    }

    public static async Task PublishAsync(
        GossipSubService gossip,
        IEnumerable<ReadOnlyMemory<byte>> records,
        CancellationToken cancellationToken,
        int batchSize = BatchSize
    )
    {
        foreach (var batch in records.Chunk(batchSize))
        {
            foreach (var record in batch)
            {
                await gossip.PublishAsync(Topics.Capabilities, record, cancellationToken);
            }

            await Task.Delay(BatchDelay, cancellationToken);
        }
    }

    /// <summary>Waits until the peer is idle, and returns its total CPU time.</summary>
    public static async Task<TimeSpan> WaitUntilIdleAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        var before = TimeSpan.Zero;
        await WaitUntilAsync(
            () =>
            {
                process.Refresh();
                var now = process.TotalProcessorTime;
                var isIdle = now - before < PollInterval / 20;
                before = now;
                return isIdle;
            },
            cancellationToken
        );
        return before;
    }

    public static async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        while (!condition())
        {
            if (clock.Elapsed > Timeout)
            {
                throw new TimeoutException("Timed out waiting for the peer to receive the records.");
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }
}
