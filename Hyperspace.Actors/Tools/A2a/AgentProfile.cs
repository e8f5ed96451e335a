using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>The tool metadata extracted from an A2A agent card. Supports A2A 1.0 and 0.3 cards and tolerates handwritten cards.</summary>
/// <param name="Name">The agent's name, converted to a valid tool name.</param>
/// <param name="Description">The agent's description, followed by a list of its skills.</param>
/// <param name="Tags">The discovery tags, most important first.</param>
/// <param name="Interface">The interface to call, or null if this peer supports none of the card's interfaces.</param>
/// <param name="UnusableReason">The reason that the agent cannot be called, or null if it is callable.</param>
/// <param name="RequiresCredentials">Whether the card declares security requirements.</param>
internal sealed partial record AgentProfile(
    string Name,
    string Description,
    IReadOnlyList<string> Tags,
    AgentInterface? Interface,
    string? UnusableReason,
    bool RequiresCredentials
)
{
    // Every agent gets the tag "a2a". Callable agents also get "agent", which marks a worker, and one "task.TYPE" tag per skill id.
    private const string A2aTag = WorkerTags.A2a;
    private const string WorkerTag = "agent";
    private const string TaskTypeTagPrefix = "task.";

    // Leaves room for a numeric suffix.
    private const int MaxNameLength = ToolDefinitionValidation.MaxNameLength - 8;
    private const int MaxUrlLength = 2048;
    private const int MaxQuotedUrlLength = 100;

    // Cards are embedded in other messages, so the same depth limit applies.
    private static readonly JsonDocumentOptions Strict = new() { MaxDepth = UntrustedJson.MaxDepth, AllowDuplicateProperties = false };

    /// <summary>Parses an agent card. Returns the profile, or a refusal if the card is invalid.</summary>
    /// <param name="json">The card.</param>
    /// <param name="source">The URL from which the card was fetched, which completes the card's URLs. Null if the card was not fetched.</param>
    public static (AgentProfile? Profile, Refusal? Refusal) Parse(string json, Uri? source = null)
    {
        JsonDocument document;
        try
        {
            document = StrictJson.Parse(json, Strict);
        }
        catch (JsonException e)
        {
            return Refused($"the JSON could not be parsed. {e.Message}");
        }

        using (document)
        {
            return Parse(document.RootElement, source);
        }
    }

    private static (AgentProfile? Profile, Refusal? Refusal) Parse(JsonElement card, Uri? source)
    {
        if (card.ValueKind != JsonValueKind.Object || card.GetStringOrNull("name") is not { } name || string.IsNullOrWhiteSpace(name))
        {
            return Refused("expected a JSON object with a \"name\".");
        }

        var skills = card.GetArrayOrEmpty("skills").ToList();
        var interfaces = GetInterfaces(card, source).ToList();
        var modes = card.GetArrayOrEmpty("defaultInputModes").Concat(skills.SelectMany(skill => skill.GetArrayOrEmpty("inputModes"))).Select(AsString).ToList();
        var readsOnlyText = modes.Count > 0 && modes.TrueForAll(mode => mode?.StartsWith("text", StringComparison.OrdinalIgnoreCase) == true);
        var preferred = interfaces.OrderByDescending(i => i.IsExact).Select(i => i.Usable).FirstOrDefault(i => i is not null);
        var usable = preferred is null ? null : preferred with { ReadsOnlyText = readsOnlyText };
        var problem = usable is null ? ExplainUnusable(interfaces.ConvertAll(i => i.Name)) : null;

        var description = Truncation.ToBytes(BuildDescription(card, skills), ToolDefinitionValidation.MaxDescriptionBytes);
        var tags = GetTags(skills, isCallable: usable is not null);
        var requiresCredentials = HasAny(card, "securityRequirements") || HasAny(card, "security");
        return (new AgentProfile(ToToolName(name), description, tags, usable, problem, requiresCredentials), null);
    }

    private static string ExplainUnusable(List<string> interfaceNames)
    {
        if (interfaceNames.Count == 0)
        {
            return "the card declares no interface.";
        }

        return $"the card declares only {string.Join(" and ", interfaceNames.Distinct())}. "
            + $"This peer supports JSONRPC and HTTP+JSON for A2A 1.0, and JSONRPC for A2A 0.3.";
    }

    private static string ToToolName(string name)
    {
        var plain = Truncate(InvalidNameCharacters().Replace(name, "-").Trim('-'), MaxNameLength);
        return plain.Length > 0 ? plain : "agent";
    }

    private static List<string> GetTags(List<JsonElement> skills, bool isCallable)
    {
        List<string> tags = [A2aTag];
        if (isCallable)
        {
            var skillIds = skills.Select(s => s.GetStringOrNull("id") ?? AsString(s)).OfType<string>();
            tags.Add(WorkerTag);
            tags.AddRange(skillIds.Select(id => ToTag(TaskTypeTagPrefix + id)));
        }

        tags.AddRange(skills.SelectMany(GetSkillTags).Select(ToTag).Where(tag => tag.Length > 0));
        return tags;
    }

    private static (AgentProfile?, Refusal?) Refused(string reason) =>
        (null, new Refusal(ErrorCodes.InvalidParams, $"Invalid 'agentCard': {reason} Pass an A2A agent card or its http(s) URL."));

    private static IEnumerable<(AgentInterface? Usable, bool IsExact, string Name)> GetInterfaces(JsonElement card, Uri? source)
    {
        var streams = card.TryGetProperty("capabilities", out var capabilities) && capabilities.GetBooleanOrFalse("streaming");
        foreach (var i in card.GetArrayOrEmpty("supportedInterfaces"))
        {
            yield return CreateInterface(
                i.GetStringOrNull("url"),
                i.GetStringOrNull("protocolBinding"),
                i.GetStringOrNull("protocolVersion") ?? "1.0",
                i.GetStringOrNull("tenant") ?? ""
            );
        }

        // A2A 0.3 cards.
        var version = card.GetStringOrNull("protocolVersion") ?? "0.3";
        if (card.GetStringOrNull("url") is { Length: > 0 } url)
        {
            yield return CreateInterface(url, card.GetStringOrNull("preferredTransport"), version, "");
        }

        foreach (var i in card.GetArrayOrEmpty("additionalInterfaces"))
        {
            yield return CreateInterface(i.GetStringOrNull("url"), i.GetStringOrNull("transport"), version, "");
        }

        (AgentInterface?, bool, string) CreateInterface(string? url, string? binding, string version, string tenant)
        {
            if (source is not null)
            {
                url = CompleteUrl(url, source);
            }

            var isRest = binding?.ToUpperInvariant() == "HTTP+JSON";
            var isJsonRpc = binding is null || binding.Equals("JSONRPC", StringComparison.OrdinalIgnoreCase);
            var declared = A2aVersion.Parse(version);
            var isLegacy = version.StartsWith("0.", StringComparison.Ordinal);
            var isExact = declared?.IsSupported(isJsonRpc) == true;

            // Agents from before 0.3 do not check the version, and a handwritten card may have no valid one. Either is the last resort.
            var isTolerated = isLegacy ? isJsonRpc : declared is null;
            var isUsable = (isRest || isJsonRpc) && (isExact || isTolerated) && IsHttpUrl(url);
            var usable = isUsable ? new AgentInterface(url!, isRest, isLegacy, tenant, streams) : null;
            return (usable, isExact, $"{binding} {version} at '{Truncate(url ?? "", MaxQuotedUrlLength)}'");
        }
    }

    private static bool IsHttpUrl(string? url) =>
        url is { Length: <= MaxUrlLength } && Uri.TryCreate(url, UriKind.Absolute, out var uri) && uri.Scheme is "http" or "https";

    // An agent that does not know its own host name declares only a path, or the wildcard address on which it listens.
    private static string? CompleteUrl(string? url, Uri source)
    {
        if (url is ['/', ..])
        {
            return source.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped) + url;
        }

        if (Uri.TryCreate(url, UriKind.Absolute, out var declared) && declared.Host is "0.0.0.0" or "[::]")
        {
            var reachable = new UriBuilder(declared) { Host = source.Host };
            return reachable.Uri.AbsoluteUri;
        }

        return url;
    }

    private static string BuildDescription(JsonElement card, IReadOnlyCollection<JsonElement> skills)
    {
        var summary = card.GetStringOrNull("description") is { Length: > 0 } cardDescription ? cardDescription : $"The agent {card.GetStringOrNull("name")}.";
        List<string> lines = [summary];
        foreach (var skill in skills)
        {
            var name = skill.GetStringOrNull("name") ?? skill.GetStringOrNull("id") ?? AsString(skill);
            var description = skill.GetStringOrNull("description");
            if (name is not null)
            {
                lines.Add(description is null ? $"- {name}" : $"- {name}: {description}");
            }
        }

        return string.Join('\n', lines);
    }

    private static IEnumerable<string> GetSkillTags(JsonElement skill) =>
        new[] { skill.GetStringOrNull("id"), AsString(skill) }.Concat(skill.GetArrayOrEmpty("tags").Select(AsString)).OfType<string>();

    // Some cards list skills as plain strings.
    private static string? AsString(JsonElement element) => element.ValueKind == JsonValueKind.String ? element.GetString() : null;

    private static string ToTag(string text) =>
        Truncate(InvalidTagCharacters().Replace(text.ToLowerInvariant(), "-").Trim('-'), ToolDefinitionValidation.MaxCapabilityLength);

    private static string Truncate(string text, int length) => text.Length <= length ? text : text[..length];

    private static bool HasAny(JsonElement card, string list) => card.GetArrayOrEmpty(list).Any();

    [GeneratedRegex("[^A-Za-z0-9_.-]+")]
    private static partial Regex InvalidNameCharacters();

    [GeneratedRegex("[^a-z0-9_.:-]+")]
    private static partial Regex InvalidTagCharacters();
}
