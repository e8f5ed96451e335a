using System.Runtime.CompilerServices;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Inference.Checks;

/// <summary>Checks the seller of a random sample of completed chat requests in the background. No request waits for a check.</summary>
/// <param name="inner">The service that runs the requests.</param>
/// <param name="checker">A checker that sends its probes to <paramref name="inner"/>.</param>
/// <param name="rate">The probability, from 0 to 1, that a request triggers a check.</param>
/// <param name="self">This peer's ID. Its own backends are not checked.</param>
/// <param name="random">The thread-safe source of the sample.</param>
/// <param name="time">The time source for <see cref="CheckLimits.MinInterval"/>.</param>
/// <param name="logger">The logger for the results.</param>
internal sealed partial class SpotCheckedInference(
    IInference inner,
    ModelChecker checker,
    double rate,
    string self,
    Random random,
    TimeProvider time,
    ILogger logger
) : IInference, IDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopped = new();
    private DateTimeOffset _nextCheck;

    /// <inheritdoc/>
    public Task<IReadOnlyList<ModelListing>> ListAsync(ProjectScope scope, CancellationToken cancellationToken) => inner.ListAsync(scope, cancellationToken);

    /// <inheritdoc/>
    public Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, InferenceOptions options, CancellationToken cancellationToken) =>
        inner.EmbedAsync(request, options, cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<ChatEvent> ChatAsync(
        ChatRequest request,
        InferenceOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        ChatEvent.Started? started = null;
        await foreach (var next in inner.ChatAsync(request, options, cancellationToken).ConfigureAwait(false))
        {
            started ??= next as ChatEvent.Started;
            if (next is ChatEvent.Finished && started is { } served && served.Seller != self && random.NextDouble() < rate && TryStartInterval())
            {
                _ = Task.Run(() => CheckAsync(served), CancellationToken.None);
            }

            yield return next;
        }
    }

    /// <summary>Cancels a running check.</summary>
    public void Dispose() => _stopped.Cancel();

    private bool TryStartInterval()
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            var isDue = now >= _nextCheck;
            _nextCheck = isDue ? now + CheckLimits.MinInterval : _nextCheck;
            return isDue;
        }
    }

    private async Task CheckAsync(ChatEvent.Started served)
    {
        try
        {
            foreach (var result in (await checker.CheckAsync(served.Model, served.Seller, null, _stopped.Token).ConfigureAwait(false)).Value ?? [])
            {
                var level = result.Verdict == CheckVerdict.Failed ? LogLevel.Warning : LogLevel.Information;
                LogResult(logger, level, served.Model, served.Seller, result.Verdict, result.Reason);
            }
        }
        catch (Exception e) when (!_stopped.IsCancellationRequested)
        {
            LogError(logger, e, served.Model);
        }
    }

    [LoggerMessage(Message = "Spot check of model {Model} at {Seller}: {Verdict}. {Reason}")]
    private static partial void LogResult(ILogger logger, LogLevel level, string model, string seller, CheckVerdict verdict, string reason);

    [LoggerMessage(Level = LogLevel.Error, Message = "The spot check of model {Model} could not run.")]
    private static partial void LogError(ILogger logger, Exception exception, string model);
}
