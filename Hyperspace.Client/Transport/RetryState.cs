namespace Hyperspace.Client.Transport;

/// <summary>A request that can take several attempts.</summary>
internal interface IRetriedRequest
{
    /// <summary>The remedy for a request whose response was lost.</summary>
    string LossAdvice { get; }

    /// <summary>Returns whether another attempt is safe, given whether an earlier one may have reached the peer.</summary>
    bool CanRepeat(bool mayHaveRun);
}

/// <summary>Decides whether and when one request is sent again. A request that may have run is repeated only if it cannot run or pay twice.</summary>
/// <param name="getTimeout">Returns the time for which the request waits after a kind of failure, given whether any attempt was unanswered.</param>
/// <param name="time">The clock.</param>
internal sealed class RetryState(Func<AttemptFailure, bool, TimeSpan> getTimeout, TimeProvider time)
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(1);

    // A connection that lasted this long had reached the peer, so its loss begins a new outage.
    private static readonly TimeSpan MinStableConnection = TimeSpan.FromSeconds(5);

    private long _sentAt = time.GetTimestamp();
    private long? _failingSince;
    private TimeSpan _backoff = InitialBackoff;
    private bool _wasBusy;
    private bool _wasUnanswered;
    private bool _mayHaveRun;

    /// <summary>Ends the current outage.</summary>
    public void Reset() => (_failingSince, _backoff) = (null, InitialBackoff);

    /// <summary>Returns whether an exception may pass. A restarted peer needs time to reach a seller and to resolve an interrupted payment.</summary>
    public bool IsTransient(Exception error) =>
        error is NoResponseException
        || (_mayHaveRun && error is HyperspaceException { Code: "PEER_UNREACHABLE" or "PAYMENT_PENDING" or "RATE_LIMITED" or "JOURNAL_FAILED" });

    /// <summary>Waits until the next attempt after a transient error.</summary>
    /// <exception cref="HyperspaceException">There is no further attempt.</exception>
    public async Task WaitAsync(IRetriedRequest call, Exception error, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var failure = (error as NoResponseException)?.Failure ?? AttemptFailure.Unreachable;
        var isBusy = failure == AttemptFailure.Busy;
        if ((_wasBusy && !isBusy) || (failure == AttemptFailure.Lost && time.GetElapsedTime(_sentAt) >= MinStableConnection))
        {
            Reset();
        }

        _wasBusy = isBusy;
        _mayHaveRun |= failure is AttemptFailure.Lost or AttemptFailure.Unanswered;
        _wasUnanswered |= failure == AttemptFailure.Unanswered;
        _failingSince ??= time.GetTimestamp();
        if (!call.CanRepeat(_mayHaveRun) || time.GetElapsedTime(_failingSince.Value) >= getTimeout(failure, _wasUnanswered))
        {
            throw CreateError(call, error);
        }

        await Task.Delay(_backoff, time, cancellationToken).ConfigureAwait(false);
        _backoff = _backoff * 2 < MaxBackoff ? _backoff * 2 : MaxBackoff;
        _sentAt = time.GetTimestamp();
    }

    private HyperspaceException CreateError(IRetriedRequest call, Exception error)
    {
        if (!_mayHaveRun)
        {
            return new(error.Message, _wasBusy ? "RATE_LIMITED" : HyperspaceException.NoPeer, error.InnerException);
        }

        return new($"{error.Message} {call.LossAdvice}", HyperspaceException.ConnectionLost, error.InnerException);
    }
}
