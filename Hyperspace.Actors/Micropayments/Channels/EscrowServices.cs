using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The dependencies that all escrows of a process share.</summary>
/// <param name="Wallet">This peer's wallet.</param>
/// <param name="Submitter">Sends transactions from the wallet.</param>
/// <param name="Call">Makes RPC calls to other peers.</param>
/// <param name="Time">The time provider.</param>
/// <param name="Timeouts">The timeouts.</param>
internal sealed record EscrowServices(IWallet Wallet, ChainSubmitter Submitter, UnaryCall Call, TimeProvider Time, EscrowTimeouts Timeouts)
{
    /// <summary>The quotas that limit the gas spent for strangers, or null outside a peer.</summary>
    public DailyQuotas? Quotas { get; init; }

    /// <summary>The receiver of the facilitator's answers, or null if the process has none.</summary>
    public Chain.IFacilitatorObserver? Observer { get; init; }
}

/// <summary>The timeouts of escrow operations. Register an instance as a service to replace the defaults.</summary>
internal sealed record EscrowTimeouts
{
    /// <summary>The time after which an operation starts no further step and returns a pending result.</summary>
    public TimeSpan Operation { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The time to wait for a relay's transaction to appear in a block before the next route is tried.</summary>
    public TimeSpan Inclusion { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The interval between reads of the chain while a transaction awaits its confirmations.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromSeconds(2);
}
