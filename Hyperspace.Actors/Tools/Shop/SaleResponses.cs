using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>Creates the HTTP responses of sales.</summary>
internal static class SaleResponses
{
    private const string Json = "application/json";
    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Creates a response that asks for a payment with MPP challenges, x402 options, or both.</summary>
    public static SaleResponse PaymentRequired(PaymentProblem problem, IEnumerable<string> mpp, X402PaymentRequired? x402)
    {
        var body = problem.ToJson();
        var headers = mpp.Select(header => ("WWW-Authenticate", header)).Prepend(NoStore).ToList();
        if (x402 is not null)
        {
            X402Version1.AddTo(body, x402);
            headers.Add((X402Headers.Required, x402.ToHeader()));
        }

        return new(problem.Status, headers, PaymentProblem.ContentType, Bytes(body));
    }

    /// <summary>Converts a refusal to problem details (RFC 9457) with the matching status code. The response does not ask for payment.</summary>
    public static SaleResponse Refused(Refusal refusal)
    {
        var (status, title) = refusal.Code switch
        {
            ErrorCodes.ToolNotFound => (404, "Not Found"),
            ErrorCodes.InvalidParams or ErrorCodes.InvalidAmount => (400, "Bad Request"),
            ErrorCodes.TooLarge => (413, "Content Too Large"),
            ErrorCodes.Conflict or ErrorCodes.AlreadyServed => (409, "Conflict"),
            ErrorCodes.RateLimited => (429, "Too Many Requests"),
            _ => (503, "Service Unavailable"),
        };
        var json = new PaymentProblem("", title, status, refusal.Message).ToJson();
        json["type"] = "about:blank";
        json["code"] = refusal.Code;
        return new(status, status is 429 or 503 ? [NoStore, ("Retry-After", "10")] : [NoStore], PaymentProblem.ContentType, Bytes(json)) { Refusal = refusal };
    }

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
                ["structured"] = ToolRunResult.GetStructured(outcome) is { Length: > 0 } json ? StrictJson.ParseNode(json) : null,
                ["blocks"] = new JsonArray([.. outcome.Blocks.Select(ContentBlocks.ToJson)]),
                ["truncated"] = outcome.LeftOut.Length > 0,
                ["leftOut"] = outcome.LeftOut.Length > 0 ? outcome.LeftOut : null,
                ["error"] = outcome.Error.Length > 0 ? outcome.Error : null,
                ["durationMs"] = outcome.DurationUs / 1000,
                ["charged"] = outcome.Refund.IsEmpty,
            }
        );

    /// <summary>Creates the response for a call that ran. The status is 200 if the call was charged.</summary>
    public static SaleResponse Result(ToolOutcome outcome, params IEnumerable<(string, string)> receipt)
    {
        if (outcome.Refund.IsEmpty)
        {
            return new(200, [("Cache-Control", "private"), .. receipt], Json, SerializeBody(outcome));
        }

        if (outcome.RetryAfterS > 0)
        {
            return new(429, [NoStore, ("Retry-After", $"{outcome.RetryAfterS}"), .. receipt], Json, SerializeBody(outcome));
        }

        return new(ErrorText.HasCode(outcome.Error, ErrorCodes.Timeout) ? 504 : 502, [NoStore, .. receipt], Json, SerializeBody(outcome));
    }

    /// <summary>Creates the response to a session credential that requests no content.</summary>
    public static SaleResponse Receipt(MppReceipt receipt) => Receipt((MppReceipt.Header, receipt.ToHeader()), receipt.ToJson());

    /// <summary>Creates the response to a request that only manages a channel.</summary>
    public static SaleResponse Receipt((string, string) header, JsonObject body) => new(200, [("Cache-Control", "private"), header], Json, Bytes(body));

    private static (string, string) NoStore => ("Cache-Control", "no-store");

    private static byte[] Bytes(JsonObject json) => Encoding.UTF8.GetBytes(json.ToJsonString(RelaxedJsonOptions));
}
