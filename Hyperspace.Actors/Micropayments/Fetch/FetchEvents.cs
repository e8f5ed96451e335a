using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>A persisted event of a paid fetch.</summary>
internal closed record FetchEvent
{
    /// <summary>The call's idempotency key.</summary>
    public abstract string Key { get; init; }

    /// <summary>The number of the payment authorization. The authorizations of one call are numbered starting at 1.</summary>
    public abstract int Number { get; init; }
}

/// <summary>The persisted events of the HTTP requests that this peer pays for. Each event is persisted before it takes effect.</summary>
internal static class FetchEvents
{
    /// <summary>A payment authorization was signed. It is sent to the server only after this event is persisted.</summary>
    /// <param name="Key">The call's idempotency key.</param>
    /// <param name="Number">The sequence number of the authorization within the call.</param>
    /// <param name="Fingerprint">The hash of the request, which prevents the key from being reused for a different request.</param>
    /// <param name="SessionId">The session that reserved the amount.</param>
    /// <param name="ReservationId">The ID of the session's reservation.</param>
    /// <param name="Resource">The origin and path of the URL. The query string is omitted because it can contain secrets.</param>
    /// <param name="Wire">The payment protocol. See <see cref="PaymentOffer.Wire"/>.</param>
    /// <param name="ChainId">The EIP-155 chain ID, or 0 for a Stripe payment.</param>
    /// <param name="Token">The address of the token contract, or empty for a Stripe payment.</param>
    /// <param name="Payer">This peer's wallet address.</param>
    /// <param name="Payee">The recipient. See <see cref="PaymentOffer.Payee"/>.</param>
    /// <param name="Micro">The amount, in token units or micro-USD.</param>
    /// <param name="Currency">The currency code that the ledger uses.</param>
    /// <param name="Nonce">The EIP-3009 nonce or, for a Stripe payment, a hash that identifies the challenge.</param>
    /// <param name="ValidBefore">The expiry time, in Unix seconds.</param>
    /// <param name="Header">The name of the header that carries the credential.</param>
    /// <param name="Credential">
    /// The header value, which includes the echoed challenge. For a Stripe payment, the value is empty until <see cref="Minted"/>.
    /// </param>
    /// <param name="AtMs">The signing time, in Unix milliseconds.</param>
    public sealed record Authorized(
        string Key,
        int Number,
        string Fingerprint,
        SessionId SessionId,
        string ReservationId,
        string Resource,
        string Wire,
        ulong ChainId,
        byte[] Token,
        byte[] Payer,
        byte[] Payee,
        ulong Micro,
        string Currency,
        byte[] Nonce,
        ulong ValidBefore,
        string Header,
        string Credential,
        long AtMs
    ) : FetchEvent;

    /// <summary>Stripe created the payment token for an authorization. The token is sent to the server only after this event is persisted.</summary>
    /// <param name="Key">The call's idempotency key.</param>
    /// <param name="Number">The sequence number of the authorization within the call.</param>
    /// <param name="Credential">The header value that contains the token, which replaces the empty credential of <see cref="Authorized"/>.</param>
    public sealed record Minted(string Key, int Number, string Credential) : FetchEvent;

    /// <summary>The server rejected a payment authorization. The server could still collect the payment until the authorization expires.</summary>
    public sealed record Refused(string Key, int Number) : FetchEvent;

    /// <summary>The server, the chain or Stripe confirmed that an authorization was paid.</summary>
    /// <param name="Key">The call's idempotency key.</param>
    /// <param name="Number">The sequence number of the authorization within the call.</param>
    /// <param name="Reference">The server's payment reference, such as a transaction hash, or null if the server returned none.</param>
    public sealed record Paid(string Key, int Number, string? Reference) : FetchEvent;

    /// <summary>
    /// A payment authorization was not used, so the amount reserved for it is released. Either the authorization was never sent, or it has expired. In the
    /// second case, the chain or Stripe has confirmed that no payment was collected.
    /// </summary>
    public sealed record Unused(string Key, int Number) : FetchEvent;
}
