using System.Net;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.HolePunch;

/// <summary>
/// A series of hole punch attempts with one peer. A dial stays open across attempts until the session ends. It is not restarted, because a new socket would
/// use a new TCP sequence number, and Linux routers drop such packets while they still track the earlier SYN.
/// </summary>
internal sealed class PunchSession : IAsyncDisposable
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _dials = new();
    private readonly ITimer _expiry;

    public PunchSession(PeerId peer, bool isInitiator, IReadOnlyList<PeerConnection> existing, TimeProvider time)
    {
        Peer = peer;
        IsInitiator = isInitiator;
        Existing = existing;
        Token = _dials.Token;
        _expiry = time.CreateTimer(_ => End(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public PeerId Peer { get; }

    /// <summary>Whether this peer sends SYNC, which makes it the server of the direct connection.</summary>
    public bool IsInitiator { get; }

    /// <summary>The connections to the peer when the session started.</summary>
    public IReadOnlyList<PeerConnection> Existing { get; }

    /// <summary>The remote peer's endpoints in the latest attempt.</summary>
    public IReadOnlyList<IPEndPoint> Targets { get; set; } = [];

    /// <summary>The reason that the message exchange failed, or null.</summary>
    public string? Failure { get; set; }

    /// <summary>A task that completes when the session ends.</summary>
    public Task Ended => _ended.Task;

    /// <summary>A token that is canceled when the session is disposed.</summary>
    public CancellationToken Token { get; }

    public void End() => _ended.TrySetResult();

    /// <summary>Sets or replaces the delay after which the session ends.</summary>
    public void EndAfter(TimeSpan delay) => _expiry.Change(delay, Timeout.InfiniteTimeSpan);

    public async ValueTask DisposeAsync()
    {
        await _expiry.DisposeAsync().ConfigureAwait(false);
        await _dials.CancelAsync().ConfigureAwait(false);
        _dials.Dispose();
    }
}
