using System.Globalization;
using System.Text.Json;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>The part of the schema validator that checks objects and arrays.</summary>
internal sealed partial class SchemaEvaluation
{
    private void CheckObject(JsonElement node, JsonProperty keyword, JsonElement value, string path, List<SchemaError> errors)
    {
        var rule = keyword.Value;
        switch (keyword.Name)
        {
            case "properties":
                CheckProperties(rule, value, path, errors);
                break;
            case "required" when rule.ValueKind == JsonValueKind.Array:
                foreach (var name in GetMissingNames(rule, value).Take(_maxErrors))
                {
                    errors.Add(new SchemaError(GetChildPath(path, name), "is missing"));
                }

                break;
            case "patternProperties":
                CheckPatternProperties(rule, value, path, errors);
                break;
            case "additionalProperties":
                CheckAdditionalProperties(node, rule, value, path, errors);
                break;
            case "propertyNames":
                foreach (var member in value.EnumerateObject())
                {
                    _budget.Scan(member.Name.Length);
                    Check(rule, JsonSerializer.SerializeToElement(member.Name), GetChildPath(path, member.Name), errors);
                }

                break;
            case "minProperties" when value.GetPropertyCount() < GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at least {rule} properties"));
                break;
            case "maxProperties" when value.GetPropertyCount() > GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at most {rule} properties"));
                break;
            case "dependentRequired" or "dependentSchemas" or "dependencies" when rule.ValueKind == JsonValueKind.Object:
                foreach (var dependency in rule.EnumerateObject().Where(d => TryGetMember(value, d.Name, out _)))
                {
                    CheckDependency(dependency, value, path, errors);
                }

                break;
            default:
                break;
        }
    }

    private void CheckProperties(JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        foreach (var property in rule.EnumerateObject())
        {
            if (errors.Count >= _maxErrors)
            {
                return;
            }

            var name = property.Name;
            if (TryGetMember(value, name, out var member))
            {
                Check(property.Value, member, GetChildPath(path, name), errors);
            }
        }
    }

    // A lookup scans the members.
    private bool TryGetMember(JsonElement owner, string name, out JsonElement member)
    {
        _budget.Scan(owner.GetPropertyCount() + name.Length);
        return owner.TryGetProperty(name, out member);
    }

    private void CheckPatternProperties(JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        foreach (var pattern in rule.EnumerateObject())
        {
            foreach (var member in value.EnumerateObject().Where(m => IsMatch(pattern.Name, m.Name) == true))
            {
                Check(pattern.Value, member.Value, GetChildPath(path, member.Name), errors);
            }
        }
    }

    private void CheckAdditionalProperties(JsonElement node, JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        foreach (var member in value.EnumerateObject().TakeWhile(_ => errors.Count < _maxErrors).Where(m => !IsDeclaredProperty(node, m.Name)))
        {
            if (rule.ValueKind == JsonValueKind.False)
            {
                errors.Add(new SchemaError(GetChildPath(path, member.Name), "is not a known property"));
            }
            else
            {
                Check(rule, member.Value, GetChildPath(path, member.Name), errors);
            }
        }
    }

    private void CheckDependency(JsonProperty dependency, JsonElement value, string path, List<SchemaError> errors)
    {
        if (dependency.Value.ValueKind != JsonValueKind.Array)
        {
            Check(dependency.Value, value, path, errors);
            return;
        }

        foreach (var name in GetMissingNames(dependency.Value, value).Take(_maxErrors))
        {
            errors.Add(new SchemaError(GetChildPath(path, name), $"is required when '{dependency.Name}' is present"));
        }
    }

    private void CheckArray(JsonElement node, JsonProperty keyword, JsonElement value, string path, List<SchemaError> errors)
    {
        var rule = keyword.Value;
        var count = value.GetArrayLength();
        switch (keyword.Name)
        {
            case "prefixItems":
            case "items" when rule.ValueKind == JsonValueKind.Array:
                foreach (var (index, (part, item)) in rule.EnumerateArray().Zip(value.EnumerateArray()).Index())
                {
                    Check(part, item, GetChildPath(path, index), errors);
                }

                break;
            case "items":
                CheckItemsFrom(node.TryGetProperty("prefixItems", out var prefix) ? prefix.GetArrayLength() : 0, rule, value, path, errors);
                break;
            case "additionalItems" when node.TryGetProperty("items", out var tuple) && tuple.ValueKind == JsonValueKind.Array:
                CheckItemsFrom(tuple.GetArrayLength(), rule, value, path, errors);
                break;
            case "minItems" when count < GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at least {rule} items"));
                break;
            case "maxItems" when count > GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at most {rule} items"));
                break;
            case "uniqueItems" when rule.ValueKind == JsonValueKind.True && value.EnumerateArray().Distinct(_budget).Count() < count:
                errors.Add(new SchemaError(path, "must not contain duplicate items"));
                break;
            case "contains":
                CheckContains(node, rule, value, path, errors);
                break;
            default:
                break;
        }
    }

    private void CheckContains(JsonElement node, JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        var results = value.EnumerateArray().Select(item => Evaluate(rule, item, path)).ToList();
        var found = results.Count(result => result == SubschemaResult.Valid);
        var possible = found + results.Count(result => result == SubschemaResult.Indeterminate);
        var minMatches = node.TryGetProperty("minContains", out var min) ? GetLimit(min) : 1;
        if (possible < minMatches || (node.TryGetProperty("maxContains", out var max) && found > GetLimit(max)))
        {
            errors.Add(new SchemaError(path, $"has {found} items that match 'contains', which is outside the allowed range"));
        }
    }

    private void CheckItemsFrom(int start, JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        _budget.Scan(start);
        var index = 0;
        foreach (var item in value.EnumerateArray())
        {
            if (errors.Count >= _maxErrors)
            {
                return;
            }

            if (index >= start)
            {
                Check(rule, item, GetChildPath(path, index), errors);
            }

            index++;
        }
    }

    private bool IsDeclaredProperty(JsonElement node, string name) =>
        (node.TryGetProperty("properties", out var properties) && TryGetMember(properties, name, out _))
        || (node.TryGetProperty("patternProperties", out var patterns) && patterns.EnumerateObject().Any(p => IsMatch(p.Name, name) != false));

    private IEnumerable<string> GetMissingNames(JsonElement names, JsonElement value) =>
        names
            .EnumerateArray()
            .Where(name => name.ValueKind == JsonValueKind.String)
            .Select(name => name.GetString()!)
            .Where(name => !TryGetMember(value, name, out _));

    /// <summary>Returns the path of a member, as errors and <see cref="StringFiles"/> state it.</summary>
    public static string GetChildPath(string path, string name) =>
        $"{path}/{Truncate(name).Replace("~", "~0", StringComparison.Ordinal).Replace("/", "~1", StringComparison.Ordinal)}";

    private static string GetChildPath(string path, int index) => string.Create(CultureInfo.InvariantCulture, $"{path}/{index}");
}
