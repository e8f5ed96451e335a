using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Reads the JSON of model requests and responses. An absent value, or one of another type, reads as empty.</summary>
internal static class ModelJson
{
    public const int BytesPerToken = 4;

    /// <summary>Parses JSON without validating its strings, which must therefore be read only with <see cref="Text"/>.</summary>
    /// <exception cref="JsonException">The text is not JSON.</exception>
    public static JsonDocument Parse(ReadOnlyMemory<byte> json, JsonDocumentOptions options = default) =>
        JsonDocument.Parse(json, options with { MaxDepth = ModelApiLimits.MaxJsonDepth });

    public static JsonElement At(this JsonElement json, string name) => json.FindMember(name) ?? default;

    public static IEnumerable<JsonElement> Items(this JsonElement json) => LenientJsonExtensions.EnumerateItems(json);

    public static bool IsSet(this JsonElement json) => json.ValueKind is not (JsonValueKind.Undefined or JsonValueKind.Null);

    public static JsonElement Or(this JsonElement json, JsonElement fallback) => json.IsSet() ? json : fallback;

    public static int Size(this JsonElement json) => json.IsSet() ? JsonMarshal.GetRawUtf8Value(json).Length : 0;

    /// <summary>Returns a positive number, also if it is written as a string, which some servers accept.</summary>
    public static long? Count(this JsonElement json) =>
        double.TryParse(json.Text(), System.Globalization.CultureInfo.InvariantCulture, out var number) && number >= 1 ? int.CreateSaturating(number) : null;

    /// <summary>Returns a string's text, or another value's JSON.</summary>
    public static string Text(this JsonElement json)
    {
        try
        {
            return json.ToString();
        }
        catch (InvalidOperationException)
        {
            // Programs cut text within a surrogate pair. Only the provider decides whether that is an error.
            return Encoding.UTF8.GetString(JsonMarshal.GetRawUtf8Value(json).Trim((byte)'"'));
        }
    }

    /// <summary>Returns the text of content that is a string or an array of parts.</summary>
    public static string JoinText(this JsonElement content) =>
        content.ValueKind == JsonValueKind.Array
            ? string.Concat(content.Items().Select(part => part.At("text").Or(part.At("refusal")).Text()))
            : content.Text();
}
