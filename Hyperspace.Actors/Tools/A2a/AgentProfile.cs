using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>The tool metadata extracted from an A2A agent card. Supports A2A 1.0 and 0.3 cards and tolerates handwritten cards.</summary>
/// <param name="Name">The agent's name, converted to a valid tool name.</param>
/// <param name="Description">The agent's description, followed by a list of its skills.</param>
/// <param name="Tags">The discovery tags, most important first.</param>
/// <param name="Interface">The interface to call, or null if this peer supports none of the card's interfaces.</param>
/// <param name="Unusable">The reason that the agent cannot be called, or null if it is callable.</param>
/// <param name="WantsCredentials">Whether the card declares security requirements.</param>
internal sealed partial record AgentProfile(
    string Name,
    string Description,
    IReadOnlyList<string> Tags,
    AgentInterface? Interface,
    string? Unusable,
    bool WantsCredentials
)
{
    // Every agent gets the tag "a2a". Callable agents also get "agent", which marks a worker, and one "task.TYPE" tag per skill id.
    private const string Announced = "a2a";
    private const string Worker = "agent";
    private const string WorkerOf = "task.";

    // Leaves room for a numeric suffix.
    private const int MaxName = ToolRules.MaxName - 8;

    // Cards are embedded in other messages, so the same depth limit applies.
    private static readonly JsonDocumentOptions Strict = new() { MaxDepth = UntrustedJson.MaxDepth, AllowDuplicateProperties = false };

    /// <summary>Parses an agent card. Returns the profile, or a refusal if the card is invalid.</summary>
    public static (AgentProfile? Profile, Refusal? Refusal) Read(string json)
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
            return Read(document.RootElement);
        }
    }

    private static (AgentProfile? Profile, Refusal? Refusal) Read(JsonElement card)
    {
        if (card.ValueKind != JsonValueKind.Object || card.TextOf("name") is not { } name || string.IsNullOrWhiteSpace(name))
        {
            return Refused("expected a JSON object with a \"name\".");
        }

        var skills = card.ItemsOf("skills").ToList();
        var interfaces = InterfacesOf(card).ToList();
        var usable = interfaces.Find(i => i.Usable is not null).Usable;
        return (
            new AgentProfile(
                Cut(NoName().Replace(name, "-").Trim('-'), MaxName) is { Length: > 0 } plain ? plain : "agent",
                Truncation.ToBytes(DescriptionOf(card, skills), ToolRules.MaxDescription),
                [
                    Announced,
                    .. usable is null ? [] : skills.Select(s => s.TextOf("id") ?? Word(s)).OfType<string>().Select(id => TagOf(WorkerOf + id)).Prepend(Worker),
                    .. skills.SelectMany(TagsOf).Select(TagOf).Where(t => t.Length > 0),
                ],
                usable,
                usable is not null ? null
                    : interfaces.Count == 0 ? "the card declares no interface."
                    : $"the card declares only {string.Join(" and ", interfaces.Select(i => i.Name).Distinct())}. "
                        + $"This peer supports JSONRPC and HTTP+JSON for A2A 1.0, and JSONRPC for A2A 0.3.",
                HasAny(card, "securityRequirements") || HasAny(card, "security")
            ),
            null
        );
    }

    private static (AgentProfile?, Refusal?) Refused(string why) =>
        (null, new Refusal(ErrorCodes.InvalidParams, $"Invalid 'agentCard': {why} Pass an A2A agent card or its http(s) URL."));

    private static IEnumerable<(AgentInterface? Usable, string Name)> InterfacesOf(JsonElement card)
    {
        var streams = card.TryGetProperty("capabilities", out var capabilities) && capabilities.FlagOf("streaming");
        foreach (var i in card.ItemsOf("supportedInterfaces"))
        {
            yield return Of(i.TextOf("url"), i.TextOf("protocolBinding"), i.TextOf("protocolVersion") ?? "1.0", i.TextOf("tenant") ?? "");
        }

        // A2A 0.3 cards.
        var version = card.TextOf("protocolVersion") ?? "0.3";
        if (card.TextOf("url") is { Length: > 0 } url)
        {
            yield return Of(url, card.TextOf("preferredTransport"), version, "");
        }

        foreach (var i in card.ItemsOf("additionalInterfaces"))
        {
            yield return Of(i.TextOf("url"), i.TextOf("transport"), version, "");
        }

        (AgentInterface?, string) Of(string? url, string? binding, string version, string tenant)
        {
            var (isRest, isLegacy) = (binding?.ToUpperInvariant() == "HTTP+JSON", version.StartsWith("0.", StringComparison.Ordinal));
            var isUsable =
                (isRest ? !isLegacy : binding is null || binding.Equals("JSONRPC", StringComparison.OrdinalIgnoreCase))
                && Uri.TryCreate(url, UriKind.Absolute, out var uri)
                && uri.Scheme is "http" or "https"
                && url!.Length <= 2048;
            return (isUsable ? new AgentInterface(url!, isRest, isLegacy, tenant, streams) : null, $"{binding} {version} at '{Cut(url ?? "", 100)}'");
        }
    }

    private static string DescriptionOf(JsonElement card, IReadOnlyCollection<JsonElement> skills)
    {
        var lines = skills.Select(s => (Name: s.TextOf("name") ?? s.TextOf("id") ?? Word(s), Does: s.TextOf("description"))).Where(s => s.Name is not null);
        var does = card.TextOf("description") is { Length: > 0 } said ? said : $"The agent {card.TextOf("name")}.";
        return string.Join('\n', lines.Select(s => s.Does is null ? $"- {s.Name}" : $"- {s.Name}: {s.Does}").Prepend(does));
    }

    private static IEnumerable<string> TagsOf(JsonElement skill) =>
        new[] { skill.TextOf("id"), Word(skill) }.Concat(skill.ItemsOf("tags").Select(Word)).OfType<string>();

    // Some cards list skills as plain strings.
    private static string? Word(JsonElement element) => element.ValueKind == JsonValueKind.String ? element.GetString() : null;

    private static string TagOf(string text) => Cut(NoTag().Replace(text.ToLowerInvariant(), "-").Trim('-'), ToolRules.MaxCapability);

    private static string Cut(string text, int length) => text.Length <= length ? text : text[..length];

    private static bool HasAny(JsonElement card, string list) => card.ItemsOf(list).Any();

    [GeneratedRegex("[^A-Za-z0-9_.-]+")]
    private static partial Regex NoName();

    [GeneratedRegex("[^a-z0-9_.:-]+")]
    private static partial Regex NoTag();
}
