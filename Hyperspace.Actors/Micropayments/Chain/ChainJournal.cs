using System.Collections.Immutable;
using System.Numerics;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Serializes chain transaction events for the payments journal, using the schema in <c>chain_journal.proto</c>.</summary>
internal static class ChainJournal
{
    private static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<ReadOnlyMemory<byte>, ByteString>(bytes => ByteString.CopyFrom(bytes.Span), bytes => bytes.Memory)
        .Convert<BigInteger, ByteString>(
            wei => wei.IsZero ? ByteString.Empty : ByteString.CopyFrom(wei.ToByteArray(isUnsigned: true, isBigEndian: true)),
            wei => new(wei.Span, isUnsigned: true, isBigEndian: true)
        )
        .Except<ChainIntent>(nameof(ChainIntent.SentAt), nameof(ChainIntent.NonceConflictSince), nameof(ChainIntent.Error))
        .Except<ChainState>(nameof(ChainState.Intents), nameof(ChainState.NextNonces));

    /// <summary>The journal format for all chain transaction events.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<ChainEvents.Submitted, IntentSubmittedV1>("chain-submitted:1")
            .Map<ChainEvents.Signed, TransactionSignedV1>("chain-signed:1")
            .Map<ChainEvents.Executed, IntentExecutedV1>("chain-executed:1")
            .Map<ChainEvents.Rejected, IntentRejectedV1>("chain-rejected:1")
            .Map<ChainState, ChainSnapshotV1>("chain-snapshot:1", ToMessage, ToRecord);

    private static ChainSnapshotV1 ToMessage(ChainState state)
    {
        var message = Mapper.Write(state, new ChainSnapshotV1());
        message.Intents.Add(state.Intents.Values.OrderBy(intent => intent.Id, StringComparer.Ordinal).Select(intent => Mapper.Write(intent, new IntentV1())));
        message.NextNonces.Add(
            state.NextNonces.Select(next => new NextNonceV1
            {
                ChainId = next.Key.ChainId,
                From = next.Key.From,
                Nonce = next.Value,
            })
        );
        return message;
    }

    private static ChainState ToRecord(ChainSnapshotV1 message) =>
        Mapper.Read<ChainState>(message) with
        {
            Intents = message.Intents.Select(Mapper.Read<ChainIntent>).ToImmutableDictionary(intent => intent.Id),
            NextNonces = message.NextNonces.ToImmutableDictionary(next => (next.ChainId, next.From), next => next.Nonce),
        };
}
