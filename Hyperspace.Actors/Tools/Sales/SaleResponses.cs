using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Creates the HTTP responses of sales.</summary>
internal static class SaleResponses
{
    private const string Json = "application/json";
    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Creates an HTTP problem details response (RFC 9457, type about:blank) for a failure that is unrelated to payment.</summary>
    public static SaleResponse Problem(int status, string title, string detail, TimeSpan? retryAfter = null, string? code = null)
    {
        var json = new JsonObject
        {
            ["type"] = "about:blank",
            ["title"] = title,
            ["status"] = status,
            ["detail"] = detail,
        };
        if (code is not null)
        {
            json["code"] = code;
        }

        return new SaleResponse(
            status,
            retryAfter is { } wait
                ? [NoStore, ("Retry-After", ((int)Math.Ceiling(wait.TotalSeconds)).ToString(System.Globalization.CultureInfo.InvariantCulture))]
                : [NoStore],
            PaymentProblem.ContentType,
            Bytes(json)
        );
    }

    /// <summary>Creates a payment-required response that offers all supported payment protocols.</summary>
    public static SaleResponse PaymentRequired(PaymentProblem problem, ChargeChallenge challenge)
    {
        var body = problem.ToJson();
        X402Version1.AddTo(body, challenge.X402);
        return PaymentRequired(problem.Status, body, [.. Challenges(challenge.Mpp), (X402Headers.Required, challenge.X402.ToHeader())]);
    }

    /// <summary>Creates a payment-required response that offers only MPP (Machine Payments Protocol).</summary>
    public static SaleResponse PaymentRequired(PaymentProblem problem, IReadOnlyList<string> challenges) =>
        PaymentRequired(problem.Status, problem.ToJson(), Challenges(challenges));

    /// <summary>Converts a refusal to an HTTP problem details response with the matching status code. The response does not ask for payment.</summary>
    public static SaleResponse Refused(Refusal refusal) =>
        refusal.Code switch
        {
            ErrorCodes.ToolNotFound => Problem(404, "Not Found", refusal.Message, code: refusal.Code),
            ErrorCodes.InvalidParams or ErrorCodes.InvalidAmount => Problem(400, "Bad Request", refusal.Message, code: refusal.Code),
            ErrorCodes.TooLarge => Problem(413, "Content Too Large", refusal.Message, code: refusal.Code),
            ErrorCodes.Conflict or ErrorCodes.AlreadyServed => Problem(409, "Conflict", refusal.Message, code: refusal.Code),
            ErrorCodes.RateLimited => Problem(429, "Too Many Requests", refusal.Message, TimeSpan.FromSeconds(10), refusal.Code),
            _ => Problem(503, "Service Unavailable", refusal.Message, TimeSpan.FromSeconds(10), refusal.Code),
        };

    /// <summary>
    /// Serializes a tool result as an HTTP response body. The body has the <c>tool.invoke</c> fields <c>{ok, content, structured, blocks, truncated, leftOut,
    /// error, durationMs}</c>, plus <c>charged</c>. The same outcome always produces the same bytes.
    /// </summary>
    public static byte[] SerializeBody(ToolOutcome outcome) =>
        Bytes(
            new JsonObject
            {
                ["ok"] = outcome.Ok,
                ["content"] = outcome.Content,
                ["structured"] = outcome.Structured.Length > 0 ? StrictJson.ParseNode(outcome.Structured) : null,
                ["blocks"] = new JsonArray([.. outcome.Blocks.Select(ContentBlocks.ToJson)]),
                ["truncated"] = outcome.LeftOut.Length > 0,
                ["leftOut"] = outcome.LeftOut.Length > 0 ? outcome.LeftOut : null,
                ["error"] = outcome.Error.Length > 0 ? outcome.Error : null,
                ["durationMs"] = outcome.DurationUs / 1000,
                ["charged"] = outcome.Refund.IsEmpty,
            }
        );

    /// <summary>Returns the SHA-256 hash of a body as 64 hex digits.</summary>
    public static string ComputeHash(byte[] body) => Convert.ToHexStringLower(SHA256.HashData(body));

    /// <summary>
    /// Creates the HTTP response for a paid result. The response includes the receipt header of the payment protocol that was used. The payer and the payee can
    /// both use the payment's nonce to find the payment on chain.
    /// </summary>
    public static SaleResponse Served(byte[] body, VerifiedCharge charge, ulong chargedMicro, string paymentId, DateTimeOffset now)
    {
        var authorization = charge.Authorization;
        var reference = paymentId[(paymentId.LastIndexOf(':') + 1)..];
        var settled = new X402Settled(authorization.ChainId, Convert.FromHexString(authorization.From.AsSpan(2)), chargedMicro);
        var receipt = charge.Protocol switch
        {
            PaymentProtocol.Mpp => (MppReceipt.Header, new MppReceipt(EvmCharge.Method, reference, now).ToHeader()),
            PaymentProtocol.X402 => (X402Headers.Response, settled.ToHeader()),
            _ => (X402Version1.Response, settled.ToHeader(isVersion1: true)),
        };
        return new SaleResponse(200, [("Cache-Control", "private"), receipt], Json, body);
    }

    /// <summary>Creates the response to a session credential that requests no content.</summary>
    public static SaleResponse Receipt(MppReceipt receipt) =>
        new(200, [("Cache-Control", "private"), (MppReceipt.Header, receipt.ToHeader())], Json, Bytes(receipt.ToJson()));

    /// <summary>Creates the response for a call that failed and was not charged.</summary>
    public static SaleResponse NotCharged(byte[] body, ToolOutcome outcome, VerifiedCharge charge) =>
        new(ErrorText.HasCode(outcome.Error, ErrorCodes.Timeout) ? 504 : 502, [NoStore, CreateRefundHeader(charge)], Json, body);

    /// <summary>
    /// Creates the x402 response header that confirms the refund of a failed call. The MPP payment protocol has no equivalent, so clients that paid with MPP
    /// also receive the x402 header.
    /// </summary>
    public static (string, string) CreateRefundHeader(VerifiedCharge charge)
    {
        var authorization = charge.Authorization;
        var isVersion1 = charge.Protocol == PaymentProtocol.X402Version1;
        var settlement = new X402Settled(authorization.ChainId, Convert.FromHexString(authorization.From.AsSpan(2)), 0)
        {
            ErrorReason = X402Settled.ToolFailed,
        };
        return (isVersion1 ? X402Version1.Response : X402Headers.Response, settlement.ToHeader(isVersion1));
    }

    private static SaleResponse PaymentRequired(int status, JsonObject body, IEnumerable<(string, string)> headers) =>
        new(status, [NoStore, .. headers], PaymentProblem.ContentType, Bytes(body));

    private static IEnumerable<(string, string)> Challenges(IEnumerable<string> challenges) => challenges.Select(header => ("WWW-Authenticate", header));

    private static (string, string) NoStore => ("Cache-Control", "no-store");

    private static byte[] Bytes(JsonObject json) => Encoding.UTF8.GetBytes(json.ToJsonString(RelaxedJsonOptions));
}
