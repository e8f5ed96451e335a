using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>An RFC 9457 problem details object that describes why a request was not paid.</summary>
/// <param name="Kind">The last segment of the problem's type URI, such as <c>payment-required</c>.</param>
/// <param name="Title">A short summary of the problem.</param>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Detail">An explanation of the problem and its remedy.</param>
internal sealed record PaymentProblem(string Kind, string Title, int Status, string Detail)
{
    /// <summary>The content type of a problem details response.</summary>
    public const string ContentType = "application/problem+json";

    /// <summary>The start of the type of every problem that MPP defines.</summary>
    public const string TypePrefix = "https://paymentauth.org/problems/";

    /// <summary>The x402 error code that clients compare, or null to send <see cref="Detail"/> as the x402 error.</summary>
    public string? X402Error { get; init; }

    /// <summary>Creates the error response for a request that has no payment.</summary>
    public static PaymentProblem Required(string detail) => new("payment-required", "Payment Required", 402, detail);

    /// <summary>Creates the error response for a payment amount or balance that is too low.</summary>
    public static PaymentProblem Insufficient(string detail) => new("payment-insufficient", "Payment Insufficient", 402, detail);

    /// <summary>Creates the error response for a challenge or authorization that has expired or is about to expire.</summary>
    public static PaymentProblem Expired(string detail) => new("payment-expired", "Payment Expired", 402, detail);

    /// <summary>Creates the error response for a proof of payment that is invalid or was already used.</summary>
    public static PaymentProblem NotVerified(string detail) => new("verification-failed", "Verification Failed", 402, detail);

    /// <summary>Creates the error response for a credential that cannot be parsed.</summary>
    public static PaymentProblem Malformed(string detail) => new("malformed-credential", "Malformed Credential", 402, detail);

    /// <summary>Creates the error response for a challenge that was not issued by this peer, or was issued for a different request.</summary>
    public static PaymentProblem InvalidChallenge(string detail) => new("invalid-challenge", "Invalid Challenge", 402, detail);

    /// <summary>Creates the error response for a payment method that was not offered.</summary>
    public static PaymentProblem Unsupported(string detail) => new("method-unsupported", "Method Unsupported", 400, detail);

    /// <summary>Converts the problem to JSON.</summary>
    public JsonObject ToJson() =>
        new()
        {
            ["type"] = TypePrefix + Kind,
            ["title"] = Title,
            ["status"] = Status,
            ["detail"] = Detail,
        };
}
