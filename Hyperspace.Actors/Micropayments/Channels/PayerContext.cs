using System.Collections.Concurrent;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The dependencies that all payer channel actors of a peer share.</summary>
/// <param name="Identity">The identity whose wallet signs vouchers.</param>
/// <param name="Payees">The client for calls to payees.</param>
/// <param name="Escrows">The escrows that hold the deposits of funded channels.</param>
/// <param name="DepositMicro">The deposit to propose for a new credit channel, in micro-units.</param>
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
    /// <summary>The limits on escrow deposits.</summary>
    public required DepositOptions Deposits { get; init; }

    /// <summary>Returns whether a peer is a stranger. Only payments to strangers cause automatic deposits.</summary>
    public required Func<string, bool> IsStranger { get; init; }

    /// <summary>The configured chains, or null if the host has no chain services.</summary>
    public IChains? Chains { get; init; }

    /// <summary>The nodes of the configured chains, or null if the host has no chain services.</summary>
    public IEvmNodes? Nodes { get; init; }

    /// <summary>The channels whose records have been reconciled with the payee's since this process started.</summary>
    public ConcurrentDictionary<ChannelKey, bool> Reconciled { get; } = new();
}
