using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The rules by which a session's payments count against the limit of a scoped token.</summary>
internal static class TokenCharges
{
    /// <summary>Returns the ID of the token whose limit must allow a reservation, or null.</summary>
    public static string? GetPayingToken(this SessionState state, SessionCommands.Reserve reserve)
    {
        // A task's budget is no payment: the task's account counts each of its purchases. A model request reserves its own token's limit.
        var isPayment = !reserve.Amount.IsZero && reserve.ChannelKey is not null && SessionState.CountTask(reserve.ChannelKey) == 0;
        var reservesOwnLimit = reserve is { Operation: SessionCommands.ModelOperation, Scope.TokenId: not null };
        return isPayment && !reservesOwnLimit ? reserve.Scope.TokenId ?? state.Begun.TokenId : null;
    }

    /// <summary>Returns the change that an event, which is not yet applied, makes to a scoped token's spending. Returns null if there is none.</summary>
    public static ScopedTokenCommand? GetTokenCharge(this SessionState state, ISessionEvent evt)
    {
        return evt switch
        {
            SessionEvents.Committed committed => Charge(committed.ReservationId, committed.Step.Cost),
            SessionEvents.Released released => Charge(released.ReservationId, released.Step.Cost),
            SessionEvents.Refunded refund when state.Refundable[refund.ReservationId] is { TokenId: { } token } paid => new ScopedTokenCommand.Refund(
                token,
                refund.Amount,
                ChannelKey.Parse(paid.ChannelKey)
            ),
            _ => null,
        };

        ScopedTokenCommand? Charge(string id, Amount cost) =>
            state.Open[id] is { TokenId: { } token, ChannelKey: { } channel }
                ? new ScopedTokenCommand.Commit(token, ScopedTokenCommand.GetRequestId(state.Begun.Id, id), cost, ChannelKey.Parse(channel))
                : null;
    }
}
