using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Converts an OTLP JSON <c>AnyValue</c>, such as <c>{"kvlistValue":{"values":[{"key":…,"value":…}]}}</c>, to plain JSON.</summary>
internal static class OtlpValue
{
    public static JsonElement Plain(JsonElement value) =>
        value.Member("stringValue")
        ?? value.Member("boolValue")
        ?? value.Member("intValue")
        ?? value.Member("doubleValue")
        ?? JsonSerializer.SerializeToElement(Node(value));

    private static JsonNode? Node(JsonElement value)
    {
        if (value.Member("arrayValue") is { } array)
        {
            return new JsonArray([.. array.Member("values").Items().Select(Node)]);
        }

        if (value.Member("kvlistValue") is { } map)
        {
            var node = new JsonObject();
            foreach (var member in map.Member("values").Items())
            {
                node[member.Text("key") ?? ""] = Node(member.Member("value") ?? default);
            }

            return node;
        }

        return value.ValueKind == JsonValueKind.Object
            ? value.EnumerateObject().Select(member => JsonSerializer.SerializeToNode(member.Value)).FirstOrDefault()
            : null;
    }
}
