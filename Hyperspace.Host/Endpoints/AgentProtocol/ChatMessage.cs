using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A message of a thread. It is written with the names of the Agent Protocol (role) and with those of LangChain (type). Pure.</summary>
/// <param name="Id">Names it.</param>
/// <param name="Role">"user", "assistant", "system" or "tool".</param>
/// <param name="Text">What it says.</param>
internal sealed record ChatMessage(string Id, string Role, string Text)
{
    private static readonly (string Role, string Type)[] Names = [("user", "human"), ("assistant", "ai"), ("system", "system"), ("tool", "tool")];

    /// <summary>Messages that a client sends; null when it sends none.</summary>
    /// <exception cref="ProtocolException">They are none, or say more than texts.</exception>
    public static IReadOnlyList<ChatMessage>? ReadAll(JsonElement? given) =>
        given switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Array } messages => [.. messages.EnumerateArray().Select(Read)],
            _ => throw ProtocolException.Invalid("'messages' is a list, as [{\"role\":\"user\",\"content\":\"…\"}]."),
        };

    /// <summary>As clients read it.</summary>
    public JsonObject ToJson() =>
        new()
        {
            ["id"] = Id,
            ["type"] = Names.First(n => n.Role == Role).Type,
            ["role"] = Role,
            ["content"] = Text,
        };

    /// <summary>Messages as clients read them.</summary>
    public static JsonArray ToJson(IEnumerable<ChatMessage> messages) => [.. messages.Select(m => m.ToJson())];

    /// <summary>The role of that name, or type; a user's when there is none.</summary>
    public static string RoleOf(string? name) => Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role ?? "user";

    private static ChatMessage Read(JsonElement message)
    {
        var name = message.Text("role") ?? message.Text("type") ?? "user";
        var role = Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role
            ?? throw ProtocolException.Invalid($"There is no role '{name}'; a message's role is user, assistant, system or tool.");
        var content = message.Member("content");
        return
            content is { ValueKind: JsonValueKind.String }
            || (content is { ValueKind: JsonValueKind.Array } && content.Items().All(block => block.Text("text") is not null))
            ? new ChatMessage(message.Text("id") is { Length: > 0 } id ? id : Guid.NewGuid().ToString(), role, content.Texts())
            : throw ProtocolException.Invalid(
                "The 'content' of a message is a text, or a list of blocks with a 'text' each: nothing else travels with a task."
            );
    }
}
