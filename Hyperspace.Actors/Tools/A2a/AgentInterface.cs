using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Tools.Mcp;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>The endpoint and protocol through which an A2A agent accepts messages.</summary>
/// <param name="Url">The agent's URL.</param>
/// <param name="IsRest">True for the HTTP+JSON binding; false for JSON-RPC.</param>
/// <param name="IsLegacy">True for A2A 0.3; false for A2A 1.0.</param>
/// <param name="Tenant">The tenant that selects one of several agents at the URL, or empty if there is only one agent.</param>
/// <param name="Streams">Whether the agent streams task updates.</param>
internal sealed record AgentInterface(string Url, bool IsRest, bool IsLegacy, string Tenant, bool Streams)
{
    /// <summary>Whether the agent's card lists no input but text. Such an agent ignores data parts, but most still read files.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool ReadsOnlyText { get; init; }

    /// <summary>
    /// Returns the ways to call the agent: first the endpoint and protocol from its card, then fallbacks in case the card is wrong. Try a fallback only if the
    /// agent rejected the request as unsupported, so that no work is done twice.
    /// </summary>
    public IEnumerable<AgentInterface> GetVariants()
    {
        yield return this;
        if (Streams)
        {
            yield return this with
            {
                Streams = false,
            };
        }

        if (!IsRest)
        {
            yield return this with
            {
                Streams = false,
                IsLegacy = !IsLegacy,
            };
        }
    }
}

/// <summary>The settings for calling an A2A agent, stored in the tool's <see cref="Contracts.Tools.ToolProvider"/>.</summary>
/// <param name="Interface">The agent's interface, or null if its card declares no supported interface.</param>
/// <param name="Headers">The headers to add to each request. May contain secrets.</param>
/// <param name="IsForeign">Whether the address is untrusted and therefore must not be in a private network.</param>
internal sealed record A2aConfiguration(AgentInterface? Interface, IReadOnlyDictionary<string, string> Headers, bool IsForeign)
{
    public static A2aConfiguration Parse(string configuration) => JsonSerializer.Deserialize<A2aConfiguration>(configuration, JsonSerializerOptions.Web)!;

    /// <summary>
    /// The agent's URL and headers, represented as MCP server settings. A2A calls can thus reuse the MCP code that validates headers.
    /// </summary>
    public McpServerSpec Endpoint => new(Interface?.Url ?? "http://none", [], new Dictionary<string, string>()) { Headers = Headers };

    public override string ToString() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);
}
