using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using Akka.Actor;
using IRequest = Hyperspace.Client.Api.IRequest;

namespace Hyperspace.Client.Remoting;

/// <summary>A call that is read one notification at a time. It starts with the first read.</summary>
internal sealed class StreamCall(IRequest request, IActorRef peer) : PendingCall(request), INoSerializationVerificationNeeded
{
    // The peer sends one frame for each read, and one for each reconnection, whose snapshot supersedes an unread one.
    private readonly Channel<Item> _items = Channel.CreateBounded<Item>(new BoundedChannelOptions(2) { FullMode = BoundedChannelFullMode.DropOldest });
    private bool _hasStarted;

    /// <summary>Returns the next notification or the result, and then null.</summary>
    /// <exception cref="HyperspaceException">The call failed.</exception>
    public async Task<Item?> ReadAsync()
    {
        if (_items.Reader.TryRead(out var item))
        {
            return item;
        }

        peer.Tell(_hasStarted ? new Signal(this, FrameKind.Pull) : this, ActorRefs.NoSender);
        _hasStarted = true;
        return await _items.Reader.WaitToReadAsync().ConfigureAwait(false) ? await _items.Reader.ReadAsync().ConfigureAwait(false) : null;
    }

    public void Cancel() => peer.Tell(new Signal(this, FrameKind.Cancel), ActorRefs.NoSender);

    /// <summary>Passes on a notification, or the result of a subscription, which arrives again after each reconnection.</summary>
    public void Notify(JsonNode message) => _items.Writer.TryWrite(new(message["params"] ?? message["result"], (string?)message["method"]));

    public override void Complete(JsonNode? result)
    {
        _items.Writer.TryWrite(new(result, Method: null));
        _items.Writer.TryComplete();
    }

    public override void Fail(string code, string message) => _items.Writer.TryComplete(new HyperspaceException(message, code));

    /// <summary>The parameters and the name of a notification, or the call's result without a name.</summary>
    public sealed record Item(JsonNode? Json, string? Method) : INoSerializationVerificationNeeded
    {
        public bool IsResult => Method is null;

        public T Read<T>() => Json.Deserialize<T>(ApiJson.Options)!;
    }

    /// <summary>The reader's demand or cancellation.</summary>
    public sealed record Signal(StreamCall Call, FrameKind Kind) : INoSerializationVerificationNeeded;
}
