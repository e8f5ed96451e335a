using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.State;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>The recently canceled sessions and accounts, and the model requests that stop with theirs. This type is thread-safe.</summary>
internal sealed class SessionCancellations(TimeProvider time, ILoggingAdapter log)
{
    private const int MaxRemembered = 4096;

    // A deleted session's idempotency key can begin another session with the same ID.
    private static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<SessionId, long> _canceledAt = new(MaxRemembered);

    // A stranger can make up any number of these, so they must not displace the others.
    private readonly BoundedDictionary<SessionId, long> _unstoredCanceledAt = new(MaxRemembered);
    private readonly Dictionary<CancellationTokenSource, SessionId> _requests = [];

    /// <summary>Records a cancellation, and stops the requests of the session and of its accounts.</summary>
    /// <param name="session">The session.</param>
    /// <param name="isStored">False if this peer has no such session, either because a restart lost it or because it never existed.</param>
    public void Add(SessionId session, bool isStored = true)
    {
        lock (_gate)
        {
            var canceledAt = isStored ? _canceledAt : _unstoredCanceledAt;
            canceledAt[session] = time.GetTimestamp();
            foreach (var request in _requests.Where(request => request.Value.IsPartOf(session)))
            {
                request.Key.CancelAsync().LogFailure(log, "cancel a model request");
            }
        }
    }

    /// <summary>Forgets the cancellation of a session that is active again.</summary>
    public void Remove(SessionId session)
    {
        lock (_gate)
        {
            _canceledAt.Remove(session);
        }
    }

    /// <summary>Returns whether a session, or the session that holds an account, was canceled recently.</summary>
    public bool Contains(SessionId session)
    {
        lock (_gate)
        {
            return IsRecent(session) || IsRecent(session.GetRoot());
        }

        bool IsRecent(SessionId id) =>
            (_canceledAt.TryGetValue(id, out var at) || _unstoredCanceledAt.TryGetValue(id, out at)) && time.GetElapsedTime(at) < Retention;
    }

    /// <summary>Cancels a request's source when its session is canceled. Dispose of the result before the source.</summary>
    public IDisposable? Link(string? sessionId, CancellationTokenSource request)
    {
        if (sessionId is null)
        {
            return null;
        }

        lock (_gate)
        {
            _requests[request] = new SessionId(sessionId);
        }

        return new Registration(this, request);
    }

    private sealed class Registration(SessionCancellations owner, CancellationTokenSource request) : IDisposable
    {
        public void Dispose()
        {
            lock (owner._gate)
            {
                owner._requests.Remove(request);
            }
        }
    }
}
