using System.Collections.Concurrent;
using System.ComponentModel.DataAnnotations;
using System.Globalization;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>
/// Metadata for an API record, read from the record's constructor. Request parsing, result schemas and documentation are all based on this metadata.
/// </summary>
internal sealed class ApiRecord
{
    private static readonly ConcurrentDictionary<Type, ApiRecord> Cache = new();
    private readonly ConstructorInvoker _constructor;
    private readonly Dictionary<string, int> _indexByName;

    private ApiRecord(Type type)
    {
        var constructor = type.GetConstructors().OrderByDescending(c => c.GetParameters().Length).First();
        _constructor = ConstructorInvoker.Create(constructor);
        Type = type;
        Members = [.. constructor.GetParameters().Select(p => new ApiMember(type, p))];
        _indexByName = Members.Index().ToDictionary(m => m.Item.Name, m => m.Index, StringComparer.Ordinal);
        IgnoredNames = type.GetCustomAttribute<TakesBackAttribute>()
            ?.Answers.SelectMany(resultType => For(resultType).Members)
            .Select(m => m.Name)
            .Except(Members.Select(m => m.Name))
            .ToHashSet(StringComparer.Ordinal)
            ?? [];
    }

    /// <summary>The record's CLR type.</summary>
    public Type Type { get; }

    /// <summary>The record's name in schemas and documentation.</summary>
    public string Name => Type.Name;

    /// <summary>The summary from the record's doc comment.</summary>
    public string Summary => DocComments.GetSummary(Type);

    /// <summary>The record's members, in constructor order.</summary>
    public IReadOnlyList<ApiMember> Members { get; }

    /// <summary>
    /// The names of extra properties that a request may contain without being rejected. These properties are ignored. A client can therefore reuse the result
    /// of an earlier call as input, without first removing the extra properties.
    /// </summary>
    public IReadOnlySet<string> IgnoredNames { get; }

    /// <summary>Returns the cached metadata for a record type.</summary>
    public static ApiRecord For(Type type) => Cache.GetOrAdd(type, t => new ApiRecord(t));

    /// <summary>Returns whether a type is a record of the API contract, or a private one in an MCP tool's arguments.</summary>
    public static bool IsRecordType(Type type) =>
        (type.Assembly == typeof(MethodAttribute).Assembly || type.IsNestedPrivate) && type is { IsClass: true, IsGenericType: false };

    /// <summary>Finds the index in <see cref="Members"/> of the member with the given JSON name.</summary>
    public bool TryFind(string name, out int index) => _indexByName.TryGetValue(name, out index);

    /// <summary>Creates an instance of the record from its members' values.</summary>
    public object Create(object?[] values) => _constructor.Invoke(values.AsSpan());
}

/// <summary>Metadata for one member of an API record.</summary>
internal sealed class ApiMember
{
    private static readonly NullabilityInfoContext Nullability = new();
    private readonly Type _record;
    private readonly ParameterInfo _parameter;

    public ApiMember(Type record, ParameterInfo parameter)
    {
        _record = record;
        _parameter = parameter;
        var property = record.GetProperty(parameter.Name!)!;
        var declared = Nullable.GetUnderlyingType(parameter.ParameterType) ?? parameter.ParameterType;
        Type = declared == typeof(object) ? typeof(JsonElement) : declared;
        Name = property.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name ?? JsonNamingPolicy.CamelCase.ConvertName(parameter.Name!);
        IsRequired = !parameter.HasDefaultValue;
        Default = IsRequired ? null : parameter.DefaultValue;
        IsOmittedWhenNull = property.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition == JsonIgnoreCondition.WhenWritingNull;
        IsIdempotencyKey = parameter.GetCustomAttribute<IdempotencyKeyAttribute>() is not null;
        IsObject = parameter.GetCustomAttribute<JsonObjectAttribute>() is not null;
        MinLength = parameter.GetCustomAttribute<LengthAttribute>()?.MinimumLength ?? 0;
        MaxLength = parameter.GetCustomAttribute<LengthAttribute>()?.MaximumLength ?? parameter.GetCustomAttribute<MaxLengthAttribute>()?.Length;
        MaxItemLength = parameter.GetCustomAttribute<MaxItemLengthAttribute>()?.Length;
        Range = parameter.GetCustomAttribute<RangeAttribute>();
        Pattern = parameter.GetCustomAttribute<RegularExpressionAttribute>();
        AllowedValues = parameter.GetCustomAttribute<AllowedValuesAttribute>()?.Values;
        lock (Nullability)
        {
            IsNullable = Nullability.Create(parameter).ReadState == NullabilityState.Nullable;
        }
    }

    /// <summary>The member's JSON name.</summary>
    public string Name { get; }

    /// <summary>The member's type, with any Nullable wrapper removed. An object is any JSON value.</summary>
    public Type Type { get; }

    /// <summary>The description from the member's doc comment.</summary>
    public string Description => DocComments.GetParameterDescription(_record, _parameter.Name!);

    /// <summary>The member's description, followed by its range and default value.</summary>
    public string Help
    {
        get
        {
            var bounds = Range is { } range ? string.Create(CultureInfo.InvariantCulture, $"range: {range.Minimum} to {range.Maximum}") : "";
            var defaultText = Default is { } value ? $"default: {value as string ?? JsonSerializer.Serialize(value)}" : "";
            var details = string.Join("; ", new[] { bounds, defaultText }.Where(s => s.Length > 0));
            return details.Length == 0 ? Description : $"{Description} {char.ToUpperInvariant(details[0])}{details[1..]}.";
        }
    }

    /// <summary>Whether a request must include the member.</summary>
    public bool IsRequired { get; }

    /// <summary>The value used when a request omits the member.</summary>
    public object? Default { get; }

    /// <summary>Whether the member can be null in a result.</summary>
    public bool IsNullable { get; }

    /// <summary>Whether this member is left out of a JSON result when its value is null.</summary>
    public bool IsOmittedWhenNull { get; }

    /// <summary>Whether the member is an idempotency key. A call with such a key executes once, no matter how often it is sent.</summary>
    public bool IsIdempotencyKey { get; }

    /// <summary>Whether the member is free-form JSON that must be an object.</summary>
    public bool IsObject { get; }

    /// <summary>The minimum number of characters.</summary>
    public int MinLength { get; }

    /// <summary>The member's maximum length, measured in characters, items or bytes depending on its type. Null if no maximum is declared.</summary>
    public int? MaxLength { get; }

    /// <summary>The maximum number of characters per item, or null if none is declared.</summary>
    public int? MaxItemLength { get; }

    /// <summary>The minimum and maximum value, or null if there is no range.</summary>
    public RangeAttribute? Range { get; }

    /// <summary>The regular expression that a string value must match, or null if there is none.</summary>
    public RegularExpressionAttribute? Pattern { get; }

    /// <summary>The allowed values, or null if the value is unrestricted.</summary>
    public IReadOnlyList<object?>? AllowedValues { get; }
}
