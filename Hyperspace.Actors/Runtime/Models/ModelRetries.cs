using Hyperspace.Libp2p;
using Polly;
using Polly.Timeout;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Repeats a model request while its provider is busy, and a few times during an outage.</summary>
/// <param name="timeout">The time limit of one attempt.</param>
/// <param name="maxWait">The time after which no further attempt starts.</param>
/// <param name="time">The clock.</param>
/// <param name="onWait">Called before each wait, with its cause and its length.</param>
internal sealed class ModelRetries(TimeSpan timeout, TimeSpan maxWait, TimeProvider time, Action<ProviderFault, TimeSpan>? onWait = null)
{
    private const int MaxOutageRetries = 4;
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    /// <exception cref="ProviderException">The last attempt failed or timed out.</exception>
    public async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> send, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var outages = 0;
        var resilience = new ResiliencePipelineBuilder { TimeProvider = time }
            .AddRetry(
                new()
                {
                    MaxRetryAttempts = int.MaxValue,
                    ShouldHandle = retry => new(retry.Outcome.Exception is ProviderException e && ShouldRetry(e.Fault, retry.AttemptNumber)),
                    DelayGenerator = retry => new(GetDelay(((ProviderException)retry.Outcome.Exception!).Fault, retry.AttemptNumber)),
                    OnRetry = retry =>
                    {
                        onWait?.Invoke(((ProviderException)retry.Outcome.Exception!).Fault, retry.RetryDelay);
                        return default;
                    },
                }
            )
            .AddTimeout(new TimeoutStrategyOptions { TimeoutGenerator = _ => new(timeout) })
            .Build();
        try
        {
            return await resilience.ExecuteAsync(attempt => new ValueTask<T>(send(attempt)), cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutRejectedException)
        {
            // The provider may have billed the attempt, so it is not repeated.
            throw new ProviderException(ProviderFault.TimedOut(timeout));
        }

        bool ShouldRetry(ProviderFault fault, int attempt) =>
            (fault.Kind == FaultKind.Busy || (fault.Kind == FaultKind.Outage && ++outages <= MaxOutageRetries))
            && time.GetElapsedTime(started) + GetDelay(fault, attempt) < maxWait;
    }

    private static TimeSpan GetDelay(ProviderFault fault, int attempt) =>
        fault.RetryAfter > TimeSpan.Zero ? fault.RetryAfter.Value : ExponentialBackoff.GetDelay(InitialBackoff, attempt, MaxBackoff);
}
