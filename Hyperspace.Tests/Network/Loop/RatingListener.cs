using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Subscribes to the ratings of a peer, using the peer's WebSocket API.</summary>
internal sealed class RatingListener : IDisposable
{
    private readonly TestNetwork _network;
    private readonly ClientWebSocket _socket = new();

    private RatingListener(TestNetwork network) => _network = network;

    public static async Task<RatingListener> StartAsync(TestPeer peer)
    {
        var listener = new RatingListener(peer.Network);
        await peer.Api.ConnectAsync(listener._socket, CancellationToken.None);
        var subscribe = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = "gossip.subscribe",
            ["params"] = new JsonObject { ["topic"] = Topics.ReputationFor(peer.Id) },
        };
        await listener._socket.SendAsync(
            Encoding.UTF8.GetBytes(subscribe.ToJsonString()),
            WebSocketMessageType.Text,
            endOfMessage: true,
            CancellationToken.None
        );
        Assert.NotNull((await listener.ReceiveAsync())["result"]);
        return listener;
    }

    /// <summary>Returns the next rating and its envelope.</summary>
    public async Task<(VerifiedRating Rating, byte[] Envelope)> NextAsync()
    {
        var envelope = Convert.FromBase64String((await ReceiveAsync())["params"]!["data"]!.GetValue<string>());
        return (Ratings.Read(envelope, _network.Time.GetUtcNow(), out var reason) ?? throw new InvalidDataException(reason), envelope);
    }

    public void Dispose() => _socket.Dispose();

    private async Task<JsonNode> ReceiveAsync()
    {
        using var deadline = new CancellationTokenSource(HangGuard.Timeout, _network.Time);
        using var message = new MemoryStream();
        var buffer = new byte[16 * 1024];
        ValueWebSocketReceiveResult part;
        do
        {
            part = await _network.RunAsync(_socket.ReceiveAsync(buffer.AsMemory(), deadline.Token).AsTask());
            message.Write(buffer, 0, part.Count);
        } while (!part.EndOfMessage);
        return JsonNode.Parse(message.ToArray())!;
    }
}
