using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia.Wire;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// A search for the best value of a key. The search collects valid values until enough peers (the quorum) have returned one, or until all the closest peers
/// have been queried. It then sends the best value to the peers that returned a worse one (libp2p/specs kad-dht, entry correction).
/// </summary>
internal sealed class ValueSearch
{
    private readonly ReadOnlyMemory<byte> _key;
    private readonly IRecordValidator _validator;
    private readonly KademliaNode _node;
    private readonly KademliaMaintenance _maintenance;
    private readonly KademliaOptions _options;
    private readonly TimeProvider _time;
    private readonly List<(PeerId Peer, ReadOnlyMemory<byte> Value)> _received = [];
    private (PeerId? From, ReadOnlyMemory<byte> Value)? _best;

    private ValueSearch(
        ReadOnlyMemory<byte> key,
        IRecordValidator validator,
        KademliaNode node,
        KademliaMaintenance maintenance,
        KademliaOptions options,
        TimeProvider time
    )
    {
        _key = key;
        _validator = validator;
        _node = node;
        _maintenance = maintenance;
        _options = options;
        _time = time;
    }

    /// <summary>Creates a search without starting it. Returns null if the key is too long or has no validator.</summary>
    public static ValueSearch? Create(ReadOnlyMemory<byte> key, KademliaNode node, KademliaMaintenance maintenance, KademliaOptions options, TimeProvider time)
    {
        if (key.Length > KademliaLimits.MaxKeyBytes)
        {
            return null;
        }

        var validator = node.WithLock(state => state.GetValidator(key.Span));
        return validator is null ? null : new ValueSearch(key, validator, node, maintenance, options, time);
    }

    /// <summary>Runs the search and returns the best value, or null if none is found.</summary>
    /// <param name="onBetterValue">Called for each value that is better than all previous values.</param>
    /// <param name="cancellationToken">Cancels the search.</param>
    public async Task<ReadOnlyMemory<byte>?> RunAsync(Action<ReadOnlyMemory<byte>>? onBetterValue, CancellationToken cancellationToken)
    {
        var localValue = _node.WithLock(s => s.GetStoredRecord(_key.Span, _time.GetUtcNow()))?.Value;
        if (localValue is { } value)
        {
            UpdateBest(null, value, onBetterValue);
        }

        await _node.LookupAsync(_key, KademliaMessages.GetValue(_key.Span), IsValidReply, Collect, cancellationToken).ConfigureAwait(false);
        CorrectEntries(localValue);
        return _best?.Value;

        void Collect(LookupReply reply, KademliaLookup lookup)
        {
            if (reply.Message.Record is not { } record)
            {
                return;
            }

            _received.Add((reply.Peer, record.Value.Memory));
            UpdateBest(reply.Peer, record.Value.Memory, onBetterValue);
            if (_received.Count >= _options.Quorum)
            {
                lookup.Stop();
            }

            lookup.StopAfter(_node.GetGracePeriod(reply.Peer));
        }
    }

    private bool IsValidReply(Message reply)
    {
        if (reply.Record is not { } record)
        {
            return true;
        }

        var isWellFormed = record.Key.Span.SequenceEqual(_key.Span) && record.Value.Length <= _options.MaxRecordBytes;
        return isWellFormed && _validator.IsValid(_key.Span, record.Value.Span);
    }

    private bool IsBetter(ReadOnlyMemory<byte> candidate, ReadOnlyMemory<byte> current) =>
        !current.Span.SequenceEqual(candidate.Span) && _validator.Select(_key.Span, [current, candidate]) == 1;

    private void UpdateBest(PeerId? from, ReadOnlyMemory<byte> value, Action<ReadOnlyMemory<byte>>? onBetterValue)
    {
        if (_best is not { } best || IsBetter(value, best.Value))
        {
            _best = (from, value);
            onBetterValue?.Invoke(value);
        }
    }

    // Send the best value to peers that store a worse one, so that later queries find it sooner.
    private void CorrectEntries(ReadOnlyMemory<byte>? localValue)
    {
        if (_best is not { } best)
        {
            return;
        }

        if (localValue is not null && best.From is not null)
        {
            _node.WithLock(s => s.Put(_key, best.Value, best.From, _time.GetUtcNow()));
        }

        var stale = _received.Where(reply => !reply.Value.Span.SequenceEqual(best.Value.Span));
        _maintenance.UpdateStalePeers(_key, best.Value, [.. stale.Select(reply => reply.Peer)]);
    }
}
