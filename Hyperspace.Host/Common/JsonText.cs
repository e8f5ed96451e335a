using System.Text.Encodings.Web;
using System.Text.Json;

namespace Hyperspace.Host.Common;

/// <summary>
/// Serializer options for JSON that is not embedded in HTML. Quotes and non-ASCII letters stay readable instead of being written as Unicode escapes.
/// </summary>
internal static class JsonText
{
    public static JsonSerializerOptions Plain { get; } = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
}
