using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Matrix.Sync;

/// <summary>
/// Keeps the success and failure counts of capabilities in sync with other peers, using the <c>matrix.sync</c> RPC method. The actor fetches missing signed
/// envelopes from each peer that connects, and periodically from a random neighbor. <see cref="MatrixActor"/> handles incoming sync requests.
/// </summary>
internal sealed class MatrixSyncActor : HandlerActor, IWithTimers
{
    // An upper bound: a peer's new envelopes always fit in fewer replies than this.
    private const int MaxRounds = 1024;
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ActiveSyncInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan IdleSyncInterval = TimeSpan.FromSeconds(30);

    private readonly IActorRef _matrix;
    private readonly MatrixServices _services;
    private readonly SyncSchedule _schedule = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private IDisposable? _observation;
    private bool _hasChanges;

    public MatrixSyncActor(IActorRef matrix, MatrixServices services)
    {
        (_matrix, _services) = (matrix, services);
        Receive<NeighborConnected>(connected => SyncWith(connected.Peer));
        Receive<SyncDue>(_ => SyncWithRandomNeighbor());
        Receive<MatrixSyncMessages.Merged>(merged => _hasChanges |= merged.HasChanges);
        Receive<SyncEnded>(OnSyncEnded);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        _observation = _services.Network.Observe(new Observer(Self));
        foreach (var peer in _services.Network.ConnectedPeers)
        {
            SyncWith(peer);
        }

        Timers.StartSingleTimer(nameof(SyncDue), SyncDue.Instance, ActiveSyncInterval);
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void SyncWithRandomNeighbor()
    {
        var peers = _services.Network.ConnectedPeers.ToList();
        Timers.StartSingleTimer(nameof(SyncDue), SyncDue.Instance, _hasChanges || peers.Count == 0 ? ActiveSyncInterval : IdleSyncInterval);
        _hasChanges = false;
        if (peers.Count > 0)
        {
            SyncWith(peers[_services.Random.Next(peers.Count)]);
        }
    }

    private void SyncWith(PeerId peer)
    {
        _schedule.Add(peer);
        SyncNext();
    }

    private void SyncNext()
    {
        if (_schedule.Begin() is { } peer)
        {
            SyncAsync(peer, Self, _stopping.Token).PipeTo(Self, success: () => new SyncEnded(peer, null), failure: e => new SyncEnded(peer, e.Message));
        }
    }

    private void OnSyncEnded(SyncEnded ended)
    {
        _schedule.End();
        if (ended.Failure is not null)
        {
            _log.Info("Matrix sync with {0} failed: {1}", ended.Peer, ended.Failure);
        }

        SyncNext();
    }

    // Runs outside the actor, because RPC calls and signature checks are the slow part.
    private async Task SyncAsync(PeerId peer, IActorRef self, CancellationToken cancellationToken)
    {
        var digests = await _matrix
            .Ask<MatrixSyncMessages.Digests>(new MatrixSyncMessages.GetDigests(), RequestTimeout, cancellationToken)
            .ConfigureAwait(false);
        foreach (var request in digests.Requests)
        {
            var offered = (await CallAsync(peer, request, cancellationToken).ConfigureAwait(false)).Keys;
            var missing = (
                await _matrix
                    .Ask<MatrixSyncMessages.Missing>(
                        new MatrixSyncMessages.FindMissing([.. offered.Take(MatrixSync.MaxKeys)]),
                        RequestTimeout,
                        cancellationToken
                    )
                    .ConfigureAwait(false)
            ).Keys.ToHashSet();
            for (var round = 0; missing.Count > 0 && round < MaxRounds; round++)
            {
                var reply = await CallAsync(peer, new MatrixSyncRequest { After = "~", Wanted = { missing } }, cancellationToken).ConfigureAwait(false);
                var now = _services.Time.GetUtcNow();
                var opened = reply
                    .Envelopes.Select(e => SignedEnvelope.Open(e.Memory, now, out _))
                    .OfType<SignedEnvelope>()
                    .Where(e => missing.Remove(MatrixProofs.GetKey(e)))
                    .ToList();
                if (opened.Count == 0)
                {
                    break;
                }

                _matrix.Tell(new MatrixSyncMessages.Merge([.. opened.Select(e => (e, MatrixGossip.ReadDelta(e)!)).Where(d => d.Item2 is not null)]), self);
            }
        }
    }

    private async Task<MatrixSyncReply> CallAsync(PeerId peer, MatrixSyncRequest request, CancellationToken cancellationToken)
    {
        var bytes = await _services
            .Rpc.CallUnaryAsync(peer, RpcMethods.MatrixSync, request.ToByteArray(), RequestTimeout, cancellationToken)
            .ConfigureAwait(false);
        return MatrixSyncReply.Parser.ParseFrom(bytes.Span);
    }

    private sealed record NeighborConnected(PeerId Peer);

    private sealed record SyncEnded(PeerId Peer, string? Failure);

    private sealed class SyncDue
    {
        public static SyncDue Instance { get; } = new();
    }

    private sealed class Observer(IActorRef actor) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => actor.Tell(new NeighborConnected(peer.Peer));

        public void PeerDisconnected(PeerId peer) { }
    }
}
