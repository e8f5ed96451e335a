using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Stores the peer's recent events and sends them to subscribed clients at most a few times per second. There is no queue per client. A client that falls
/// behind receives only the latest events, plus the number of tool calls that it missed.
/// </summary>
internal sealed class ActivityActor : HandlerActor, IWithTimers
{
    /// <summary>The minimum interval between notifications.</summary>
    public static readonly TimeSpan NotifyInterval = TimeSpan.FromMilliseconds(250);

    private readonly Queue<Dto.PeerEvent> _events = new(DashboardLimits.MaxEvents);
    private readonly Dictionary<INotificationSink, (long Events, long Calls)> _watchers = [];
    private readonly IDisposable _observation;
    private readonly TimeProvider _time;
    private readonly string _self;
    private long _total;
    private long _calls;

    public ActivityActor(ISwitch network, TimeProvider time)
    {
        _self = network.LocalPeer.ToString();
        _time = time;

        Receive<CallServed>(OnCallServed);
        Receive<SessionStepDone>(OnStepDone);
        Receive<ConnectionChanged>(change => Add(CreateNextEvent(change.Kind, "", change.Peer.ToString())));
        Receive<Watch>(OnWatch);
        Receive<Unwatch>(unwatch => _watchers.Remove(unwatch.Client));
        Receive<NotifyTick>(_ => NotifyWatchers());
        _observation = network.Observe(new Observer(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PostStop() => _observation.Dispose();

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(CallServed));
        Context.System.EventStream.Subscribe(Self, typeof(SessionStepDone));
    }

    private void OnCallServed(CallServed served)
    {
        var sale = CreateNextEvent("sale", served.Tool, served.Caller?.Value) with
        {
            Amount = served.Earned.ToDecimal(),
            Currency = served.Earned.Currency.Code,
            Ok = served.Ok,
            DurationMs = ApiResults.ToMilliseconds(served.Duration),
            Error = served.Error,
        };
        Add(sale);
    }

    private void OnStepDone(SessionStepDone done)
    {
        // A task's cost is the sum of its calls, which have their own events.
        if (done.Step.Kind == StepKinds.Task)
        {
            return;
        }

        var call = CreateNextEvent("call", done.Step.Name, GetRemoteProvider(done.Step.Name)) with
        {
            SessionId = done.SessionId.Value,
            Amount = done.Step.Cost.ToDecimal(),
            Currency = done.Step.Cost.Currency.Code,
            Ok = done.Step.Ok,
            DurationMs = ApiResults.ToMilliseconds(done.Step.Duration),
            Error = done.Step.Error,
        };
        Add(call);
    }

    private void OnWatch(Watch watch)
    {
        if (watch.Client is { } client)
        {
            _watchers[client] = (_total, _calls);
        }

        Sender.Tell(new Dto.PeerEvents([.. _events], 0));
    }

    /// <summary>Extracts the provider's peer id from a tool id. Returns null if the provider is this peer or the string is not a tool id.</summary>
    private string? GetRemoteProvider(string name)
    {
        var slash = name.IndexOf('/', StringComparison.Ordinal);
        if (slash <= 0 || !PeerId.TryParse(name[..slash], out var peer))
        {
            return null;
        }

        var id = peer.ToString();
        return id == _self ? null : id;
    }

    private Dto.PeerEvent CreateNextEvent(string kind, string name, string? peerId) =>
        new(_total + 1, _time.GetUtcNow(), kind, name, peerId, SessionId: null, Amount: 0, Currency: null, Ok: true, DurationMs: null, Error: null);

    private void Add(Dto.PeerEvent evt)
    {
        if (_events.Count == DashboardLimits.MaxEvents)
        {
            _events.Dequeue();
        }

        _events.Enqueue(evt);
        _total++;
        if (IsCall(evt))
        {
            _calls++;
        }

        if (_watchers.Count > 0 && !Timers.IsTimerActive(nameof(NotifyTick)))
        {
            Timers.StartSingleTimer(nameof(NotifyTick), NotifyTick.Instance, NotifyInterval);
        }
    }

    private void NotifyWatchers()
    {
        foreach (var (client, seen) in _watchers.ToList())
        {
            var newEvents = _events.Where(e => e.Number > seen.Events).ToList();
            var missedCalls = _calls - seen.Calls - newEvents.Count(IsCall);
            if (client.Closed.IsCancellationRequested)
            {
                _watchers.Remove(client);
            }
            else if (newEvents.Count > 0 && client.TryNotify(new Dto.PeerEvents(newEvents, missedCalls)))
            {
                _watchers[client] = (_total, _calls);
            }
        }

        if (_watchers.Values.Any(seen => seen.Events < _total))
        {
            Timers.StartSingleTimer(nameof(NotifyTick), NotifyTick.Instance, NotifyInterval);
        }
    }

    private static bool IsCall(Dto.PeerEvent evt) => evt.Kind is "sale" or "call";

    /// <summary>A message that requests the peer's latest events and optionally subscribes a client to later events.</summary>
    /// <param name="Client">The client to notify, or null to get the latest events without subscribing.</param>
    public sealed record Watch(INotificationSink? Client);

    /// <summary>Unsubscribes a client from events.</summary>
    public sealed record Unwatch(INotificationSink Client);

    private sealed record ConnectionChanged(string Kind, PeerId Peer);

    private sealed class Observer(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new ConnectionChanged("connected", peer.Peer));

        public void PeerDisconnected(PeerId peer) => actor.Tell(new ConnectionChanged("disconnected", peer));
    }

    private sealed record NotifyTick
    {
        public static readonly NotifyTick Instance = new();
    }
}
