using System.Collections;
using System.Globalization;
using System.Reflection;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api;

/// <summary>
/// Reads an API result into its record. A command reads each record type only once, so the code that <see cref="JsonSerializer"/> generates for the type
/// would cost more than the rest of the command.
/// </summary>
internal static class ResultReader
{
    /// <summary>Returns the same value as deserializing with <see cref="ApiJson.Options"/>.</summary>
    public static object? Read(JsonElement json, Type declared) =>
        (Nullable.GetUnderlyingType(declared) ?? declared) switch
        {
            _ when json.ValueKind == JsonValueKind.Null && declared != typeof(JsonElement) => null,
            var type when type == typeof(JsonElement) => json,
            var type when type == typeof(string) => json.GetString(),
            var type when type == typeof(bool) => json.GetBoolean(),
            var type when type == typeof(DateTimeOffset) => json.GetDateTimeOffset(),
            var type when type == typeof(decimal) && json.ValueKind == JsonValueKind.Number => json.GetDecimal(),
            { IsPrimitive: true } type => Convert.ChangeType(json.ToString(), type, CultureInfo.InvariantCulture),
            { IsInterface: true, GenericTypeArguments: [var item] } => ReadList(json, item),
            { IsInterface: true, GenericTypeArguments: [_, var value] } => ReadMap(json, value),
            var type when type == typeof(BudgetTerms) && json.ValueKind == JsonValueKind.Number => new BudgetTerms(json.GetDecimal()),
            var type when ApiRecord.IsRecordType(type) && type.GetConstructors() is [var constructor] => constructor.Invoke(
                Array.ConvertAll(constructor.GetParameters(), parameter => ReadMember(json, parameter))
            ),
            var type => json.Deserialize(type, ApiJson.Options),
        };

    private static object? ReadMember(JsonElement json, ParameterInfo parameter)
    {
        if (json.TryGetProperty(JsonNamingPolicy.CamelCase.ConvertName(parameter.Name!), out var value))
        {
            return Read(value, parameter.ParameterType);
        }

        if (parameter.HasDefaultValue)
        {
            return parameter.DefaultValue;
        }

        return null;
    }

    private static Array ReadList(JsonElement json, Type type)
    {
        var items = Array.CreateInstance(type, json.GetArrayLength());
        var count = 0;
        foreach (var item in json.EnumerateArray())
        {
            items.SetValue(Read(item, type), count++);
        }

        return items;
    }

    private static IDictionary ReadMap(JsonElement json, Type type)
    {
        var map = (IDictionary)Activator.CreateInstance(typeof(Dictionary<,>).MakeGenericType(typeof(string), type))!;
        foreach (var entry in json.EnumerateObject())
        {
            map[entry.Name] = Read(entry.Value, type);
        }

        return map;
    }
}
