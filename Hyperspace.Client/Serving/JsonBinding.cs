using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Hyperspace.Client.Serving;

/// <summary>Prepares JSON for a type. The serializer alone would drop a member in another naming style, and round a number.</summary>
internal static class JsonBinding
{
    private const string DoubleInFull = "G17";

    /// <summary>Returns a value whose members have the names of a type.</summary>
    /// <exception cref="JsonException">A member is ambiguous, or the type would round a number. The message quotes no data.</exception>
    public static JsonElement Prepare(JsonElement value, Type type, JsonSerializerOptions options, string path)
    {
        var info = options.GetTypeInfo(Nullable.GetUnderlyingType(type) ?? type);
        return (info.Kind, value.ValueKind) switch
        {
            (JsonTypeInfoKind.Object, JsonValueKind.Object) => PrepareRecord(value, FindVariant(value, info), path),
            (JsonTypeInfoKind.Enumerable, JsonValueKind.Array) => JsonSerializer.SerializeToElement(
                value.EnumerateArray().Select((item, index) => Prepare(item, info.ElementType!, options, $"{path}[{index}]")).ToList()
            ),
            (JsonTypeInfoKind.Dictionary, JsonValueKind.Object) => ToObject(
                value.EnumerateObject().Select(item => (item.Name, Prepare(item.Value, info.ElementType!, options, $"{path}.*")))
            ),
            (_, JsonValueKind.Number) when IsRounded(value, info.Type) => throw new JsonException($"{path} has more digits than {info.Type.Name} holds."),
            _ => value,
        };
    }

    /// <summary>Gives each member its declared spelling, regardless of case, underscores and hyphens. Other members keep their names.</summary>
    /// <exception cref="JsonException">A member matches several names, or a name has several values.</exception>
    private static JsonElement MatchNames(JsonElement value, Dictionary<string, JsonPropertyInfo>.KeyCollection declared, string path)
    {
        if (value.EnumerateObject().All(member => declared.Contains(member.Name)))
        {
            return value;
        }

        var spellings = declared.ToLookup(Fold);
        Dictionary<string, JsonElement> members = [];
        foreach (var member in value.EnumerateObject())
        {
            var name = spellings[Fold(member.Name)].ToList() switch
            {
                _ when declared.Contains(member.Name) => member.Name,
                [] => member.Name,

                // A database's _id beside an id is a member of its own.
                [var only] when member.Name.StartsWith('_') && value.TryGetProperty(only, out _) => member.Name,
                [var only] => only,
                var several => throw new JsonException($"{path}.{several[0]} is ambiguous with {several[1]}. Use its exact name."),
            };
            if (!members.TryAdd(name, member.Value) && declared.Contains(name) && !JsonElement.DeepEquals(members[name], member.Value))
            {
                throw new JsonException($"{path}.{name} is ambiguous, because it has two spellings with different values.");
            }
        }

        return JsonSerializer.SerializeToElement(members, ApiJson.Options);
    }

    private static string Fold(string name) => string.Concat(name.Where(letter => letter is not ('_' or '-'))).ToUpperInvariant();

    private static JsonElement PrepareRecord(JsonElement value, JsonTypeInfo type, string path)
    {
        var members = type.Properties.Where(member => !member.IsExtensionData).ToDictionary(member => member.Name);
        return ToObject(MatchNames(value, members.Keys, path).EnumerateObject().Select(given => (given.Name, PrepareMember(given))));

        JsonElement PrepareMember(JsonProperty given) =>
            members.GetValueOrDefault(given.Name) is { CustomConverter: null } member and not { Set: null, AssociatedParameter: null }
                ? Prepare(given.Value, member.PropertyType, type.Options, $"{path}.{member.Name}")
                : given.Value;
    }

    private static JsonTypeInfo FindVariant(JsonElement value, JsonTypeInfo type) =>
        type.PolymorphismOptions is { } variants
        && value.TryGetProperty(variants.TypeDiscriminatorPropertyName, out var tag)
        && variants.DerivedTypes.FirstOrDefault(variant => $"{variant.TypeDiscriminator}" == $"{tag}").DerivedType is { } derived
            ? type.Options.GetTypeInfo(derived)
            : type;

    private static JsonElement ToObject(IEnumerable<(string Name, JsonElement Value)> members)
    {
        JsonObject result = [];
        foreach (var (name, value) in members)
        {
            result[name] = JsonSerializer.SerializeToNode(value);
        }

        return JsonSerializer.SerializeToElement(result, ApiJson.Options);
    }

    // A program can print a binary number with its shortest digits, or with all 17.
    private static bool IsRounded(JsonElement number, Type type)
    {
        return Type.GetTypeCode(type) switch
        {
            TypeCode.Decimal => number.TryGetDecimal(out var read) && !IsWrittenAs(read),
            TypeCode.Double => !IsDouble(number.GetDouble()),
            TypeCode.Single => number.GetSingle() is var single && !(float.IsFinite(single) && IsWrittenAs(single)) && !IsDouble(single),
            _ => false,
        };

        bool IsDouble(double read) => double.IsFinite(read) && (IsWrittenAs(read) || IsWrittenAs(read, DoubleInFull));

        bool IsWrittenAs(IFormattable read, string? format = null) =>
            JsonElement.DeepEquals(number, JsonElement.Parse(read.ToString(format, CultureInfo.InvariantCulture)));
    }
}
