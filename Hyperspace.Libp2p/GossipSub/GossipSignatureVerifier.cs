namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Verifies message signatures, which is the most expensive step in handling a message. Batches are verified in parallel. If a duplicate arrives while the
/// first copy is being verified, the result for the first copy is reused. This type is thread-safe.
/// </summary>
internal sealed class GossipSignatureVerifier(AuthorCache authors, int parallelism)
{
    // Smaller batches finish faster than it takes to wake other threads.
    private const int MinParallelBatchSize = 4;
    private readonly Lock _gate = new();
    private readonly Dictionary<MessageKey, SignedMessage> _inFlight = [];
    private readonly ParallelOptions _options = new() { MaxDegreeOfParallelism = parallelism };

    /// <summary>
    /// Verifies the signatures of all messages in the list. If another thread is already verifying an identical message, the list entry is replaced with that
    /// thread's copy, so that the signature is verified only once.
    /// </summary>
    public void Verify(List<SignedMessage> messages)
    {
        lock (_gate)
        {
            for (var i = 0; i < messages.Count; i++)
            {
                var message = messages[i];
                if (_inFlight.TryAdd(message.Key, message))
                {
                    continue;
                }

                // If two messages have the same key but different bytes, either could be forged, so verify both.
                var running = _inFlight[message.Key];
                if (running.Encoded.Span.SequenceEqual(message.Encoded.Span))
                {
                    messages[i] = running;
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
