using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning;

/// <summary>Defines how the learning actors' events and snapshots are serialized in <see cref="Journals.Default"/>.</summary>
internal static class LearningJournal
{
    /// <summary>The journal format. The protobuf messages serve directly as events, so no conversion is needed.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<EnvelopeKept, EnvelopeKept>("envelope-kept:1", e => e, e => e)
            .Map<TaskTypeSnapshot, TaskTypeSnapshot>("task-type:1", s => s, s => s)
            .Map<ContextHanded, ContextHanded>("context-handed:1", e => e, e => e)
            .Map<RunEnded, RunEnded>("run-ended:1", e => e, e => e)
            .Map<ExemplarsCounted, ExemplarsCounted>("exemplars-counted:1", e => e, e => e)
            .Map<ContextSnapshot, ContextSnapshot>("contexts:1", s => s, s => s)
            .Map<TaskTypeRemembered, TaskTypeRemembered>("task-type-remembered:1", e => e, e => e);

    /// <summary>
    /// Parses a signed record that was verified before it was persisted. The record is validated as of the time when it was signed, not the current time. This
    /// is because the record may be old, or the local clock may have changed.
    /// </summary>
    /// <exception cref="InvalidDataException">The envelope fails verification, which means that the journal is corrupt.</exception>
    public static SignedEnvelope OpenEnvelope(ByteString stored, bool isShared)
    {
        var envelope = SignedEnvelope.OpenAnyAudience(stored.Memory, null, out var reason)
            ?? throw new InvalidDataException(
                $"The journal contains a signed record that fails verification ({reason}). Restore the data directory from a backup."
            );

        // Records from before audiences existed were signed as public, but their authors never chose that.
        return isShared || envelope.Audience.IsPrivate ? envelope : envelope with { Audience = Audience.Private };
    }

    /// <summary>Parses the signed record of an event.</summary>
    public static SignedEnvelope OpenEnvelope(EnvelopeKept stored) => OpenEnvelope(stored.Envelope, stored.IsShared);

    /// <summary>Parses the signed records of a snapshot.</summary>
    public static IEnumerable<SignedEnvelope> OpenEnvelopes(IEnumerable<ByteString> local, IEnumerable<ByteString> shared) =>
        local.Select(stored => OpenEnvelope(stored, isShared: false)).Concat(shared.Select(stored => OpenEnvelope(stored, isShared: true)));

    /// <summary>Creates the event that stores a signed record.</summary>
    public static EnvelopeKept ToEvent(SignedEnvelope envelope, ByteString? reflected = null) =>
        new()
        {
            Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes),
            Reflected = reflected ?? ByteString.Empty,
            IsShared = !envelope.Audience.IsPrivate,
        };

    /// <summary>Returns the shared or the private records for a snapshot, ordered by ID.</summary>
    public static IEnumerable<ByteString> ToSnapshot(IEnumerable<SignedEnvelope> envelopes, bool isShared) =>
        envelopes
            .Where(envelope => envelope.Audience.IsPrivate != isShared)
            .OrderBy(envelope => envelope.Id, StringComparer.Ordinal)
            .Select(envelope => UnsafeByteOperations.UnsafeWrap(envelope.Bytes));
}
