using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>The parts of an HTTP request that are needed to sell a chat completion.</summary>
/// <param name="Path">The path and query, to which credentials are bound.</param>
/// <param name="Fingerprint">The SHA-256 hash of the body as 64 hex digits, to which credentials are bound.</param>
/// <param name="Authorization">The values of the <c>Authorization</c> header.</param>
/// <param name="PaymentSignature">The values of the x402 <c>PAYMENT-SIGNATURE</c> header.</param>
public sealed record ChatSaleRequest(string Path, string Fingerprint, IReadOnlyList<string> Authorization, IReadOnlyList<string> PaymentSignature)
{
    /// <summary>The chat request, or null for a POST without a body, which only manages an MPP session.</summary>
    public ChatRequest? Chat { get; init; }

    /// <summary>Whether the client receives the output as it is generated.</summary>
    public bool IsStream { get; init; }

    /// <summary>Whether an MPP client reads the stream's payment events, and can therefore send vouchers while it receives the output.</summary>
    public bool ReadsPaymentEvents { get; init; }

    /// <summary>The values of the <c>Payment-Session</c> header, which names the channel that the client wants to pay from.</summary>
    public IReadOnlyList<string> PaymentSession { get; init; } = [];

    /// <summary>Returns only the path, so that neither the prompt nor a credential reaches a log.</summary>
    public override string ToString() => Path;
}
