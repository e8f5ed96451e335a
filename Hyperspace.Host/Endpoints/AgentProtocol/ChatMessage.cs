using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A message in a thread. Its JSON has both the Agent Protocol's role field and LangChain's type field.</summary>
/// <param name="Id">The message id.</param>
/// <param name="Role">The sender's role: "user", "assistant", "system" or "tool".</param>
/// <param name="Text">The message text.</param>
internal sealed record ChatMessage(string Id, string Role, string Text)
{
    private static readonly (string Role, string Type)[] Names = [("user", "human"), ("assistant", "ai"), ("system", "system"), ("tool", "tool")];

    /// <summary>Parses a client's list of messages. Returns null if the list is absent.</summary>
    /// <exception cref="ProtocolException">The value is not a list of messages, or a message has content other than text.</exception>
    public static IReadOnlyList<ChatMessage>? ReadAll(JsonElement? given) =>
        given switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Array } messages => [.. messages.EnumerateArray().Select(Read)],
            _ => throw ProtocolException.Invalid("'messages' must be an array, for example [{\"role\":\"user\",\"content\":\"…\"}]."),
        };

    /// <summary>Converts the message to the JSON that clients expect.</summary>
    public JsonObject ToJson() =>
        new()
        {
            ["id"] = Id,
            ["type"] = Names.First(n => n.Role == Role).Type,
            ["role"] = Role,
            ["content"] = Text,
        };

    /// <summary>Converts messages to the JSON array that clients expect.</summary>
    public static JsonArray ToJson(IEnumerable<ChatMessage> messages) => [.. messages.Select(m => m.ToJson())];

    /// <summary>Returns the role for an Agent Protocol role name or a LangChain type name. Defaults to "user".</summary>
    public static string RoleOf(string? name) => Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role ?? "user";

    private static ChatMessage Read(JsonElement message)
    {
        var name = message.Text("role") ?? message.Text("type") ?? "user";
        var role = Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role
            ?? throw ProtocolException.Invalid($"Unknown message role '{name}': expected user, assistant, system or tool.");
        var content = message.Member("content");
        return
            content is { ValueKind: JsonValueKind.String }
            || (content is { ValueKind: JsonValueKind.Array } && content.Items().All(block => block.Text("text") is not null))
            ? new ChatMessage(message.Text("id") is { Length: > 0 } id ? id : Guid.NewGuid().ToString(), role, content.Texts())
            : throw ProtocolException.Invalid(
                "A message's 'content' must be a string or an array of blocks that each have 'text'. Other content types are not supported."
            );
    }
}
