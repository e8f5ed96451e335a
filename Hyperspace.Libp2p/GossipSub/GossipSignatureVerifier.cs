namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Verifies message signatures, the most expensive step in handling a message. Batches are verified in parallel. A duplicate that arrives while the first copy
/// is being verified shares its result. This type is thread-safe.
/// </summary>
internal sealed class GossipSignatureVerifier(AuthorCache authors, int parallelism)
{
    // Smaller batches finish faster than it takes to wake other threads.
    private const int MinParallelBatchSize = 4;
    private readonly Lock _gate = new();
    private readonly Dictionary<MessageKey, SignedMessage> _inFlight = [];
    private readonly ParallelOptions _options = new() { MaxDegreeOfParallelism = parallelism };

    /// <summary>Verifies all messages. A message that another thread is already verifying is replaced in the list by that thread's instance.</summary>
    public void Verify(List<SignedMessage> messages)
    {
        lock (_gate)
        {
            for (var i = 0; i < messages.Count; i++)
            {
                // If two messages have the same key but different bytes, either could be forged, so verify both.
                if (!_inFlight.TryAdd(messages[i].Key, messages[i]) && _inFlight[messages[i].Key].Encoded.Span.SequenceEqual(messages[i].Encoded.Span))
                {
                    messages[i] = _inFlight[messages[i].Key];
                }
            }
        }

        try
        {
            if (messages.Count < MinParallelBatchSize || parallelism == 1)
            {
                messages.ForEach(Verify);
            }
            else
            {
                Parallel.ForEach(messages, _options, Verify);
            }
        }
        finally
        {
            lock (_gate)
            {
                foreach (var message in messages)
                {
                    if (_inFlight.TryGetValue(message.Key, out var running) && running == message)
                    {
                        _inFlight.Remove(message.Key);
                    }
                }
            }
        }
    }

    private void Verify(SignedMessage message)
    {
        // A second thread blocks here until the first thread's result is available.
        lock (message)
        {
            message.Authenticate(authors);
        }
    }
}
