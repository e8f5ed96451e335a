using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// Opens a payment channel to a payee, backed by credit or by an on-chain escrow. Each call returns a handle with its own channelId, budget and totals.
/// Handles and paid calls to one payee share the underlying channel, which micropayments.channel.list shows.
/// </summary>
/// <param name="Payee">The payee's peer ID.</param>
/// <param name="Budget">The total that the handle may pay.</param>
/// <param name="Currency">The channel's currency. Defaults to the budget's currency, or else to USDC.</param>
/// <param name="Chain">The EIP-155 ID of a configured chain to hold the deposit in escrow. If omitted, a new channel is backed by credit.</param>
/// <param name="IdempotencyKey">The idempotency key. A retry with the same key and parameters returns the same handle.</param>
[Method("micropayments.channel.open", Allow.Agent, ResultText.Trusted)]
public sealed record MicropaymentsChannelOpen(
    [MaxLength(128)] string Payee,
    BudgetTerms Budget,
    [CurrencyCode] string? Currency = null,
    [Range(0, int.MaxValue)] int? Chain = null,
    [MaxLength(128), IdempotencyKey] string? IdempotencyKey = null
) : IRequest<Channel>;

/// <summary>
/// Pays the payee over an open channel. The payment counts as spent as soon as the payee accepts it. If sessionId is set, the payment must fit within that
/// session's budget.
/// </summary>
/// <param name="ChannelId">The channel ID, as returned by micropayments.channel.open or micropayments.channel.list.</param>
/// <param name="Amount">The amount to pay, in the channel's currency.</param>
/// <param name="Memo">A description of the payment.</param>
/// <param name="RequestId">The idempotency key. Requests with the same ID are charged only once. If omitted, an ID is generated.</param>
/// <param name="SessionId">
/// The ID of the session to charge. If omitted, only the channel's deposit limits the payment. A scoped token must pass a session, and the same
/// session in a retry.
/// </param>
[Method("micropayments.channel.pay", Allow.Agent, ResultText.Trusted)]
public sealed record MicropaymentsChannelPay(
    [MaxLength(83)] string ChannelId,
    decimal Amount,
    [MaxLength(256)] string? Memo = null,
    [MaxLength(128), IdempotencyKey] string? RequestId = null,
    [MaxLength(128)] string? SessionId = null
) : IRequest<ChannelPayment>;

/// <summary>Increases a handle's budget, or the deposit of a whole channel.</summary>
/// <param name="ChannelId">The channel ID, as returned by micropayments.channel.open or micropayments.channel.list.</param>
/// <param name="Amount">The amount to add, in the channel's currency.</param>
[Method("micropayments.channel.topUp", Allow.Owner, ResultText.Trusted)]
public sealed record MicropaymentsChannelTopUp([MaxLength(83)] string ChannelId, decimal Amount) : IRequest<Channel>;

/// <summary>
/// Closes a handle, and leaves other handles open. An ID from micropayments.channel.list closes the whole channel. An escrow pays the payee and refunds the
/// rest when its last handle closes. On credit, no money moves and the debt remains. A token can close only what its own request or payment opened.
/// </summary>
/// <param name="ChannelId">The channel ID, as returned by micropayments.channel.open or micropayments.channel.list.</param>
[Method("micropayments.channel.close", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record MicropaymentsChannelClose([MaxLength(83)] string ChannelId) : IRequest<Channel>;

/// <summary>Lists the channels in which this peer is the payer or the payee.</summary>
[Method("micropayments.channel.list", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record MicropaymentsChannelList : IRequest<IReadOnlyList<Channel>>;

/// <summary>Returns a channel in which this peer is the payer or the payee.</summary>
/// <param name="ChannelId">The channel ID, as returned by micropayments.channel.open or micropayments.channel.list.</param>
[Method("micropayments.channel.get", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record MicropaymentsChannelGet([MaxLength(83)] string ChannelId) : IRequest<Channel>;

/// <summary>
/// Sends an HTTP request. If the server responds with 402 Payment Required, pays from the session's budget. On-chain payments require a configured chain, and
/// use the Machine Payments Protocol (MPP) method "evm/charge" or the x402 v2 scheme "exact". Card payments require a configured card, and use the MPP method
/// "stripe/charge". Redirects are not followed.
/// </summary>
/// <param name="Url">The URL to request. Payments require an https:// URL, or an http:// URL on this machine.</param>
/// <param name="SessionId">The ID of the session to charge.</param>
/// <param name="MaxPrice">The maximum amount to pay.</param>
/// <param name="Currency">The currency of maxPrice.</param>
/// <param name="Method">The HTTP method.</param>
/// <param name="Headers">The HTTP request headers. Payment and connection headers are reserved for the peer.</param>
/// <param name="Body">The request body. A string or a file is sent unchanged, and any other value is sent as JSON.</param>
/// <param name="IdempotencyKey">
/// The idempotency key. If omitted, a key is generated and returned. After a PAYMENT_PENDING error, retry with the same key. The retry resends the same payment
/// and never signs a new one.
/// </param>
/// <param name="TimeoutMs">The deadline for each HTTP request, in milliseconds. Defaults to 10 minutes.</param>
[Method("micropayments.fetch", Allow.Owner, ResultText.Web)]
public sealed record MicropaymentsFetch(
    [MaxLength(4096)] string Url,
    [MaxLength(128)] string SessionId,
    decimal MaxPrice,
    [CurrencyCode] string Currency = "USDC",
    [MaxLength(16)] string Method = "GET",
    [MaxLength(128)] IReadOnlyDictionary<string, string>? Headers = null,
    [MaxLength(1024 * 1024)] JsonElement? Body = null,
    [MaxLength(64), IdempotencyKey] string? IdempotencyKey = null,
    [Range(1, 600_000)] int? TimeoutMs = null
) : IRequest<Fetched>;

/// <summary>
/// Pays a session's debts for purchases on credit, on a chain on which the seller accepts Machine Payments Protocol (MPP) charges. These transfers count
/// against the daily limit. If no debt can be paid, resends and pays the session's last unpaid HTTP 402 request, like micropayments.fetch. If nothing is owed,
/// returns the payment status "none".
/// </summary>
/// <param name="SessionId">The ID of the session to charge.</param>
/// <param name="Amount">The maximum amount to pay in total. A debt or price that exceeds it is not paid.</param>
/// <param name="Currency">The currency of the amount. USD and USDC are treated as equal.</param>
/// <param name="Url">
/// A URL to request with GET and pay for instead: an https:// URL, or an http:// URL on this machine.
/// </param>
/// <param name="TimeoutMs">The deadline for each HTTP request, in milliseconds. Defaults to 10 minutes.</param>
/// <param name="IdempotencyKey">The idempotency key. A retry with the same key returns the same response and does not pay again.</param>
[Method("bridge.settleMPP", Allow.Owner, ResultText.Web)]
public sealed record BridgeSettleMpp(
    [MaxLength(128)] string SessionId,
    decimal Amount,
    [CurrencyCode] string Currency = "USD",
    [MaxLength(4096)] string? Url = null,
    [Range(1, 600_000)] int? TimeoutMs = null,
    [MaxLength(64), IdempotencyKey] string? IdempotencyKey = null
) : IRequest<SessionSettlement>;

/// <summary>The result of settling a session.</summary>
/// <param name="Payment">The payment status: "none" (nothing was owed), "paid", "refused", or "pending" (the payment continues in the background).</param>
/// <param name="Paid">The confirmed amount that this call paid.</param>
/// <param name="Transfers">The debt payments.</param>
/// <param name="Response">The server's response, if an HTTP request was sent.</param>
/// <param name="Problems">The debts that remain unpaid, each with its reason.</param>
public sealed record SessionSettlement(
    [AllowedValues("none", "paid", "refused", "pending")] string Payment,
    decimal Paid,
    IReadOnlyList<WalletTransfer> Transfers,
    Fetched? Response,
    IReadOnlyList<string> Problems
);

/// <summary>A payment channel, as seen by this peer.</summary>
/// <param name="Side">This peer's role in the channel: "payer" or "payee".</param>
/// <param name="ChannelId">The channel ID (0x followed by 64 hex digits, and a suffix for a handle), or null until the payee is known.</param>
/// <param name="PeerId">The ID of the other party.</param>
/// <param name="Deposit">The total amount that can be paid over the channel.</param>
/// <param name="Accepted">The cumulative amount that the payee has accepted.</param>
/// <param name="Currency">The currency of all amounts.</param>
/// <param name="Vouchers">The number of payments made over the channel.</param>
/// <param name="Phase">
/// The lifecycle phase: "open", "closing" (the final amount is fixed), "closed", or "replaced" (used up and superseded by a new channel). Close a
/// replaced channel to recover the rest of its deposit.
/// </param>
/// <param name="OnChain">Whether the deposit is held in an on-chain escrow. If false, the channel is backed by credit.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="CallRefunds">The total amount refunded for failed calls.</param>
/// <param name="Settled">The amount that the escrow has released to the payee, or null if it is not known yet or the channel is on credit.</param>
/// <param name="Refunded">The unspent part of the deposit, or null until the channel is closed. An escrow returns it to the payer.</param>
/// <param name="Signed">The highest cumulative amount that the payer has signed. Present only on the payer side.</param>
/// <param name="InFlight">Whether a payment is in flight. Present only on the payer side.</param>
/// <param name="Opening">Whether the channel is awaiting confirmation by the payee. Present only on the payer side.</param>
/// <param name="ToppingUpTo">The increased deposit that is awaiting confirmation by the payee. Present only on the payer side, during a top-up.</param>
/// <param name="Spent">The part of the accepted amount that has been spent. Present only on the payee side.</param>
/// <param name="Open">Whether the channel accepts payments. Present only on the payee side.</param>
/// <param name="OnCredit">The total that the channel added to the payer's debt. Present only for a closed credit channel.</param>
public sealed record Channel(
    [AllowedValues("payer", "payee")] string Side,
    string? ChannelId,
    string? PeerId,
    decimal Deposit,
    decimal Accepted,
    string Currency,
    long Vouchers,
    string Phase,
    bool OnChain,
    ulong ChainId,
    decimal CallRefunds,
    decimal? Settled,
    decimal? Refunded,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] decimal? Signed = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? InFlight = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Opening = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] decimal? ToppingUpTo = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] decimal? Spent = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Open = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] decimal? OnCredit = null
);

/// <summary>The result of a manual payment over a channel.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="RequestId">The request ID that identifies the payment.</param>
/// <param name="Outcome">The outcome: "accepted" or "unknown". If the outcome is unknown, retry with the same requestId.</param>
/// <param name="Cost">The amount paid.</param>
public sealed record ChannelPayment(string ChannelId, string RequestId, string Outcome, decimal Cost);

/// <summary>An HTTP response and the payment made for it.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The response headers, keyed by lowercase name.</param>
/// <param name="Body">The response body if it is text of up to 6 MiB, and otherwise empty.</param>
/// <param name="File">The response body as a stored file, if it is binary, longer, or text in another charset than UTF-8. Otherwise null.</param>
/// <param name="Payment">
/// The payment status. "none": no payment was required. "paid": the payment succeeded. "refused": the server rejected the payment, and the amount stays
/// reserved until the authorization expires; a retry with the same key resends it. "pending": the server has not collected the payment, but still can.
/// </param>
/// <param name="Receipt">The payment details, or null if the request was free.</param>
/// <param name="IdempotencyKey">The idempotency key of the call.</param>
/// <param name="DurationMs">The duration of the call, in milliseconds.</param>
/// <param name="Reason">The server's code for a payment that failed or is delayed, such as "verification-failed". Absent if it gave none.</param>
public sealed record Fetched(
    int Status,
    IReadOnlyDictionary<string, string> Headers,
    string Body,
    JsonElement? File,
    [AllowedValues("none", "paid", "refused", "pending")] string Payment,
    FetchReceipt? Receipt,
    string IdempotencyKey,
    double DurationMs,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Reason = null
);

/// <summary>The details of an on-chain or card payment for an HTTP request.</summary>
/// <param name="Wire">The payment protocol: "mpp", "x402", or "stripe" for a card payment over MPP.</param>
/// <param name="ChainId">The EIP-155 chain ID, or 0 for a card payment.</param>
/// <param name="Payee">The payee's address, or the seller's Stripe identifier for a card payment.</param>
/// <param name="Amount">The amount of the payment.</param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="Nonce">The nonce of the authorization, or a hash of the server's challenge for a card payment.</param>
/// <param name="ValidBefore">The time at which the authorization expires.</param>
/// <param name="Reference">The server's reference for the payment, such as a transaction hash or a Stripe PaymentIntent ID.</param>
public sealed record FetchReceipt(
    string Wire,
    ulong ChainId,
    string Payee,
    decimal Amount,
    string Currency,
    string Nonce,
    DateTimeOffset ValidBefore,
    string? Reference
);
