using System.Collections.Concurrent;
using System.ComponentModel.DataAnnotations;
using System.Globalization;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>A record of the API's contract, as its constructor describes it: the one source of what is taken, given and documented.</summary>
internal sealed class ApiRecord
{
    private static readonly ConcurrentDictionary<Type, ApiRecord> Known = new();
    private readonly ConstructorInvoker _constructor;
    private readonly Dictionary<string, int> _places;

    private ApiRecord(Type type)
    {
        var constructor = type.GetConstructors().OrderByDescending(c => c.GetParameters().Length).First();
        _constructor = ConstructorInvoker.Create(constructor);
        Type = type;
        Members = [.. constructor.GetParameters().Select(p => new ApiMember(type, p))];
        _places = Members.Index().ToDictionary(m => m.Item.Name, m => m.Index, StringComparer.Ordinal);
        TakenBack = type.GetCustomAttribute<TakesBackAttribute>()
            ?.Answers.SelectMany(answer => Of(answer).Members)
            .Select(m => m.Name)
            .Except(Members.Select(m => m.Name))
            .ToHashSet(StringComparer.Ordinal)
            ?? [];
    }

    /// <summary>The record.</summary>
    public Type Type { get; }

    /// <summary>Its name in schemas and documentation.</summary>
    public string Name => Type.Name;

    /// <summary>What it is.</summary>
    public string Summary => DocComments.SummaryOf(Type);

    /// <summary>Its members, in the order of the constructor.</summary>
    public IReadOnlyList<ApiMember> Members { get; }

    /// <summary>Names that answers have beside these members: they are taken, and say nothing.</summary>
    public IReadOnlySet<string> TakenBack { get; }

    /// <summary>How a record is described; always the same object.</summary>
    public static ApiRecord Of(Type type) => Known.GetOrAdd(type, t => new ApiRecord(t));

    /// <summary>Whether a type is a record of the contract.</summary>
    public static bool Is(Type type) => type.Assembly == typeof(MethodAttribute).Assembly && type is { IsClass: true, IsGenericType: false };

    /// <summary>How a member is described, for the help of verbs.</summary>
    /// <param name="member">Its name in C#.</param>
    public static string HelpOf<TRequest>(string member) =>
        Of(typeof(TRequest)).Members.Single(m => m.Name.Equals(member, StringComparison.OrdinalIgnoreCase)).Help;

    /// <summary>Finds which of <see cref="Members"/> has a name.</summary>
    public bool TryFind(string name, out int place) => _places.TryGetValue(name, out place);

    /// <summary>Makes one out of its members' values.</summary>
    public object Create(object?[] values) => _constructor.Invoke(values.AsSpan());
}

/// <summary>A member of a record of the contract.</summary>
internal sealed class ApiMember
{
    private static readonly NullabilityInfoContext Nullability = new();
    private readonly Type _record;
    private readonly ParameterInfo _parameter;

    public ApiMember(Type record, ParameterInfo parameter)
    {
        (_record, _parameter) = (record, parameter);
        var property = record.GetProperty(parameter.Name!)!;
        Type = Nullable.GetUnderlyingType(parameter.ParameterType) ?? parameter.ParameterType;
        Name = property.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name ?? JsonNamingPolicy.CamelCase.ConvertName(parameter.Name!);
        IsRequired = !parameter.HasDefaultValue;
        Default = IsRequired ? null : parameter.DefaultValue;
        IsLeftOut = property.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition == JsonIgnoreCondition.WhenWritingNull;
        IsIdempotencyKey = parameter.GetCustomAttribute<IdempotencyKeyAttribute>() is not null;
        IsObject = parameter.GetCustomAttribute<JsonObjectAttribute>() is not null;
        MinLength = parameter.GetCustomAttribute<LengthAttribute>()?.MinimumLength ?? 0;
        MaxLength = parameter.GetCustomAttribute<LengthAttribute>()?.MaximumLength ?? parameter.GetCustomAttribute<MaxLengthAttribute>()?.Length;
        MaxItemLength = parameter.GetCustomAttribute<MaxItemLengthAttribute>()?.Length;
        Range = parameter.GetCustomAttribute<RangeAttribute>();
        Pattern = parameter.GetCustomAttribute<RegularExpressionAttribute>();
        Allowed = parameter.GetCustomAttribute<AllowedValuesAttribute>()?.Values;
        lock (Nullability)
        {
            IsNullable = Nullability.Create(parameter).ReadState == NullabilityState.Nullable;
        }
    }

    /// <summary>Its name in JSON.</summary>
    public string Name { get; }

    /// <summary>Its type, without null.</summary>
    public Type Type { get; }

    /// <summary>What it says.</summary>
    public string Description => DocComments.ParameterOf(_record, _parameter.Name!);

    /// <summary>What it says, its bounds, and what it is when it is left out.</summary>
    public string Help
    {
        get
        {
            var bounds = Range is { } range ? string.Create(CultureInfo.InvariantCulture, $"{range.Minimum} to {range.Maximum}") : "";
            var unlessGiven = Default is { } value ? $"{value as string ?? JsonSerializer.Serialize(value)} unless given" : "";
            var more = string.Join("; ", new[] { bounds, unlessGiven }.Where(s => s.Length > 0));
            return more.Length == 0 ? Description : $"{Description} {char.ToUpperInvariant(more[0])}{more[1..]}.";
        }
    }

    /// <summary>Whether a request must have it.</summary>
    public bool IsRequired { get; }

    /// <summary>What it is when a request leaves it out.</summary>
    public object? Default { get; }

    /// <summary>Whether a result may have null for it.</summary>
    public bool IsNullable { get; }

    /// <summary>Whether a result leaves it out rather than saying null.</summary>
    public bool IsLeftOut { get; }

    /// <summary>Whether it names the call, which is then carried out once however often it is sent.</summary>
    public bool IsIdempotencyKey { get; }

    /// <summary>Free JSON that must be an object.</summary>
    public bool IsObject { get; }

    /// <summary>Fewest characters.</summary>
    public int MinLength { get; }

    /// <summary>Most characters, items or bytes.</summary>
    public int? MaxLength { get; }

    /// <summary>Most characters of an item.</summary>
    public int? MaxItemLength { get; }

    /// <summary>Least and most.</summary>
    public RangeAttribute? Range { get; }

    /// <summary>What text must look like.</summary>
    public RegularExpressionAttribute? Pattern { get; }

    /// <summary>The only values.</summary>
    public IReadOnlyList<object?>? Allowed { get; }
}
