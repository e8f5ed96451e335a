using System.Globalization;
using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Validates one field of a request.</summary>
/// <param name="value">The field's value, which is never null.</param>
/// <param name="path">The field's name within the request.</param>
/// <exception cref="AgentProtocolException">The peer does not implement the value.</exception>
internal delegate void FieldRule(JsonElement value, string path);

/// <summary>The fields that a request may have. Any other field is rejected, so that no part of a request is silently ignored.</summary>
internal sealed class RequestFields(params (string Name, FieldRule Rule)[] fields)
{
    private readonly Dictionary<string, FieldRule> _rules = fields.ToDictionary(f => f.Name, f => f.Rule, StringComparer.Ordinal);

    /// <summary>The fields of a request that has no parameters.</summary>
    public static RequestFields None { get; } = new();

    /// <summary>Accepts any value.</summary>
    public static FieldRule AnyValue { get; } = (_, _) => { };

    /// <summary>Accepts a string.</summary>
    public static FieldRule AnyString { get; } = Require("a string", IsString);

    /// <summary>Accepts an object with arbitrary properties.</summary>
    public static FieldRule AnyObject { get; } = Require("an object", value => value.ValueKind == JsonValueKind.Object);

    /// <summary>Accepts an array of strings.</summary>
    public static FieldRule Strings { get; } = Require("an array of strings", IsStringArray);

    /// <summary>Accepts a Boolean, also in the forms that clients use in a query string.</summary>
    public static FieldRule Flag { get; } = Require("true or false", value => ParseFlag(value) is not null);

    /// <summary>Whether the fields are sent in the query string instead of the body.</summary>
    public bool IsQuery { get; private init; }

    /// <summary>Creates the fields of a request that has a query string and no body.</summary>
    public static RequestFields Query(params (string Name, FieldRule Rule)[] fields) => new(fields) { IsQuery = true };

    /// <summary>Accepts the values that meet a condition.</summary>
    public static FieldRule Require(string expected, Func<JsonElement, bool> isValid) =>
        (value, path) =>
        {
            if (!isValid(value))
            {
                throw AgentProtocolException.Invalid($"Unsupported value for '{path}': expected {expected}.");
            }
        };

    /// <summary>Accepts one of the given strings.</summary>
    public static FieldRule OneOf(params string[] allowed)
    {
        var expected = string.Join(" or ", allowed.Select(choice => $"\"{choice}\""));
        return Require(expected, value => IsString(value) && allowed.Contains(value.GetString()));
    }

    /// <summary>Accepts an integer in a range, also as a string.</summary>
    public static FieldRule Between(int min, int max) =>
        Require($"an integer from {min} to {max}", value =>
            int.TryParse(value.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
        );

    /// <summary>Rejects a feature. Accepts only an empty string, array or object, which clients send when the feature is not used.</summary>
    public static FieldRule Unsupported(string remedy = "Remove it from the request.") =>
        (value, path) =>
        {
            var isEmpty = value.ValueKind switch
            {
                JsonValueKind.String => value.ValueEquals(""),
                JsonValueKind.Array => value.GetArrayLength() == 0,
                JsonValueKind.Object => value.GetPropertyCount() == 0,
                _ => false,
            };
            if (!isEmpty)
            {
                throw AgentProtocolException.Invalid($"'{path}' is not supported. {remedy}");
            }
        };

    /// <summary>Parses a Boolean, or returns null if the value is absent or is not a Boolean.</summary>
    public static bool? ParseFlag(JsonElement? value) =>
        value?.ToString() switch
        {
            "True" or "true" or "1" => true,
            "False" or "false" or "0" => false,
            _ => null,
        };

    /// <summary>Returns a copy with the given fields added or replaced.</summary>
    public RequestFields With(params (string Name, FieldRule Rule)[] more) => new([.. more.Concat(fields).DistinctBy(f => f.Name)]) { IsQuery = IsQuery };

    /// <summary>Validates an object. A null field counts as absent. This method is also the <see cref="FieldRule"/> of a nested object.</summary>
    /// <param name="value">The object, or an undefined element if the request has no body.</param>
    /// <param name="path">The object's name within the request, or an empty string for the request itself.</param>
    /// <exception cref="AgentProtocolException">A field is unknown, unsupported or invalid.</exception>
    public void Validate(JsonElement value, string path)
    {
        if (value.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null)
        {
            return;
        }

        AnyObject(value, path.Length == 0 ? "body" : path);
        var prefix = path.Length == 0 ? "" : path + ".";
        foreach (var field in value.EnumerateObject().Where(f => f.Value.ValueKind != JsonValueKind.Null))
        {
            if (!_rules.TryGetValue(field.Name, out var rule))
            {
                var closest = NameSuggestions.FindClosest(field.Name, _rules.Keys);
                var remedy = closest is null ? "Remove it." : $"Remove it, or use '{prefix}{closest}'.";
                throw AgentProtocolException.Invalid($"'{prefix}{field.Name}' is not supported. {remedy}");
            }

            rule(field.Value, prefix + field.Name);
        }
    }

    private static bool IsString(JsonElement value) => value.ValueKind == JsonValueKind.String;

    private static bool IsStringArray(JsonElement value) => value.ValueKind == JsonValueKind.Array && value.EnumerateArray().All(IsString);
}
