using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>Probes connections that may be dead, closes the dead connections, and redials the peer.</content>
public sealed partial class Libp2pSwitch
{
    /// <summary>The time to wait for a stream to open before probing its connection, and for a probe response before trying another connection.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private readonly HashSet<PeerId> _doubted = [];

    /// <summary>Starts checking whether the connections to a peer are still alive. A healthy connection costs one ping.</summary>
    private void Doubt(PeerId peer)
    {
        foreach (var connection in _connections.Of(peer))
        {
            _ = connection.AskAsync();
        }

        lock (_gate)
        {
            if (!_doubted.Add(peer))
            {
                return;
            }
        }

        _tasks.Run(() => WatchAsync(peer));
    }

    private async Task WatchAsync(PeerId peer)
    {
        var rule = new SilenceRule<PeerConnection>();
        while (true)
        {
            var asked = _options.TimeProvider.GetTimestamp();
            await Task.Delay(SilenceRule<PeerConnection>.Step, _options.TimeProvider, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            SilenceRule<PeerConnection>.Verdict verdict;
            lock (_gate)
            {
                verdict = rule.Look([.. _connections.Of(peer).Select(c => (c, c.IsSilent))], _options.TimeProvider.GetElapsedTime(asked));
                if (verdict.Done || _stopped.IsCancellationRequested)
                {
                    _doubted.Remove(peer);
                }
            }

            foreach (var dead in verdict.Dead)
            {
                _logger.LogDebug("Closing a dead connection to {Peer} at {Address}: the peer responds on another connection", peer, dead.RemoteAddress);
                dead.GiveUp();
            }

            if (verdict.Done || _stopped.IsCancellationRequested)
            {
                return;
            }

            if (verdict.Dial)
            {
                _tasks.Run(() => DialAnewAsync(peer));
            }

            foreach (var connection in _connections.Of(peer))
            {
                _ = connection.AskAsync();
            }
        }
    }

    private async Task DialAnewAsync(PeerId peer)
    {
        try
        {
            await ReachAsync(peer, _stopped).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Failed to redial unresponsive peer {Peer}: {Reason}", peer, e.Message);
        }
    }

    /// <summary>Returns whether the connection responds promptly to a probe. If it does not, the caller should dial a new connection.</summary>
    private async Task<bool> AnswersAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        Doubt(connection.RemotePeer);
        try
        {
            await connection.AskAsync().WaitAsync(AnswerTime, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return connection.IsUsable;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    /// <summary>Opens a stream. Returns null if the connection becomes unresponsive and a better connection is available.</summary>
    private async Task<IPeerStream?> OpenAsync(
        PeerConnection connection,
        IReadOnlyList<string> protocols,
        bool runOnLimited,
        CancellationToken cancellationToken
    )
    {
        var opening = connection.OpenAsync(protocols, cancellationToken);
        var timeout = AnswerTime;
        while (true)
        {
            await ((Task)opening).WaitAsync(timeout, _options.TimeProvider, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (opening.IsCompleted)
            {
                return await opening.ConfigureAwait(false);
            }

            Doubt(connection.RemotePeer);
            timeout = SilenceRule<PeerConnection>.Step;
            if (
                _connections.Pick(connection.RemotePeer, runOnLimited) is { } other
                && _options.TimeProvider.GetElapsedTime(connection.HeardAt, other.HeardAt) > 2 * SilenceRule<PeerConnection>.Step
            )
            {
                _ = AbandonAsync(opening);
                return null;
            }
        }
    }

    private static async Task AbandonAsync(Task<PeerStream> opening)
    {
        await ((Task)opening).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (opening.IsCompletedSuccessfully)
        {
            var stream = await opening.ConfigureAwait(false);
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
        }
    }
}
