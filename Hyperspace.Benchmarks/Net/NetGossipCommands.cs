using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Net;

/// <summary>Implements the gossip commands of the bare peer.</summary>
internal sealed class NetGossipCommands(GossipSubService pubSub, NetOutput output) : IDisposable
{
    private const int MaxInlineBytes = 64 * 1024;
    private const double MaxRate = 1_000_000;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (IDisposable Handle, ReceivedMeter? Meter)> _subscriptions = new(StringComparer.Ordinal);

    public NetReply Subscribe(NetRequest request)
    {
        var topic = NetCommandDispatcher.Require(request.Topic, "topic");
        lock (_gate)
        {
            if (_subscriptions.ContainsKey(topic))
            {
                throw new NetRequestException($"topic: already subscribed to '{topic}'. Unsubscribe first.");
            }

            var meter = request.Quiet ? new ReceivedMeter() : null;
            var handle = pubSub.Subscribe(topic, meter is null ? WriteMessageEvent : meter.Add);
            _subscriptions.Add(topic, (handle, meter));
        }

        return new NetReply();
    }

    public NetReply Unsubscribe(NetRequest request)
    {
        var topic = NetCommandDispatcher.Require(request.Topic, "topic");
        lock (_gate)
        {
            if (!_subscriptions.Remove(topic, out var subscription))
            {
                throw new NetRequestException($"topic: not subscribed to '{topic}'.");
            }

            subscription.Handle.Dispose();
        }

        return new NetReply();
    }

    public NetReply DescribeTopic(NetRequest request)
    {
        var topic = NetCommandDispatcher.Require(request.Topic, "topic");
        return new TopicReply([.. pubSub.GetMesh(topic).Select(p => p.ToString())], [.. pubSub.GetSubscribers(topic).Select(p => p.ToString())]);
    }

    /// <summary>
    /// Returns statistics on the messages received by a subscription in quiet mode, which counts messages instead of printing them. The statistics cover the
    /// time since the subscription started or was last reset.
    /// </summary>
    public NetReply GetReceivedStats(NetRequest request)
    {
        var topic = NetCommandDispatcher.Require(request.Topic, "topic");
        lock (_gate)
        {
            return _subscriptions.GetValueOrDefault(topic).Meter?.Read(request.Reset)
                ?? throw new NetRequestException($"topic: no quiet subscription to '{topic}'. Subscribe with \"quiet\":true first.");
        }
    }

    public NetReply GetScores(NetRequest request, IEnumerable<PeerId> connected)
    {
        var peers = request.Peer is null ? connected : [NetCommandDispatcher.RequirePeerId(request)];
        return new ScoreReply([.. peers.Select(peer => new ScoreLine(peer.ToString(), pubSub.GetScore(peer)))]);
    }

    public async Task<NetReply> PublishAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var topic = NetCommandDispatcher.Require(request.Topic, "topic");
        var start = RealTime.Clock.GetTimestamp();
        if (request.DataBase64 is not null || request.Data is not null)
        {
            var id = await pubSub.PublishAsync(topic, request.DataBase64 ?? Encoding.UTF8.GetBytes(request.Data!), cancellationToken);
            return new PublishReply(
                1,
                RealTime.Clock.GetElapsedTime(start).TotalMilliseconds,
                pubSub.GetSubscribers(topic).Count,
                Convert.ToBase64String(id.Span)
            );
        }

        var requestedSize = request.Size ?? throw new NetRequestException("data: one of data, dataBase64 or size is required.");
        var size = NetCommandDispatcher.RequireInRange(requestedSize, "size", 0, 0, 1 << 20);
        var count = NetCommandDispatcher.RequireInRange(request.Count, "count", 1, 1, int.MaxValue);
        if (request.Rate is { } rate and not (> 0 and <= MaxRate))
        {
            throw new NetRequestException($"rate: expected messages per second, greater than 0 and at most {MaxRate}.");
        }

        await PublishManyAsync(topic, size, count, request.Rate, cancellationToken);
        return new PublishReply(count, RealTime.Clock.GetElapsedTime(start).TotalMilliseconds, pubSub.GetSubscribers(topic).Count, null);
    }

    public void Dispose()
    {
        lock (_gate)
        {
            foreach (var (handle, _) in _subscriptions.Values)
            {
                handle.Dispose();
            }

            _subscriptions.Clear();
        }
    }

    /// <summary>
    /// Publishes messages at the given rate or, if no rate is given, as fast as peers accept them. Each message includes its send time, so the payloads differ.
    /// </summary>
    private async Task PublishManyAsync(string topic, int size, int count, double? rate, CancellationToken cancellationToken)
    {
        var data = RandomNumberGenerator.GetBytes(size);
        var start = RealTime.Clock.GetTimestamp();
        for (var sent = 0; sent < count; sent++)
        {
            while (rate is { } perSecond && RealTime.Clock.GetElapsedTime(start).TotalSeconds * perSecond < sent)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(1), RealTime.Clock, cancellationToken);
            }

            ReceivedMeter.Stamp(data);
            await pubSub.PublishAsync(topic, data, cancellationToken);
        }
    }

    private void WriteMessageEvent(PubSubMessage message)
    {
        var data = message.Data.Span;
        var evt = new MessageEvent(message.Topic, message.Author.ToString(), $"{message.SequenceNumber}", data.Length);
        if (data.Length > MaxInlineBytes)
        {
            output.Write(evt with { Sha256 = Convert.ToHexStringLower(SHA256.HashData(data)) });
        }
        else
        {
            output.Write(Utf8.IsValid(data) ? evt with { Data = Encoding.UTF8.GetString(data) } : evt with { DataBase64 = message.Data });
        }
    }
}
