namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The polling interval and timeouts for settling charges.</summary>
internal sealed record ChargeTimeouts
{
    /// <summary>The interval between checks for due payments.</summary>
    public TimeSpan CheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The time to wait for confirmation that a submitted transaction has been persisted.</summary>
    public TimeSpan SubmitTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The time for which a settlement attempt waits for the wallet's transaction. A later check reads the outcome of a slower transaction.</summary>
    public TimeSpan WalletWait { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The time to wait for a facilitator's transaction to appear on chain before the payment is submitted again.</summary>
    public TimeSpan ConfirmationTimeout { get; init; } = TimeSpan.FromSeconds(30);
}
