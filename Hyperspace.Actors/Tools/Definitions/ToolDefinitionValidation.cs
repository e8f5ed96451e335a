using System.Text;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>Validates and normalizes the ids, names and definitions of local and remote tools.</summary>
internal static class ToolDefinitionValidation
{
    public const int MaxNameLength = 128;
    public const int MaxDescriptionBytes = 8 * 1024;
    public const int MaxCapabilities = 32;
    public const int MaxCapabilityLength = 64;

    private const int MaxQuotedLength = 80;

    /// <summary>Creates a tool id from the provider's peer id and the tool name.</summary>
    public static ToolId CreateId(PeerId provider, string name) => new($"{provider}/{name}");

    /// <summary>Splits a tool id into its provider and tool name, or returns null if the id is malformed.</summary>
    public static (PeerId Provider, string Name)? ParseId(ToolId id)
    {
        if (!id.Value.Contains('/', StringComparison.Ordinal) || !PeerId.TryParse(id.GetProvider(), out var provider))
        {
            return null;
        }

        var name = id.GetName();
        return IsValidName(name) ? (provider, name) : null;
    }

    /// <summary>Validates a tool definition and normalizes its tags (trimmed, lowercase, distinct). Returns the normalized definition or a refusal.</summary>
    /// <param name="definition">The tool definition.</param>
    /// <param name="serverValidates">
    /// Whether the tool's server also validates parameters. If true, unsupported parts of the schema are allowed and left to the server.
    /// </param>
    public static (ToolDefinition? Definition, Refusal? Refusal) Normalize(ToolDefinition definition, bool serverValidates = false)
    {
        if (!IsValidName(definition.Name))
        {
            return Invalid($"Invalid tool name '{Truncate(definition.Name)}': expected 1 to {MaxNameLength} characters from A-Z a-z 0-9 _ . -");
        }

        if (Encoding.UTF8.GetByteCount(definition.Description) > MaxDescriptionBytes)
        {
            return (null, new Refusal(ErrorCodes.TooLarge, $"The tool description exceeds {MaxDescriptionBytes} bytes."));
        }

        var tags = definition.Capabilities.Select(c => c.Trim().ToLowerInvariant()).Distinct(StringComparer.Ordinal).ToList();
        if (tags.Count > MaxCapabilities)
        {
            return Invalid($"The tool has {tags.Count} capability tags; the maximum is {MaxCapabilities}.");
        }

        if (tags.Find(t => !IsValidCapability(t)) is { } bad)
        {
            return Invalid($"Invalid capability '{Truncate(bad)}': expected 1 to {MaxCapabilityLength} characters from a-z 0-9 _ . : -");
        }

        if (definition.Price.MicroUnits > Amount.MaxMicroUnits)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, "The price exceeds the maximum amount."));
        }

        if (definition.PerTokens is < 0 or > ToolDefinition.MaxPerTokens)
        {
            return Invalid(
                $"Invalid perTokens {definition.PerTokens}: expected a number from 0 to {ToolDefinition.MaxPerTokens}. Use 0 to price the tool per call."
            );
        }

        var schema = string.IsNullOrWhiteSpace(definition.InputSchema) ? """{"type":"object"}""" : definition.InputSchema;
        if (FindSchemaError(schema, serverValidates) is { } error)
        {
            return Invalid($"Invalid inputSchema for '{definition.Name}': {error}");
        }

        return (definition with { Capabilities = tags, InputSchema = schema }, null);
    }

    /// <summary>Validates and normalizes a skill or agent by the same rules as a tool. Returns the normalized capability or a refusal.</summary>
    public static (DescribedCapability? Capability, Refusal? Refusal) Normalize(DescribedCapability capability)
    {
        if (!IsDescribedType(capability.Type))
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, "Invalid type: expected \"skill\" or \"agent\". Use tool.register to register a tool."));
        }

        var (definition, refusal) = Normalize(new ToolDefinition(capability.Name, capability.Description, capability.Tags, "", Amount.Zero(Currency.Usdc)));
        return definition is null ? (null, refusal) : (capability with { Tags = definition.Capabilities }, null);
    }

    public static bool IsDescribedType(string type) => type is "skill" or "agent";

    public static bool IsValidName(string name) => name.Length is >= 1 and <= MaxNameLength && name.All(IsNameCharacter);

    public static bool IsValidCapability(string tag) => tag.Length is >= 1 and <= MaxCapabilityLength && tag.All(IsCapabilityCharacter);

    /// <summary>Converts a string to a valid tool name by replacing disallowed characters and truncating it to the maximum length.</summary>
    public static string SanitizeName(string text)
    {
        var clean = new string([.. text.Take(MaxNameLength).Select(c => IsNameCharacter(c) ? c : '_')]);
        return clean.Length > 0 ? clean : "_";
    }

    private static string? FindSchemaError(string schema, bool serverValidates)
    {
        if (!JsonSchema.TryCompile(schema, out var compiled, out var error))
        {
            return error;
        }

        return !serverValidates && compiled.UnenforcedRules.FirstOrDefault() is { Length: > 0 } rule ? rule : null;
    }

    private static bool IsNameCharacter(char c) => char.IsAsciiLetterOrDigit(c) || c is '_' or '.' or '-';

    private static bool IsCapabilityCharacter(char c) => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '_' or '.' or ':' or '-';

    private static (ToolDefinition?, Refusal?) Invalid(string message) => (null, new Refusal(ErrorCodes.InvalidParams, message));

    private static string Truncate(string text) => text.Length <= MaxQuotedLength ? text : text[..MaxQuotedLength] + "…";
}
