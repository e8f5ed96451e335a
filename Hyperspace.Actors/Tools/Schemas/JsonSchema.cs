using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>A schema validation error.</summary>
/// <param name="Path">The JSON pointer to the invalid value, or empty for the root.</param>
/// <param name="Reason">The description of the violation.</param>
public sealed record SchemaError(string Path, string Reason)
{
    /// <summary>Whether the validation reached one of its limits. This is then the only error, and the value may well be valid.</summary>
    public bool IsLimit { get; init; }

    /// <summary>The violated keyword if it is <c>type</c>, <c>const</c> or <c>enum</c>, which tell the alternatives of a union apart. Otherwise null.</summary>
    internal string? Keyword { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{(Path.Length == 0 ? "(the parameters)" : Path)} {Reason}";
}

/// <summary>
/// A compiled, reusable JSON Schema that supports the draft-07 and 2020-12 validation vocabularies. Only local <c>$ref</c>s are resolved, and nothing is
/// fetched. Unsupported parts are left for the tool's server to validate. Schemas come from strangers, so the work per validation is bounded,
/// which JsonSchema.Net cannot guarantee. This type is thread-safe.
/// </summary>
public sealed class JsonSchema
{
    /// <summary>The maximum size of a schema, in UTF-8 bytes.</summary>
    public const int MaxBytes = 64 * 1024;

    /// <summary>The maximum number of errors that a validation reports.</summary>
    public const int MaxErrors = 16;

    internal const int MaxDepth = 64;

    private readonly JsonElement _root;
    private readonly Dictionary<string, JsonElement> _references = new(StringComparer.Ordinal);
    private readonly Dictionary<string, JsonElement> _anchors = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Regex?> _patterns = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _unenforced = new(StringComparer.Ordinal);
    private bool _hasScopes;

    private JsonSchema(JsonElement root) => _root = root;

    internal JsonElement Root => _root;

    internal IReadOnlyDictionary<string, JsonElement> References => _references;

    internal IReadOnlyDictionary<string, Regex?> Patterns => _patterns;

    /// <summary>
    /// The schema rules that this validator cannot enforce. The list has one message for each unresolvable <c>$ref</c> and each unsupported pattern.
    /// </summary>
    public IReadOnlyCollection<string> UnenforcedRules => _unenforced;

    /// <summary>Compiles a schema. Returns false and an error message if the schema is invalid or too large.</summary>
    public static bool TryCompile(string json, [NotNullWhen(true)] out JsonSchema? schema, out string error)
    {
        schema = null;
        if (Encoding.UTF8.GetByteCount(json) > MaxBytes)
        {
            error = $"The schema exceeds {MaxBytes} bytes.";
            return false;
        }

        try
        {
            using var document = StrictJson.Parse(json, new JsonDocumentOptions { MaxDepth = MaxDepth, AllowDuplicateProperties = false });
            var candidate = new JsonSchema(document.RootElement.Clone());
            candidate.CollectAnchors(candidate._root, isRoot: true);
            candidate.Compile(candidate._root, "");
            schema = candidate;
            error = "";
            return true;
        }
        catch (Exception e) when (e is JsonException or FormatException)
        {
            error = "The schema could not be compiled: " + e.Message;
            return false;
        }
    }

    /// <summary>Validates <paramref name="value"/> against the schema. Returns the errors, or an empty list if the value is valid.</summary>
    public IReadOnlyList<SchemaError> Validate(JsonElement value) => new SchemaEvaluation(this, value).Run();

    /// <summary>Validates a value in which a file can take the place of a string, and collects those files.</summary>
    internal IReadOnlyList<SchemaError> Validate(JsonElement value, StringFiles files) => new SchemaEvaluation(this, value, files).Run();

    private void CollectAnchors(JsonElement node, bool isRoot = false)
    {
        if (node.ValueKind == JsonValueKind.Object)
        {
            if (node.TryGetProperty("$anchor", out var anchor) && anchor.ValueKind == JsonValueKind.String)
            {
                _anchors[anchor.GetString()!] = node;
            }

            _hasScopes |= !isRoot && node.TryGetProperty("$id", out var id) && id.ValueKind == JsonValueKind.String && !id.GetString()!.StartsWith('#');

            foreach (var property in node.EnumerateObject())
            {
                CollectAnchors(property.Value);
            }
        }
        else if (node.ValueKind == JsonValueKind.Array)
        {
            foreach (var item in node.EnumerateArray())
            {
                CollectAnchors(item);
            }
        }
    }

    // Visits subschemas only. The values of enum, const, default and examples are data.
    private void Compile(JsonElement node, string at)
    {
        if (node.ValueKind is JsonValueKind.True or JsonValueKind.False)
        {
            return;
        }

        if (node.ValueKind != JsonValueKind.Object)
        {
            var subject = at.Length == 0 ? "The root" : $"'{at}'";
            throw new FormatException($"{subject} must be an object or a boolean.");
        }

        foreach (var keyword in node.EnumerateObject())
        {
            var path = $"{at}/{keyword.Name}";
            switch (keyword.Name)
            {
                case "$ref":
                    AddReference(RequireString(keyword.Value, path));
                    break;
                case "pattern":
                    AddPattern(RequireString(keyword.Value, path));
                    break;
                case "patternProperties":
                    foreach (var property in RequireObject(keyword.Value, path))
                    {
                        AddPattern(property.Name);
                        Compile(property.Value, $"{path}/{property.Name}");
                    }

                    break;
                case "properties" or "$defs" or "definitions" or "dependentSchemas":
                    foreach (var property in RequireObject(keyword.Value, path))
                    {
                        Compile(property.Value, $"{path}/{property.Name}");
                    }

                    break;
                case "dependencies":
                    CompileDependencies(keyword, path);
                    break;
                case "allOf" or "anyOf" or "oneOf" or "prefixItems":
                    CompileAll(keyword.Value, path);
                    break;
                case "items" when keyword.Value.ValueKind == JsonValueKind.Array:
                    CompileAll(keyword.Value, path);
                    break;
                case "items" or "additionalItems" or "additionalProperties" or "contains" or "propertyNames" or "not" or "if" or "then" or "else":
                    Compile(keyword.Value, path);
                    break;
                default:
                    SchemaKeywordValidator.Validate(keyword, path);
                    break;
            }
        }
    }

    private void CompileDependencies(JsonProperty keyword, string path)
    {
        foreach (var property in RequireObject(keyword.Value, path))
        {
            if (property.Value.ValueKind == JsonValueKind.Array)
            {
                SchemaKeywordValidator.ValidateNames(property.Value, $"{path}/{property.Name}");
            }
            else
            {
                Compile(property.Value, $"{path}/{property.Name}");
            }
        }
    }

    private void CompileAll(JsonElement list, string path)
    {
        if (list.ValueKind != JsonValueKind.Array)
        {
            throw new FormatException($"'{path}' must be an array.");
        }

        var index = 0;
        foreach (var item in list.EnumerateArray())
        {
            Compile(item, $"{path}/{index++}");
        }
    }

    private void AddReference(string reference)
    {
        if (_references.ContainsKey(reference))
        {
            return;
        }

        if (ResolveReference(reference) is not { } target)
        {
            _unenforced.Add($"Cannot resolve '$ref' to '{reference}'. Only references within the schema are supported. Move the definition under $defs.");
            return;
        }

        _references[reference] = target;
        Compile(target, reference);
    }

    // A nested $id changes how references resolve, which is not supported.
    private JsonElement? ResolveReference(string reference)
    {
        if (_hasScopes || !reference.StartsWith('#'))
        {
            return null;
        }

        if (!reference.StartsWith("#/", StringComparison.Ordinal))
        {
            if (reference.Length == 1)
            {
                return _root;
            }

            if (_anchors.TryGetValue(reference[1..], out var anchored))
            {
                return anchored;
            }

            return null;
        }

        var target = _root;
        foreach (var part in reference[2..].Split('/'))
        {
            var name = Uri.UnescapeDataString(part).Replace("~1", "/", StringComparison.Ordinal).Replace("~0", "~", StringComparison.Ordinal);
            if (target.ValueKind == JsonValueKind.Object && target.TryGetProperty(name, out var member))
            {
                target = member;
            }
            else if (target.ValueKind == JsonValueKind.Array && int.TryParse(name, out var index) && index >= 0 && index < target.GetArrayLength())
            {
                target = target[index];
            }
            else
            {
                return null;
            }
        }

        return target;
    }

    private void AddPattern(string pattern)
    {
        if (_patterns.ContainsKey(pattern))
        {
            return;
        }

        try
        {
            _patterns[pattern] = CreateSafeRegex(pattern);
        }
        catch (ArgumentException e)
        {
            _patterns[pattern] = null;
            _unenforced.Add($"The pattern '{pattern}' is not a valid .NET regular expression: {e.Message}");
        }
    }

    // The linear-time engine does not support lookarounds or backreferences. Patterns that use them fall back to backtracking with a short timeout.
    private static Regex CreateSafeRegex(string pattern)
    {
        try
        {
            return new Regex(pattern, RegexOptions.NonBacktracking | RegexOptions.CultureInvariant, TimeSpan.FromMilliseconds(250));
        }
        catch (NotSupportedException)
        {
            return new Regex(pattern, RegexOptions.CultureInvariant, TimeSpan.FromMilliseconds(50));
        }
    }

    private static string RequireString(JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.String)
        {
            throw new FormatException($"'{path}' must be a string.");
        }

        return value.GetString()!;
    }

    private static JsonElement.ObjectEnumerator RequireObject(JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.Object)
        {
            throw new FormatException($"'{path}' must be an object.");
        }

        return value.EnumerateObject();
    }
}
