namespace Hyperspace.Actors.Tools.Sales;

/// <summary>The parts of an HTTP request that are needed to sell a tool call.</summary>
/// <param name="Tool">The tool's name.</param>
/// <param name="Query">The query string including its leading <c>?</c>, or empty if there is none.</param>
/// <param name="Parameters">The tool's parameters as JSON text, or empty if there are none.</param>
/// <param name="Body">The raw request body, to which MPP credentials are bound.</param>
/// <param name="Authorization">The values of the <c>Authorization</c> header.</param>
/// <param name="PaymentSignature">The values of the x402 <c>PAYMENT-SIGNATURE</c> header.</param>
/// <param name="IdempotencyKeys">The values of the <c>Idempotency-Key</c> header.</param>
public sealed record SaleRequest(
    string Tool,
    string Query,
    string Parameters,
    ReadOnlyMemory<byte> Body,
    IReadOnlyList<string> Authorization,
    IReadOnlyList<string> PaymentSignature,
    IReadOnlyList<string> IdempotencyKeys
)
{
    /// <summary>The values of the <c>X-PAYMENT</c> header, which carries payments in x402 version 1.</summary>
    public IReadOnlyList<string> XPayment { get; init; } = [];

    /// <summary>The names and values in the URL's query string, in their original order. Null if the tool's parameters are in the request body.</summary>
    public IReadOnlyList<KeyValuePair<string, IReadOnlyList<string>>>? QueryParameters { get; init; }

    /// <summary>The values of the <c>Payment-Session</c> header, which names the channel that the client wants to pay from.</summary>
    public IReadOnlyList<string> PaymentSession { get; init; } = [];

    /// <summary>Whether the request is a POST without a body.</summary>
    public bool IsBarePost { get; init; }
}

/// <summary>The HTTP response to a request for a priced tool.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The response headers. A name can occur more than once.</param>
/// <param name="ContentType">The content type of the body.</param>
/// <param name="Body">The response body.</param>
public sealed record SaleResponse(int Status, IReadOnlyList<(string Name, string Value)> Headers, string ContentType, ReadOnlyMemory<byte> Body)
{
    /// <summary>
    /// The text chunks to stream instead of the body, or null if the response is not streamed. The consumer must read the stream to its end or cancel it.
    /// </summary>
    public IAsyncEnumerable<string>? Stream { get; init; }

    /// <summary>
    /// A handle that counts this response toward the limit on the total size of unsent responses. Dispose the handle after the body has been sent or sending
    /// has failed.
    /// </summary>
    public IDisposable? ResponseLease { get; init; }
}
