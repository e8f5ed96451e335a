using System.Collections.Immutable;
using System.Numerics;
using Google.Protobuf;
using Hyperspace.Actors.Chain.Journal;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Chain;

/// <summary>Serializes chain transaction events for the payments journal, using the schema in <c>chain_journal.proto</c>.</summary>
internal static class ChainJournal
{
    /// <summary>The journal format for all chain transaction events.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ChainEvents.Submitted, IntentSubmittedV1>("chain-submitted:1", ToMessage, ToRecord)
            .Map<ChainEvents.Signed, TransactionSignedV1>("chain-signed:1", ToMessage, ToRecord)
            .Map<ChainEvents.Executed, IntentExecutedV1>("chain-executed:1", ToMessage, ToRecord)
            .Map<ChainEvents.Rejected, IntentRejectedV1>("chain-rejected:1", ToMessage, ToRecord)
            .Map<ChainState, ChainSnapshotV1>("chain-snapshot:1", ToMessage, ToRecord);

    private static ChainSnapshotV1 ToMessage(ChainState state) =>
        new()
        {
            Intents = { state.Intents.Values.OrderBy(intent => intent.Id, StringComparer.Ordinal).Select(ToMessage) },
            Open = { state.Open },
            FinalClaims = { state.FinalClaims },
            FinalOthers = { state.FinalOthers },
            NextNonces =
            {
                state.NextNonces.Select(next => new NextNonceV1
                {
                    ChainId = next.Key.ChainId,
                    From = next.Key.From,
                    Nonce = next.Value,
                }),
            },
        };

    private static ChainState ToRecord(ChainSnapshotV1 message) =>
        new()
        {
            Intents = message.Intents.Select(ToRecord).ToImmutableDictionary(intent => intent.Id),
            Open = [.. message.Open],
            FinalClaims = [.. message.FinalClaims],
            FinalOthers = [.. message.FinalOthers],
            NextNonces = message.NextNonces.ToImmutableDictionary(next => (next.ChainId, next.From), next => next.Nonce),
        };

    private static IntentV1 ToMessage(ChainIntent intent)
    {
        var message = new IntentV1
        {
            Submitted = ToMessage(intent.TransactionRequest),
            ContentHash = Bytes(intent.ContentHash),
            Signed = { intent.Signed.Select(ToMessage) },
            Executed = intent.Executed is { } executed ? ToMessage(executed) : null,
        };
        if (intent.RejectionReason is { } reason)
        {
            message.RejectionReason = reason;
        }

        return message;
    }

    private static ChainIntent ToRecord(IntentV1 message) =>
        new(ToRecord(message.Submitted))
        {
            ContentHash = message.ContentHash.Memory,
            Signed = [.. message.Signed.Select(ToRecord)],
            Executed = message.Executed is { } executed ? ToRecord(executed) : null,
            RejectionReason = message.HasRejectionReason ? message.RejectionReason : null,
        };

    private static IntentSubmittedV1 ToMessage(ChainEvents.Submitted record) =>
        new()
        {
            IntentId = record.IntentId,
            ChainId = record.ChainId,
            To = Bytes(record.To),
            Data = Bytes(record.Data),
            AtTicks = record.At.UtcTicks,
        };

    private static ChainEvents.Submitted ToRecord(IntentSubmittedV1 message) =>
        new(message.IntentId, message.ChainId, message.To.Memory, message.Data.Memory, Time(message.AtTicks));

    private static TransactionSignedV1 ToMessage(ChainEvents.Signed record) =>
        new()
        {
            IntentId = record.IntentId,
            From = Bytes(record.From),
            Nonce = record.Nonce,
            MaxFee = Wei(record.MaxFee),
            PriorityFee = Wei(record.PriorityFee),
            GasLimit = record.GasLimit,
            Raw = Bytes(record.Raw),
            Hash = Bytes(record.Hash),
            AtTicks = record.At.UtcTicks,
        };

    private static ChainEvents.Signed ToRecord(TransactionSignedV1 message) =>
        new(
            message.IntentId,
            message.From.Memory,
            message.Nonce,
            Wei(message.MaxFee),
            Wei(message.PriorityFee),
            message.GasLimit,
            message.Raw.Memory,
            message.Hash.Memory,
            Time(message.AtTicks)
        );

    private static IntentExecutedV1 ToMessage(ChainEvents.Executed record) =>
        new()
        {
            IntentId = record.IntentId,
            Hash = Bytes(record.Hash),
            Succeeded = record.Succeeded,
            BlockNumber = record.BlockNumber,
            BlockHash = Bytes(record.BlockHash),
            GasUsed = record.GasUsed,
            FeeWei = Wei(record.FeeWei),
            AtTicks = record.At.UtcTicks,
        };

    private static ChainEvents.Executed ToRecord(IntentExecutedV1 message) =>
        new(
            message.IntentId,
            message.Hash.Memory,
            message.Succeeded,
            message.BlockNumber,
            message.BlockHash.Memory,
            message.GasUsed,
            Wei(message.FeeWei),
            Time(message.AtTicks)
        );

    private static IntentRejectedV1 ToMessage(ChainEvents.Rejected record) =>
        new()
        {
            IntentId = record.IntentId,
            Reason = record.Reason,
            AtTicks = record.At.UtcTicks,
        };

    private static ChainEvents.Rejected ToRecord(IntentRejectedV1 message) => new(message.IntentId, message.Reason, Time(message.AtTicks));

    private static ByteString Bytes(ReadOnlyMemory<byte> bytes) => ByteString.CopyFrom(bytes.Span);

    private static ByteString Wei(BigInteger wei) => wei.IsZero ? ByteString.Empty : ByteString.CopyFrom(wei.ToByteArray(isUnsigned: true, isBigEndian: true));

    private static BigInteger Wei(ByteString wei) => new(wei.Span, isUnsigned: true, isBigEndian: true);

    private static DateTimeOffset Time(long ticks) => new(ticks, TimeSpan.Zero);
}
