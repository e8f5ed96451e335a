using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>The parts of an HTTP request that are needed to sell a tool call or a chat completion.</summary>
/// <param name="path">The path and query, to which credentials are bound.</param>
/// <param name="body">The raw request body, to which credentials are bound.</param>
/// <param name="getHeader">Returns the values of a header.</param>
public sealed class SaleRequest(string path, ReadOnlyMemory<byte> body, Func<string, IReadOnlyList<string>> getHeader)
{
    /// <summary>The raw request body.</summary>
    public ReadOnlyMemory<byte> Body => body;

    /// <summary>The tool's name, or empty for a chat completion.</summary>
    public string Tool { get; init; } = "";

    /// <summary>The names and values in the query string of a GET request, in their original order. Null for a POST request.</summary>
    public IReadOnlyList<KeyValuePair<string, IReadOnlyList<string>>>? QueryParameters { get; init; }

    internal string Path => path;
    internal IReadOnlyList<string> MppCredentials { get; } = [.. getHeader("Authorization").Where(MppCredential.IsPayment)];
    internal IReadOnlyList<string> PaymentSignature { get; } = getHeader(X402Headers.Signature);
    internal IReadOnlyList<string> XPayment { get; } = getHeader("X-PAYMENT");
    internal IReadOnlyList<string> IdempotencyKeys { get; } = getHeader("Idempotency-Key");
    internal string? Key => IdempotencyKeys is [var key] ? key : null;
    internal bool IsUnpaid => this is { MppCredentials: [], PaymentSignature: [], XPayment: [] };

    /// <summary>The channel that an MPP client wants to pay from, or null.</summary>
    internal ChannelId? Channel { get; } = getHeader("Payment-Session") is [var id] && ChannelIds.IsValidId(id) ? new ChannelId(id) : null;

    /// <summary>Whether the request is a POST without a body, which in an MPP session requests no content.</summary>
    internal bool IsBarePost => QueryParameters is null && body.IsEmpty;

    /// <summary>Returns the request's only payment if its scheme is <c>batch-settlement</c>. Otherwise returns null.</summary>
    internal JsonObject? FindBatchPayment()
    {
        if (this is not { MppCredentials: [], PaymentSignature: [var header], XPayment: [] })
        {
            return null;
        }

        return X402Headers.Read(header) is { } json && BatchPayment.HasScheme(json) ? json : null;
    }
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

    /// <summary>The resources that the response holds. Dispose them after the body has been sent or sending has failed.</summary>
    public IDisposable? ResponseLease { get; init; }

    /// <summary>The failure that the body describes, unless it is about the payment. An endpoint with its own error format encodes this instead.</summary>
    public Refusal? Refusal { get; init; }
}
