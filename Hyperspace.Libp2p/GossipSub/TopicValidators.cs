using System.Collections.Immutable;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The topic validators, keyed by topic prefix. The longest matching prefix applies. This type is thread-safe.</summary>
internal sealed class TopicValidators(TimeSpan timeout, int maxConcurrent, TimeProvider time, ILogger? logger)
{
    private readonly SemaphoreSlim _slots = new(maxConcurrent);
    private ImmutableArray<Entry> _entries = [];

    /// <summary>Sets the validator for a prefix, replacing any existing validator.</summary>
    public void Set(string prefix, TopicValidator? syncValidator, AsyncTopicValidator? asyncValidator) =>
        ImmutableInterlocked.Update(
            ref _entries,
            static (entries, added) => [.. entries.Where(e => e.Prefix != added.Prefix).Append(added).OrderByDescending(static e => e.Prefix.Length)],
            new Entry(prefix, syncValidator, asyncValidator)
        );

    /// <summary>Returns whether a validator applies to the topic.</summary>
    public bool HasValidator(string topic) => Find(topic) is not null;

    /// <summary>Runs the topic's synchronous validator. Returns null if the validator is asynchronous and requires <see cref="ValidateAsync"/>.</summary>
    public Validation? ValidateInline(PubSubMessage message)
    {
        var entry = Find(message.Topic);
        if (entry?.AsyncValidator is not null)
        {
            return null;
        }

        try
        {
            return entry?.SyncValidator?.Invoke(message) ?? Validation.Accept;
        }
        catch (Exception e)
        {
            return OnValidatorFailed(message, e);
        }
    }

    /// <summary>Waits until the concurrency limit allows another asynchronous validation, and reserves a slot for it.</summary>
    public Task AcquireSlotAsync(CancellationToken cancellationToken) => _slots.WaitAsync(cancellationToken);

    /// <summary>
    /// Runs the topic's validator. First call <see cref="AcquireSlotAsync"/> to reserve one of the limited slots for concurrent validations. Returns
    /// <see cref="Validation.Ignore"/> on timeout. Even after a timeout, the slot stays reserved until the validator finishes. Validators that ignore
    /// cancellation therefore cannot pile up.
    /// </summary>
    public async Task<Validation> ValidateAsync(PubSubMessage message, CancellationToken cancellationToken)
    {
        var validation = RunAsync(message, cancellationToken);
        try
        {
            return await validation.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            logger?.LogDebug("Validator for topic {Topic} timed out after {Timeout}. The message was dropped.", message.Topic, timeout);
            return Validation.Ignore;
        }
    }

    private async Task<Validation> RunAsync(PubSubMessage message, CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(timeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);
        try
        {
            return Find(message.Topic) switch
            {
                { AsyncValidator: { } asyncValidator } => await asyncValidator(message, linked.Token).ConfigureAwait(false),
                { SyncValidator: { } syncValidator } => syncValidator(message),
                _ => Validation.Accept,
            };
        }
        catch (OperationCanceledException) when (linked.IsCancellationRequested)
        {
            return Validation.Ignore;
        }
        catch (Exception e)
        {
            return OnValidatorFailed(message, e);
        }
        finally
        {
            _slots.Release();
        }
    }

    private Validation OnValidatorFailed(PubSubMessage message, Exception e)
    {
        // A validator exception is not evidence against the message or its sender.
        logger?.LogError(e, "Validator for topic {Topic} failed. The message was dropped.", message.Topic);
        return Validation.Ignore;
    }

    private Entry? Find(string topic)
    {
        foreach (var entry in _entries)
        {
            if (topic.StartsWith(entry.Prefix, StringComparison.Ordinal))
            {
                return entry;
            }
        }

        return null;
    }

    private sealed record Entry(string Prefix, TopicValidator? SyncValidator, AsyncTopicValidator? AsyncValidator);
}
