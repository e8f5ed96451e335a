namespace Hyperspace.Contracts;

/// <summary>The stable error codes that callers can branch on. A JSON-RPC error carries the code in <c>data.code</c>.</summary>
public static class ErrorCodes
{
    /// <summary>The session's remaining budget does not cover the amount.</summary>
    public const string BudgetExceeded = "BUDGET_EXCEEDED";

    /// <summary>The payment would exceed this peer's daily spending limit.</summary>
    public const string DailyLimitExceeded = "DAILY_LIMIT_EXCEEDED";

    /// <summary>The provider's daily credit or daily free calls for strangers are used up.</summary>
    public const string StrangerQuotaExceeded = "STRANGER_QUOTA_EXCEEDED";

    /// <summary>The session does not exist on this peer.</summary>
    public const string SessionNotFound = "SESSION_NOT_FOUND";

    /// <summary>The session has ended and accepts no more operations.</summary>
    public const string SessionEnded = "SESSION_ENDED";

    /// <summary>A parameter is missing, has the wrong type, exceeds a limit, or does not match the tool's schema.</summary>
    public const string InvalidParams = "INVALID_PARAMS";

    /// <summary>An amount is negative, is not finite, or has more than 6 decimal places.</summary>
    public const string InvalidAmount = "INVALID_AMOUNT";

    /// <summary>The tool does not exist on this peer or at its provider.</summary>
    public const string ToolNotFound = "TOOL_NOT_FOUND";

    /// <summary>The tool ran and failed.</summary>
    public const string ToolFailed = "TOOL_FAILED";

    /// <summary>The call timed out.</summary>
    public const string Timeout = "TIMEOUT";

    /// <summary>The peer cannot be reached.</summary>
    public const string PeerUnreachable = "PEER_UNREACHABLE";

    /// <summary>The tool has a price, but the call included no voucher or the caller had not approved the price.</summary>
    public const string PaymentRequired = "PAYMENT_REQUIRED";

    /// <summary>The voucher was not signed by the payer.</summary>
    public const string PaymentBadSignature = "PAYMENT_BAD_SIGNATURE";

    /// <summary>The voucher was already used or is outdated: its cumulative amount does not exceed the amount that the payee has already accepted.</summary>
    public const string PaymentStaleVoucher = "PAYMENT_STALE_VOUCHER";

    /// <summary>The voucher does not cover the price: it adds less than the price to the channel's cumulative amount.</summary>
    public const string PaymentInsufficient = "PAYMENT_INSUFFICIENT";

    /// <summary>The voucher exceeds the channel's deposit or the credit limit.</summary>
    public const string PaymentOverDeposit = "PAYMENT_OVER_DEPOSIT";

    /// <summary>The payer has an outstanding debt, because its earlier payments could not be settled on chain.</summary>
    public const string PayerOwes = "PAYER_OWES";

    /// <summary>The channel is closed or is unknown to the payee.</summary>
    public const string ChannelNotFound = "CHANNEL_NOT_FOUND";

    /// <summary>The channel cannot be opened on the requested terms.</summary>
    public const string ChannelRefused = "CHANNEL_REFUSED";

    /// <summary>The outcome of a payment is not known yet. The amount stays reserved and is not paid again.</summary>
    public const string PaymentPending = "PAYMENT_PENDING";

    /// <summary>The request was already paid and served, but its result is no longer stored and cannot be returned again.</summary>
    public const string AlreadyServed = "ALREADY_SERVED";

    /// <summary>The identifier was already used for a different request.</summary>
    public const string Conflict = "CONFLICT";

    /// <summary>A concurrency limit or rate limit was exceeded.</summary>
    public const string RateLimited = "RATE_LIMITED";

    /// <summary>The operation is not permitted, for example because of this peer's allow and deny lists.</summary>
    public const string OperationDenied = "OPERATION_DENIED";

    /// <summary>The same operation failed too many times in a row with the same input.</summary>
    public const string LoopDetected = "LOOP_DETECTED";

    /// <summary>A value exceeds its size limit, in bytes or items.</summary>
    public const string TooLarge = "TOO_LARGE";

    /// <summary>
    /// A signed message (envelope) was rejected. Either the signature is missing or invalid, or the message has expired, was replayed or has the wrong type.
    /// </summary>
    public const string BadEnvelope = "BAD_ENVELOPE";

    /// <summary>A tool's MCP server, HTTP endpoint or A2A agent is unavailable.</summary>
    public const string BridgeFailed = "BRIDGE_FAILED";

    /// <summary>A tool's or an import's server returned status 429, and waiting until the deadline cannot help. Nothing was run or paid.</summary>
    public const string BackendLimited = "BACKEND_LIMITED";

    /// <summary>An MCP server is still starting. Retry after a short delay.</summary>
    public const string BridgeStarting = "BRIDGE_STARTING";

    /// <summary>A remote MCP server requires a login, or its stored login is no longer valid.</summary>
    public const string LoginRequired = "LOGIN_REQUIRED";

    /// <summary>The journal write failed, and the operation was not performed.</summary>
    public const string JournalFailed = "JOURNAL_FAILED";

    /// <summary>No item with the given ID exists on this peer.</summary>
    public const string NotFound = "NOT_FOUND";

    /// <summary>The chain is not configured on this peer.</summary>
    public const string ChainNotConfigured = "CHAIN_NOT_CONFIGURED";

    /// <summary>
    /// The tool's price is higher than the caller's limit. The limit is the maximum price that the caller set. If none was set, the limit is the price that was
    /// last quoted or paid. The amounts are in <c>data.price</c> and <c>data.limit</c>.
    /// </summary>
    public const string PriceChanged = "PRICE_CHANGED";

    /// <summary>
    /// The peer runs a software version that does not implement this protocol feature. Peers that run the current version never return this code.
    /// </summary>
    public const string NotImplemented = "NOT_IMPLEMENTED";

    /// <summary>An internal error occurred in this peer. See the log for details.</summary>
    public const string Internal = "INTERNAL";
}
