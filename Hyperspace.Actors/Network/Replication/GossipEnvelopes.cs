using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>Decides which gossip messages earn a penalty (docs/reference/protocol.md, "Changes"). A record's type and payload never do.</summary>
internal static class GossipEnvelopes
{
    /// <summary>The size of the largest record on any topic, in bytes.</summary>
    public const int MaxBytes = 96 * 1024;

    /// <summary>Verifies a message's envelope. Returns <see cref="Validation.Reject"/> only for a message that no version may send.</summary>
    /// <param name="data">The message's bytes.</param>
    /// <param name="now">The current time.</param>
    /// <param name="record">The envelope if the result is <see cref="Validation.Accept"/>, and otherwise null.</param>
    public static Validation Open(ReadOnlyMemory<byte> data, DateTimeOffset now, out SignedEnvelope? record)
    {
        record = null;
        if (data.Length > MaxBytes)
        {
            return Validation.Reject;
        }

        if (SignedEnvelope.OpenAsSigned(data, out _) is not { } envelope)
        {
            return SignedEnvelope.HasLaterVersion(data) ? Validation.Ignore : Validation.Reject;
        }

        if (envelope.ExpiresMs != 0 && envelope.ExpiresMs < (ulong)now.ToUnixTimeMilliseconds())
        {
            return Validation.Reject;
        }

        record = envelope.Time.IsInFuture(now) ? null : envelope;
        return record is null ? Validation.Ignore : Validation.Accept;
    }
}
