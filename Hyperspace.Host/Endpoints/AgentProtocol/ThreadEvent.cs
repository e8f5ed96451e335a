using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// A thread event in the Agent Protocol's streaming format (streaming/protocol.cddl, 0.0.13). That specification uses camel case and LangGraph clients expect
/// snake case, so multi-word properties are written in both forms.
/// </summary>
/// <param name="Method">The event type.</param>
/// <param name="Data">The type-specific payload.</param>
/// <param name="Id">The event id, which stays the same when the event is replayed.</param>
/// <param name="Seq">The event's sequence number within the thread, or null for a live-only event that is never replayed.</param>
/// <param name="At">The time of the event.</param>
internal sealed record ThreadEvent(string Method, JsonObject Data, string Id, long? Seq, DateTimeOffset At)
{
    /// <summary>The name of the custom event that carries a progress message from the agent that executes a run.</summary>
    public const string Progress = "progress";

    private const string Custom = "custom";

    /// <summary>Converts the event to the JSON that clients expect.</summary>
    public JsonObject ToJson()
    {
        var json = new JsonObject
        {
            ["type"] = "event",
            ["eventId"] = Id,
            ["event_id"] = Id,
            ["method"] = Method,
            ["params"] = new JsonObject
            {
                ["namespace"] = new JsonArray(),
                ["timestamp"] = At.ToUnixTimeMilliseconds(),
                ["data"] = Data.DeepClone(),
            },
        };
        if (Seq is { } seq)
        {
            json["seq"] = seq;
        }

        return json;
    }

    /// <summary>Returns whether the event belongs to the given event channel, which is a category of events that clients can subscribe to.</summary>
    public bool BelongsToChannel(string channel) =>
        Method switch
        {
            "input.requested" => channel == "input",
            Custom => channel is Custom or $"{Custom}:{Progress}",
            _ => channel == Method,
        };
}

/// <summary>A filter that selects the thread events that a client subscribed to.</summary>
/// <param name="Channels">The channels to include.</param>
/// <param name="IncludesRoot">Whether to include events of the thread's root agent. This peer has no events for subagents.</param>
/// <param name="Since">The sequence number after which events are included, or null to start with all events of the latest run.</param>
internal sealed record EventFilter(IReadOnlyList<string> Channels, bool IncludesRoot, long? Since)
{
    // Clients subscribe to "tools", "checkpoints" and "tasks" by default. A run has no events of those kinds.
    private static readonly string[] KnownChannels = ["lifecycle", "messages", "updates", "values", "input", "custom", "tools", "checkpoints", "tasks"];

    /// <summary>Parses a filter from a request body.</summary>
    /// <exception cref="AgentProtocolException">The request specifies no channel or an unknown channel.</exception>
    public static EventFilter Parse(JsonElement body)
    {
        var channels = body.FindMember("channels").EnumerateItems().Select(c => c.ToString()).ToList();
        var namespaces = body.FindMember("namespaces").EnumerateItems().ToList();
        if (channels.Count == 0 || channels.Any(c => !KnownChannels.Contains(c) && !c.StartsWith("custom:", StringComparison.Ordinal)))
        {
            throw AgentProtocolException.Invalid($"'channels' must list one or more of these channels: {string.Join(", ", KnownChannels)}.");
        }

        var includesRoot = namespaces.Count == 0 || namespaces.Exists(IsRoot);
        return new EventFilter(channels, includesRoot, ReadSince(body));
    }

    /// <summary>Returns whether an event passes the filter.</summary>
    public bool Matches(ThreadEvent evt)
    {
        // The comparison is false if either number is missing.
        var wasSeen = evt.Seq <= Since;
        return IncludesRoot && !wasSeen && Channels.Any(evt.BelongsToChannel);
    }

    private static bool IsRoot(JsonElement path) => path.ValueKind == JsonValueKind.Array && path.GetArrayLength() == 0;

    private static long? ReadSince(JsonElement body) =>
        body.FindMember("since") is { ValueKind: JsonValueKind.Number } since && since.TryGetInt64(out var seq) ? seq : null;
}
