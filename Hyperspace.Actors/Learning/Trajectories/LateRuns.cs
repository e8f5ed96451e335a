using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories.Wire;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Reads the local runs that older versions stored in the peer's database, separately from their copy of the SQLite file.</summary>
internal static class LateRuns
{
    /// <summary>The arguments of the original call to <see cref="IExperienceStore.RecordAsync"/>.</summary>
    public sealed record Recorded(string TaskType, SignedEnvelope Envelope, KeptTrajectory Run, RunOrigin Origin, RunBody? Body);

    /// <summary>Parses a legacy record. Returns null if the run is invalid under the rules of this build.</summary>
    public static Recorded? Read(byte[] bytes)
    {
        var late = LateRun.Parser.ParseFrom(bytes);
        return
            SignedEnvelope.OpenStored(late.Envelope.Memory, Convert.ToHexStringLower(late.Id.Span)) is { } envelope
            && KeptTrajectory.Read(envelope, late.TaskType, out _) is { } run
            ? new Recorded(
                late.TaskType,
                envelope,
                run,
                new RunOrigin(late.HasContextId ? late.ContextId : null, late.HasSessionId ? new SessionId(late.SessionId) : null),
                late.BodyHash.IsEmpty ? null : new RunBody(Convert.ToHexStringLower(late.BodyHash.Span), late.Body.Memory)
            )
            : null;
    }
}
