using System.Text.Json.Nodes;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>The cards by which A2A clients find this peer, and through it the agents of others. Pure.</summary>
internal static class AgentCards
{
    // What only its own server knows: how it is reached, and what was signed.
    private static readonly string[] Replaced =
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

    /// <summary>The peer itself: what it is asked for is done by whoever fits best.</summary>
    /// <param name="url">Where it takes messages.</param>
    /// <param name="version">Of the program.</param>
    public static JsonObject OfPeer(string url, string version) =>
        Complete(
            new JsonObject
            {
                ["name"] = "Hyperspace",
                ["description"] = "Gives a task to the agent of the Hyperspace network that fits best, and pays it within a budget.",
                ["version"] = version,
                ["skills"] = new JsonArray(
                    new JsonObject
                    {
                        ["id"] = "any",
                        ["name"] = "Any task",
                        ["description"] =
                            "Say what is to be done. metadata.taskType names who can do it, as \"research\"; "
                            + "metadata.budget is the most that it may cost, in USDC.",
                        ["tags"] = new JsonArray("delegation"),
                    }
                ),
            },
            url
        );

    /// <summary>An announced agent, to be reached through this peer.</summary>
    /// <param name="card">What the agent says of itself.</param>
    /// <param name="url">Where this peer takes messages for it.</param>
    public static JsonObject OfAgent(JsonObject card, string url)
    {
        foreach (var name in Replaced)
        {
            card.Remove(name);
        }

        card["description"] ??= "";
        card["version"] ??= "1";
        card["skills"] = new JsonArray([.. (card["skills"] as JsonArray ?? []).OfType<JsonObject>().Select(skill => skill.DeepClone())]);
        return Complete(card, url);
    }

    private static JsonObject Complete(JsonObject card, string url)
    {
        card["supportedInterfaces"] = new JsonArray([
            .. new[] { "JSONRPC", "HTTP+JSON" }.Select(binding => new JsonObject
            {
                ["url"] = url,
                ["protocolBinding"] = binding,
                ["protocolVersion"] = "1.0",
            }),
        ]);

        // Clients of 0.3 read these, and the others pass them over.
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
                ["httpAuthSecurityScheme"] = new JsonObject
                {
                    ["scheme"] = "Bearer",
                    ["description"] = "The token is in the file api-token of the peer's data directory.",
                },
            },
        };
        card["securityRequirements"] = new JsonArray(
            new JsonObject { ["schemes"] = new JsonObject { ["token"] = new JsonObject { ["list"] = new JsonArray() } } }
        );
        card["defaultInputModes"] ??= new JsonArray("text/plain", "application/json");
        card["defaultOutputModes"] ??= new JsonArray("text/plain", "application/json");
        return card;
    }
}
