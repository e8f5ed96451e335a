using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Hyperspace.Contracts.Tasks;

/// <summary>One part of a message: text, a file, a link or data.</summary>
/// <param name="Content">The part's value as JSON text.</param>
/// <param name="Metadata">A JSON object that describes the part, or null.</param>
public sealed record MessagePart(string Content, string? Metadata = null)
{
    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>The text, or null if the part is of another kind.</summary>
    public string? Text => Content.StartsWith('"') ? Read(value => value.GetString()) : null;

    /// <summary>The file, or null if the part is of another kind.</summary>
    public FileRef? File => IsObjectWith(FileRef.Key) ? Read(FileRef.Parse) : null;

    /// <summary>The link, or null if the part is of another kind.</summary>
    public LinkRef? Link => IsObjectWith(LinkRef.Key) ? Read(LinkRef.Parse) : null;

    /// <summary>Whether the part is structured data, which can itself contain files.</summary>
    public bool IsData => !Content.StartsWith('"') && File is null && Link is null;

    /// <summary>Creates a text part.</summary>
    public static MessagePart FromText(string text) => new(JsonSerializer.Serialize(text, Unescaped));

    /// <summary>Creates a file part.</summary>
    public static MessagePart FromFile(FileRef file) => new(file.ToJson().ToJsonString(Unescaped));

    /// <summary>Creates a link part.</summary>
    public static MessagePart FromLink(LinkRef link) => new(link.ToJson().ToJsonString(Unescaped));

    private bool IsObjectWith(string key) => Content.StartsWith('{') && Content.Contains(key, StringComparison.Ordinal);

    private T Read<T>(Func<JsonElement, T> read)
    {
        using var document = StrictJson.Parse(Content);
        return read(document.RootElement);
    }
}

/// <summary>
/// A task's input, answer or output, on every route. Its stored form is one JSON value: the only part, an array of text, files and links, or
/// <c>{"$parts": [{"content": VALUE, "metadata": {…}}], "metadata": {…}}</c>.
/// </summary>
/// <param name="Parts">The parts, in their order.</param>
/// <param name="Metadata">A JSON object that describes the message, or null.</param>
public sealed record TaskMessage(IReadOnlyList<MessagePart> Parts, string? Metadata = null)
{
    /// <summary>The member that marks an object as a message.</summary>
    public const string Key = "$parts";

    /// <summary>The member of a data part in which a thread lists its messages.</summary>
    public const string HistoryName = "messages";

    /// <summary>The metadata of the data part that has a thread's messages.</summary>
    public const string HistoryMark = """{"hyperspace/history":true}""";

    /// <summary>The conversation's ID as the worker knows it: a UUID that no other caller can use. Null outside a conversation.</summary>
    public string? ConversationId { get; init; }

    /// <summary>If the message answers a worker's question, the task ID that came with that question. Otherwise null.</summary>
    public string? ReplyTo { get; init; }

    /// <summary>Whether the parts came as an array, so that a list of one file keeps its shape.</summary>
    public bool IsArray { get; init; }

    /// <summary>The text parts, one per line.</summary>
    public string Text => string.Join('\n', Parts.Select(part => part.Text).OfType<string>());

    /// <summary>The data part as JSON text, or an array of several. Without one, the parts themselves. Null if the message has only text.</summary>
    public string? Data
    {
        get
        {
            var data = Parts.Where(part => part.IsData).ToList();
            return Parts.All(IsText) ? null : Join(data.Count > 0 ? data : Parts);
        }
    }

    /// <summary>The text, or else the data as JSON, for a reader of text.</summary>
    public string Summary => Text is { Length: > 0 } text ? text : Data ?? "";

    /// <summary>All files, including those inside data and metadata.</summary>
    public IReadOnlyList<FileRef> Files => FileRef.FindAll(ToValue());

    /// <summary>Reads a message from its JSON value. Every valid JSON value is a message.</summary>
    public static TaskMessage FromValue(string json)
    {
        json = json.Trim();
        if (json.StartsWith('"') || !json.Contains("\"$", StringComparison.Ordinal))
        {
            return new([new(json)]);
        }

        using var document = StrictJson.Parse(json);
        var root = document.RootElement;
        if (FileRef.Find(root, Key) is { ValueKind: JsonValueKind.Array } parts && parts.EnumerateArray().All(HasContent))
        {
            return new(
                [.. parts.EnumerateArray().Select(part => new MessagePart(part.GetProperty("content").GetRawText(), FindMetadata(part)))],
                FindMetadata(root)
            );
        }

        MessagePart[] items = root.ValueKind == JsonValueKind.Array ? [.. root.EnumerateArray().Select(item => new MessagePart(item.GetRawText()))] : [];
        return IsList(items) ? new(items) { IsArray = true } : new([new(json)]);
    }

    /// <summary>Reads the message in the parameters of a worker's tool: <c>message</c>, <c>data</c>, <c>contextId</c> and <c>taskId</c>.</summary>
    /// <param name="parameters">The parameters as a JSON object.</param>
    /// <param name="caller">The authenticated caller, to whom the conversation belongs.</param>
    public static TaskMessage FromParameters(string parameters, string caller)
    {
        using var document = StrictJson.Parse(parameters);
        var root = document.RootElement;
        var message = root.TryGetProperty("data", out var data) ? FromValue(data.GetRawText()) : new([]);
        var text = FileRef.FindString(root, "message") ?? "";
        if (FileRef.Parse(FileRef.Find(root, "message")) is { } file)
        {
            message = message with { Parts = [MessagePart.FromFile(file), .. message.Parts] };
        }

        var isCopy = message.Parts.Count > 0 && (text.Length == 0 || text == message.Summary);
        return message with
        {
            Parts = isCopy ? message.Parts : [MessagePart.FromText(text), .. message.Parts],
            ConversationId = FileRef.FindString(root, "contextId") is { Length: > 0 } id ? ToUuid(Encoding.UTF8.GetBytes($"{caller}\n{id}")) : null,
            ReplyTo = FileRef.FindString(root, "taskId"),
        };
    }

    /// <summary>Derives a conversation ID from bytes. It is a UUID, because some agents accept no other form.</summary>
    public static string ToUuid(ReadOnlySpan<byte> bytes)
    {
        var hash = SHA256.HashData(bytes);
        hash[6] = (byte)((hash[6] & 0x0F) | 0x40);
        hash[8] = (byte)((hash[8] & 0x3F) | 0x80);
        return new Guid(hash.AsSpan(0, 16), bigEndian: true).ToString();
    }

    /// <summary>Returns a JSON value without the envelope of <see cref="Key"/>: its data, or else its text. Any other value is unchanged.</summary>
    public static string Unwrap(string json)
    {
        if (!json.Contains(Key, StringComparison.Ordinal))
        {
            return json;
        }

        var message = FromValue(json);
        return message.Data ?? MessagePart.FromText(message.Text).Content;
    }

    /// <summary>Returns a JSON value without a thread's messages, for a recipient that keeps its own history or has none.</summary>
    public static string WithoutHistory(string json)
    {
        if (
            !json.Contains(HistoryMark, StringComparison.Ordinal)
            || FromValue(json) is not { Parts: [.., { Metadata: HistoryMark, Content: ['{', ..] } last] } message
        )
        {
            return json;
        }

        var data = StrictJson.ParseNode(last.Content)!.AsObject();
        data.Remove(HistoryName);
        MessagePart[] rest = data.Count == 0 ? [] : [new(data.ToJsonString())];
        return (message with { Parts = [.. message.Parts.SkipLast(1), .. rest] }).ToValue();
    }

    /// <summary>Returns the parts and the metadata as the simplest JSON value that holds them.</summary>
    public string ToValue()
    {
        if (Metadata is null && Parts.All(part => part.Metadata is null) && (Parts.Count == 1 || IsList(Parts)))
        {
            return Join(Parts);
        }

        var parts = (IsArray && Parts.Count == 1 ? [new(Join(Parts))] : Parts).Select(part => $"{{\"content\":{part.Content}{Format(part.Metadata)}}}");
        return $"{{\"{Key}\":[{string.Join(',', parts)}]{Format(Metadata)}}}";

        static string Format(string? metadata) => metadata is null ? "" : $",\"metadata\":{metadata}";
    }

    private static bool IsText(MessagePart part) => part.Content.StartsWith('"');

    private static bool IsList(IReadOnlyList<MessagePart> parts) => !parts.All(IsText) && !parts.Any(part => part.IsData);

    private string Join(IReadOnlyList<MessagePart> parts) =>
        parts is [var only] && !(IsArray && Parts.Count == 1) ? only.Content : $"[{string.Join(',', parts.Select(p => p.Content))}]";

    private static bool HasContent(JsonElement part) => FileRef.Find(part, "content").ValueKind != JsonValueKind.Undefined;

    private static string? FindMetadata(JsonElement json) =>
        FileRef.Find(json, "metadata") is { ValueKind: JsonValueKind.Object } metadata ? metadata.GetRawText() : null;
}
