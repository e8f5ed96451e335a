using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Evaluates LangGraph's search filters. A filter maps each property to a value, a nested filter, or operators such as <c>{"$gt": 4}</c>.</summary>
internal static class JsonFilter
{
    private static readonly FieldRule Ordered = RequestFields.Require("a number or a string", v => v.ValueKind is JsonValueKind.Number or JsonValueKind.String);
    private static readonly FieldRule Choices = RequestFields.Require("an array", v => v.ValueKind == JsonValueKind.Array);

    private static readonly Dictionary<string, (FieldRule Operand, Func<JsonNode?, JsonNode?, bool> Test)> Operators = new(StringComparer.Ordinal)
    {
        ["$eq"] = (RequestFields.AnyValue, JsonNode.DeepEquals),
        ["$ne"] = (RequestFields.AnyValue, (value, operand) => !JsonNode.DeepEquals(value, operand)),
        ["$gt"] = (Ordered, (value, operand) => Compare(value, operand) > 0),
        ["$gte"] = (Ordered, (value, operand) => Compare(value, operand) >= 0),
        ["$lt"] = (Ordered, (value, operand) => Compare(value, operand) < 0),
        ["$lte"] = (Ordered, (value, operand) => Compare(value, operand) <= 0),
        ["$in"] = (Choices, IsIn),
        ["$nin"] = (Choices, (value, operand) => !IsIn(value, operand)),
    };

    /// <summary>Validates a filter, so that an invalid filter is rejected even if there is nothing to search.</summary>
    /// <exception cref="AgentProtocolException">The filter has an unknown operator or an invalid operand.</exception>
    public static void Validate(JsonElement filter, string path)
    {
        RequestFields.AnyObject(filter, path);
        foreach (var field in filter.EnumerateObject())
        {
            var at = $"{path}.{field.Name}";
            if (Operators.TryGetValue(field.Name, out var known))
            {
                known.Operand(field.Value, at);
            }
            else if (field.Name.StartsWith('$'))
            {
                throw AgentProtocolException.Invalid($"'{at}' is not supported. Use one of these operators: {string.Join(", ", Operators.Keys)}.");
            }
            else if (field.Value.ValueKind == JsonValueKind.Object)
            {
                Validate(field.Value, at);
            }
        }
    }

    /// <summary>Returns whether a value passes a validated filter. Every value passes a null filter.</summary>
    public static bool Matches(JsonNode? value, JsonObject? filter) => filter is null || filter.All(field => MatchesField(value, field.Key, field.Value));

    private static bool MatchesField(JsonNode? value, string name, JsonNode? operand)
    {
        if (Operators.TryGetValue(name, out var known))
        {
            return known.Test(value, operand);
        }

        return value is JsonObject parent && MatchesProperty(parent[name], operand);
    }

    private static bool MatchesProperty(JsonNode? value, JsonNode? wanted) =>
        wanted is JsonObject { Count: > 0 } nested ? Matches(value, nested) : JsonNode.DeepEquals(value, wanted);

    private static bool IsIn(JsonNode? value, JsonNode? choices) => choices!.AsArray().Any(choice => JsonNode.DeepEquals(value, choice));

    // Values of different types have no order. Strings are compared by code unit, which orders ISO 8601 timestamps correctly.
    private static int? Compare(JsonNode? value, JsonNode? operand)
    {
        var left = JsonSerializer.SerializeToElement(value);
        var right = JsonSerializer.SerializeToElement(operand);
        return (left.ValueKind, right.ValueKind) switch
        {
            (JsonValueKind.String, JsonValueKind.String) => string.CompareOrdinal(left.GetString(), right.GetString()),
            (JsonValueKind.Number, JsonValueKind.Number) when left.TryGetInt64(out var a) && right.TryGetInt64(out var b) => a.CompareTo(b),
            (JsonValueKind.Number, JsonValueKind.Number) when left.TryGetDouble(out var a) && right.TryGetDouble(out var b) => a.CompareTo(b),
            _ => null,
        };
    }
}
