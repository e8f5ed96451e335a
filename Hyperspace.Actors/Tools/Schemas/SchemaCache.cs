using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>A bounded, thread-safe cache of compiled schemas that validates tool parameters.</summary>
internal sealed class SchemaCache
{
    private const int Capacity = 1024;
    private static readonly ConditionalWeakTable<string, string> Hashes = [];
    private readonly Lock _gate = new();
    private readonly BoundedDictionary<string, JsonSchema?> _compiled = new(Capacity);

    /// <summary>
    /// Validates that <paramref name="parameters"/> is a JSON object that matches <paramref name="schema"/>. An empty schema accepts any object. Returns a
    /// refusal, or null if the parameters are valid. A file is valid in the place of a string, and is then added to <paramref name="files"/>.
    /// </summary>
    public Refusal? Validate(string schema, string parameters, StringFiles? files = null)
    {
        if (parameters.Length > ToolLimits.MaxParametersLength)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The parameters are {parameters.Length} characters long; the maximum is {ToolLimits.MaxParametersLength}."
            );
        }

        try
        {
            var json = parameters.Length == 0 ? "{}" : parameters;
            using var document = StrictJson.Parse(json, new JsonDocumentOptions { MaxDepth = JsonSchema.MaxDepth });
            if (document.RootElement.ValueKind != JsonValueKind.Object)
            {
                return new Refusal(ErrorCodes.InvalidParams, "The tool's parameters must be a JSON object.");
            }

            if (schema.Length == 0)
            {
                return null;
            }

            if (GetOrCompile(schema) is not { } compiled)
            {
                return new Refusal(
                    ErrorCodes.InvalidParams,
                    "The parameters cannot be validated because the tool's schema is invalid. Ask the provider to register the tool again."
                );
            }

            // A schema that accepts the references as they are receives them.
            var errors = compiled.Validate(document.RootElement);
            errors = errors.Count > 0 && FileRef.MayContain(json) ? compiled.Validate(document.RootElement, files ?? new()) : errors;
            return errors switch
            {
                [] => null,
                [{ IsLimit: true } limit] => new Refusal(ErrorCodes.TooLarge, $"The parameters {limit.Reason}."),
                _ => new Refusal(ErrorCodes.InvalidParams, "The parameters do not match the tool's schema: " + string.Join("; ", errors) + "."),
            };
        }
        catch (JsonException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, "The tool's parameters are not valid JSON: " + e.Message);
        }
    }

    /// <inheritdoc cref="MemberNames.Match(string)"/>
    public Reply<string> MatchNames(string schema, string parameters) =>
        parameters.Length is > 0 and <= ToolLimits.MaxParametersLength && schema.Length > 0 && GetOrCompile(schema) is { } compiled
            ? new MemberNames(compiled).Match(parameters)
            : parameters;

    /// <summary>
    /// Converts a URL's query to a JSON object of parameters for a tool with the given schema. Validate the result with <see cref="Validate"/>.
    /// </summary>
    public string ConvertQuery(string schema, IEnumerable<KeyValuePair<string, IReadOnlyList<string>>> query) =>
        QueryParameters.ToJson(schema.Length == 0 ? null : GetOrCompile(schema), query);

    private static string Hash(string schema) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(schema)));

    private JsonSchema? GetOrCompile(string schema)
    {
        // Key long schemas from other peers by hash, so that a key never uses more memory than its compiled schema.
        var key = schema.Length <= 128 ? schema : Hashes.GetValue(schema, Hash);
        lock (_gate)
        {
            if (_compiled.TryGetValue(key, out var known))
            {
                return known;
            }
        }

        JsonSchema.TryCompile(schema, out var compiled, out _);
        lock (_gate)
        {
            _compiled[key] = compiled;
        }

        return compiled;
    }
}
