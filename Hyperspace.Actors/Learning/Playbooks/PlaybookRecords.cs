using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A set of playbook records, such as those in one signed update.</summary>
/// <param name="Insights">The bullet counters.</param>
/// <param name="Tombstones">The tombstones of pruned bullets.</param>
internal sealed record PlaybookRecords(IReadOnlyList<InsightRecord> Insights, IReadOnlyList<TombstoneRecord> Tombstones)
{
    /// <summary>
    /// Reads the records from a verified envelope. Returns null and sets a refusal if the payload is not a valid playbook update for the task type.
    /// </summary>
    public static PlaybookRecords? Read(SignedEnvelope envelope, string taskType, out Refusal? refusal)
    {
        if (envelope.Bytes.Length > PlaybookRules.MaxEnvelopeBytes)
        {
            refusal = new Refusal(ErrorCodes.TooLarge, $"The playbook update exceeds the maximum of {PlaybookRules.MaxEnvelopeBytes} bytes.");
            return null;
        }

        PlaybookDelta delta;
        try
        {
            delta = PlaybookDelta.Parser.ParseFrom(envelope.Payload.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            refusal = new Refusal(ErrorCodes.BadEnvelope, "The payload is not a valid playbook delta: " + e.Message);
            return null;
        }

        refusal =
            envelope.Type != EnvelopeTypes.PlaybookDelta
                ? new Refusal(ErrorCodes.BadEnvelope, $"Invalid envelope type {envelope.Type}: expected a playbook update.")
            : delta.TaskType != taskType
                ? new Refusal(ErrorCodes.BadEnvelope, "The playbook update is for a different task type than the gossip topic that it was sent on.")
            : PlaybookRules.Validate(delta);
        var author = envelope.Author.ToString();
        return refusal is not null
            ? null
            : new PlaybookRecords(
                [
                    .. delta.Bullets.Select(bullet => new InsightRecord(PlaybookRules.GetBulletId(taskType, bullet), author, bullet, envelope)
                    {
                        IsLegacy = !delta.MarksVotes,
                    }),
                ],
                [.. delta.Tombstones.Select(tombstone => new TombstoneRecord(tombstone, envelope))]
            );
    }
}
