using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>
/// A deterministic, single-threaded network simulation in virtual time, without sockets. The same seed produces the same run. RPCs are passed as objects but
/// counted at their encoded size. Each message is signed once by its author and then treated as verified by all nodes, so decoding and signature checks are not
/// simulated. This file handles events and links. The <c>.Membership</c> file handles joining, leaving and dialing.
/// </summary>
internal sealed partial class GossipSimulation
{
    /// <summary>The topic that every node subscribes to.</summary>
    public const string Topic = "hyperspace/trajectories/simulated";

    private const int MaxControlRpcSize = 512 << 10;
    private const int MaxForgedRpcSize = 4 << 20;
    private readonly TopicTable _topicNames = new();
    private readonly EventQueue<Event> _events = new();
    private readonly Dictionary<SignedMessage, MessageTrack> _tracks = new(ReferenceEqualityComparer.Instance);
    private readonly int _seed;
    private readonly Random _random;
    private ulong _sequence;
    private (IReadOnlyList<ReadOnlyMemory<byte>>? Ids, int Size) _lastIHave;

    public GossipSimulation(int seed, NetworkModel? model = null, GossipSubParameters? parameters = null)
    {
        _seed = seed;
        _random = new Random(seed);
        Model = model ?? new NetworkModel();
        Parameters = parameters ?? new GossipSubParameters();
    }

    private enum EventKind : byte
    {
        Message,
        Control,
        Heartbeat,
        Open,
        Closed,
        Callback,
    }

    public NetworkModel Model { get; set; }

    public GossipSubParameters Parameters { get; }

    /// <summary>The validator that every node applies to every message, or null to accept all messages without validation.</summary>
    public Func<SignedMessage, Validation>? Validator { get; set; }

    /// <summary>The cache of verified authors. All nodes share it, as they share signature verification results.</summary>
    public AuthorCache Authors { get; } = new();

    /// <summary>The shared list to which routers append their effects, one router at a time.</summary>
    public List<GossipEffect> Effects { get; } = [];

    /// <summary>The virtual milliseconds since the start.</summary>
    public long Now => _events.Now;

    /// <summary>The traffic that honest peers have sent and received so far.</summary>
    public GossipTraffic Traffic { get; private set; }

    /// <summary>The number of messages that are being tracked.</summary>
    public int TrackedCount => _tracks.Count;

    public int NextSeed() => _random.Next();

    /// <summary>Advances virtual time and handles the events that become due.</summary>
    public void Run(long milliseconds)
    {
        var end = Now + milliseconds;
        while (_events.TryDequeue(end, out var e))
        {
            Handle(e);
        }
    }

    /// <summary>Schedules an action to run after the given number of virtual milliseconds.</summary>
    public void Schedule(long milliseconds, Action action) => _events.Schedule(Now + milliseconds, new Event(EventKind.Callback, null, null, action, 0));

    /// <summary>Signs and publishes a payload from the given node, and starts tracking the message.</summary>
    public MessageTrack Publish(RouterNode author, ReadOnlySpan<byte> data)
    {
        var message = Sign(author.Number, data);
        Span<byte> header = stackalloc byte[32];
        var track = new MessageTrack(message, author, Now, Nodes.Count, GossipRpcCodec.WriteMessageHeader(header, message) + message.Encoded.Length);
        track.RecordArrival(author.Number, Now, 0);
        _tracks[message] = track;
        author.Publish(message);
        return track;
    }

    /// <summary>Creates a message that is signed by the given peer.</summary>
    public SignedMessage Sign(int author, ReadOnlySpan<byte> data)
    {
        using var keys = SimulatedPeers.CreateKeys(author);
        return SignedMessage.Sign(keys, new Author(SimulatedPeers.GetId(author), keys.PublicKey), Topic, data, ++_sequence, Parameters.MessageIdForm);
    }

    /// <summary>Stops tracking a message.</summary>
    public void StopTracking(MessageTrack track) => _tracks.Remove(track.Message);

    /// <summary>Records the first delivery of a message to a node's application.</summary>
    public void RecordDelivery(GossipNode node, SignedMessage message, int hops)
    {
        if (_tracks.TryGetValue(message, out var track))
        {
            track.RecordArrival(node.Number, Now, hops);
        }
    }

    /// <summary>Records that a node received duplicate messages.</summary>
    public void RecordDuplicates(long count) => Traffic = Traffic with { Duplicates = Traffic.Duplicates + count };

    public void Send(GossipNode from, PeerId to, SignedMessage message)
    {
        if (!from.Links.TryGetValue(to, out var link))
        {
            return;
        }

        var isTracked = _tracks.TryGetValue(message, out var track);
        Span<byte> header = stackalloc byte[32];
        var size = isTracked ? track!.FrameSize : GossipRpcCodec.WriteMessageHeader(header, message) + message.Encoded.Length;
        if (from.IsHonest)
        {
            Traffic = Traffic with { Messages = Traffic.Messages + 1, Bytes = Traffic.Bytes + size };
        }

        Transmit(from, link, EventKind.Message, message, isTracked ? track!.GetHops(from.Number) + 1 : 0);
    }

    public void Send(GossipNode from, PeerId to, GossipRpc control)
    {
        if (!from.Links.TryGetValue(to, out var link))
        {
            return;
        }

        var size = GetEncodedSize(control);
        if (from.IsHonest)
        {
            Traffic = Traffic with { Controls = Traffic.Controls + 1, Bytes = Traffic.Bytes + size, ControlBytes = Traffic.ControlBytes + size };
        }

        Transmit(from, link, EventKind.Control, control, 0);
    }

    /// <summary>Sends an RPC forged by an attacker. The RPC passes through the codec, because the codec's limits are part of the defense.</summary>
    public void SendForged(GossipNode from, IReadOnlyCollection<PeerId> to, GossipRpc control)
    {
        foreach (var frame in GossipRpcCodec.EncodeControl(control, MaxForgedRpcSize))
        {
            _ = Varint.Read(frame, out var prefix);
            if (GossipRpcCodec.Decode(frame.AsSpan(prefix), _topicNames, Parameters) is not { } rpc)
            {
                continue;
            }

            foreach (var peer in to)
            {
                if (from.Links.TryGetValue(peer, out var link))
                {
                    Transmit(from, link, EventKind.Control, rpc, 0);
                }
            }
        }
    }

    private void Transmit(GossipNode from, GossipLink link, EventKind kind, object payload, int hops)
    {
        if (Model.ShouldDrop(_random) || IsPartitioned(link))
        {
            return;
        }

        var to = link.GetOtherEnd(from);
        var at = link.ScheduleArrival(to, Now + Model.SampleDelay(link.Latency, _random));
        _events.Schedule(at, new Event(kind, to, link, payload, hops));
    }

    private void Handle(in Event e)
    {
        switch (e.Kind)
        {
            case EventKind.Message when e.Link!.IsOpen && e.Node!.IsOnline:
                e.Node.Receive(e.Link, (SignedMessage)e.Payload!, e.Hops);
                break;
            case EventKind.Control when e.Link!.IsOpen && e.Node!.IsOnline:
                e.Node.Receive(e.Link, (GossipRpc)e.Payload!);
                break;
            case EventKind.Heartbeat when e.Node!.IsOnline:
                e.Node.Heartbeat();
                MaintainConnections(e.Node);
                ScheduleHeartbeat(e.Node, (long)Parameters.HeartbeatInterval.TotalMilliseconds);
                break;
            case EventKind.Open:
                OnOpened(e.Link!);
                break;
            case EventKind.Closed:
                OnClosed(e.Node!, e.Link!);
                break;
            case EventKind.Callback:
                ((Action)e.Payload!)();
                break;
        }
    }

    private void ScheduleHeartbeat(GossipNode node, long wait) => _events.Schedule(Now + wait, new Event(EventKind.Heartbeat, node, null, null, 0));

    private int GetEncodedSize(GossipRpc control)
    {
        // Cache the size: a heartbeat announces the same IDs to several peers, and these are the most common RPCs.
        var announcement = control is { IHave: [var ihave], Subscriptions: null, IWant: null, Graft: null, Prune: null, IDontWant: null } ? ihave.Ids : null;
        if (announcement is not null && ReferenceEquals(announcement, _lastIHave.Ids))
        {
            return _lastIHave.Size;
        }

        var size = 0;
        foreach (var frame in GossipRpcCodec.EncodeControl(control, MaxControlRpcSize))
        {
            size += frame.Length;
        }

        if (announcement is not null)
        {
            _lastIHave = (announcement, size);
        }

        return size;
    }

    private readonly record struct Event(EventKind Kind, GossipNode? Node, GossipLink? Link, object? Payload, int Hops);
}

/// <summary>The traffic sent by honest peers, at its encoded size, and the number of duplicates that they received.</summary>
internal readonly record struct GossipTraffic(long Messages, long Controls, long Bytes, long ControlBytes, long Duplicates)
{
    public static GossipTraffic operator -(GossipTraffic a, GossipTraffic b) =>
        new(a.Messages - b.Messages, a.Controls - b.Controls, a.Bytes - b.Bytes, a.ControlBytes - b.ControlBytes, a.Duplicates - b.Duplicates);
}
