using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>The messages that pass other peers' requests and replies to the circles actor. The actor can reply to any of them with a refusal.</summary>
internal static class CircleMessages
{
    /// <summary>Admits the holder of a ticket. Replies with <see cref="Admitted"/>.</summary>
    public sealed record Admit(Applicant Applicant);

    /// <summary>Confirms an admission. Only a guest reader receives a pass.</summary>
    public sealed record Admitted(SignedEnvelope? Pass);

    /// <summary>Adopts the log that a member returned. Replies with the circle's view.</summary>
    public sealed record Adopt(string Sender, IReadOnlyList<SignedEnvelope> Entries, int Checkpoint, SignedEnvelope? Pass, bool ReplacesUnused);

    /// <summary>Stores a join that could not be completed. Replies with <see cref="Done"/>.</summary>
    public sealed record Defer(PendingJoin Join);

    /// <summary>Merges log entries from another peer. Replies with <see cref="Done"/>.</summary>
    public sealed record Merge(string CircleId, string Sender, IReadOnlyList<SignedEnvelope> Entries);

    /// <summary>Deletes a circle that this peer left, once a member has received the log entry for the departure. Replies with <see cref="Done"/>.</summary>
    public sealed record Forget(string CircleId);

    /// <summary>Confirms that any resulting events were persisted.</summary>
    public sealed record Done;
}
