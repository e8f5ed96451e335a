using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands for the actor that fetches URLs and pays when a server responds with HTTP 402.</summary>
public static class FetchCommands
{
    /// <summary>
    /// Sends an HTTP request and pays for it if required. If the server responds with 402 and a price of at most <paramref name="MaxPrice"/>, pays from the
    /// session's budget and resends the request. Supports the MPP (Machine Payments Protocol) methods <c>evm/charge</c> and <c>stripe/charge</c>, and the x402
    /// scheme <c>exact</c>. Replies with <see cref="FetchResponse"/> or a <see cref="Refusal"/>. The refusal code PAYMENT_PENDING means that a signed payment
    /// was sent and its outcome is unknown. A retry with the same idempotency key resends that payment and never signs a new one.
    /// </summary>
    /// <param name="SessionId">The session to charge.</param>
    /// <param name="Url">The URL to request. Payments require <c>https://</c>, or <c>http://</c> on the loopback interface.</param>
    /// <param name="Method">The HTTP method, such as <c>GET</c>.</param>
    /// <param name="Headers">The request headers. Payment and connection headers are reserved for the peer.</param>
    /// <param name="Body">The request body as text, or null.</param>
    /// <param name="MaxPrice">The maximum amount to pay.</param>
    /// <param name="IdempotencyKey">
    /// The idempotency key: 1 to 64 characters from <c>A–Z a–z 0–9 . _ -</c>. The key is also sent to the server with the payment.
    /// </param>
    /// <param name="Timeout">The timeout for each HTTP request, including its response.</param>
    public sealed record Fetch(
        SessionId SessionId,
        string Url,
        string Method,
        IReadOnlyDictionary<string, string> Headers,
        string? Body,
        Amount MaxPrice,
        string IdempotencyKey,
        TimeSpan Timeout
    )
    {
        /// <summary>The stored file that is the request body, or null. The sender of the command has checked the caller's access.</summary>
        public FileRef? BodyFile { get; init; }
    }

    /// <summary>
    /// Gets the session's last HTTP request that required a payment but was not paid. The caller can then resend the request with a different
    /// <see cref="Fetch.MaxPrice"/>. Replies with the original <see cref="Fetch"/> command or a <see cref="Refusal"/>. The request is retained until this peer
    /// stops.
    /// </summary>
    /// <param name="SessionId">The session of the unpaid fetch.</param>
    /// <param name="IdempotencyKey">The idempotency key. A retry with the same key returns the same fetch, even after it has been paid.</param>
    public sealed record GetUnpaid(SessionId SessionId, string IdempotencyKey);

    /// <summary>
    /// Determines whether an HTTP request was paid. A session sends this command when it has reserved budget for the request. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    /// <param name="ChannelKey">The reservation's channel key: <see cref="ChannelPrefix"/> followed by the idempotency key.</param>
    /// <param name="ReservationId">The ID of the session's reservation.</param>
    public sealed record Resolve(string ChannelKey, string ReservationId);

    /// <summary>
    /// The prefix that marks a session's budget reservation as belonging to an HTTP request. Each reservation has a field that normally holds the key of a
    /// payment channel. For an HTTP request, that field holds this prefix followed by the request's idempotency key.
    /// </summary>
    public const string ChannelPrefix = "fetch:";
}

/// <summary>The payment status of a fetch.</summary>
public enum FetchPayment
{
    /// <summary>No payment was required.</summary>
    None,

    /// <summary>The payment succeeded.</summary>
    Paid,

    /// <summary>
    /// The server rejected the payment. The server still holds the signed payment authorization and could submit it later, so the amount stays reserved until
    /// the authorization expires.
    /// </summary>
    Refused,

    /// <summary>
    /// The server responded, but has not settled the payment and still can. The amount stays reserved until the outcome is known.
    /// </summary>
    Pending,
}

/// <summary>The server's response to a fetch.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The response headers, keyed by lowercase name. Repeated headers are joined with commas.</param>
/// <param name="Body">The response body as text, or empty if it is binary or long.</param>
/// <param name="File">The response body unless the text is exact, or null. No client may read it yet.</param>
/// <param name="Payment">The payment status.</param>
/// <param name="Receipt">The details of the paid, rejected or pending payment, or null if the request was free.</param>
/// <param name="IdempotencyKey">The idempotency key of the call.</param>
/// <param name="Duration">The time from receiving the command to receiving the response.</param>
public sealed record FetchResponse(
    int Status,
    IReadOnlyDictionary<string, string> Headers,
    string Body,
    FileRef? File,
    FetchPayment Payment,
    FetchReceipt? Receipt,
    string IdempotencyKey,
    TimeSpan Duration
)
{
    /// <summary>The server's code for a payment that failed or is delayed, or null.</summary>
    public string? Reason { get; init; }
}

/// <summary>The details of a payment authorization that was sent to a server.</summary>
/// <param name="Wire">The payment protocol: <c>mpp</c>, <c>x402</c> or <c>stripe</c>.</param>
/// <param name="ChainId">The EIP-155 chain ID, or 0 for Stripe.</param>
/// <param name="Payee">The payee's address (<c>0x…</c>), or the seller's Stripe identifier.</param>
/// <param name="Amount">The authorized amount.</param>
/// <param name="Nonce">The EIP-3009 nonce or a hash of the challenge, in the form <c>0x…</c>.</param>
/// <param name="ValidBefore">The time at which the authorization expires, in UTC.</param>
/// <param name="Reference">The server's reference for the payment, such as a transaction hash or a PaymentIntent ID.</param>
public sealed record FetchReceipt(string Wire, ulong ChainId, string Payee, Amount Amount, string Nonce, DateTimeOffset ValidBefore, string? Reference);
