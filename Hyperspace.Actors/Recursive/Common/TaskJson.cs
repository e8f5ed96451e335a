using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>Serializes task JSON without escaping non-ASCII characters, because each escape takes six bytes.</summary>
internal static class TaskJson
{
    private static readonly JsonSerializerOptions UnescapedOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns the JSON text of a node.</summary>
    public static string ToText(this JsonNode? node) => node?.ToJsonString(UnescapedOptions) ?? "null";
}
