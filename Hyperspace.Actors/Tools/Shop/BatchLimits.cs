namespace Hyperspace.Actors.Tools.Shop;

/// <summary>The limits on x402 <c>batch-settlement</c> clients. This peer or its facilitator pays the gas for a client's deposits and refunds.</summary>
internal static class BatchLimits
{
    /// <summary>The minimum deposit, in micro-units. Each time sales add up to this amount, the daily limits allow one more transaction.</summary>
    public const ulong MinDepositMicro = 100_000;

    /// <summary>The minimum number of calls that the suggested deposit covers.</summary>
    public const int CallsPerDeposit = 10;

    /// <summary>
    /// The maximum number of deposits and partial refunds per day for all clients together. Sales earn additional transactions (see
    /// <c>MinDepositMicro</c>).
    /// </summary>
    public const int TransactionsPerDay = 200;

    /// <summary>
    /// The maximum number of deposits and partial refunds per day for one payer. The payer's purchases earn additional transactions (see
    /// <c>MinDepositMicro</c>).
    /// </summary>
    public const int TransactionsPerPayerAndDay = 20;

    /// <summary>The maximum time that a refund request waits for its transaction. The refund continues in the background afterwards.</summary>
    public static readonly TimeSpan RefundTimeout = TimeSpan.FromSeconds(90);
}
