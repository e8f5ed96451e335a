using System.Globalization;
using System.Numerics;
using System.Text.Json;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Reads EIP-712 data from JSON. An integer is a decimal string with an optional minus sign and no leading zeros or exponent. Integers up to 2^53 − 1 can also
/// be JSON numbers. Bytes and addresses are <c>0x</c> followed by hex digits. Invalid input causes a <see cref="FormatException"/>.
/// </summary>
internal static class TypedDataJson
{
    private const string DomainType = "EIP712Domain";
    private const int MaxIntegerDigits = 80;
    private static readonly BigInteger MaxJsonNumber = (BigInteger.One << 53) - 1;

    private static readonly TypedDataField[] StandardDomain =
    [
        new("name", "string"),
        new("version", "string"),
        new("chainId", "uint256"),
        new("verifyingContract", "address"),
        new("salt", "bytes32"),
    ];

    /// <summary>Computes the EIP-712 digest of a JSON object of the form <c>{domain, domainTypes?, types, primaryType, message}</c>.</summary>
    public static byte[] Digest(JsonElement data)
    {
        var types = new Dictionary<string, IReadOnlyList<TypedDataField>>(StringComparer.Ordinal);
        foreach (var (name, fields) in GetMembers(GetMember(data, "types")))
        {
            types.Add(name, ReadFields(fields));
        }

        // Wallets list the domain type together with the message types.
        types.Remove(DomainType, out var declared);
        if (data.TryGetProperty("domainTypes", out var given) && given.ValueKind != JsonValueKind.Null)
        {
            declared = ReadDomainFields(given);
        }

        var domain = GetMember(data, "domain");
        var domainTypes = new Dictionary<string, IReadOnlyList<TypedDataField>> { [DomainType] = declared ?? InferDomainFields(domain) };
        var separator = new TypedData(domainTypes).HashStruct(DomainType, ReadStruct(domainTypes, DomainType, domain, 0));
        var primaryType = GetString(GetMember(data, "primaryType"));
        return new TypedData(types).Digest(separator, primaryType, ReadStruct(types, primaryType, GetMember(data, "message"), 0));
    }

    /// <summary>Returns a string member of a JSON object.</summary>
    public static string GetString(JsonElement row, string name) => GetString(GetMember(row, name));

    // Returns the fields that are present in the domain, in the order that EIP-712 defines.
    private static List<TypedDataField> InferDomainFields(JsonElement domain)
    {
        var present = GetMembers(domain).ConvertAll(member => member.Name);
        if (present.Except(StandardDomain.Select(field => field.Name)).FirstOrDefault() is { } unknown)
        {
            throw new FormatException($"'{unknown}' is not a valid EIP-712 domain member.");
        }

        return [.. StandardDomain.Where(field => present.Contains(field.Name))];
    }

    private static List<TypedDataField> ReadDomainFields(JsonElement given) =>
        given.ValueKind == JsonValueKind.Object ? ReadFields(GetMember(given, DomainType)) : ReadFields(given);

    private static List<TypedDataField> ReadFields(JsonElement fields)
    {
        if (fields.ValueKind != JsonValueKind.Array)
        {
            throw new FormatException("A struct type must be an array of {name, type} objects.");
        }

        return [.. fields.EnumerateArray().Select(field => new TypedDataField(GetString(field, "name"), GetString(field, "type")))];
    }

    private static Dictionary<string, object> ReadStruct(
        IReadOnlyDictionary<string, IReadOnlyList<TypedDataField>> types,
        string type,
        JsonElement json,
        int depth
    )
    {
        TypedData.CheckDepth(depth);
        if (!types.TryGetValue(type, out var fields))
        {
            throw new FormatException($"Struct type '{type}' is not declared.");
        }

        var value = new Dictionary<string, object>(StringComparer.Ordinal);
        foreach (var (name, member) in GetMembers(json))
        {
            var field = fields.FirstOrDefault(f => f.Name == name);
            if (field.Type is null)
            {
                throw new FormatException($"Type {type} does not declare member '{name}'.");
            }

            value.Add(name, ReadValue(types, field.Type, member, depth + 1));
        }

        return value;
    }

    private static object ReadValue(IReadOnlyDictionary<string, IReadOnlyList<TypedDataField>> types, string type, JsonElement json, int depth)
    {
        if (TypedDataTypes.TryParseArray(type, out var item, out _))
        {
            TypedData.CheckDepth(depth);
            if (json.ValueKind != JsonValueKind.Array)
            {
                throw new FormatException($"A {type} value must be a JSON array.");
            }

            return json.EnumerateArray().Select(element => ReadValue(types, item, element, depth + 1)).ToArray();
        }

        if (types.ContainsKey(type))
        {
            if (json.ValueKind == JsonValueKind.Null)
            {
                throw new FormatException(
                    $"A {type} value cannot be null, because signing libraries encode null in different ways. "
                        + $"For an optional value, use the array type {type}[], which can be empty."
                );
            }

            return ReadStruct(types, type, json, depth);
        }

        return type switch
        {
            "string" => GetString(json),
            "bool" => ReadBoolean(json),
            "address" => ReadAddress(json),
            "bytes" => Hex.Parse(GetString(json)),
            _ when TypedDataTypes.IsFixedBytes(type, out _) => Hex.Parse(GetString(json)),
            _ => ReadInteger(json),
        };
    }

    private static bool ReadBoolean(JsonElement json) =>
        json.ValueKind switch
        {
            JsonValueKind.True => true,
            JsonValueKind.False => false,
            _ => throw new FormatException("A bool value must be true or false."),
        };

    private static byte[] ReadAddress(JsonElement json)
    {
        if (!Hex.TryParseAddress(GetString(json), out var address))
        {
            throw new FormatException("Invalid address: expected 0x followed by 40 hex digits, with a valid EIP-55 checksum if the case is mixed.");
        }

        return address;
    }

    private static object ReadInteger(JsonElement json)
    {
        var text = json.ValueKind == JsonValueKind.Number ? json.GetRawText() : GetString(json);
        var digits = text.AsSpan(text.StartsWith('-') ? 1 : 0);
        var hasLeadingZero = digits is ['0', ..] && text.Length > 1;
        if (digits.Length is 0 or > MaxIntegerDigits || digits.ContainsAnyExceptInRange('0', '9') || hasLeadingZero)
        {
            throw new FormatException("Invalid integer: expected decimal digits without leading zeros, a decimal point or an exponent.");
        }

        var number = BigInteger.Parse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture);
        if (json.ValueKind != JsonValueKind.String && BigInteger.Abs(number) > MaxJsonNumber)
        {
            throw new FormatException("An integer above 2^53 − 1 must be written as a string, because JSON parsers may round numbers that large.");
        }

        return number;
    }

    private static string GetString(JsonElement json)
    {
        try
        {
            if (json.ValueKind != JsonValueKind.String)
            {
                throw new FormatException("Expected a JSON string.");
            }

            return json.GetString()!;
        }
        catch (InvalidOperationException)
        {
            throw new FormatException("A string contains an unpaired surrogate, which cannot be encoded as UTF-8.");
        }
    }

    private static JsonElement GetMember(JsonElement json, string name)
    {
        if (json.ValueKind != JsonValueKind.Object || !json.TryGetProperty(name, out var value))
        {
            throw new FormatException($"Required member '{name}' is missing.");
        }

        return value;
    }

    // Rejects duplicate names, because JSON parsers would silently use the last value.
    private static List<(string Name, JsonElement Value)> GetMembers(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Object)
        {
            throw new FormatException("Expected a JSON object.");
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        var members = new List<(string, JsonElement)>();
        foreach (var property in json.EnumerateObject())
        {
            string name;
            try
            {
                name = property.Name;
            }
            catch (InvalidOperationException)
            {
                throw new FormatException("A member name contains an unpaired surrogate.");
            }

            if (!seen.Add(name))
            {
                throw new FormatException($"Duplicate member '{name}'.");
            }

            members.Add((name, property.Value));
        }

        return members;
    }
}
