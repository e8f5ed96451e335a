using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Converts an OTLP JSON <c>AnyValue</c>, such as <c>{"kvlistValue":{"values":[{"key":…,"value":…}]}}</c>, to plain JSON.</summary>
internal static class OtlpValue
{
    public static JsonElement ToPlainJson(JsonElement value) =>
        value.FindMember("stringValue")
        ?? value.FindMember("boolValue")
        ?? value.FindMember("intValue")
        ?? value.FindMember("doubleValue")
        ?? JsonSerializer.SerializeToElement(ToNode(value));

    private static JsonNode? ToNode(JsonElement value)
    {
        if (value.FindMember("arrayValue") is { } array)
        {
            return new JsonArray([.. array.FindMember("values").EnumerateItems().Select(ToNode)]);
        }

        if (value.FindMember("kvlistValue") is { } map)
        {
            var node = new JsonObject();
            foreach (var member in map.FindMember("values").EnumerateItems())
            {
                node[member.FindString("key") ?? ""] = ToNode(member.FindMember("value") ?? default);
            }

            return node;
        }

        return value.ValueKind == JsonValueKind.Object
            ? value.EnumerateObject().Select(member => JsonSerializer.SerializeToNode(member.Value)).FirstOrDefault()
            : null;
    }
}
