using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.State;

/// <summary>Selects the commands that are on disk before their reply: all, except those that a later sync covers or that concern no money.</summary>
internal static class SessionDurability
{
    /// <summary>Returns whether the events of an accepted command need a sync, given its session or account before the command.</summary>
    public static bool NeedsSync(SessionState? state, ISessionMessage command) =>
        command switch
        {
            // A task's reply syncs its account and its steps.
            SessionCommands.Begin begin => TaskCommands.FindOwner(begin.SessionId) is null,
            SessionCommands.ReplaceTask => false,
            SessionCommands.End { Charge: not null } or SessionCommands.CountRefusedTask or SessionCommands.Commit { IsTaskStep: true } => false,

            // A payment syncs its reservation, and a deferred call has no reply yet.
            SessionCommands.Reserve { ChannelKey: not null } or SessionCommands.Release { IsDeferred: true } => false,

            // A free call matters only if its caller can repeat the key after a restart of the machine.
            SessionCommands.Reserve reserve => !reserve.Amount.IsZero || ToolCommands.IsCallersKey(reserve.IdempotencyKey),
            SessionCommands.Commit commit => !commit.Cost.IsZero || IsPaidOrKeyed(state!.Open[commit.ReservationId]),
            SessionCommands.Release release => IsPaidOrKeyed(state!.Open[release.ReservationId]),
            _ => true,
        };

    private static bool IsPaidOrKeyed(SessionEvents.AmountReserved call) => !call.Amount.IsZero || ToolCommands.IsCallersKey(call.IdempotencyKey);
}
