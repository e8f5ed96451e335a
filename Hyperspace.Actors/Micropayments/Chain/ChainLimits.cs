namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The limits on pending chain transactions, and on waiting for a node.</summary>
internal static class ChainLimits
{
    /// <summary>The maximum number of queued and in-flight transactions. Each transaction is persisted and tracked until it is final.</summary>
    public const int MaxPendingTransactions = 1000;

    /// <summary>The maximum number of in-flight transactions per chain. Nodes drop transactions if one account has too many pending.</summary>
    public const int MaxInFlight = 16;

    /// <summary>The number of final transactions that are retained. Claims and charge settlements are counted separately from all others.</summary>
    public const int MaxFinalTransactions = 10_000;

    /// <summary>
    /// The maximum gas for submitting a payer's authorization, which normally needs less than 200,000. If the payer's account has code (EIP-7702), USDC and
    /// Permit2 run that code to check the signature. Without this limit, the code could burn any amount of this peer's gas.
    /// </summary>
    public const ulong MaxAuthorizationGas = 1_000_000;

    /// <summary>The maximum age of a node's latest block. A node that is out of sync would not show a payer's withdrawal.</summary>
    public static readonly TimeSpan MaxHeadAge = TimeSpan.FromMinutes(10);

    /// <summary>The time for which one request waits out a node's rate limit. Pending payments are retried later.</summary>
    public static readonly TimeSpan MaxBusyWait = TimeSpan.FromSeconds(20);

    /// <summary>The time for which a read waits for a server that lags behind the others at the node's URL.</summary>
    public static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(5);
}
