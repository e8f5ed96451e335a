using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories.Wire;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Reads local runs that were saved by older versions of this program. Those versions saved a copy of the SQLite file of runs in the peer's database. They also
/// saved some runs in that database as separate records.
/// </summary>
internal static class LegacyRunRecords
{
    /// <summary>The arguments of the original call to <see cref="ITrajectoryStore.RecordAsync"/>.</summary>
    public sealed record RecordedRun(string TaskType, SignedEnvelope Envelope, StoredTrajectory Run, RunOrigin Origin, RunBody? Body);

    /// <summary>Parses a legacy record. Returns null if the run fails the current version's validation.</summary>
    public static RecordedRun? Read(byte[] bytes)
    {
        var legacy = LateRun.Parser.ParseFrom(bytes);
        return
            SignedEnvelope.OpenStored(legacy.Envelope.Memory, Convert.ToHexStringLower(legacy.Id.Span)) is { } envelope
            && StoredTrajectory.Read(envelope, legacy.TaskType, out _) is { } run
            ? new RecordedRun(
                legacy.TaskType,
                envelope,
                run,
                new RunOrigin(legacy.HasContextId ? legacy.ContextId : null, legacy.HasSessionId ? new SessionId(legacy.SessionId) : null),
                legacy.BodyHash.IsEmpty ? null : new RunBody(Convert.ToHexStringLower(legacy.BodyHash.Span), legacy.Body.Memory)
            )
            : null;
    }
}
