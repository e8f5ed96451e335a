using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A message in an Agent Protocol thread. Its JSON form has both the Agent Protocol's <c>role</c> field and LangChain's <c>type</c> field.</summary>
/// <param name="Id">The message id.</param>
/// <param name="Role">The sender's role: "user", "assistant", "system" or "tool".</param>
/// <param name="Text">The message text.</param>
internal sealed record ChatMessage(string Id, string Role, string Text)
{
    private static readonly (string Role, string Type)[] Names = [("user", "human"), ("assistant", "ai"), ("system", "system"), ("tool", "tool")];

    /// <summary>Parses a client's list of messages. Returns null if the list is absent.</summary>
    /// <exception cref="AgentProtocolException">The value is not a list of messages, or a message has content other than text.</exception>
    public static IReadOnlyList<ChatMessage>? ParseList(JsonElement? given) =>
        given switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Array } messages => [.. messages.EnumerateArray().Select(Parse)],
            _ => throw AgentProtocolException.Invalid("'messages' must be an array, for example [{\"role\":\"user\",\"content\":\"…\"}]."),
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
    public static string ParseRole(string? name) => Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role ?? "user";

    private static ChatMessage Parse(JsonElement message)
    {
        var name = message.FindString("role") ?? message.FindString("type") ?? "user";
        var role = Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role
            ?? throw AgentProtocolException.Invalid($"Unknown message role '{name}': expected user, assistant, system or tool.");
        var content = message.FindMember("content");
        return
            content is { ValueKind: JsonValueKind.String }
            || (content is { ValueKind: JsonValueKind.Array } && content.EnumerateItems().All(block => block.FindString("text") is not null))
            ? new ChatMessage(message.FindString("id") is { Length: > 0 } id ? id : Guid.NewGuid().ToString(), role, content.JoinTextBlocks())
            : throw AgentProtocolException.Invalid(
                "A message's 'content' must be a string or an array of blocks that each have 'text'. Other content types are not supported."
            );
    }
}
