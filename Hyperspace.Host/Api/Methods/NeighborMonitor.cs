using System.Collections.Concurrent;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Ping;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Provides a summary of the connected peers for clients that poll frequently. Each request pings only a limited number of peers in the background, so network
/// traffic does not grow with the number of peers. The peers with the oldest latency measurements are pinged first.
/// </summary>
internal sealed class NeighborMonitor(ISwitch network, NetworkMonitor monitor, PingService ping, PeerActors actors, TimeProvider time, ILoggingAdapter log)
{
    /// <summary>The maximum number of pings that one request starts.</summary>
    private const int MaxPingsPerRequest = 32;

    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LatencyMaxAge = TimeSpan.FromSeconds(15);
    private readonly ConcurrentDictionary<PeerId, LatencySample> _latencies = new();
    private int _pinging;

    /// <summary>Lists the currently connected peers with their path, latency and reputation.</summary>
    public async Task<IReadOnlyList<Dto.Neighbour>> ListAsync(CancellationToken cancellationToken)
    {
        var paths = monitor.GetPaths();
        var peers = ApiResults.MapAll(paths, p => p.Peer);
        RefreshLatencies(peers);
        var reputations = await actors.AskAsync<ActorKeys.Reputation, PeerReputations>(
            new ReputationCommands.GetReputations([.. peers.Select(p => p.ToString())]),
            cancellationToken: cancellationToken
        );
        return
        [
            .. paths.Zip(reputations.Reputations, (p, reputation) =>
                new Dto.Neighbour(
                    reputation.PeerId,
                    _latencies.GetValueOrDefault(p.Peer)?.Latency is { } latency ? ApiResults.ToMilliseconds(latency) : null,
                    ApiResults.RoundScore(reputation.Reputation),
                    reputation.IsDistrusted,
                    network.Find(p.Peer)?.AgentVersion,
                    ApiResults.FormatEnum(p.Path.Kind),
                    p.Path.Relay?.ToString(),
                    p.Path.IsLimited
                )
            ),
        ];
    }

    private void RefreshLatencies(IReadOnlyCollection<PeerId> peers)
    {
        foreach (var gone in _latencies.Keys.Except(peers))
        {
            _latencies.TryRemove(gone, out _);
        }

        if (Interlocked.Exchange(ref _pinging, 1) == 1)
        {
            return;
        }

        var now = time.GetTimestamp();
        var due = peers
            .Where(p => !_latencies.TryGetValue(p, out var known) || time.GetElapsedTime(known.At, now) > LatencyMaxAge)
            .OrderBy(p => _latencies.GetValueOrDefault(p)?.At ?? long.MinValue)
            .Take(MaxPingsPerRequest);
        var pings = Task.WhenAll(due.Select(PingAsync));
        pings.LogFailure(log, "ping the neighbors");
        _ = pings.ContinueWith(_ => Interlocked.Exchange(ref _pinging, 0), TaskScheduler.Default);
    }

    private async Task PingAsync(PeerId peer)
    {
        TimeSpan? latency = null;
        try
        {
            using var timeout = new CancellationTokenSource(PingTimeout, time);
            latency = await ping.PingAsync(peer, timeout.Token);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The peer did not respond, so its latency is reported as null.
        }

        _latencies[peer] = new LatencySample(latency, time.GetTimestamp());
    }

    private sealed record LatencySample(TimeSpan? Latency, long At);
}
