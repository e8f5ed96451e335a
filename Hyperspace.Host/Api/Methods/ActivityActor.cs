using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Transport;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Keeps what happened at this peer lately and tells clients that watch it, a few times a second at most. It queues nothing for them: one that reads
/// slowly gets the latest and how many were left out.
/// </summary>
internal sealed class ActivityActor : HandlerActor, IWithTimers
{
    /// <summary>Time between notifications.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private readonly Queue<Dto.PeerEvent> _events = new(DashboardLimits.Events);
    private readonly Dictionary<INotifications, (long Events, long Calls)> _seen = [];
    private readonly HashSet<string> _peers = new(StringComparer.Ordinal);
    private readonly TimeProvider _time;
    private readonly string _self;
    private long _total;
    private long _calls;

    /// <summary>Makes the actor.</summary>
    /// <param name="connections">Tells of peers that come and go.</param>
    /// <param name="self">This peer's id.</param>
    /// <param name="time">The clock.</param>
    public ActivityActor(IActorRef connections, PeerId self, TimeProvider time)
    {
        (_self, _time) = (self.ToString(), time);
        Receive<CallServed>(served =>
            Add("sale", served.Tool, served.Caller?.Value, e =>
                e with
                {
                    Amount = served.Earned.ToDecimal(),
                    Currency = served.Earned.Currency.Code,
                    Ok = served.Ok,
                    DurationMs = ApiResults.Milliseconds(served.Duration),
                    Error = served.Error,
                }
            )
        );
        Receive<SessionStepDone>(done =>
            Add("call", done.Step.Name, ProviderOf(done.Step.Name), e =>
                e with
                {
                    SessionId = done.SessionId.Value,
                    Amount = done.Step.Cost.ToDecimal(),
                    Currency = done.Step.Cost.Currency.Code,
                    Ok = done.Step.Ok,
                    DurationMs = ApiResults.Milliseconds(done.Step.Duration),
                    Error = done.Step.Error,
                }
            )
        );
        Receive<ConnectionsSubscribed>(all =>
        {
            // What was missed while the connections started anew.
            foreach (var gone in _peers.Except(all.Peers.Select(p => p.PeerId)).ToList())
            {
                Down(gone);
            }

            foreach (var peer in all.Peers)
            {
                Up(peer.PeerId);
            }
        });
        Receive<PeerUp>(up => Up(up.Peer.PeerId));
        Receive<PeerDown>(down => Down(down.PeerId));
        Receive<PeerChanged>(_ => { });
        Receive<Watch>(watch =>
        {
            if (watch.Client is { } client)
            {
                _seen[client] = (_total, _calls);
            }

            Sender.Tell(new Dto.PeerEvents([.. _events], 0));
        });
        Receive<Unwatch>(unwatch => _seen.Remove(unwatch.Client));
        Receive<Due>(_ => Tell());
        connections.Tell(new ConnectionCommands.Subscribe());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(CallServed));
        Context.System.EventStream.Subscribe(Self, typeof(SessionStepDone));
    }

    /// <summary>The peer that a tool's id names; null for this one, and for what is no tool.</summary>
    private string? ProviderOf(string name) =>
        name.IndexOf('/', StringComparison.Ordinal) is var end and > 0 && PeerId.TryParse(name[..end], out var peer) && peer.ToString() is var id && id != _self
            ? id
            : null;

    private void Up(string peerId)
    {
        if (_peers.Add(peerId))
        {
            Add("connected", "", peerId);
        }
    }

    private void Down(string peerId)
    {
        if (_peers.Remove(peerId))
        {
            Add("disconnected", "", peerId);
        }
    }

    private void Add(string kind, string name, string? peerId, Func<Dto.PeerEvent, Dto.PeerEvent>? with = null)
    {
        var happened = new Dto.PeerEvent(++_total, _time.GetUtcNow(), kind, name, peerId, null, 0, null, true, null, null);
        if (_events.Count == DashboardLimits.Events)
        {
            _events.Dequeue();
        }

        _events.Enqueue(with?.Invoke(happened) ?? happened);
        _calls += IsCall(happened) ? 1 : 0;
        if (_seen.Count > 0 && !Timers.IsTimerActive(nameof(Due)))
        {
            Timers.StartSingleTimer(nameof(Due), Due.Instance, Pause);
        }
    }

    private void Tell()
    {
        foreach (var (client, seen) in _seen.ToList())
        {
            var news = _events.Where(e => e.Number > seen.Events).ToList();
            if (client.Closed.IsCancellationRequested)
            {
                _seen.Remove(client);
            }
            else if (news.Count > 0 && client.TryNotify(new Dto.PeerEvents(news, _calls - seen.Calls - news.Count(IsCall))))
            {
                _seen[client] = (_total, _calls);
            }
        }

        if (_seen.Values.Any(seen => seen.Events < _total))
        {
            Timers.StartSingleTimer(nameof(Due), Due.Instance, Pause);
        }
    }

    private static bool IsCall(Dto.PeerEvent happened) => happened.Kind is "sale" or "call";

    /// <summary>Answered with the latest events; a client is told of further ones.</summary>
    /// <param name="Client">Whom to tell; null: nobody.</param>
    public sealed record Watch(INotifications? Client);

    /// <summary>A client watches no more.</summary>
    public sealed record Unwatch(INotifications Client);

    private sealed record Due
    {
        public static readonly Due Instance = new();
    }
}
