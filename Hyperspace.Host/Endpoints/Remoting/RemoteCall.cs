using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Client;
using Hyperspace.Client.Remoting;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// One API call of a remote actor system, with its token's permissions. Notifications wait in a queue until the client pulls them. A call that subscribes to
/// something stays open after its result.
/// </summary>
internal sealed class RemoteCall : INotificationSink, IDisposable
{
    /// <summary>The response to a key that is no longer valid.</summary>
    public static readonly Refusal InvalidKey = new(ErrorCodes.OperationDenied, "The key is expired or revoked. Create a key with 'hyperspace akka allow'.");

    private readonly Guid _id;
    private readonly CancellationTokenSource _closed = new();
    private readonly Channel<byte[]> _notifications = Channel.CreateBounded<byte[]>(ApiLimits.MaxRemoteNotifications);

    // A subscription cannot wait for demand, so its queue is as long as a WebSocket's.
    private readonly Lazy<Channel<byte[]>> _messages = new(() => Channel.CreateBounded<byte[]>(ApiLimits.MaxQueuedMessages));
    private readonly Task<Frame> _response;
    private Frame? _subscribed;

    /// <summary>Starts the call.</summary>
    public RemoteCall(Frame request, IActorRef client, ScopedToken token, ScopedTokens tokens, JsonRpcDispatcher api)
    {
        _id = request.CallId;
        Client = client;
        Token = token;
        var closed = _closed.Token;
        _response = Task.Run(() => RunAsync(request, tokens, api, closed));
    }

    public IActorRef Client { get; }

    public ScopedToken Token { get; }

    /// <summary>Whether the client's demand for the next frame is pending.</summary>
    public bool IsPulled { get; set; }

    public CancellationToken Closed { get; private set; }

    public bool HasLeft { get; set; }

    public Subscriptions Subscriptions { get; } = new();

    public static Frame Refuse(Guid id, Refusal refusal) =>
        new(FrameKind.Response, id, JsonRpcDispatcher.ErrorReply(null, JsonRpcException.FromRefusal(refusal)));

    public bool TryNotify(object notification)
    {
        var json = NotificationSerializer.Serialize(notification);
        if (Subscriptions.IsEmpty)
        {
            return _notifications.Writer.TryWrite(json);
        }

        // Another peer's oversized message must not end the subscription.
        return json.Length <= ApiLimits.MaxRemoteMessageBytes && _messages.Value.Writer.TryWrite(json);
    }

    public async Task<bool> NotifyAsync(object notification)
    {
        while (await _notifications.Writer.WaitToWriteAsync())
        {
            if (TryNotify(notification))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Returns the next notification, or the response after the last notification.</summary>
    public async Task<Frame> ReadAsync()
    {
        var frame = await ReadNotificationAsync(_notifications) ?? Interlocked.Exchange(ref _subscribed, null);
        if (frame is null && !Subscriptions.IsEmpty)
        {
            frame = await ReadNotificationAsync(_messages.Value);
        }

        frame ??= await _response;
        if (frame.Body.Length <= ApiLimits.MaxRemoteMessageBytes)
        {
            return frame;
        }

        if (ShortenTrace(frame.Body) is { } shortened)
        {
            return new(frame.Kind, _id, shortened);
        }

        // Akka would drop the frame without a response.
        var message = $"The request ran, but its result has {frame.Body.Length} bytes; the maximum is {ApiLimits.MaxRemoteMessageBytes}. Use the HTTP API.";
        return Refuse(_id, new(ErrorCodes.TooLarge, message));
    }

    /// <summary>Ends the call, as the end of an HTTP connection does.</summary>
    public void Dispose()
    {
        _closed.Cancel();
        _closed.Dispose();
    }

    /// <summary>Fits a session into one message by leaving out its oldest steps, which "steps" still counts. Returns null for any other result.</summary>
    private static byte[]? ShortenTrace(ReadOnlyMemory<byte> body)
    {
        var response = JsonSerializer.Deserialize<JsonNode>(body.Span, ApiJson.Options) as JsonObject;
        var trace = (response?["result"] as JsonObject)?["trace"] as JsonArray;
        while (trace is { Count: > 1 })
        {
            trace.RemoveRange(0, (trace.Count + 3) / 4);
            if (JsonSerializer.SerializeToUtf8Bytes(response, ApiJson.Options) is { Length: <= ApiLimits.MaxRemoteMessageBytes } json)
            {
                return json;
            }
        }

        return null;
    }

    private async Task<Frame?> ReadNotificationAsync(Channel<byte[]> queue) =>
        await queue.Reader.WaitToReadAsync() ? new Frame(FrameKind.Notification, _id, await queue.Reader.ReadAsync()) : null;

    private async Task<Frame> RunAsync(Frame request, ScopedTokens tokens, JsonRpcDispatcher api, CancellationToken closed)
    {
        RequestScope.Begin(ApiCaller.ForRemote(Token));
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(closed);
        Closed = ended.Token;
        var watching = tokens.WatchAsync(Token, OnRevoked, Closed);
        try
        {
            var response = await api.DispatchAsync(request.Body, request.Kind == FrameKind.Stream ? this : null, Closed);
            if (!Subscriptions.IsEmpty)
            {
                _subscribed = new(FrameKind.Subscribed, _id, response);
                _notifications.Writer.Complete();
                await new TaskCompletionSource().Task.WaitAsync(Closed);
            }

            return new(FrameKind.Response, _id, response);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // After any other cancellation, nobody reads the response.
            return Refuse(_id, InvalidKey);
        }
        finally
        {
            _notifications.Writer.TryComplete();
            if (!Subscriptions.IsEmpty)
            {
                _messages.Value.Writer.Complete();
            }

            await ended.CancelAsync();
            await watching;
        }

        void OnRevoked()
        {
            HasLeft = true;
            ended.Cancel();
        }
    }
}
