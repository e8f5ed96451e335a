using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Contracts.Tasks;

/// <summary>A file as a JSON value: <c>{"$file": HASH, "size": BYTES, "mimeType": TYPE, "name": NAME}</c>. A reference grants no access.</summary>
/// <param name="Hash">The SHA-256 hash of the contents, as 64 lowercase hex digits.</param>
/// <param name="Size">The size in bytes, or -1 if the reference states none.</param>
/// <param name="MimeType">The media type that the sender stated, or null.</param>
/// <param name="Name">The name that the sender stated, or null. Never use it as a path.</param>
public sealed record FileRef(string Hash, long Size, string? MimeType = null, string? Name = null)
{
    /// <summary>The member that marks an object as a file.</summary>
    public const string Key = "$file";

    private const int MaxLabelLength = 100;

    /// <summary>The file's name or hash, for messages.</summary>
    public string Label => Name is { Length: > 0 and <= MaxLabelLength } ? Name : Hash;

    /// <summary>Returns whether a string has the form of a file's hash.</summary>
    public static bool IsHash(string? text) => text is { Length: 64 } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns the file that a value names, or null if the value is no reference.</summary>
    public static FileRef? Parse(JsonElement value)
    {
        if (FindString(value, Key) is not { } hash || !IsHash(hash))
        {
            return null;
        }

        var hasSize = value.TryGetProperty("size", out var size) && size.ValueKind == JsonValueKind.Number;
        return new(hash, hasSize && size.TryGetInt64(out var bytes) ? bytes : -1, FindString(value, "mimeType"), FindString(value, "name"));
    }

    /// <summary>Returns false if JSON text certainly has no reference. An escaped character of the key must not hide one from the access checks.</summary>
    public static bool MayContain(ReadOnlySpan<char> json) => json.IndexOf(Key) >= 0 || json.IndexOf(@"\u0024") >= 0 || json.IndexOf(@"\u006") >= 0;

    /// <summary>Returns the distinct references anywhere in JSON text, in their order.</summary>
    /// <exception cref="JsonException">The text may contain a reference, and is not valid JSON.</exception>
    public static IReadOnlyList<FileRef> FindAll(string? json)
    {
        if (json is null || !MayContain(json))
        {
            return [];
        }

        using var document = StrictJson.Parse(json);
        return [.. Walk(document.RootElement).Select(Parse).OfType<FileRef>().Distinct()];
    }

    /// <summary>Returns the reference as a JSON object.</summary>
    public JsonObject ToJson() => Describe(new() { [Key] = Hash, ["size"] = Size }, MimeType, Name);

    internal static JsonObject Describe(JsonObject json, string? mimeType, string? name)
    {
        if (!string.IsNullOrEmpty(mimeType))
        {
            json["mimeType"] = mimeType;
        }

        if (!string.IsNullOrEmpty(name))
        {
            json["name"] = name;
        }

        return json;
    }

    internal static JsonElement Find(JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var value) ? value : default;

    internal static string? FindString(JsonElement json, string name) => Find(json, name) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;

    private static IEnumerable<JsonElement> Walk(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject().SelectMany(member => Walk(member.Value)).Prepend(value),
            JsonValueKind.Array => value.EnumerateArray().SelectMany(Walk),
            _ => [],
        };
}

/// <summary>A link as a JSON value: <c>{"$link": URL, "mimeType": TYPE, "name": NAME}</c>. A peer never fetches it.</summary>
public sealed record LinkRef(string Url, string? MimeType = null, string? Name = null)
{
    /// <summary>The member that marks an object as a link.</summary>
    public const string Key = "$link";

    /// <summary>Returns the link that a value names, or null if the value is no link.</summary>
    public static LinkRef? Parse(JsonElement value) =>
        FileRef.FindString(value, Key) is { } url ? new(url, FileRef.FindString(value, "mimeType"), FileRef.FindString(value, "name")) : null;

    /// <summary>Returns the link as a JSON object.</summary>
    public JsonObject ToJson() => FileRef.Describe(new() { [Key] = Url }, MimeType, Name);
}
