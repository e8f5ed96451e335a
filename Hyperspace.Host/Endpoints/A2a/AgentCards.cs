using System.Text.Json.Nodes;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Builds the A2A agent cards for this peer and for the agents that clients can reach through it.</summary>
internal static class AgentCards
{
    // Fields that are valid only for the agent's own server: connection details and signatures.
    private static readonly string[] ServerSpecificFields =
    [
        "supportedInterfaces",
        "url",
        "additionalInterfaces",
        "preferredTransport",
        "protocolVersion",
        "securitySchemes",
        "securityRequirements",
        "security",
        "signatures",
        "supportsAuthenticatedExtendedCard",
    ];

    /// <summary>Builds the peer's own agent card. Tasks sent to this agent are routed to the best-matching agent in the network.</summary>
    /// <param name="url">The URL that accepts messages.</param>
    /// <param name="version">The program's version.</param>
    public static JsonObject ForPeer(string url, string version) =>
        AddServerFields(
            new JsonObject
            {
                ["name"] = "Hyperspace",
                ["description"] = "Delegates a task to the best-matching agent in the Hyperspace network and pays that agent within a budget.",
                ["version"] = version,
                ["skills"] = new JsonArray(
                    new JsonObject
                    {
                        ["id"] = "any",
                        ["name"] = "Any task",
                        ["description"] =
                            "Describe the task. To limit which agents can do the task, set metadata.taskType to a type such as \"research\". "
                            + "Set metadata.budget to the maximum cost in USDC.",
                        ["tags"] = new JsonArray("delegation"),
                    }
                ),
            },
            url
        );

    /// <summary>Rewrites the A2A card of an agent that was announced on the network, so that clients reach the agent through this peer.</summary>
    /// <param name="card">The agent's original card.</param>
    /// <param name="url">The URL at which this peer accepts messages for the agent.</param>
    public static JsonObject ForAgent(JsonObject card, string url)
    {
        foreach (var name in ServerSpecificFields)
        {
            card.Remove(name);
        }

        card["description"] ??= "";
        card["version"] ??= "1";
        card["skills"] = new JsonArray([.. (card["skills"] as JsonArray ?? []).OfType<JsonObject>().Select(skill => skill.DeepClone())]);
        return AddServerFields(card, url);
    }

    /// <summary>
    /// Creates an agent card for a worker or tool that has none. The card discloses only the name, because cards can be read without the API token.
    /// </summary>
    public static JsonObject CreateForTool(string name)
    {
        var description = $"Sends a message to '{name}' in the Hyperspace network and pays within a budget.";
        var skill = new JsonObject
        {
            ["id"] = name,
            ["name"] = name,
            ["description"] = description,
            ["tags"] = new JsonArray("delegation"),
        };
        return new JsonObject
        {
            ["name"] = name,
            ["description"] = description,
            ["skills"] = new JsonArray(skill),
        };
    }

    private static JsonObject AddServerFields(JsonObject card, string url)
    {
        card["supportedInterfaces"] = new JsonArray([
            .. new[] { "JSONRPC", "HTTP+JSON" }.Select(binding => new JsonObject
            {
                ["url"] = url,
                ["protocolBinding"] = binding,
                ["protocolVersion"] = "1.0",
            }),
        ]);

        // A2A 0.3 clients read these fields. Newer clients ignore them.
        card["url"] = url;
        card["preferredTransport"] = "JSONRPC";
        card["protocolVersion"] = "0.3.0";
        card["security"] = new JsonArray(new JsonObject { ["token"] = new JsonArray() });
        card["capabilities"] = new JsonObject { ["streaming"] = true, ["pushNotifications"] = true };
        card["securitySchemes"] = new JsonObject
        {
            ["token"] = new JsonObject
            {
                ["type"] = "http",
                ["scheme"] = "Bearer",
                ["httpAuthSecurityScheme"] = new JsonObject { ["scheme"] = "Bearer", ["description"] = "Create a token with 'hyperspace token create NAME'." },
            },
        };
        card["securityRequirements"] = new JsonArray(
            new JsonObject { ["schemes"] = new JsonObject { ["token"] = new JsonObject { ["list"] = new JsonArray() } } }
        );
        card["defaultInputModes"] ??= new JsonArray("text/plain", "application/json", "*/*");
        card["defaultOutputModes"] ??= new JsonArray("text/plain", "application/json", "*/*");
        return card;
    }
}
