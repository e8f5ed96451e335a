using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>The payee's confirmation that a request was paid, sent in the <c>Payment-Receipt</c> header.</summary>
/// <param name="Method">The payment method.</param>
/// <param name="Reference">The method-specific identifier of the payment.</param>
/// <param name="Timestamp">The time of the payment.</param>
internal sealed record MppReceipt(string Method, string Reference, DateTimeOffset Timestamp)
{
    /// <summary>The name of the receipt header.</summary>
    public const string Header = "Payment-Receipt";

    /// <summary>The additional method-specific members.</summary>
    public JsonObject Details { get; init; } = [];

    /// <summary>Converts the receipt to JSON.</summary>
    public JsonObject ToJson()
    {
        var json = new JsonObject
        {
            ["method"] = Method,
            ["reference"] = Reference,
            ["status"] = "success",
            ["timestamp"] = FormatRfc3339(Timestamp),
        };
        foreach (var (name, value) in Details)
        {
            json[name] = value?.DeepClone();
        }

        return json;
    }

    /// <summary>Formats the receipt as a header value.</summary>
    public string ToHeader() => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(ToJson().ToJsonString()));

    /// <summary>Formats a time as RFC 3339, in UTC with millisecond precision.</summary>
    public static string FormatRfc3339(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
}
