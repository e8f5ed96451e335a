using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>Declares the journal format of the inference keys (<c>keys_journal.proto</c>).</summary>
public static class KeysJournal
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("inference-keys", () => Format)] };

    internal static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<InferenceKey, Journal.KeyRecord>("inference-key:1", ToMessage, ToKey)
            .Map<KeysState, Journal.KeyRecords>(
                "inference-keys:1",
                state => new() { Keys = { state.Keys.Values.Select(ToMessage) } },
                message => message.Keys.Select(ToKey).Aggregate(KeysState.Empty, (state, key) => state.Apply(key))
            );

    private static Journal.KeyRecord ToMessage(InferenceKey key) =>
        new()
        {
            Name = key.Name,
            SecretHash = key.SecretHash,
            LimitMicro = key.Limit.MicroUnits,
            UsedMicro = key.UsedMicro,
            CreatedMs = key.CreatedAt.ToUnixTimeMilliseconds(),
            Revoked = key.IsRevoked,
        };

    private static InferenceKey ToKey(Journal.KeyRecord message) =>
        new(message.Name, Amount.MicroUsdc(message.LimitMicro), DateTimeOffset.FromUnixTimeMilliseconds(message.CreatedMs))
        {
            SecretHash = message.SecretHash,
            UsedMicro = message.UsedMicro,
            IsRevoked = message.Revoked,
        };
}
