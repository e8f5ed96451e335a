using System.Buffers.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The outcome of a payment, as reported by the server's HTTP response.</summary>
/// <param name="IsPaid">Whether the payment was accepted, as shown by a receipt or a successful response.</param>
/// <param name="IsRefused">
/// Whether the payment was rejected, as shown by a 402 without a receipt or by an error response whose receipt reports no charge.
/// </param>
/// <param name="Reference">The receipt's payment reference, such as a transaction hash.</param>
internal sealed record PaymentVerdict(bool IsPaid, bool IsRefused, string? Reference)
{
    /// <summary>Whether the payment was valid but was refunded because the tool failed. This outcome is reliable even in the response to a resend.</summary>
    public bool IsGivenBack { get; init; }

    private const int MaxReference = 256;
    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };

    /// <summary>Determines the outcome from the <c>Payment-Receipt</c> (MPP) and <c>PAYMENT-RESPONSE</c> (x402) headers and the status code.</summary>
    public static PaymentVerdict Of(HttpAnswer answer)
    {
        var mpp = Receipt(answer, "payment-receipt", text => Base64Url.DecodeFromChars(text));
        var x402 = Receipt(answer, X402Offers.ResponseHeader.ToLowerInvariant(), Convert.FromBase64String);
        var settled = Flag(x402, "success");
        var isPaid = Text(mpp, "status") == "success" || settled == true || (answer.IsSuccess && settled is null);
        return new PaymentVerdict(
            isPaid,
            !isPaid && (answer.Status == 402 || (settled == false && !answer.IsSuccess)),
            isPaid ? Text(mpp, "reference") ?? Text(x402, "transaction") : null
        )
        {
            IsGivenBack = !isPaid && settled == false && Text(x402, "errorReason") == X402Settled.ToolFailed,
        };
    }

    private static JsonObject? Receipt(HttpAnswer answer, string header, Func<string, byte[]> decode)
    {
        try
        {
            return answer.Headers.GetValueOrDefault(header) is { } text ? StrictJson.ParseNode(decode(text), Strict) as JsonObject : null;
        }
        catch (Exception e) when (e is FormatException or JsonException)
        {
            // Ignore an unreadable receipt and rely on the status code.
            return null;
        }
    }

    private static bool? Flag(JsonObject? json, string name) => json?[name] is JsonValue value && value.TryGetValue<bool>(out var flag) ? flag : null;

    private static string? Text(JsonObject? json, string name) =>
        json?[name] is JsonValue value && value.GetValueKind() == JsonValueKind.String && value.ToString() is { Length: > 0 and <= MaxReference } text
            ? text
            : null;
}
