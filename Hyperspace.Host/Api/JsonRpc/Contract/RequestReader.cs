using System.Globalization;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>
/// Parses and validates named parameters into a request record. For an invalid value, throws a <see cref="JsonRpcException"/> that names the parameter and the
/// expected value. Unknown parameter names are rejected, including in nested objects. Every <c>taskType</c> parameter is normalized.
/// </summary>
internal static class RequestReader
{
    /// <summary>
    /// The name of the metadata parameter that any call can include, following the MCP convention. Only the <c>traceparent</c> property of the metadata is
    /// read.
    /// </summary>
    public const string Meta = "_meta";

    private const int DefaultMaxText = 64 * 1024;
    private const int DefaultMaxItemText = 4096;
    private const int DefaultMaxItems = 256;

    /// <summary>Parses JSON parameters into an instance of a request record.</summary>
    /// <param name="record">The record to create.</param>
    /// <param name="json">The parameters as a JSON object, or an undefined element if there are none.</param>
    /// <param name="path">The path of the object within the parameters, or an empty string for the top level.</param>
    /// <exception cref="JsonRpcException">A parameter is missing, unknown or invalid.</exception>
    public static object Read(ApiRecord record, JsonElement json, string path = "")
    {
        var prefix = path.Length == 0 ? "" : path + ".";
        var given = new JsonElement[record.Members.Count];
        if (json.ValueKind == JsonValueKind.Object)
        {
            foreach (var parameter in json.EnumerateObject())
            {
                var name = parameter.Name;
                if (record.TryFind(name, out var index))
                {
                    given[index] = parameter.Value;
                }
                else if (!record.IgnoredNames.Contains(name) && (path.Length > 0 || name != Meta))
                {
                    throw JsonRpcException.BadParams(NameSuggestions.Validate([name], [.. record.Members.Select(m => m.Name)], "parameter", prefix)!);
                }
            }
        }

        var values = new object?[record.Members.Count];
        for (var i = 0; i < values.Length; i++)
        {
            var member = record.Members[i];
            values[i] = given[i] switch
            {
                { ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } value => ReadValue(member, member.Type, value, prefix + member.Name),
                _ when member.IsRequired => throw JsonRpcException.BadParams(
                    $"Missing required parameter '{prefix}{member.Name}': expected {DescribeExpected(member, member.Type)}."
                ),
                _ => member.Default,
            };
        }

        return record.Create(values);
    }

    /// <summary>Parses and validates one member's value. An error names the member by <paramref name="path"/>.</summary>
    public static object ReadValue(ApiMember member, Type type, JsonElement value, string path) =>
        type switch
        {
            _ when member.Name == "taskType" => TaskTypes.Normalize(ReadString(member, value, path, DefaultMaxText)),
            _ when type == typeof(string) => ReadString(member, value, path, member.MaxLength ?? DefaultMaxText),
            _ when type == typeof(bool) && value.ValueKind is JsonValueKind.True or JsonValueKind.False => value.GetBoolean(),
            _ when type == typeof(int) && ReadInteger(value) is { } number && IsAllowed(member, number) => number,
            _ when type == typeof(long) && value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out var number) && IsAllowed(member, number) => number,
            _ when type == typeof(double) && value.ValueKind == JsonValueKind.Number && value.TryGetDouble(out var number) && IsAllowed(member, number) =>
                number,
            _ when type == typeof(decimal) => ReadAmount(member, value, path),
            _ when type == typeof(BudgetTerms) && value.ValueKind != JsonValueKind.Object => new BudgetTerms((decimal)ReadAmount(member, value, path)),
            _ when type == typeof(DateTimeOffset) && value.ValueKind == JsonValueKind.String && value.TryGetDateTimeOffset(out var time) => time,
            _ when type == typeof(byte[]) && value.ValueKind == JsonValueKind.String && value.TryGetBytesFromBase64(out var bytes) => ValidateLength(
                bytes,
                bytes.Length,
                "bytes",
                member.MaxLength,
                path
            ),
            _ when type == typeof(JsonElement) => ReadJson(member, value, path),
            _ when GetItemType(type) is { } item => ReadList(member, item, value, path),
            _ when type == typeof(IReadOnlyDictionary<string, string>) => ReadMap(member, value, path),
            _ when ApiRecord.IsRecordType(type) && value.ValueKind == JsonValueKind.Object => Read(ApiRecord.For(type), value, path),
            _ => throw CreateInvalidValueError(member, type, path),
        };

    private static string ReadString(ApiMember member, JsonElement value, string path, int maxLength)
    {
        if (value.ValueKind != JsonValueKind.String)
        {
            throw CreateInvalidValueError(member, typeof(string), path);
        }

        var text = value.GetString()!;
        ValidateLength(text, text.Length, "characters", maxLength, path);
        return text.Length >= member.MinLength && IsAllowed(member, text) && member.Pattern?.IsValid(text) != false
            ? text
            : throw CreateInvalidValueError(member, typeof(string), path);
    }

    private static object ReadJson(ApiMember member, JsonElement value, string path)
    {
        if (member.IsObject && value.ValueKind != JsonValueKind.Object)
        {
            throw CreateInvalidValueError(member, typeof(JsonElement), path);
        }

        return ValidateLength(
            value,
            value.ValueKind == JsonValueKind.String ? value.GetString()!.Length : value.GetRawText().Length,
            "characters",
            member.MaxItemLength ?? member.MaxLength ?? DefaultMaxText,
            path
        );
    }

    private static object ReadList(ApiMember member, Type item, JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.Array)
        {
            throw CreateInvalidValueError(member, member.Type, path);
        }

        ValidateLength(value, value.GetArrayLength(), "items", member.MaxLength ?? DefaultMaxItems, path);
        var items = Array.CreateInstance(item, value.GetArrayLength());
        var i = 0;
        foreach (var element in value.EnumerateArray())
        {
            var at = $"{path}[{i}]";
            if (item == typeof(JsonElement) && element.ValueKind != JsonValueKind.Object)
            {
                throw JsonRpcException.BadParams($"'{at}' must be an object.");
            }

            items.SetValue(
                item == typeof(string) ? ReadString(member, element, at, member.MaxItemLength ?? DefaultMaxItemText) : ReadValue(member, item, element, at),
                i++
            );
        }

        return items;
    }

    private static Dictionary<string, string> ReadMap(ApiMember member, JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.Object)
        {
            throw CreateInvalidValueError(member, member.Type, path);
        }

        var map = value
            .EnumerateObject()
            .ToDictionary(p => p.Name, p => ReadString(member, p.Value, $"{path}.{p.Name}", member.MaxItemLength ?? DefaultMaxText), StringComparer.Ordinal);
        return ValidateLength(map, map.Count, "entries", member.MaxLength ?? DefaultMaxItems, path);
    }

    /// <summary>Parses an amount from a JSON number or a decimal string. The validation rules are the same for every currency.</summary>
    private static object ReadAmount(ApiMember member, JsonElement value, string path)
    {
        var amount = default(Amount);
        var error = "";
        var isAmount = value.ValueKind switch
        {
            JsonValueKind.Number => Amount.TryParseJsonNumber(value.GetRawText(), Currency.Usdc, out amount, out error),
            JsonValueKind.String => Amount.TryParse(value.GetString(), Currency.Usdc, out amount, out error),
            _ => throw CreateInvalidValueError(member, typeof(decimal), path),
        };
        return isAmount ? amount.ToDecimal() : throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.InvalidAmount, $"'{path}': {error}"));
    }

    /// <summary>Parses an integer, or returns null if the value is not one. Accepts forms such as 2.0, as JSON Schema does.</summary>
    private static int? ReadInteger(JsonElement value) =>
        value.ValueKind == JsonValueKind.Number
        && value.TryGetDouble(out var number)
        && number is >= int.MinValue and <= int.MaxValue
        && Math.Truncate(number) == number
            ? (int)number
            : null;

    private static bool IsAllowed(ApiMember member, object value) =>
        (member.AllowedValues is null || member.AllowedValues.Contains(value)) && member.Range?.IsValid(value) != false;

    private static T ValidateLength<T>(T value, int count, string unit, int? maxLength, string path) =>
        count <= maxLength ? value : throw JsonRpcException.BadParams($"'{path}' has {count} {unit}; the maximum is {maxLength}.");

    private static JsonRpcException CreateInvalidValueError(ApiMember member, Type type, string path) =>
        JsonRpcException.BadParams($"'{path}' must be {DescribeExpected(member, type)}.{(member.AllowedValues is null ? "" : " " + member.Description)}");

    /// <summary>Describes a member's expected value, for use at the end of an error message.</summary>
    private static string DescribeExpected(ApiMember member, Type type) =>
        type switch
        {
            _ when member.AllowedValues is { } allowed => string.Join(
                " or ",
                allowed.Select(a => a is string ? $"\"{a}\"" : Convert.ToString(a, CultureInfo.InvariantCulture))
            ),
            _ when member.Pattern is { } pattern => pattern.FormatErrorMessage(member.Name),
            _ when type == typeof(string) => member.MinLength > 0 ? $"a string of {member.MinLength} to {member.MaxLength} characters" : "a string",
            _ when type == typeof(bool) => "true or false",
            _ when type == typeof(int) || type == typeof(long) => "an integer" + DescribeRange(member),
            _ when type == typeof(double) => "a number" + DescribeRange(member),
            _ when type == typeof(decimal) || type == typeof(BudgetTerms) => "an amount (a number or a decimal string)",
            _ when type == typeof(byte[]) => "base64 text",
            _ when type == typeof(DateTimeOffset) => "a timestamp, such as 2026-12-31T23:59:59Z",
            _ when type == typeof(JsonElement) => member.IsObject ? "an object" : "JSON",
            _ when GetItemType(type) is { } item => item == typeof(string) ? "an array of strings" : "an array of objects",
            _ => "an object",
        };

    private static string DescribeRange(ApiMember member) =>
        member.Range is { } range ? string.Create(CultureInfo.InvariantCulture, $" from {range.Minimum} to {range.Maximum}") : "";

    /// <summary>Returns the item type of a list type, or null if the type is not a list.</summary>
    private static Type? GetItemType(Type type) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == typeof(IReadOnlyList<>) ? type.GetGenericArguments()[0] : null;
}
