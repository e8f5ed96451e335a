using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>A command for <see cref="TokensActor"/>. The reply is the changed <see cref="ScopedToken"/> or a refusal.</summary>
internal abstract record ScopedTokenCommand
{
    /// <summary>Returns the request ID of a session's reservation, whose own ID is unique only in that session.</summary>
    public static string GetRequestId(SessionId session, string reservationId) => $"{session}/{reservationId}";

    /// <summary>Adds a token.</summary>
    public sealed record Create(ScopedToken Token) : ScopedTokenCommand;

    /// <summary>Changes a token's limit, expiry and audience. A null value stays unchanged, and an expired token cannot be changed.</summary>
    public sealed record Update(string Name, DateTimeOffset Now, Amount? Limit, DateTimeOffset? ExpiresAt, Audience? Audience = null) : ScopedTokenCommand;

    /// <summary>Deletes a token.</summary>
    public sealed record Revoke(string Name) : ScopedTokenCommand;

    /// <summary>Raises a request's reservation to a total. The reply is <see cref="LimitReserved"/> or a refusal.</summary>
    public sealed record Reserve(string TokenId, string RequestId, Amount Total) : ScopedTokenCommand, IInternalMessage
    {
        /// <summary>The whole peer's spending today, including that of its owner and of revoked tokens, or 0 if it is unknown.</summary>
        public ulong PeerSpentMicro { get; init; }

        /// <summary>
        /// The amount that the operator's own provider may bill, or null for a payment. It is held as far as the limits reach. The refusal is RATE_LIMITED if
        /// only requests in flight are in the way.
        /// </summary>
        public Amount? Estimate { get; init; }
    }

    /// <summary>Replaces a request's reservation with its cost. The command has no reply.</summary>
    public sealed record Commit(string TokenId, string RequestId, Amount Cost, ChannelKey? Channel = null) : ScopedTokenCommand, IInternalMessage
    {
        /// <summary>Whether a provider bills the cost to the operator. It then counts in full, even beyond the reservation and the limit.</summary>
        public bool IsBilled { get; init; }
    }

    /// <summary>Returns a refunded cost to the token's limit. The command has no reply, and must not be repeated.</summary>
    public sealed record Refund(string TokenId, Amount Amount, ChannelKey Channel) : ScopedTokenCommand, IInternalMessage;
}

/// <summary>Confirms that a token's limit covers a request.</summary>
internal sealed record LimitReserved(string RequestId) : IInternalMessage;
