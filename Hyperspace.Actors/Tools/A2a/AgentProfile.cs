using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>What a peer makes of an agent's card. Reads cards of A2A 1.0 and 0.3, and what people write by hand; pure.</summary>
/// <param name="Name">A name that a tool may have.</param>
/// <param name="Description">What the agent does, with its skills.</param>
/// <param name="Tags">By which it is found, the most important first.</param>
/// <param name="Interface">Where it is called; null: nowhere that this peer could.</param>
/// <param name="Unusable">Why it can't be called, in a sentence; null when it can.</param>
/// <param name="WantsCredentials">Whether it asks for some.</param>
internal sealed partial record AgentProfile(
    string Name,
    string Description,
    IReadOnlyList<string> Tags,
    AgentInterface? Interface,
    string? Unusable,
    bool WantsCredentials
)
{
    // Every agent has the first tag. Who has the second one does tasks, and "task.TYPE" tells of which type: those with the ids of its skills.
    private const string Announced = "a2a";
    private const string Worker = "agent";
    private const string WorkerOf = "task.";

    // A number may follow it.
    private const int MaxName = ToolRules.MaxName - 8;

    // As deep as what is handed on inside of other messages may be.
    private static readonly JsonDocumentOptions Strict = new() { MaxDepth = OutsideJson.MaxDepth, AllowDuplicateProperties = false };

    /// <summary>The profile that a card gives, or why it is no card.</summary>
    public static (AgentProfile? Profile, Refusal? Refusal) Read(string json)
    {
        JsonDocument document;
        try
        {
            document = StrictJson.Parse(json, Strict);
        }
        catch (JsonException e)
        {
            return Refused($"it is no JSON that all can read. {e.Message}");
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
            return Refused("it is no JSON object with a \"name\".");
        }

        var skills = card.ItemsOf("skills").ToList();
        var interfaces = InterfacesOf(card).ToList();
        var usable = interfaces.Find(i => i.Usable is not null).Usable;
        return (
            new AgentProfile(
                Cut(NoName().Replace(name, "-").Trim('-'), MaxName) is { Length: > 0 } plain ? plain : "agent",
                CutText.ToBytes(DescriptionOf(card, skills), ToolRules.MaxDescription),
                [
                    Announced,
                    .. usable is null ? [] : skills.Select(s => s.TextOf("id") ?? Word(s)).OfType<string>().Select(id => TagOf(WorkerOf + id)).Prepend(Worker),
                    .. skills.SelectMany(TagsOf).Select(TagOf).Where(t => t.Length > 0),
                ],
                usable,
                usable is not null ? null
                    : interfaces.Count == 0 ? "its card names no interface."
                    : $"its card names {string.Join(" and ", interfaces.Select(i => i.Name).Distinct())} only; "
                        + "this peer speaks JSONRPC and HTTP+JSON of A2A 1.0, and JSONRPC of 0.3.",
                HasAny(card, "securityRequirements") || HasAny(card, "security")
            ),
            null
        );
    }

    private static (AgentProfile?, Refusal?) Refused(string why) =>
        (null, new Refusal(ErrorCodes.InvalidParams, $"'agentCard' is an agent's card (A2A), or the http(s) URL of one. This is none: {why}"));

    private static IEnumerable<(AgentInterface? Usable, string Name)> InterfacesOf(JsonElement card)
    {
        var streams = card.TryGetProperty("capabilities", out var capabilities) && capabilities.FlagOf("streaming");
        foreach (var i in card.ItemsOf("supportedInterfaces"))
        {
            yield return Of(i.TextOf("url"), i.TextOf("protocolBinding"), i.TextOf("protocolVersion") ?? "1.0", i.TextOf("tenant") ?? "");
        }

        // Cards of A2A 0.3.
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

    // Some list the names of skills only.
    private static string? Word(JsonElement element) => element.ValueKind == JsonValueKind.String ? element.GetString() : null;

    private static string TagOf(string text) => Cut(NoTag().Replace(text.ToLowerInvariant(), "-").Trim('-'), ToolRules.MaxCapability);

    private static string Cut(string text, int length) => text.Length <= length ? text : text[..length];

    private static bool HasAny(JsonElement card, string list) => card.ItemsOf(list).Any();

    [GeneratedRegex("[^A-Za-z0-9_.-]+")]
    private static partial Regex NoName();

    [GeneratedRegex("[^a-z0-9_.:-]+")]
    private static partial Regex NoTag();
}
