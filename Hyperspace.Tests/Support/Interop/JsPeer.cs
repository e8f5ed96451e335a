using System.Diagnostics;
using System.Text.Json;
using System.Threading.Channels;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Interop;

/// <summary>A GossipSub message that a js node delivered.</summary>
public sealed record JsMessage(string Topic, string? From, byte[] Data);

/// <summary>A js-libp2p node in its own process, driven by JSON lines (see <c>js/peer-common.mjs</c> for the commands).</summary>
public sealed class JsPeer : IAsyncDisposable
{
    private readonly Channel<JsMessage> _messages = Channel.CreateUnbounded<JsMessage>();
    private readonly Task _reading;

    private JsPeer(JsonLinesPeer lines)
    {
        Lines = lines;
        _reading = ReadMessagesAsync();
    }

    /// <summary>The node's process and its JSON Lines interface.</summary>
    public JsonLinesPeer Lines { get; }

    public PeerId PeerId => Lines.PeerId;

    /// <summary>The listen addresses, each with a <c>/p2p/…</c> suffix.</summary>
    public IReadOnlyList<Multiaddr> Addresses => Lines.Addresses;

    /// <summary>The messages received on subscribed topics, in delivery order.</summary>
    public ChannelReader<JsMessage> Messages => _messages.Reader;

    /// <summary>
    /// Starts a node and passes <paramref name="options"/> as its JSON argument (<c>listen</c>, <c>kadProtocol</c>, <c>earlyMuxer</c>, <c>gossip</c>).
    /// </summary>
    public static async Task<JsPeer> StartAsync(int line, object? options = null) =>
        new(
            await JsonLinesPeer.StartAsync(
                $"js-libp2p {line}",
                new ProcessStartInfo("node", [await NpmFolder.BundleAsync($"libp2p-{line}", "peer.mjs"), JsonSerializer.Serialize(options ?? new { })])
            )
        );

    /// <summary>Runs a command and returns its reply. On an error or timeout, throws an exception that includes the node's stderr.</summary>
    public Task<JsonElement> CallAsync(string cmd, object? arguments = null, TimeSpan? timeout = null) => Lines.CallAsync(cmd, arguments, timeout);

    public async Task<PeerId> DialAsync(Multiaddr address) =>
        PeerId.Parse((await CallAsync("dial", new { ma = address.ToString() })).GetProperty("peer").GetString()!);

    public async Task<TimeSpan> PingAsync(PeerId peer) =>
        TimeSpan.FromMilliseconds((await CallAsync("ping", new { peer = peer.ToString() })).GetProperty("rttsMs")[0].GetDouble());

    public async Task<byte[]> EchoAsync(PeerId peer, byte[] data) =>
        (await CallAsync("echo", new { peer = peer.ToString(), data = Convert.ToBase64String(data) })).GetProperty("data").GetBytesFromBase64();

    /// <summary>Returns the protocols that the node has stored for a peer. The list is empty until Identify completes.</summary>
    public async Task<IReadOnlyList<string>> ProtocolsAsync(PeerId peer) => Strings(await CallAsync("protocols", new { peer = peer.ToString() }), "protocols");

    public Task SubscribeAsync(string topic) => CallAsync("subscribe", new { topic });

    public Task<JsonElement> PublishAsync(string topic, byte[] data) => CallAsync("publish", new { topic, data = Convert.ToBase64String(data) });

    /// <summary>Reads a string array property from a reply.</summary>
    public static IReadOnlyList<string> Strings(JsonElement reply, string property) =>
        [.. reply.GetProperty(property).EnumerateArray().Select(e => e.GetString()!)];

    public async ValueTask DisposeAsync()
    {
        await Lines.DisposeAsync();
        await _reading;
    }

    private async Task ReadMessagesAsync()
    {
        await foreach (var line in Lines.Events.ReadAllAsync())
        {
            if (line.TryGetProperty("event", out var name) && name.GetString() == "message")
            {
                _messages.Writer.TryWrite(
                    new JsMessage(line.GetProperty("topic").GetString()!, line.GetProperty("from").GetString(), line.GetProperty("data").GetBytesFromBase64())
                );
            }
        }

        _messages.Writer.TryComplete();
    }
}
