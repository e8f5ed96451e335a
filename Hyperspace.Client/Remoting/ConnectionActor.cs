using System.Threading.Channels;
using Akka.Actor;
using Akka.Remote;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client.Remoting;

/// <summary>The addresses of a peer's processes, and the client's key.</summary>
internal sealed record ConnectionSettings(IReadOnlyList<Address> Addresses, ClientKey Key);

/// <summary>One attempt at a request. It has its own ID, so a late frame of an earlier attempt matches nothing.</summary>
internal sealed class Attempt(FrameKind kind, PreparedCall call)
{
    public Guid Id { get; } = Guid.NewGuid();

    /// <summary>The JSON-RPC messages. The peer sends one for each pull.</summary>
    public Channel<ReadOnlyMemory<byte>> Messages { get; } = Channel.CreateBounded<ReadOnlyMemory<byte>>(2);

    public bool IsStream => kind == FrameKind.Stream;

    /// <summary>The time spent waiting for a leader.</summary>
    public TimeSpan Waited { get; set; }

    public Frame ToFrame(ClientKey key) => new(kind, Id, call.Json, key.Secret);

    public void Fail(AttemptFailure failure, string reason) => Messages.Writer.TryComplete(new NoResponseException(failure, reason));

    /// <summary>The reader's demand or cancellation.</summary>
    public sealed record Signal(Attempt Attempt, FrameKind Kind);
}

/// <summary>Sends attempts to the peer's leader, which is the process that answers pings. Every attempt ends with a response or a failure.</summary>
internal sealed class ConnectionActor : ReceiveActor, IWithTimers
{
    private const string LostReason = "The connection to the peer's leader was lost.";
    private const string BusyReason = "The key has too many requests in flight. Use more keys.";
    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxSilence = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(3);

    private readonly ConnectionSettings _settings;
    private readonly ILogger _log;
    private readonly List<Attempt> _waiting = [];
    private readonly Dictionary<Guid, Attempt> _sent = [];
    private IActorRef? _leader;
    private TimeSpan _silence;
    private string? _addressError;

    public ConnectionActor(ConnectionSettings settings, ILogger log)
    {
        _settings = settings;
        _log = log;
        Receive<Attempt>(attempt =>
        {
            Send(attempt);
            if (!Timers.IsTimerActive(nameof(Tick)))
            {
                Timers.StartPeriodicTimer(nameof(Tick), new Tick(), _leader is null ? TimeSpan.Zero : PingInterval, PingInterval);
            }
        });
        Receive<Attempt.Signal>(OnSignal);
        Receive<byte[]>(bytes => OnFrame(Frame.Parse(bytes)));
        Receive<Tick>(_ => OnTick());
        Receive<DisassociatedEvent>(lost =>
        {
            if (lost.RemoteAddress == _leader?.Path.Address)
            {
                LoseLeader();
            }
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Context.System.EventStream.Subscribe(Self, typeof(DisassociatedEvent));

    protected override void PostStop()
    {
        LoseLeader();
        _waiting.ForEach(attempt => attempt.Fail(AttemptFailure.Unreachable, "The client has stopped."));
    }

    private void Send(Attempt attempt)
    {
        if (_leader is null)
        {
            _waiting.Add(attempt);
            return;
        }

        _sent.Add(attempt.Id, attempt);
        _leader.Tell(attempt.ToFrame(_settings.Key).ToBytes());
    }

    private void OnSignal(Attempt.Signal signal)
    {
        var (attempt, kind) = signal;
        if (_sent.ContainsKey(attempt.Id))
        {
            _leader.Tell(new Frame(kind, attempt.Id).ToBytes());
        }

        if (kind == FrameKind.Cancel)
        {
            _sent.Remove(attempt.Id);
            _waiting.Remove(attempt);
        }
    }

    private void OnFrame(Frame? frame)
    {
        switch (frame?.Kind)
        {
            case FrameKind.Hello when !_settings.Addresses.Contains(Sender.Path.Address):
                _addressError = $"The peer accepts messages only at {Sender.Path}. Use exactly that address, or change its akka-public setting.";
                _log.Misconfigured(_addressError);
                break;
            case FrameKind.Pong:
                OnPong();
                break;
            case FrameKind.Notification or FrameKind.Subscribed:
                _sent.GetValueOrDefault(frame.CallId)?.Messages.Writer.TryWrite(frame.Body);
                break;
            case FrameKind.Response when Take(frame) is { } attempt:
                attempt.Messages.Writer.TryWrite(frame.Body);
                attempt.Messages.Writer.TryComplete();
                break;
            case FrameKind.Unavailable:
                Take(frame)?.Fail(AttemptFailure.Unreachable, "The peer is starting or stopping.");
                break;
            case FrameKind.Busy:
                Take(frame)?.Fail(AttemptFailure.Busy, BusyReason);
                break;
            case FrameKind.Lost:
                Take(frame)?.Fail(AttemptFailure.Lost, LostReason);
                break;
        }
    }

    private Attempt? Take(Frame frame) => _sent.Remove(frame.CallId, out var attempt) ? attempt : null;

    private void OnPong()
    {
        if (!Sender.Equals(_leader))
        {
            LoseLeader();
            _leader = Sender;
            _log.Connected(Sender.Path.Address);
        }

        _silence = TimeSpan.Zero;
        _addressError = null;
        _waiting.ForEach(Send);
        _waiting.Clear();
    }

    private void OnTick()
    {
        if (_silence >= MaxSilence)
        {
            LoseLeader();
        }

        Ping();
        _silence += PingInterval;
        _waiting.RemoveAll(TryExpire);
        if (_waiting.Count + _sent.Count == 0)
        {
            Timers.Cancel(nameof(Tick));
        }
    }

    private bool TryExpire(Attempt attempt)
    {
        attempt.Waited += PingInterval;
        if (_addressError is not null)
        {
            return attempt.Messages.Writer.TryComplete(new HyperspaceException(_addressError, HyperspaceException.NoPeer));
        }

        if (attempt.Waited > DialTimeout)
        {
            const string Remedy = "Check the addresses with 'hyperspace status', and the key with 'hyperspace token list'.";
            attempt.Fail(AttemptFailure.Unreachable, $"No leader responded at {string.Join(", ", _settings.Addresses)}. {Remedy}");
        }

        return attempt.Waited > DialTimeout;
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
        foreach (var attempt in _sent.Values)
        {
            // The process may still be running, and would wait for the stream's next pull.
            if (attempt.IsStream)
            {
                _leader.Tell(new Frame(FrameKind.Cancel, attempt.Id).ToBytes());
            }

            attempt.Fail(AttemptFailure.Lost, LostReason);
        }

        _sent.Clear();
        _leader = null;
    }

    private sealed record Tick;
}
