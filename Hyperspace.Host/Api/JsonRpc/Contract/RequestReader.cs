using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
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
        var given = CollectValues(record, json, prefix);
        var values = new object?[record.Members.Count];
        for (var i = 0; i < values.Length; i++)
        {
            var member = record.Members[i];
            values[i] = ReadMember(member, given[i], prefix + member.Name);
        }

        return record.Create(values);
    }

    /// <summary>Parses and validates one member's value. An error names the member by <paramref name="path"/>.</summary>
    public static object ReadValue(ApiMember member, Type type, JsonElement value, string path) =>
        TryReadValue(member, type, value, path) ?? throw CreateInvalidValueError(member, type, path);

    /// <summary>Returns the given value of each of a record's members, in the members' order.</summary>
    private static JsonElement[] CollectValues(ApiRecord record, JsonElement json, string prefix)
    {
        var given = new JsonElement[record.Members.Count];
        if (json.ValueKind != JsonValueKind.Object)
        {
            return given;
        }

        foreach (var parameter in json.EnumerateObject())
        {
            var name = parameter.Name;
            var isMetadata = prefix.Length == 0 && name == Meta;
            if (record.TryFind(name, out var index))
            {
                given[index] = parameter.Value;
            }
            else if (!isMetadata && !record.IgnoredNames.Contains(name))
            {
                throw JsonRpcException.BadParams(NameSuggestions.Validate([name], [.. record.Members.Select(m => m.Name)], "parameter", prefix)!);
            }
        }

        return given;
    }

    private static object? ReadMember(ApiMember member, JsonElement value, string path)
    {
        if (value.ValueKind is not (JsonValueKind.Undefined or JsonValueKind.Null))
        {
            return ReadValue(member, member.Type, value, path);
        }

        if (member.IsRequired)
        {
            throw JsonRpcException.BadParams($"Missing required parameter '{path}': expected {DescribeExpected(member, member.Type)}.");
        }

        return member.Default;
    }

    private static object? TryReadValue(ApiMember member, Type type, JsonElement value, string path)
    {
        if (member.Name == "taskType")
        {
            return TaskTypes.Normalize(ReadString(member, value, path, DefaultMaxText));
        }

        if (ReadNumber(type, value) is { } number && IsAllowed(member, number))
        {
            return number;
        }

        // A budget can be abbreviated to its amount.
        if (type == typeof(BudgetTerms) && value.ValueKind != JsonValueKind.Object)
        {
            return new BudgetTerms((decimal)ReadAmount(member, value, path));
        }

        return ReadByType(member, type, value, path);
    }

    private static object? ReadByType(ApiMember member, Type type, JsonElement value, string path) =>
        type switch
        {
            _ when type == typeof(string) => ReadString(member, value, path, member.MaxLength ?? DefaultMaxText),
            _ when type == typeof(bool) && value.ValueKind is JsonValueKind.True or JsonValueKind.False => value.GetBoolean(),
            _ when type == typeof(decimal) => ReadAmount(member, value, path),
            _ when type == typeof(DateTimeOffset) => ReadTimestamp(value),
            _ when type == typeof(byte[]) => ReadBytes(member, value, path),
            _ when type == typeof(JsonElement) => ReadJson(member, value, path),
            _ when GetItemType(type) is { } item => ReadList(member, item, value, path),
            _ when type == typeof(IReadOnlyDictionary<string, string>) => ReadMap(member, value, path),
            _ when ApiRecord.IsRecordType(type) && value.ValueKind == JsonValueKind.Object => Read(ApiRecord.For(type), value, path),
            _ => null,
        };

    private static object? ReadNumber(Type type, JsonElement value)
    {
        if (value.ValueKind != JsonValueKind.Number)
        {
            return null;
        }

        if (type == typeof(long) && value.TryGetInt64(out var integer))
        {
            return integer;
        }

        if (type == typeof(double) && value.TryGetDouble(out var real))
        {
            return real;
        }

        return type == typeof(int) ? ReadInteger(value) : null;
    }

    private static DateTimeOffset? ReadTimestamp(JsonElement value) =>
        value.ValueKind == JsonValueKind.String && value.TryGetDateTimeOffset(out var time) ? time : null;

    private static byte[]? ReadBytes(ApiMember member, JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.String || !value.TryGetBytesFromBase64(out var bytes))
        {
            return null;
        }

        return ValidateLength(bytes, bytes.Length, "bytes", member.MaxLength, path);
    }

    private static string ReadString(ApiMember member, JsonElement value, string path, int maxLength)
    {
        if (value.ValueKind != JsonValueKind.String)
        {
            throw CreateInvalidValueError(member, typeof(string), path);
        }

        var text = value.GetString()!;
        ValidateLength(text, text.Length, "characters", maxLength, path);
        if (text.Length >= member.MinLength && IsAllowed(member, text) && MatchesPattern(member, text))
        {
            return text;
        }

        throw CreateInvalidValueError(member, typeof(string), path);
    }

    private static object ReadJson(ApiMember member, JsonElement value, string path)
    {
        if (member.IsObject && value.ValueKind != JsonValueKind.Object)
        {
            throw CreateInvalidValueError(member, typeof(JsonElement), path);
        }

        var length = value.ValueKind == JsonValueKind.String ? value.GetString()!.Length : Encoding.UTF8.GetCharCount(JsonMarshal.GetRawUtf8Value(value));
        var maxLength = member.MaxItemLength ?? member.MaxLength ?? DefaultMaxText;
        return ValidateLength(value, length, "characters", maxLength, path);
    }

    private static object ReadList(ApiMember member, Type item, JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.Array)
        {
            throw CreateInvalidValueError(member, member.Type, path);
        }

        ValidateLength(value, value.GetArrayLength(), "items", member.MaxLength ?? DefaultMaxItems, path);
        var items = Array.CreateInstance(item, value.GetArrayLength());
        var maxItemLength = member.MaxItemLength ?? DefaultMaxItemText;
        foreach (var (i, element) in value.EnumerateArray().Index())
        {
            var at = $"{path}[{i}]";
            if (item == typeof(JsonElement) && element.ValueKind != JsonValueKind.Object)
            {
                throw JsonRpcException.BadParams($"'{at}' must be an object.");
            }

            var parsed = item == typeof(string) ? ReadString(member, element, at, maxItemLength) : ReadValue(member, item, element, at);
            items.SetValue(parsed, i);
        }

        return items;
    }

    private static Dictionary<string, string> ReadMap(ApiMember member, JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.Object)
        {
            throw CreateInvalidValueError(member, member.Type, path);
        }

        var map = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var entry in value.EnumerateObject())
        {
            map.Add(entry.Name, ReadString(member, entry.Value, $"{path}.{entry.Name}", member.MaxItemLength ?? DefaultMaxText));
        }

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
        if (!isAmount)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.InvalidAmount, $"'{path}': {error}"));
        }

        return amount.ToDecimal();
    }

    /// <summary>Parses an integer, or returns null if the value is not one. Accepts forms such as 2.0, as JSON Schema does.</summary>
    private static int? ReadInteger(JsonElement value)
    {
        if (!value.TryGetDouble(out var number) || !double.IsInteger(number))
        {
            return null;
        }

        return number is >= int.MinValue and <= int.MaxValue ? (int)number : null;
    }

    private static bool MatchesPattern(ApiMember member, string text) => member.Pattern is null || member.Pattern.IsValid(text);

    private static bool IsAllowed(ApiMember member, object value)
    {
        var isListed = member.AllowedValues is null || member.AllowedValues.Contains(value);
        return isListed && (member.Range is null || member.Range.IsValid(value));
    }

    private static T ValidateLength<T>(T value, int count, string unit, int? maxLength, string path) =>
        count <= maxLength ? value : throw JsonRpcException.BadParams($"'{path}' has {count} {unit}; the maximum is {maxLength}.");

    private static JsonRpcException CreateInvalidValueError(ApiMember member, Type type, string path)
    {
        var explanation = member.AllowedValues is null ? "" : " " + member.Description;
        return JsonRpcException.BadParams($"'{path}' must be {DescribeExpected(member, type)}.{explanation}");
    }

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
