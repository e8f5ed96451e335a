using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Remoting;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>One API call of a remote actor system, with its token's permissions. Notifications wait in a small queue until the client pulls them.</summary>
internal sealed class RemoteCall : INotificationSink, IDisposable
{
    /// <summary>The response to a key that is no longer valid.</summary>
    public static readonly Refusal InvalidKey = new(ErrorCodes.OperationDenied, "The key is expired or revoked. Create a key with 'hyperspace akka allow'.");

    private readonly Guid _id;
    private readonly CancellationTokenSource _closed = new();
    private readonly Channel<byte[]> _notifications = Channel.CreateBounded<byte[]>(ApiLimits.MaxRemoteNotifications);
    private readonly Task<Frame> _response;

    /// <summary>Starts the call.</summary>
    public RemoteCall(Frame request, IActorRef client, ScopedToken token, ScopedTokens tokens, JsonRpcDispatcher api)
    {
        _id = request.CallId;
        Client = client;
        Token = token;
        Closed = _closed.Token;
        _response = Task.Run(() => RunAsync(request, tokens, api));
    }

    public IActorRef Client { get; }

    public ScopedToken Token { get; }

    /// <summary>Whether the client's demand for the next frame is pending.</summary>
    public bool IsPulled { get; set; }

    public CancellationToken Closed { get; }

    public Subscriptions Subscriptions { get; } = new();

    public static Frame Refuse(Guid id, Refusal refusal) =>
        new(FrameKind.Response, id, JsonRpcDispatcher.ErrorReply(null, JsonRpcException.FromRefusal(refusal)));

    public bool TryNotify(object notification) => _notifications.Writer.TryWrite(NotificationSerializer.Serialize(notification));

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
        var hasNotification = await _notifications.Reader.WaitToReadAsync();
        var frame = hasNotification ? new Frame(FrameKind.Notification, _id, await _notifications.Reader.ReadAsync()) : await _response;
        if (frame.Body.Length <= ApiLimits.MaxRemoteMessageBytes)
        {
            return frame;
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

    private async Task<Frame> RunAsync(Frame request, ScopedTokens tokens, JsonRpcDispatcher api)
    {
        RequestScope.Begin(ApiCaller.For(Token) with { Reader = LocalReader.ForToken(Token.Id, isCodingAgent: false) });
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(Closed);
        var watching = tokens.WatchAsync(Token, ended.Cancel, ended.Token);
        try
        {
            var response = await api.DispatchAsync(request.Body, request.Kind == FrameKind.Stream ? this : null, ended.Token);
            return new(FrameKind.Response, _id, response);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // After any other cancellation, nobody reads the response.
            return Refuse(_id, InvalidKey);
        }
        finally
        {
            _notifications.Writer.Complete();
            await ended.CancelAsync();
            await watching;
        }
    }
}
