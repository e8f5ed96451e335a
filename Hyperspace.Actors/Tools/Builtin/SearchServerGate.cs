using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Libp2p;
using Polly;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>The end of a question's turn in a <see cref="SearchServerGate"/>.</summary>
/// <param name="HasWaited">Whether the question waited for a limit.</param>
/// <param name="RetryAfter">The remaining time of the limit, in whole seconds.</param>
internal sealed record GatedTurn(bool HasWaited, TimeSpan RetryAfter);

/// <summary>
/// Bounds the concurrent questions to a search server, and pauses all requests to it while it limits one. Unlike a <see cref="RateLimitQueue"/>, the pause
/// covers every caller and outlives its call, because a wiki counts requests by client. This type is thread-safe.
/// </summary>
/// <param name="maxConcurrent">The maximum number of questions in flight.</param>
/// <param name="time">The time provider.</param>
internal sealed class SearchServerGate(int maxConcurrent, TimeProvider time) : IDisposable
{
    // Wikimedia asks for at least five seconds if a refusal has no Retry-After.
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxPause = TimeSpan.FromHours(1);
    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _slots = new(maxConcurrent);
    private DateTimeOffset _retryAt;
    private TimeSpan _backoff;

    private RateLimit Limit
    {
        get
        {
            lock (_gate)
            {
                return new(FaultKind.Busy, _retryAt);
            }
        }
    }

    /// <summary>Gives a question a turn, and another after each limit, until the question is complete or a limit outlasts the call.</summary>
    /// <param name="resume">Sends the question's remaining requests through <see cref="TrySendAsync"/>. Returns false if a limit interrupted them.</param>
    /// <param name="call">The scope that holds the call's deadline.</param>
    /// <param name="cancellationToken">Cancels the waits.</param>
    /// <exception cref="OperationCanceledException">The token was canceled, or the peer began to stop during a wait.</exception>
    public async Task<GatedTurn> RunAsync(Func<Task<bool>> resume, RateLimitScope call, CancellationToken cancellationToken)
    {
        var attempts = 0;
        var retries = new ResiliencePipelineBuilder<bool> { TimeProvider = time }
            .AddRetry(
                new()
                {
                    MaxRetryAttempts = int.MaxValue,
                    ShouldHandle = retry => new(retry.Outcome is { Exception: null, Result: false } && call.CanWaitFor(Limit)),
                    DelayGenerator = _ => new(TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling((Limit.RetryAt - time.GetUtcNow()).TotalMilliseconds)))),
                }
            )
            .Build();

        // A stop ends only the waits for a limit, so the attempts use the caller's own token.
        using var waits = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var stopping = default(CancellationTokenRegistration);
        try
        {
            await retries.ExecuteAsync(AttemptAsync, waits.Token).ConfigureAwait(false);

            // The scope would otherwise report any later failure as this limit.
            call.Reset();
            return new(attempts > 1, Limit.GetRetryAfter(time.GetUtcNow())!.Value);
        }
        finally
        {
            await stopping.DisposeAsync().ConfigureAwait(false);
        }

        async ValueTask<bool> AttemptAsync(CancellationToken _)
        {
            attempts++;
            await stopping.DisposeAsync().ConfigureAwait(false);
            await _slots.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                if (await resume().ConfigureAwait(false))
                {
                    return true;
                }
            }
            finally
            {
                _slots.Release();
            }

            call.Record(Limit);
            stopping = call.Draining.Register(waits.Cancel);
            return false;
        }
    }

    /// <summary>Sends one request of a turn. Returns null if the server is paused or has limited the request.</summary>
    public async Task<PageRead?> TrySendAsync(Func<Task<PageRead>> send)
    {
        if (Limit.RetryAt > time.GetUtcNow())
        {
            return null;
        }

        var read = await send().ConfigureAwait(false);
        lock (_gate)
        {
            // Requests that were in flight when a pause began neither double nor reset the backoff.
            var now = time.GetUtcNow();
            if (_retryAt <= now)
            {
                _backoff = read.IsLimited ? ExponentialBackoff.GetNext(_backoff, MaxBackoff, InitialBackoff) : TimeSpan.Zero;
            }

            if (!read.IsLimited)
            {
                return read;
            }

            var pause = read.RetryAfter >= MinPause ? read.RetryAfter.Value : _backoff;
            var retryAt = now + (pause < MaxPause ? pause : MaxPause);
            _retryAt = retryAt > _retryAt ? retryAt : _retryAt;
            return null;
        }
    }

    public void Dispose() => _slots.Dispose();
}
