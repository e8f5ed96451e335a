using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.RateLimits;
using Polly;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>The end of a request through a <see cref="SearchServerGate"/>.</summary>
/// <param name="Read">The response, or null if the server's limit outlasted the call.</param>
/// <param name="WasLimited">Whether the request met a limit.</param>
/// <param name="RetryAfter">The remaining time of the limit, in whole seconds.</param>
internal sealed record GatedRead(PageRead? Read, bool WasLimited, TimeSpan RetryAfter);

/// <summary>
/// Bounds the concurrent requests to a search server, and pauses all of them while the server limits one. Unlike a <see cref="RateLimitQueue"/>, the pause
/// covers every caller and outlives its call, because a wiki counts requests by client. This type is thread-safe.
/// </summary>
/// <param name="maxConcurrent">The maximum number of requests in flight.</param>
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

    /// <summary>Repeats a request while the server limits it, until the deadline of the call.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the peer began to stop during a wait.</exception>
    public async Task<GatedRead> SendAsync(Func<Task<PageRead>> send, RateLimitScope call, CancellationToken cancellationToken)
    {
        var wasLimited = false;
        var retries = new ResiliencePipelineBuilder<PageRead?> { TimeProvider = time }
            .AddRetry(
                new()
                {
                    MaxRetryAttempts = int.MaxValue,
                    ShouldHandle = retry => new(retry.Outcome is { Exception: null, Result: null } && call.CanWaitFor(Limit)),
                    DelayGenerator = _ => new(TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling((Limit.RetryAt - time.GetUtcNow()).TotalMilliseconds)))),
                }
            )
            .Build();

        // A stop ends only the waits for a limit, so the attempts use the caller's own token.
        using var waits = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var stopping = default(CancellationTokenRegistration);
        try
        {
            var read = await retries.ExecuteAsync(AttemptAsync, waits.Token).ConfigureAwait(false);

            // The scope would otherwise report any later failure as this limit.
            call.Reset();
            return new(read, wasLimited, Limit.GetRetryAfter(time.GetUtcNow())!.Value);
        }
        finally
        {
            await stopping.DisposeAsync().ConfigureAwait(false);
        }

        async ValueTask<PageRead?> AttemptAsync(CancellationToken _)
        {
            await stopping.DisposeAsync().ConfigureAwait(false);
            var read = await TrySendAsync(send, cancellationToken).ConfigureAwait(false);
            if (read is null)
            {
                wasLimited = true;
                call.Record(Limit);
                stopping = call.Draining.Register(waits.Cancel);
            }

            return read;
        }
    }

    public void Dispose() => _slots.Dispose();

    /// <summary>Returns null if the server is paused or has limited the request.</summary>
    private async Task<PageRead?> TrySendAsync(Func<Task<PageRead>> send, CancellationToken cancellationToken)
    {
        await _slots.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (Limit.RetryAt > time.GetUtcNow())
            {
                return null;
            }

            var read = await send().ConfigureAwait(false);
            lock (_gate)
            {
                if (!read.IsLimited)
                {
                    _backoff = TimeSpan.Zero;
                    return read;
                }

                _backoff = TimeSpan.FromTicks(Math.Clamp(2 * _backoff.Ticks, InitialBackoff.Ticks, MaxBackoff.Ticks));
                var pause = read.RetryAfter >= MinPause ? read.RetryAfter.Value : _backoff;
                var retryAt = time.GetUtcNow() + (pause < MaxPause ? pause : MaxPause);
                _retryAt = retryAt > _retryAt ? retryAt : _retryAt;
                return null;
            }
        }
        finally
        {
            _slots.Release();
        }
    }
}
