using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Lists the agents that can execute an Agent Protocol run. The list has one agent for each task type, plus every A2A agent announced on the network. It also
/// has a default agent, which routes each run to the best-matching agent.
/// </summary>
/// <param name="actors">The peer's actors.</param>
/// <param name="directory">
/// The user's trust settings. A stranger's worker is listed by its full ID, because tasks are never routed to strangers by task type.
/// </param>
/// <param name="time">The clock.</param>
internal sealed class ProtocolAgents(PeerActors actors, IPeerDirectory directory, TimeProvider time)
{
    private const int MaxResults = 100;
    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(5);

    private static readonly JsonObject Schema = new()
    {
        ["type"] = "object",
        ["properties"] = new JsonObject
        {
            ["messages"] = new JsonObject
            {
                ["type"] = "array",
                ["items"] = new JsonObject
                {
                    ["type"] = "object",
                    ["properties"] = new JsonObject
                    {
                        ["role"] = new JsonObject { ["type"] = "string" },
                        ["content"] = new JsonObject { ["type"] = "string" },
                    },
                    ["required"] = new JsonArray("role", "content"),
                },
            },
        },
        ["additionalProperties"] = true,
    };

    /// <summary>Searches agents by name and metadata. If several peers accept the same task type, they appear in the results as a single agent.</summary>
    public async Task<JsonNode?> SearchAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var name = body.FindString("name");
        var (offset, limit) = ProtocolThreads.ReadPage(body);
        var id = body.FindString("graph_id");
        var found = await (id is null ? FindAsync(name, [WorkerTags.Agent], cancellationToken) : FindByIdAsync(id, cancellationToken));
        var all = found
            .Select(ToJson)
            .DistinctBy(agent => agent["agent_id"]!.ToString())
            .Prepend(CreateDefaultAgent())
            .Where(agent => id is null || agent["graph_id"]!.ToString() == id)
            .Where(agent => name is null || agent["name"]!.ToString().Contains(name, StringComparison.OrdinalIgnoreCase))
            .Where(agent => JsonFilter.Matches(agent["metadata"], ProtocolThreads.ReadMetadata(body)));
        return new JsonArray([.. all.Skip(offset).Take(limit)]);
    }

    /// <summary>Returns the agent with the given id.</summary>
    /// <exception cref="AgentProtocolException">No agent has that id.</exception>
    public async Task<JsonNode?> GetAsync(string id, CancellationToken cancellationToken)
    {
        if (id == RunRequest.DefaultAgentId)
        {
            return CreateDefaultAgent();
        }

        if (await FindByIdAsync(id, cancellationToken) is not [var agent, ..])
        {
            throw AgentProtocolException.NotFound(
                $"Agent '{id}' not found. List agents with POST /agents/search, or use '{RunRequest.DefaultAgentId}' to select the best match automatically."
            );
        }

        return ToJson(agent);
    }

    /// <summary>Returns an agent's input, output, state and config schemas, which are the same for all agents.</summary>
    public async Task<JsonNode?> GetSchemasAsync(string id, CancellationToken cancellationToken)
    {
        var json = new JsonObject { ["agent_id"] = (await GetAsync(id, cancellationToken))!["agent_id"]!.DeepClone() };
        json["graph_id"] = json["agent_id"]!.DeepClone();
        foreach (var name in new[] { "input_schema", "output_schema", "state_schema" })
        {
            json[name] = Schema.DeepClone();
        }

        json["config_schema"] = new JsonObject { ["type"] = "object" };
        return json;
    }

    private async Task<IReadOnlyList<DiscoveredTool>> FindByIdAsync(string id, CancellationToken cancellationToken) =>
        id.Split('/', 2) is [_, var name]
            ? [.. (await FindAsync(name, [], cancellationToken)).Where(tool => tool.Id.Value == id)]
            : [.. (await FindAsync(null, [WorkerTags.TypePrefix + id], cancellationToken)).Where(tool => directory.In(actors.Scope).IsTrusted(tool.PeerId))];

    private async Task<IReadOnlyList<DiscoveredTool>> FindAsync(string? query, string[] tags, CancellationToken cancellationToken)
    {
        var discover = new ToolCommands.Discover(query, tags, null, null, MaxResults, SearchTimeout) { MinScore = 0 };
        return (await actors.AskAsync<ActorKeys.Tools, DiscoveryResult>(discover, SearchTimeout + TimeoutMargin, cancellationToken)).Tools;
    }

    private JsonObject CreateDefaultAgent() =>
        ToJson(RunRequest.DefaultAgentId, "Delegates a task to the best-matching agent in the network and pays that agent within a budget.", []);

    private JsonObject ToJson(DiscoveredTool tool)
    {
        var type =
            directory.In(actors.Scope).IsTrusted(tool.PeerId) && tool.Definition.Name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal)
                ? tool.Definition.Name[WorkerTags.TypePrefix.Length..]
                : null;
        var metadata = new JsonObject { ["price"] = tool.Definition.Price.ToDecimal(), ["currency"] = tool.Definition.Price.Currency.Code };
        return ToJson(type ?? tool.Id.Value, tool.Definition.Description, metadata, type ?? tool.Definition.Name);
    }

    private JsonObject ToJson(string id, string description, JsonObject metadata, string? name = null)
    {
        // LangGraph assistants have a creation time. These agents are generated on demand, so use the current time.
        var now = time.GetUtcNow().UtcDateTime;
        return new JsonObject
        {
            ["agent_id"] = id,
            ["assistant_id"] = id,
            ["graph_id"] = id,
            ["name"] = name ?? id,
            ["description"] = description,
            ["metadata"] = metadata,
            ["capabilities"] = new JsonObject { ["ap.io.messages"] = true, ["ap.io.streaming"] = true },
            ["config"] = new JsonObject(),
            ["context"] = new JsonObject(),
            ["version"] = 1,
            ["created_at"] = now,
            ["updated_at"] = now,
        };
    }
}
