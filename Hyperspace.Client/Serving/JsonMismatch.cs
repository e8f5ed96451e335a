using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Hyperspace.Client.Serving;

/// <summary>Finds the member at which a value fails to match its type. The serializer's paths omit a missing member, and quote a map's keys.</summary>
internal static class JsonMismatch
{
    /// <summary>Returns the path below the value and the problem, such as ".pages[2].text is missing". All names come from the type.</summary>
    public static string Describe(JsonElement value, Type type, JsonSerializerOptions options)
    {
        var info = options.GetTypeInfo(Nullable.GetUnderlyingType(type) ?? type);
        var problems = (info.Kind, value.ValueKind) switch
        {
            (_, JsonValueKind.Null) => [" is null"],
            (JsonTypeInfoKind.Object, JsonValueKind.Object) => info.Properties.Select(member => CheckMember(value, member)),
            (JsonTypeInfoKind.Enumerable, JsonValueKind.Array) => value.EnumerateArray().Select((item, i) => Check($"[{i}]", item, info.ElementType!, options)),
            (JsonTypeInfoKind.Dictionary, JsonValueKind.Object) => value.EnumerateObject().Select(item => Check(".*", item.Value, info.ElementType!, options)),
            _ => [],
        };
        return problems.OfType<string>().FirstOrDefault() ?? " has the wrong type or format";
    }

    private static string? CheckMember(JsonElement owner, JsonPropertyInfo member)
    {
        var value = owner.EnumerateObject().Where(given => member.Name.Equals(given.Name, StringComparison.OrdinalIgnoreCase)).Select(given => given.Value);
        return value.LastOrDefault() switch
        {
            _ when member is { Set: null, AssociatedParameter: null } => null,
            { ValueKind: JsonValueKind.Undefined } => member.IsRequired ? $".{member.Name} is missing" : null,
            { ValueKind: JsonValueKind.Null } when member is { IsSetNullable: false, PropertyType.IsValueType: false } => $".{member.Name} is null",
            var given => member.CustomConverter is null ? Check($".{member.Name}", given, member.PropertyType, member.Options) : null,
        };
    }

    private static string? Check(string path, JsonElement value, Type type, JsonSerializerOptions options)
    {
        try
        {
            value.Deserialize(type, options);
            return null;
        }
        catch (JsonException)
        {
            return path + Describe(value, type, options);
        }
    }
}
