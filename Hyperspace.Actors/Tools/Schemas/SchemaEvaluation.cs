using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Validates one value against a schema, within a <see cref="SchemaBudget"/> that protects against malicious schemas. A schema keyword that is not supported
/// gives an unknown result instead of a pass or a failure. Such a keyword therefore never causes a value to be rejected, even inside a <c>not</c> keyword.
/// </summary>
internal sealed partial class SchemaEvaluation(JsonSchema schema, JsonElement input, StringFiles? files = null)
{
    private const int MaxQuotedLength = 200;
    private const int KeywordsPerStep = 4;
    private const double MultipleTolerance = 1e-9;
    private static readonly string[] StringKeywords = ["minLength", "maxLength", "pattern", "format"];
    private readonly SchemaBudget _budget = new(SchemaBudget.Measure(input));

    // The values of each enum, by its position in the schema's text.
    private readonly Dictionary<int, HashSet<JsonElement>> _enums = [];
    private int _maxErrors = JsonSchema.MaxErrors;
    private int _depth;
    private int _indeterminateCount;

    private enum SubschemaResult
    {
        Invalid,
        Indeterminate,
        Valid,
    }

    public IReadOnlyList<SchemaError> Run()
    {
        var errors = new List<SchemaError>();
        try
        {
            Check(schema.Root, input, "", errors);
            return errors;
        }
        catch (SchemaLimitException e)
        {
            return errors.Count > 0 ? errors : [new SchemaError("", e.Message) { IsLimit = true }];
        }
    }

    // The first error decides, so that a union costs little for each alternative that does not apply.
    private SubschemaResult Evaluate(JsonElement node, JsonElement value, string path)
    {
        var indeterminateBefore = _indeterminateCount;
        var filesBefore = files?.Count ?? 0;
        var maxErrors = _maxErrors;
        List<SchemaError> errors = [];
        _maxErrors = 1;
        Check(node, value, path, errors);
        _maxErrors = maxErrors;
        if (errors.Count > 0)
        {
            files?.Truncate(filesBefore);
            return SubschemaResult.Invalid;
        }

        if (_indeterminateCount > indeterminateBefore)
        {
            return SubschemaResult.Indeterminate;
        }

        return SubschemaResult.Valid;
    }

    private void Check(JsonElement node, JsonElement value, string path, List<SchemaError> errors)
    {
        _budget.Spend();
        if (errors.Count >= _maxErrors || node.ValueKind == JsonValueKind.True)
        {
            return;
        }

        if (node.ValueKind == JsonValueKind.False)
        {
            errors.Add(new SchemaError(path, "is not allowed"));
            return;
        }

        SchemaBudget.RequireDepth(_depth);
        _budget.Spend(node.GetPropertyCount() / KeywordsPerStep);
        _budget.Scan(value.ValueKind == JsonValueKind.Number ? SchemaBudget.Measure(value) : 0);

        // Only servers that follow OpenAPI 3.0 read this keyword, so it must not make a second alternative match.
        if (value.ValueKind == JsonValueKind.Null && HasFlag(node, "nullable"))
        {
            _indeterminateCount++;
            return;
        }

        if (value.ValueKind == JsonValueKind.Object && path.Length > 0 && files?.TryAdd(node, value, path, errors) == true)
        {
            return;
        }

        _depth++;
        foreach (var keyword in node.EnumerateObject())
        {
            if (errors.Count >= _maxErrors)
            {
                break;
            }

            CheckAny(node, keyword, value, path, errors);
            switch (value.ValueKind)
            {
                case JsonValueKind.Object:
                    CheckObject(node, keyword, value, path, errors);
                    break;
                case JsonValueKind.Array:
                    CheckArray(node, keyword, value, path, errors);
                    break;
                case JsonValueKind.String when StringKeywords.Contains(keyword.Name):
                    _budget.Scan(SchemaBudget.Measure(value));
                    CheckString(keyword, value.GetString()!, path, errors);
                    break;
                case JsonValueKind.Number:
                    CheckNumber(node, keyword, value, path, errors);
                    break;
                default:
                    break;
            }
        }

        _depth--;
    }

    private void CheckAny(JsonElement node, JsonProperty keyword, JsonElement value, string path, List<SchemaError> errors)
    {
        var rule = keyword.Value;
        switch (keyword.Name)
        {
            case "$ref" when schema.References.TryGetValue(rule.GetString()!, out var target):
                Check(target, value, path, errors);
                break;
            case "$ref":
                _indeterminateCount++;
                break;
            case "type":
                var allowed = rule.ValueKind == JsonValueKind.String ? [rule.GetString()] : rule.EnumerateArray().Select(t => t.GetString()).ToArray();
                _budget.Scan(SchemaBudget.Measure(rule));
                if (!allowed.Any(t => IsOfType(value, t)))
                {
                    errors.Add(new SchemaError(path, $"must be {string.Join(" or ", allowed)}, not {GetTypeName(value)}") { Keyword = "type" });
                }

                break;
            case "const" when !_budget.Equals(rule, value):
                errors.Add(new SchemaError(path, $"must be {Quote(rule)}") { Keyword = "const" });
                break;
            case "enum" when !GetEnumValues(rule).Contains(value):
                errors.Add(new SchemaError(path, $"must be one of {Quote(rule)}") { Keyword = "enum" });
                break;
            case "allOf":
                foreach (var part in rule.EnumerateArray())
                {
                    Check(part, value, path, errors);
                }

                break;
            case "anyOf" or "oneOf":
                CheckAlternatives(rule, isExclusive: keyword.Name == "oneOf", value, path, errors);
                break;
            case "not" when Evaluate(rule, value, path) == SubschemaResult.Valid:
                errors.Add(new SchemaError(path, "must not match the schema in 'not'"));
                break;
            case "if":
                CheckConditional(node, rule, value, path, errors);
                break;
            default:
                break;
        }
    }

    private HashSet<JsonElement> GetEnumValues(JsonElement rule)
    {
        JsonMarshal.GetRawUtf8Value(schema.Root).Overlaps(JsonMarshal.GetRawUtf8Value(rule), out var position);
        return CollectionsMarshal.GetValueRefOrAddDefault(_enums, position, out _) ??= rule.EnumerateArray().ToHashSet(_budget);
    }

    private void CheckConditional(JsonElement node, JsonElement rule, JsonElement value, string path, List<SchemaError> errors)
    {
        var condition = Evaluate(rule, value, path);
        if (condition == SubschemaResult.Indeterminate)
        {
            return;
        }

        var keyword = condition == SubschemaResult.Valid ? "then" : "else";
        if (node.TryGetProperty(keyword, out var branch))
        {
            Check(branch, value, path, errors);
        }
    }

    private void CheckAlternatives(JsonElement rule, bool isExclusive, JsonElement value, string path, List<SchemaError> errors)
    {
        var matches = 0;
        var failures = 0;
        foreach (var part in rule.EnumerateArray())
        {
            var result = Evaluate(part, value, path);
            if (result == SubschemaResult.Invalid)
            {
                failures++;
            }
            else if (!isExclusive)
            {
                return;
            }
            else if (result == SubschemaResult.Valid)
            {
                matches++;
            }
        }

        if (matches > 1)
        {
            errors.Add(new SchemaError(path, $"must match exactly one of {rule.GetArrayLength()} schemas, but matches {matches}"));
        }
        else if (failures == rule.GetArrayLength())
        {
            // The error stands even if the search for a hint reaches a limit.
            errors.Add(new SchemaError(path, $"matches none of {failures} alternatives"));
            if (_maxErrors > 1)
            {
                errors[^1] = errors[^1] with { Reason = errors[^1].Reason + DescribeClosest(rule, value, path) };
            }
        }
    }

    private string DescribeClosest(JsonElement alternatives, JsonElement value, string path)
    {
        var filesBefore = files?.Count ?? 0;
        var failures = alternatives.EnumerateArray().Select(ListErrors).Where(errors => errors.Count > 0);
        var closest = failures.MinBy(failure => (failure.Max(error => GetDistance(error, path)), failure.Count));
        files?.Truncate(filesBefore);
        return closest is null ? "" : $" (closest: {closest[0]})";

        List<SchemaError> ListErrors(JsonElement part)
        {
            List<SchemaError> errors = [];
            Check(part, value, path, errors);
            return errors;
        }
    }

    // A wrong type or a wrong tag, such as "kind", shows that the caller meant another alternative, however few errors this one has.
    private static int GetDistance(SchemaError error, string unionPath) =>
        (error.Keyword, Depth: error.Path.AsSpan(unionPath.Length).Count('/')) switch
        {
            ("type", 0) => 3,
            ("const", <= 1) => 2,
            ("enum", <= 1) => 1,
            _ => 0,
        };

    private void CheckString(JsonProperty keyword, string value, string path, List<SchemaError> errors)
    {
        var rule = keyword.Value;
        switch (keyword.Name)
        {
            case "minLength" when value.EnumerateRunes().Count() < GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at least {rule} characters"));
                break;
            case "maxLength" when value.Length > GetLimit(rule) && value.EnumerateRunes().Count() > GetLimit(rule):
                errors.Add(new SchemaError(path, $"must have at most {rule} characters"));
                break;
            case "pattern" when IsMatch(rule.GetString()!, value) == false:
                errors.Add(new SchemaError(path, $"does not match the pattern {Truncate(rule.GetString()!)}"));
                break;
            case "format":
                // Each server reads a format in its own way, and a format can be all that tells two alternatives apart.
                _indeterminateCount++;
                break;
            default:
                break;
        }
    }

    private static void CheckNumber(JsonElement node, JsonProperty keyword, JsonElement value, string path, List<SchemaError> errors)
    {
        var rule = keyword.Value;
        switch (keyword.Name)
        {
            case "minimum" when Compare(value, rule) < 0:
                errors.Add(new SchemaError(path, $"must be at least {rule}"));
                break;
            case "minimum" when Compare(value, rule) == 0 && HasFlag(node, "exclusiveMinimum"):
                errors.Add(new SchemaError(path, $"must be greater than {rule}"));
                break;
            case "maximum" when Compare(value, rule) > 0:
                errors.Add(new SchemaError(path, $"must be at most {rule}"));
                break;
            case "maximum" when Compare(value, rule) == 0 && HasFlag(node, "exclusiveMaximum"):
                errors.Add(new SchemaError(path, $"must be less than {rule}"));
                break;
            case "exclusiveMinimum" when rule.ValueKind == JsonValueKind.Number && Compare(value, rule) <= 0:
                errors.Add(new SchemaError(path, $"must be greater than {rule}"));
                break;
            case "exclusiveMaximum" when rule.ValueKind == JsonValueKind.Number && Compare(value, rule) >= 0:
                errors.Add(new SchemaError(path, $"must be less than {rule}"));
                break;
            case "multipleOf" when rule.ValueKind == JsonValueKind.Number && !IsMultiple(value, rule):
                errors.Add(new SchemaError(path, $"must be a multiple of {rule}"));
                break;
            default:
                break;
        }
    }

    private static bool HasFlag(JsonElement node, string name) => node.TryGetProperty(name, out var flag) && flag.ValueKind == JsonValueKind.True;

    private static bool IsOfType(JsonElement value, string? type) =>
        type switch
        {
            "object" => value.ValueKind == JsonValueKind.Object,
            "array" => value.ValueKind == JsonValueKind.Array,
            "string" => value.ValueKind == JsonValueKind.String,
            "number" => value.ValueKind == JsonValueKind.Number,
            "integer" => value.ValueKind == JsonValueKind.Number && IsInteger(value),
            "boolean" => value.ValueKind is JsonValueKind.True or JsonValueKind.False,
            "null" => value.ValueKind == JsonValueKind.Null,
            _ => false,
        };

    private static string GetTypeName(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.True or JsonValueKind.False => "boolean",
            var kind => kind.ToString().ToLowerInvariant(),
        };

    // Returns null if the result is indeterminate.
    private bool? IsMatch(string pattern, string value)
    {
        _budget.Spend();
        _budget.Scan(pattern.Length + value.Length);
        var regex = schema.Patterns[pattern];
        var started = RealTime.Clock.GetTimestamp();
        var isSlow = regex?.Options.HasFlag(RegexOptions.NonBacktracking) == false;
        try
        {
            if (regex is not null)
            {
                return regex.IsMatch(value) || (SupplementaryCharacters.Substitute(value) is { } substituted && regex.IsMatch(substituted));
            }
        }
        catch (RegexMatchTimeoutException)
        {
            // Treat a timeout as indeterminate, like an unsupported pattern.
            isSlow = true;
        }
        finally
        {
            _budget.Backtrack(isSlow ? RealTime.Clock.GetElapsedTime(started) : TimeSpan.Zero);
        }

        _indeterminateCount++;
        return null;
    }

    private static int Compare(JsonElement a, JsonElement b)
    {
        if (b.ValueKind != JsonValueKind.Number)
        {
            return 1;
        }

        return a.TryGetDecimal(out var x) && b.TryGetDecimal(out var y) ? x.CompareTo(y) : a.GetDouble().CompareTo(b.GetDouble());
    }

    private static bool IsInteger(JsonElement value)
    {
        if (value.TryGetDecimal(out var exact))
        {
            return exact == decimal.Truncate(exact);
        }

        var approximate = value.GetDouble();
        return Math.Floor(approximate) == approximate;
    }

    private static bool IsMultiple(JsonElement value, JsonElement rule) =>
        value.TryGetDecimal(out var x) && rule.TryGetDecimal(out var y) && y != 0
            ? x % y == 0
            : Math.Abs(Math.IEEERemainder(value.GetDouble(), rule.GetDouble())) < MultipleTolerance;

    private static long GetLimit(JsonElement rule) => rule.ValueKind == JsonValueKind.Number && rule.TryGetDouble(out var limit) ? (long)limit : 0;

    // Nobody reads the errors of a mere test.
    private string Quote(JsonElement rule) => _maxErrors > 1 ? Truncate(rule.GetRawText()) : "";

    private static string Truncate(string text) => text.Length <= MaxQuotedLength ? text : text[..MaxQuotedLength] + "…";
}
