using Akka.Actor;
using Akka.Remote;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Remoting;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>Passes the frames of other actor systems to the API's dispatcher. It knows no method, so a new method needs no code here.</summary>
internal sealed class RemoteApiActor : HandlerActor
{
    private readonly Lazy<JsonRpcDispatcher> _api;
    private readonly ScopedTokens _tokens;
    private readonly Func<bool> _isServing;
    private readonly Dictionary<Guid, RemoteCall> _calls = [];

    public RemoteApiActor(Lazy<JsonRpcDispatcher> api, ScopedTokens tokens, Func<bool> isServing)
    {
        _api = api;
        _tokens = tokens;
        _isServing = isServing;
        Receive<byte[]>(bytes => OnFrame(Frame.Parse(bytes)));
        Receive<Output>(Deliver);
        Receive<DisassociatedEvent>(lost => EndAll(call => call.Client.Path.Address == lost.RemoteAddress));
    }

    protected override void PostStop() => EndAll(_ => true);

    private void OnFrame(Frame? frame)
    {
        switch (frame?.Kind)
        {
            case FrameKind.Ping:
                OnPing(frame);
                break;
            case FrameKind.Call or FrameKind.Stream when !_calls.ContainsKey(frame.CallId):
                Start(frame);
                break;
            case FrameKind.Pull when _calls.GetValueOrDefault(frame.CallId) is { IsPulled: false } call:
                Pull(frame.CallId, call);
                break;
            case FrameKind.Cancel:
                _calls.GetValueOrDefault(frame.CallId)?.HasLeft = true;
                End(frame.CallId);
                break;
        }
    }

    // A call is listed until its response is sent, and messages stay in order, so a client never takes a finished call for lost.
    private void OnPing(Frame ping)
    {
        foreach (var id in ping.ReadCallIds().Where(id => !_calls.ContainsKey(id)))
        {
            Respond(new(FrameKind.Lost, id));
        }

        if (_isServing())
        {
            Respond(new(FrameKind.Pong));
        }
    }

    private void Start(Frame request)
    {
        if (!_isServing())
        {
            Respond(new(FrameKind.Unavailable, request.CallId));
        }
        else if (_tokens.Authenticate(request.Secret) is not { IsAkkaKey: true } token)
        {
            Respond(RemoteCall.Refuse(request.CallId, RemoteCall.InvalidKey));
        }
        else if (IsBusy(token, request))
        {
            Respond(new(FrameKind.Busy, request.CallId));
        }
        else
        {
            var call = new RemoteCall(request, Sender, token, _tokens, _api.Value);
            _calls.Add(request.CallId, call);
            Pull(request.CallId, call);
        }
    }

    private bool IsBusy(ScopedToken token, Frame request)
    {
        var count = _calls.Count < ApiLimits.MaxLongRemoteCalls ? 0 : _calls.Values.Count(call => call.Token.Name == token.Name);
        return count >= ApiLimits.MaxRemoteCalls
            || (count >= ApiLimits.MaxLongRemoteCalls && request.Kind == FrameKind.Call && CallScanner.IsLongRunning(request.Body.Span));
    }

    private void Pull(Guid id, RemoteCall call)
    {
        call.IsPulled = true;
        call.ReadAsync().PipeTo(Self, success: frame => new Output(call, frame), failure: _ => new Output(call, new(FrameKind.Lost, id)));
    }

    private void Deliver(Output output)
    {
        var (call, frame) = output;
        if (_calls.GetValueOrDefault(frame.CallId) != call)
        {
            return;
        }

        call.IsPulled = false;
        call.Client.Tell(frame.ToBytes());
        if (frame.Kind is not (FrameKind.Notification or FrameKind.Subscribed))
        {
            End(frame.CallId);
        }
    }

    private void Respond(Frame frame) => Sender.Tell(frame.ToBytes());

    private void EndAll(Func<RemoteCall, bool> isEnded) => _calls.Where(call => isEnded(call.Value)).Select(call => call.Key).ToList().ForEach(End);

    private void End(Guid id)
    {
        if (_calls.Remove(id, out var call))
        {
            call.Dispose();
        }
    }

    private sealed record Output(RemoteCall Call, Frame Frame);
}
