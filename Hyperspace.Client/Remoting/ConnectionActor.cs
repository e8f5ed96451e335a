using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Akka.Remote;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>The validated arguments of <see cref="HyperspaceHostingExtensions.WithHyperspace"/>.</summary>
internal sealed record ConnectionSettings(IReadOnlyList<Address> Addresses, ClientKey Key, TimeSpan ConnectTimeout);

/// <summary>
/// Sends calls to the peer's leader, which is the process that answers pings. An interrupted call is sent again only if that cannot repeat its work or its
/// payment. Every call ends with one result or one failure.
/// </summary>
internal sealed class ConnectionActor : ReceiveActor, IWithTimers
{
    private const string InvalidParams = "INVALID_PARAMS";
    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(500);

    private readonly ConnectionSettings _settings;
    private readonly ILoggingAdapter _log;
    private readonly List<PendingCall> _waiting = [];

    // Each attempt has its own ID, so a late frame of an earlier attempt matches nothing.
    private readonly Dictionary<Guid, PendingCall> _sent = [];
    private IActorRef? _leader;
    private TimeSpan _silence;
    private string? _addressError;

    public ConnectionActor(ConnectionSettings settings, ILoggingAdapter log)
    {
        _settings = settings;
        _log = log;
        Receive<IRequest>(request => Accept(request, correlationId: null));
        Receive<PeerRequest>(request => Accept(request.Request, request.CorrelationId));
        Receive<StreamCall>(Enqueue);
        Receive<StreamCall.Signal>(OnSignal);
        Receive<byte[]>(bytes => OnFrame(Frame.Parse(bytes)));
        Receive<Tick>(_ => OnTick());
        Receive<DisassociatedEvent>(lost =>
        {
            if (lost.RemoteAddress == _leader?.Path.Address)
            {
                LoseLeader();
            }
        });
        ReceiveAny(other => Reject(null, $"{other.GetType().Name} is not a request. Send a record of Hyperspace.Client.Api, or a {nameof(PeerRequest)}."));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Context.System.EventStream.Subscribe(Self, typeof(DisassociatedEvent));

    protected override void PostStop()
    {
        LoseLeader();
        FailWaiting(_ => true, "The client has stopped.");
    }

    private static void FailInDoubt(PendingCall call, string reason)
    {
        var remedy = call.Request.Key is { } key ? $" Retry only with the idempotency key '{key}'." : "";
        call.Fail(PeerFailure.OutcomeUnknown, $"{call.Request.Method} was interrupted, and may have taken effect. {reason}{remedy}");
    }

    private void Reject(object? correlationId, string message) =>
        Sender.Tell(ActorCall.CreateFailure(correlationId, InvalidParams, message), ActorRefs.NoSender);

    private void Accept(IRequest request, object? correlationId)
    {
        try
        {
            Enqueue(new ActorCall(request, Sender, correlationId));
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or ArgumentException)
        {
            Reject(correlationId, $"The request cannot be written as JSON: {e.Message}");
        }
    }

    private void Enqueue(PendingCall call)
    {
        if (call.Request.Json.Length > FrameTransport.MaxBodyBytes)
        {
            call.Fail("TOO_LARGE", $"The request has {call.Request.Json.Length} bytes; the maximum is {FrameTransport.MaxBodyBytes}. Send less data.");
            return;
        }

        if (_waiting.Count + _sent.Count >= FrameTransport.MaxCalls)
        {
            call.Fail("RATE_LIMITED", $"The client has the maximum of {FrameTransport.MaxCalls} requests in flight. Nothing was sent. Retry later.");
            return;
        }

        Send(call);
        if (!Timers.IsTimerActive(nameof(Tick)))
        {
            Timers.StartPeriodicTimer(nameof(Tick), new Tick(), _leader is null ? TimeSpan.Zero : PingInterval, PingInterval);
        }
    }

    private void Send(PendingCall call)
    {
        if (_leader is null)
        {
            _waiting.Add(call);
            return;
        }

        var id = Guid.NewGuid();
        _sent.Add(id, call);
        _leader.Tell(new Frame(call is StreamCall ? FrameKind.Stream : FrameKind.Call, id, call.Request.Json, _settings.Key.Secret).ToBytes());
    }

    private void SendWaiting()
    {
        var calls = _waiting.ToList();
        _waiting.Clear();
        calls.ForEach(Send);
    }

    private void OnSignal(StreamCall.Signal signal)
    {
        var id = _sent.FirstOrDefault(sent => sent.Value == signal.Call).Key;
        if (id != Guid.Empty)
        {
            _leader.Tell(new Frame(signal.Kind, id).ToBytes());
        }

        if (signal.Kind == FrameKind.Cancel)
        {
            _sent.Remove(id);
            _waiting.Remove(signal.Call);
        }
    }

    private void OnFrame(Frame? frame)
    {
        switch (frame?.Kind)
        {
            case FrameKind.Hello when !_settings.Addresses.Contains(Sender.Path.Address):
                _addressError = $"The peer accepts messages only at {Sender.Path}. Use exactly that address, or change its akka-public setting.";
                _log.Error(_addressError);
                break;
            case FrameKind.Pong:
                OnPong();
                break;
            case FrameKind.Notification or FrameKind.Subscribed when _sent.GetValueOrDefault(frame.CallId) is StreamCall stream:
                stream.Notify(JsonNode.Parse(frame.Body.Span)!);
                break;
            case FrameKind.Unavailable or FrameKind.Lost or FrameKind.Response:
                EndAttempt(frame);
                break;
        }
    }

    private void EndAttempt(Frame frame)
    {
        if (!_sent.Remove(frame.CallId, out var call))
        {
            return;
        }

        switch (frame.Kind)
        {
            case FrameKind.Unavailable:
                _waiting.Add(call);
                break;
            case FrameKind.Lost:
                Interrupt(call);
                break;
            case FrameKind.Response:
                OnResponse(call, frame);
                break;
        }
    }

    private void OnPong()
    {
        if (!Sender.Equals(_leader))
        {
            LoseLeader();
            _leader = Sender;
            _log.Info("Connected to the Hyperspace peer at {0}", Sender.Path.Address);
        }

        _silence = TimeSpan.Zero;
        _addressError = null;
        SendWaiting();
    }

    private void OnResponse(PendingCall call, Frame frame)
    {
        try
        {
            call.Complete(PreparedCall.GetResult(JsonNode.Parse(frame.Body.Span)!));
        }
        catch (HyperspaceException e) when (call.MayHaveRun && e.Code is PeerFailure.Unreachable or "PAYMENT_PENDING" or "RATE_LIMITED" or "JOURNAL_FAILED")
        {
            // A new leader needs time to reach the seller and to resolve the interrupted payment.
            _waiting.Add(call);
        }
        catch (HyperspaceException e) when (call.MayHaveRun && call.Request.Key is not null)
        {
            // The refusal may apply only to this attempt.
            FailInDoubt(call, $"Its retry failed with {e.Code}: {e.Message}");
        }
        catch (HyperspaceException e)
        {
            call.Fail(e.Code ?? InvalidParams, e.Message);
        }
        catch (JsonException e)
        {
            call.Fail(PeerFailure.OutcomeUnknown, $"The result of {call.Request.Method} is unreadable. Use the package of the peer's version. {e.Message}");
        }
    }

    private void OnTick()
    {
        if (_silence >= _settings.ConnectTimeout)
        {
            LoseLeader();
        }

        var isMisaddressed = _leader is null && _addressError is not null;
        var timeoutReason =
            $"No leader served it within {_settings.ConnectTimeout.TotalSeconds} s at {string.Join(", ", _settings.Addresses)}. "
            + "Check the addresses with 'hyperspace status', and the key with 'hyperspace token list'.";
        FailWaiting(call => isMisaddressed || call.Waited >= _settings.ConnectTimeout, _addressError ?? timeoutReason);
        Ping();
        foreach (var call in _waiting)
        {
            call.Waited += PingInterval;
        }

        _silence += PingInterval;
        if (_waiting.Count + _sent.Count == 0)
        {
            Timers.Cancel(nameof(Tick));
        }
    }

    private void Ping()
    {
        _leader?.Tell(Frame.CreatePing(_sent.Keys).ToBytes());

        // A hung leader keeps its connection open, so only a response from its successor reveals the failover.
        if (_leader is null || _silence > TimeSpan.Zero)
        {
            foreach (var address in _settings.Addresses)
            {
                Context.ActorSelection(FrameTransport.GetActorPath(address)).Tell(Frame.CreatePing([]).ToBytes());
            }
        }
    }

    private void LoseLeader()
    {
        foreach (var (id, call) in _sent)
        {
            // The process may still be running, and would wait for the stream's next pull.
            if (call is StreamCall)
            {
                _leader.Tell(new Frame(FrameKind.Cancel, id).ToBytes());
            }

            Interrupt(call);
        }

        _sent.Clear();
        _leader = null;
    }

    private void Interrupt(PendingCall call)
    {
        if (!call.Request.IsRepeatable)
        {
            call.Fail(PeerFailure.OutcomeUnknown, $"The connection to the leader was lost. Check whether {call.Request.Method} took effect before you retry.");
            return;
        }

        call.MayHaveRun = true;
        call.Waited = _silence;
        _waiting.Add(call);
    }

    private void FailWaiting(Predicate<PendingCall> isDue, string reason)
    {
        foreach (var call in _waiting.FindAll(isDue))
        {
            if (call.MayHaveRun)
            {
                FailInDoubt(call, reason);
            }
            else
            {
                call.Fail(PeerFailure.Unreachable, $"{call.Request.Method} was not started. {reason}");
            }
        }

        _waiting.RemoveAll(isDue);
    }

    private sealed record Tick;
}
