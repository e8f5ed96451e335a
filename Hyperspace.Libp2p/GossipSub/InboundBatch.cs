namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The RPCs received on one stream since the last read, in order. They are processed as a batch so that the router's lock is taken only once and the signatures
/// can be verified in parallel.
/// </summary>
internal sealed class InboundBatch(GossipSubOptions options)
{
    private const int MaxRpcs = 64;
    private const int MaxMessages = 128;
    private const int MaxBytes = 256 << 10;
    private readonly TopicTable _topics = new();
    private readonly List<SignedMessage> _unchecked = [];
    private readonly List<(GossipRpc Rpc, int Index)> _positions = [];

    public List<GossipRpc> Rpcs { get; } = [];

    /// <summary>The total size of the RPCs, in bytes.</summary>
    public int Bytes { get; private set; }

    /// <summary>The read error that cut this batch short, or null if there was none. The batch contains the RPCs that were read before the error.</summary>
    public InvalidDataException? Failure { get; private set; }

    /// <summary>Waits for an RPC, then adds any further RPCs that are already buffered. Returns false at the end of the stream.</summary>
    /// <exception cref="InvalidDataException">The first RPC is malformed or truncated.</exception>
    public async ValueTask<bool> FillAsync(RpcFrameReader reader, CancellationToken cancellationToken)
    {
        Rpcs.Clear();
        Bytes = 0;
        if (await reader.ReadAsync(cancellationToken).ConfigureAwait(false) is not { } frame)
        {
            return false;
        }

        Add(frame);
        try
        {
            var messages = Rpcs[0].Messages?.Count ?? 0;
            while (messages < MaxMessages && Rpcs.Count < MaxRpcs && Bytes < MaxBytes && reader.TryRead(out frame))
            {
                Add(frame);
                messages += Rpcs[^1].Messages?.Count ?? 0;
            }
        }
        catch (InvalidDataException e)
        {
            // The RPCs before the malformed frame are still processed.
            Failure = e;
        }

        return true;
    }

    /// <summary>Selects the messages whose signatures must be verified.</summary>
    public void SelectUnchecked(Func<SignedMessage, bool> needsCheck)
    {
        _unchecked.Clear();
        _positions.Clear();
        foreach (var rpc in Rpcs)
        {
            for (var i = 0; i < rpc.Messages?.Count; i++)
            {
                if (needsCheck(rpc.Messages[i]))
                {
                    _unchecked.Add(rpc.Messages[i]);
                    _positions.Add((rpc, i));
                }
            }
        }
    }

    /// <summary>Returns the number of selected messages that repeat an ID. Each can cost a signature check, although only the first is validated.</summary>
    public int CountRepeats() => _unchecked.Count < 2 ? 0 : _unchecked.Count - _unchecked.DistinctBy(message => message.Key).Count();

    /// <summary>Verifies the signatures of the selected messages.</summary>
    public void VerifySignatures(GossipSignatureVerifier signatures)
    {
        signatures.Verify(_unchecked);
        for (var i = 0; i < _positions.Count; i++)
        {
            var (rpc, index) = _positions[i];
            rpc.Messages![index] = _unchecked[i];
        }
    }

    private void Add(ReadOnlyMemory<byte> frame)
    {
        Bytes += frame.Length;
        Rpcs.Add(
            GossipRpcCodec.Decode(frame.Span, _topics, options.Parameters)
                ?? throw new InvalidDataException("Invalid GossipSub RPC: malformed protobuf message.")
        );
    }
}
