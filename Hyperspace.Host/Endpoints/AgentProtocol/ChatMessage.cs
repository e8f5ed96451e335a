using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A message in an Agent Protocol thread. Its JSON form has both the Agent Protocol's <c>role</c> field and LangChain's <c>type</c> field.</summary>
/// <param name="Id">The message id.</param>
/// <param name="Role">The sender's role: "user", "assistant", "system" or "tool".</param>
/// <param name="Text">The message text.</param>
/// <param name="Fields">
/// The message's other fields as a JSON object, such as content blocks and tool calls, or null if it has none. A client replaces its own copy of a message
/// with the copy that the peer returns, so no field may be lost.
/// </param>
internal sealed record ChatMessage(string Id, string Role, string Text, string? Fields = null)
{
    // The first entry of a role has the type that the peer returns.
    private static readonly (string Role, string Type)[] Names =
    [
        ("user", "human"),
        ("assistant", "ai"),
        ("assistant", "AIMessageChunk"),
        ("system", "system"),
        ("system", "developer"),
        ("tool", "tool"),
        ("tool", "function"),
    ];

    private static readonly string[] FileTypes = ["file", "image", "audio", "video", "text-plain", "image_url", "input_audio", "document"];

    /// <summary>Parses a client's list of messages, or a single message. Returns null if the value is absent.</summary>
    /// <exception cref="AgentProtocolException">The value is not a list of messages.</exception>
    public static IReadOnlyList<ChatMessage>? ParseList(JsonElement? given) =>
        given switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Array } messages => [.. messages.EnumerateArray().Select(Parse)],
            { } single => [Parse(single)],
        };

    /// <summary>Converts messages to the JSON array that clients expect.</summary>
    public static JsonArray ToJson(IEnumerable<ChatMessage> messages) => [.. messages.Select(m => m.ToJson())];

    /// <summary>Returns the role for an Agent Protocol role name or a LangChain type name. Defaults to "user".</summary>
    public static string ParseRole(string? name) => FindRole(name) ?? "user";

    /// <summary>Converts the message to the JSON that clients expect.</summary>
    public JsonObject ToJson()
    {
        var json = Fields is null ? [] : (JsonObject)StrictJson.ParseNode(Fields)!;
        json["id"] = Id;
        json["type"] = Names.First(n => n.Role == Role).Type;
        json["role"] = Role;
        json.TryAdd("content", Text);
        return json;
    }

    /// <summary>Returns the message's content blocks, or null if its content is only text.</summary>
    public JsonArray? GetBlocks() =>
        ToJson()["content"] is JsonArray blocks && blocks.Any(block => block!["type"]?.ToString() is not (null or "text")) ? blocks : null;

    /// <summary>Returns the message's text, files and links. A block of another type is left to the conversation's history.</summary>
    /// <exception cref="AgentProtocolException">A file has neither contents nor a URL.</exception>
    public IEnumerable<MessagePart> ToParts(Uploads uploads) =>
        GetBlocks() is { } blocks
            ? JsonSerializer.SerializeToElement(blocks).EnumerateArray().Select(block => ToPart(block, uploads)).OfType<MessagePart>()
            : [MessagePart.FromText(Text)];

    private static MessagePart? ToPart(JsonElement block, Uploads uploads)
    {
        var type = block.FindString("type") ?? "text";
        if (!FileTypes.Contains(type))
        {
            return type == "text" ? MessagePart.FromText(block.FindString("text") ?? "") : null;
        }

        // LangChain's blocks are flat. OpenAI nests the fields under the block's type, and Anthropic under "source".
        JsonElement?[] owners = [block, block.FindMember(type), block.FindMember("source"), block.FindMember("metadata")];
        var (mimeType, name) = (Find("mime_type", "mimeType", "media_type"), Find("filename", "name", "title"));
        var (url, data) = (Find("url", "image_url"), Find("base64", "data", "file_data"));
        if ((data ?? url)?.Split(";base64,", 2) is [var prefix, var encoded] && prefix.StartsWith("data:", StringComparison.Ordinal))
        {
            return uploads.Add(encoded, prefix["data:".Length..], name);
        }

        return (block.FindString("text"), data, url) switch
        {
            ({ } text, _, _) => uploads.Add(new(Encoding.UTF8.GetBytes(text), mimeType ?? "text/plain", name)),
            (_, not null, _) => uploads.Add(data, mimeType, name),
            (_, _, not null) => MessagePart.FromLink(new(url, mimeType, name)),
            _ => throw AgentProtocolException.Invalid($"A content block of type '{type}' has no contents. Pass its bytes in base64, or its URL."),
        };

        string? Find(params string[] names) =>
            owners.SelectMany(owner => names.Select(field => owner?.FindString(field))).FirstOrDefault(value => value is not null);
    }

    private static string? FindRole(string? name) => Names.FirstOrDefault(n => n.Role == name || n.Type == name).Role;

    private static bool IsBlockList(JsonElement? content) =>
        content is { ValueKind: JsonValueKind.Array } && content.EnumerateItems().All(block => block.ValueKind == JsonValueKind.Object);

    // LangChain also accepts a string or a [role, content] pair as a message.
    private static ChatMessage Parse(JsonElement message) =>
        message.ValueKind switch
        {
            // LangChain serializes an instance as the path of its class, such as HumanMessage, and the constructor's arguments.
            JsonValueKind.Object when message.FindMember("kwargs") is { ValueKind: JsonValueKind.Object } arguments => ParseObject(
                arguments,
                GetTypeFromClass(message)
            ),
            JsonValueKind.Object => ParseObject(message),
            JsonValueKind.String => new ChatMessage(Guid.NewGuid().ToString(), "user", message.GetString()!),
            JsonValueKind.Array when message.GetArrayLength() == 2 && message[0].ValueKind == JsonValueKind.String => ParseObject(
                JsonSerializer.SerializeToElement(new Dictionary<string, JsonElement> { ["role"] = message[0], ["content"] = message[1] })
            ),
            _ => throw AgentProtocolException.Invalid(
                "Invalid 'messages': expected objects such as {\"role\":\"user\",\"content\":\"…\"}, [role, content] pairs or strings."
            ),
        };

    // Turns a class path that ends in HumanMessage into "human".
    private static string GetTypeFromClass(JsonElement message)
    {
        var className = message.FindMember("id").EnumerateItems().LastOrDefault().ToString();
        return className.Split("Message")[0].ToLowerInvariant();
    }

    private static ChatMessage ParseObject(JsonElement message, string? className = null)
    {
        var name = message.FindString("role") ?? className ?? message.FindString("type") ?? "user";
        var role = FindRole(name) ?? throw AgentProtocolException.Invalid($"Unknown message role '{name}': expected user, assistant, system or tool.");
        var content = message.FindMember("content");

        // In OpenAI's format, a message that only calls tools has null content.
        var onlyCallsTools = content is null or { ValueKind: JsonValueKind.Null } && role == "assistant";
        var isText = content is { ValueKind: JsonValueKind.String } || onlyCallsTools;
        if (!isText && !IsBlockList(content))
        {
            throw AgentProtocolException.Invalid("A message's 'content' must be a string or an array of content blocks.");
        }

        var fields = new JsonObject(
            message
                .EnumerateObject()
                .Where(field => field.Name is not ("id" or "type" or "role") && !(isText && field.Name == "content"))
                .Select(field => KeyValuePair.Create(field.Name, JsonSerializer.SerializeToNode(field.Value)))
        );
        return new ChatMessage(
            message.FindString("id") is { Length: > 0 } id ? id : Guid.NewGuid().ToString(),
            role,
            content.JoinTextBlocks(),
            fields.Count == 0 ? null : fields.ToJsonString(JsonText.Plain)
        );
    }
}
