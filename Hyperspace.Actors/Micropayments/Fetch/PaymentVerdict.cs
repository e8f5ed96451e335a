using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The outcome of a payment, as reported by the server's HTTP response.</summary>
/// <param name="IsPaid">Whether the payment was accepted, as shown by a receipt or a successful response.</param>
/// <param name="IsRefused">
/// Whether the payment was rejected, as shown by a 402 or by an error response whose receipt reports no charge, unless a transaction is pending.
/// </param>
/// <param name="Reference">The receipt's payment reference, or the hash of a transaction that is unconfirmed or has failed.</param>
internal sealed partial record PaymentVerdict(bool IsPaid, bool IsRefused, string? Reference)
{
    private const int MaxReferenceLength = 256;
    private const int MaxProblemBytes = 16 * 1024;
    private const string SettlementPending = "settlement_pending";
    private const string OutcomeUnknown = "payment-outcome-unknown";

    /// <summary>
    /// Whether the payment was valid but was refunded because the tool failed. Once the server reports a refund, that outcome is final, even if the request was
    /// sent more than once.
    /// </summary>
    public bool IsRefunded { get; init; }

    /// <summary>The server's code for a payment that failed or is delayed, or null.</summary>
    public string? Reason { get; init; }

    /// <summary>The reason and the transaction that the server names, each after a comma, or an empty string.</summary>
    public string Explanation => (Reason is null ? "" : $", reason {Reason}") + (Reference is null ? "" : $", transaction {Reference}");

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

        return FromFailure(response, x402, reportsNoCharge: settled is false);
    }

    private static PaymentVerdict FromFailure(BufferedHttpResponse response, JsonObject? x402, bool reportsNoCharge)
    {
        // x402 names a failed settlement in its receipt, and a failed verification in a new offer. MPP names both in a problem document.
        var problem = ReadProblem(response);
        var offer = response.Headers.GetValueOrDefault("payment-required") is { } required ? CanonicalJson.FromBase64(required) : null;
        var detail = JsonObjectMembers.GetString(problem ?? [], "detail") ?? "";
        var reason = AsCode(GetString(x402, "errorReason")) ?? AsCode(GetString(problem, "type")?[PaymentProblem.TypePrefix.Length..]);
        var mentioned = TransactionHash().Match(detail);

        // Both protocols also answer 402 when the transfer was submitted, and the chain confirms late. An MPP server may only quote its facilitator.
        var isSubmitted = reason is SettlementPending or OutcomeUnknown || mentioned.Success || detail.Contains(SettlementPending, StringComparison.Ordinal);
        var isRefused = !isSubmitted && (response.Status == 402 || (reportsNoCharge && !response.IsSuccess));
        return new PaymentVerdict(IsPaid: false, isRefused, mentioned.Success ? mentioned.Value : AsCode(GetString(x402, "transaction")))
        {
            IsRefunded = reportsNoCharge && reason == X402Settled.ToolFailed,
            Reason = reason ?? AsCode(GetString(offer, "error")),
        };

        // Errors carry no mark of untrusted text, so only codes are quoted.
        static string? AsCode(string? text) => text is not null && Code().IsMatch(text) ? text : null;
    }

    private static JsonObject? ReadProblem(BufferedHttpResponse response)
    {
        var json = response.Text.Length <= MaxProblemBytes ? UntrustedJson.Sanitize(response.Text) : null;
        var problem = json is null ? null : StrictJson.ParseNode(json) as JsonObject;
        return GetString(problem, "type")?.StartsWith(PaymentProblem.TypePrefix, StringComparison.Ordinal) == true ? problem : null;
    }

    private static bool? GetBoolean(JsonObject? json, string name) => json?[name] is JsonValue value && value.TryGetValue<bool>(out var flag) ? flag : null;

    private static string? GetString(JsonObject? json, string name) =>
        JsonObjectMembers.GetString(json ?? [], name) is { Length: > 0 and <= MaxReferenceLength } text ? text : null;

    // A failed simulation also prints hashes, such as the nonce.
    [GeneratedRegex(@"(?<=transaction (?:with )?hash\W{1,3})0x[0-9a-fA-F]{64}\b")]
    private static partial Regex TransactionHash();

    [GeneratedRegex(@"^[a-zA-Z0-9_-]{1,80}\z")]
    private static partial Regex Code();
}
