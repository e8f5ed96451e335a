using System.Collections.Immutable;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The topic validators, keyed by topic prefix. The longest matching prefix applies. This type is thread-safe.</summary>
internal sealed class TopicValidators(TimeSpan timeout, int maxConcurrent, TimeProvider time, ILogger? logger)
{
    private readonly SemaphoreSlim _room = new(maxConcurrent);
    private ImmutableArray<Entry> _entries = [];

    /// <summary>Sets the validator for a prefix, replacing any existing validator.</summary>
    public void Set(string prefix, TopicValidator? quick, AsyncTopicValidator? slow) =>
        ImmutableInterlocked.Update(
            ref _entries,
            static (entries, added) => [.. entries.Where(e => e.Prefix != added.Prefix).Append(added).OrderByDescending(static e => e.Prefix.Length)],
            new Entry(prefix, quick, slow)
        );

    /// <summary>Returns whether a validator applies to the topic.</summary>
    public bool Covers(string topic) => Find(topic) is not null;

    /// <summary>Runs the topic's synchronous validator. Returns null if the validator is asynchronous and requires <see cref="JudgeAsync"/>.</summary>
    public Validation? Judge(PubSubMessage message)
    {
        var entry = Find(message.Topic);
        if (entry?.Slow is not null)
        {
            return null;
        }

        try
        {
            return entry?.Quick?.Invoke(message) ?? Validation.Accept;
        }
        catch (Exception e)
        {
            return Failed(message, e);
        }
    }

    /// <summary>Waits for a free asynchronous validation slot.</summary>
    public Task RoomAsync(CancellationToken cancellationToken) => _room.WaitAsync(cancellationToken);

    /// <summary>
    /// Runs the topic's validator in a slot acquired with <see cref="RoomAsync"/>. Returns <see cref="Validation.Ignore"/> on timeout. The slot is released
    /// only when the validator finishes, so validators that ignore cancellation cannot accumulate.
    /// </summary>
    public async Task<Validation> JudgeAsync(PubSubMessage message, CancellationToken cancellationToken)
    {
        var judging = RunAsync(message, cancellationToken);
        try
        {
            return await judging.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            logger?.LogDebug("Validator for topic {Topic} timed out after {Timeout}. The message was dropped.", message.Topic, timeout);
            return Validation.Ignore;
        }
    }

    private async Task<Validation> RunAsync(PubSubMessage message, CancellationToken cancellationToken)
    {
        using var late = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            return Find(message.Topic) switch
            {
                { Slow: { } slow } => await slow(message, either.Token).ConfigureAwait(false),
                { Quick: { } quick } => quick(message),
                _ => Validation.Accept,
            };
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            return Validation.Ignore;
        }
        catch (Exception e)
        {
            return Failed(message, e);
        }
        finally
        {
            _room.Release();
        }
    }

    private Validation Failed(PubSubMessage message, Exception e)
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

    private sealed record Entry(string Prefix, TopicValidator? Quick, AsyncTopicValidator? Slow);
}
