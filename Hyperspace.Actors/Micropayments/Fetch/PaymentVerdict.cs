using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The outcome of a payment, as reported by the server's HTTP response.</summary>
/// <param name="IsPaid">Whether the payment was accepted, as shown by a receipt or a successful response.</param>
/// <param name="IsRefused">
/// Whether the payment was rejected, as shown by a 402 or by an error response whose receipt reports no charge, unless a transaction is pending.
/// </param>
/// <param name="Reference">The receipt's payment reference, such as a transaction hash.</param>
internal sealed partial record PaymentVerdict(bool IsPaid, bool IsRefused, string? Reference)
{
    private const int MaxReferenceLength = 256;
    private const string SettlementPending = "settlement_pending";

    /// <summary>
    /// Whether the payment was valid but was refunded because the tool failed. Once the server reports a refund, that outcome is final, even if the request was
    /// sent more than once.
    /// </summary>
    public bool IsRefunded { get; init; }

    /// <summary>The reason and the transaction that a failed receipt names, each after a comma, or an empty string.</summary>
    public string Explanation { get; init; } = "";

    /// <summary>Determines the outcome from the <c>Payment-Receipt</c> (MPP) and <c>PAYMENT-RESPONSE</c> (x402) headers and the status code.</summary>
    public static PaymentVerdict FromResponse(BufferedHttpResponse response)
    {
        // An unreadable receipt is ignored, so the status code decides.
        var mpp = response.Headers.GetValueOrDefault("payment-receipt") is { } receipt ? CanonicalJson.FromBase64Url(receipt) : null;
        var x402 = response.Headers.GetValueOrDefault("payment-response") is { } outcome ? CanonicalJson.FromBase64(outcome) : null;
        var settled = GetBoolean(x402, "success");
        var hasSuccessReceipt = GetString(mpp, "status") == "success" || settled is true;
        var isImplicitlyPaid = response.IsSuccess && settled is null;
        if (hasSuccessReceipt || isImplicitlyPaid)
        {
            var reference = GetString(mpp, "reference") ?? GetString(x402, "transaction");
            return new PaymentVerdict(IsPaid: true, IsRefused: false, reference);
        }

        var reportsNoCharge = settled is false;
        var reason = GetString(x402, "errorReason");

        // x402 also answers 402 when it has submitted the transfer, and the chain confirms late.
        var isRefused = reason != SettlementPending && (response.Status == 402 || (reportsNoCharge && !response.IsSuccess));
        return new PaymentVerdict(IsPaid: false, isRefused, Reference: null)
        {
            IsRefunded = reportsNoCharge && reason == X402Settled.ToolFailed,
            Explanation = Quote("reason", reason) + Quote("transaction", GetString(x402, "transaction")),
        };

        // Errors carry no mark of untrusted text, so only codes are quoted.
        static string Quote(string name, string? code) => code is not null && Code().IsMatch(code) ? $", {name} {code}" : "";
    }

    private static bool? GetBoolean(JsonObject? json, string name) => json?[name] is JsonValue value && value.TryGetValue<bool>(out var flag) ? flag : null;

    private static string? GetString(JsonObject? json, string name) =>
        JsonObjectMembers.GetString(json ?? [], name) is { Length: > 0 and <= MaxReferenceLength } text ? text : null;

    [GeneratedRegex(@"^[a-zA-Z0-9_]{1,80}\z")]
    private static partial Regex Code();
}
