using System.Diagnostics;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Measures gossip latency between two processes, from the publisher's HTTP call to the subscriber's WebSocket.</summary>
internal static class GossipFigures
{
    private const string P50 = "gossip between two processes, publish → receive, 256 B at 20/s, p50";
    private const string P99 = "gossip between two processes, publish → receive, 256 B at 20/s, p99";
    private const int Messages = 400;
    private const string Topic = "bench/gossip";

    /// <summary>The interval between messages for one pair of peers.</summary>
    public static readonly TimeSpan MessageInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Subscribes to the benchmark topic over the subscriber's WebSocket.</summary>
    public static async Task<GossipPair> SubscribeAsync(ChildPeer publisher, ChildPeer subscriber, CancellationToken cancellationToken)
    {
        var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Authorization", "Bearer " + subscriber.Token);
        await socket.ConnectAsync(new UriBuilder(subscriber.ApiUrl) { Scheme = "ws", Path = "/ws" }.Uri, cancellationToken);
        await socket.SendAsync(
            Encoding.UTF8.GetBytes($$$"""{"jsonrpc":"2.0","id":1,"method":"gossip.subscribe","params":{"topic":"{{{Topic}}}"}}"""),
            WebSocketMessageType.Text,
            endOfMessage: true,
            cancellationToken
        );
        await ReceiveAsync(socket, cancellationToken);
        return new GossipPair(publisher, socket);
    }

    /// <summary>Measures the median and 99th percentile latency of each pair.</summary>
    public static async Task<IReadOnlyList<IReadOnlyList<Figure>>> MeasureAsync(IReadOnlyList<GossipPair> pairs, CancellationToken cancellationToken) =>
        [
            .. (
                await MeasureInterleavedAsync([.. pairs.Select(pair => (Func<int, Task>)(i => pair.SendAsync(i, cancellationToken)))], cancellationToken)
            ).Select(latencies => new[] { new Figure(P50, latencies.Percentile(0.5), "ms"), new Figure(P99, latencies.Percentile(0.99), "ms") }),
        ];

    /// <summary>
    /// Measures the latencies of each sender. The senders alternate after every message, so that background load on the machine affects all of them equally.
    /// </summary>
    /// <param name="senders">The senders. Each sends the message with the given number and waits until it arrives.</param>
    /// <param name="cancellationToken">Cancels the measurement.</param>
    /// <param name="messages">The number of messages per sender.</param>
    public static async Task<IReadOnlyList<Latencies>> MeasureInterleavedAsync(
        IReadOnlyList<Func<int, Task>> senders,
        CancellationToken cancellationToken,
        int messages = Messages
    )
    {
        // The mesh needs a heartbeat to form.
        await Task.Delay(TimeSpan.FromSeconds(3), cancellationToken);
        var latencies = senders.Select(_ => new Latencies()).ToList();
        for (var i = 0; i < messages; i++)
        {
            foreach (var (sender, sendAsync) in i % 2 == 0 ? senders.Index() : senders.Index().Reverse())
            {
                var start = Stopwatch.GetTimestamp();
                await sendAsync(i);
                latencies[sender].Add(Stopwatch.GetElapsedTime(start));
                await Task.Delay(MessageInterval / senders.Count, cancellationToken);
            }
        }

        return latencies;
    }

    private static async Task<string> ReceiveAsync(ClientWebSocket socket, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(TimeSpan.FromSeconds(10));
        using var message = new MemoryStream();
        var buffer = new byte[8192];
        ValueWebSocketReceiveResult part;
        do
        {
            part = await socket.ReceiveAsync(buffer.AsMemory(), deadline.Token);
            message.Write(buffer, 0, part.Count);
        } while (!part.EndOfMessage);
        return Encoding.UTF8.GetString(message.ToArray());
    }

    /// <summary>A publishing peer and the WebSocket of a subscribing peer.</summary>
    internal sealed class GossipPair(ChildPeer publisher, ClientWebSocket socket) : IDisposable
    {
        /// <summary>Publishes one message and waits until the subscriber receives it.</summary>
        public async Task SendAsync(int number, CancellationToken cancellationToken)
        {
            var data = new byte[256];
            BitConverter.TryWriteBytes(data, number);
            await publisher.Api.CallAsync("gossip.publish", new JsonObject { ["topic"] = Topic, ["data"] = Convert.ToBase64String(data) }, cancellationToken);
            var received = JsonNode.Parse(await ReceiveAsync(socket, cancellationToken))!;
            if (received["params"]!["data"]!.GetValue<string>() != Convert.ToBase64String(data))
            {
                throw new InvalidOperationException("A gossip message was lost.");
            }
        }

        public void Dispose() => socket.Dispose();
    }
}
