using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// What happened in a thread, as the protocol's events tell it (its streaming/protocol.cddl, 0.0.13). That document writes names in camel case and
/// LangGraph's clients read snake case, so that members of two words stand there twice. Pure.
/// </summary>
/// <param name="Method">What kind of event it is.</param>
/// <param name="Data">What the kind has to say.</param>
/// <param name="Id">Names it, whenever it is told again.</param>
/// <param name="Seq">Its place among the thread's events; null: it is only told while it is news.</param>
/// <param name="At">When it happened.</param>
internal sealed record ThreadEvent(string Method, JsonObject Data, string Id, long? Seq, DateTimeOffset At)
{
    /// <summary>The name of the custom event that tells what a worker says meanwhile.</summary>
    public const string Progress = "progress";

    private const string Custom = "custom";

    /// <summary>As clients read it.</summary>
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

    /// <summary>Whether it comes over a channel.</summary>
    public bool IsOf(string channel) =>
        Method switch
        {
            "input.requested" => channel == "input",
            Custom => channel is Custom or $"{Custom}:{Progress}",
            _ => channel == Method,
        };
}

/// <summary>Which events a client wants. Pure.</summary>
/// <param name="Channels">Their channels.</param>
/// <param name="TakesRoot">Whether it wants what the thread's agent itself does; nothing is known here of agents below it.</param>
/// <param name="Since">Only what came after the event of this place; null: all of the newest run.</param>
internal sealed record EventFilter(IReadOnlyList<string> Channels, bool TakesRoot, long? Since)
{
    /// <summary>Reads the body of a request.</summary>
    /// <exception cref="ProtocolException">It names no channel.</exception>
    public static EventFilter Read(JsonElement body)
    {
        var channels = body.Member("channels").Items().Select(c => c.ToString()).ToList();
        var namespaces = body.Member("namespaces").Items().ToList();
        return channels.Count == 0
            ? throw ProtocolException.Invalid("'channels' says what you want to hear of, as [\"messages\",\"values\",\"lifecycle\"].")
            : new EventFilter(
                channels,
                namespaces.Count == 0 || namespaces.Any(n => n is { ValueKind: JsonValueKind.Array } && n.GetArrayLength() == 0),
                body.Member("since") is { ValueKind: JsonValueKind.Number } since && since.TryGetInt64(out var seq) ? seq : null
            );
    }

    /// <summary>Whether the client wants an event.</summary>
    public bool Takes(ThreadEvent happened) => TakesRoot && !(happened.Seq <= Since) && Channels.Any(happened.IsOf);
}
