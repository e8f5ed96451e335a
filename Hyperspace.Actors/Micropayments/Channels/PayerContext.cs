using System.Collections.Concurrent;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The dependencies that all payer channel actors of a peer share.</summary>
/// <param name="Identity">The identity whose wallet signs vouchers.</param>
/// <param name="Payees">The client for calls to payees.</param>
/// <param name="Escrows">The escrows that hold the deposits of funded channels.</param>
/// <param name="DepositMicro">The deposit to propose for a new channel, in micro-units.</param>
/// <param name="Window">The maximum number of in-flight vouchers per channel.</param>
/// <param name="Time">The time provider.</param>
/// <param name="Timeouts">The payer's timeouts and retry delays.</param>
/// <param name="NewSalt">A function that returns 32 random bytes for the salt of a new channel.</param>
/// <param name="Spending">The peer's daily spending limit.</param>
internal sealed record PayerContext(
    PeerIdentity Identity,
    PayeeClient Payees,
    IEscrows Escrows,
    ulong DepositMicro,
    int Window,
    TimeProvider Time,
    PayerTimeouts Timeouts,
    Func<byte[]> NewSalt,
    DailyQuota Spending
)
{
    /// <summary>The channels whose payment records this peer has checked against the payee's records since this process started.</summary>
    public ConcurrentDictionary<ChannelKey, bool> Reconciled { get; } = new();
}
