using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The result of a tool call or a task, as text, structured data and content blocks. These forms can overlap, but a model must receive each piece of
/// content only once.
/// </summary>
/// <param name="Text">The result as text.</param>
/// <param name="Data">The structured result, or null if there is none.</param>
/// <param name="Blocks">The result as MCP content blocks, or an empty list.</param>
internal sealed record ResultContent(string Text, JsonElement? Data, IReadOnlyList<JsonElement> Blocks)
{
    /// <summary>Returns the result as MCP content blocks, without repetition. The list is empty if the result is empty.</summary>
    public IReadOnlyList<JsonElement> ToBlocks()
    {
        // The blocks already show a value with files or links.
        if (Blocks.Count > 0 && Data is { } value && (Text.Length == 0 || Represents(Text, value)) && HasAttachment(value.GetRawText()))
        {
            return Blocks;
        }

        List<JsonElement> blocks = [.. Blocks];
        var repeated = ContentBlocks.ToText(Blocks);
        var isExtendedByText = Blocks.Count > 0 && Text.StartsWith(repeated, StringComparison.Ordinal);
        var areConsistent = isExtendedByText || repeated.StartsWith(Text, StringComparison.Ordinal);
        if (!areConsistent)
        {
            blocks = [CreateText(Text), .. Blocks.Where(block => GetString(block, "type") != "text")];
        }
        else if (Text.Length > repeated.Length)
        {
            blocks.Add(CreateText(Text[repeated.Length..].TrimStart('\n')));
        }

        // The data is sent as text, because some clients hide all content blocks of a result that has structuredContent.
        if (
            Data is { ValueKind: not JsonValueKind.Null } data
            && !ListsBlocks(data)
            && FileCopies.Omit(data, Blocks) is var shown
            && !(this with { Blocks = blocks }).IsRepeated(shown)
        )
        {
            blocks.Add(CreateText(shown.GetRawText()));
        }

        return blocks;
    }

    /// <summary>Returns whether the text or a block already shows some data to a model.</summary>
    public bool IsRepeated(JsonElement data)
    {
        // A tool's own object, such as the filesystem server's {"content": TEXT}, keeps its shape for programs. It adds only a name for a model.
        var hasOneMember = data.ValueKind == JsonValueKind.Object && data.GetPropertyCount() == 1;
        var isSplitText = TaskMessage.FromValue(data.GetRawText()) is { Data: null } parts && parts.Text == Text;
        return IsCopy(data) || isSplitText || (hasOneMember && IsCopy(data.EnumerateObject().First().Value));
    }

    /// <summary>Creates a text block.</summary>
    public static JsonElement CreateText(string text) => JsonSerializer.SerializeToElement(new { type = "text", text });

    /// <summary>Returns the text of a text block or of an embedded text file, or null for any other block.</summary>
    public static string? GetText(JsonElement block) =>
        GetString(block, "type") switch
        {
            "text" => GetString(block, "text"),
            "resource" when block.TryGetProperty("resource", out var resource) => GetString(resource, "text"),
            _ => null,
        };

    /// <summary>Returns a string property of an object, or null if there is none.</summary>
    public static string? GetString(JsonElement parent, string name) =>
        parent.ValueKind == JsonValueKind.Object && parent.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    private static bool HasAttachment(string json) =>
        TaskMessage.FromValue(json) is var message && (message.Files.Count > 0 || message.Parts.Any(part => part.Link is not null));

    // Python's servers send each item of a list with a file as a block, and the whole list again as data.
    private bool ListsBlocks(JsonElement data)
    {
        if (data.ValueKind != JsonValueKind.Array || data.GetArrayLength() != Blocks.Count || Blocks.All(block => GetString(block, "type") == "text"))
        {
            return false;
        }

        return data.EnumerateArray()
            .Zip(Blocks, (item, block) => ContentBlocks.EqualsWithoutNulls(item, block) || (GetText(block) is { } text && Represents(text, item)))
            .All(isShown => isShown);
    }

    private bool IsCopy(JsonElement value)
    {
        var texts = Blocks.Select(GetText).OfType<string>().Prepend(Text);
        return texts.Any(text => text.Length > 0 && Represents(text, value));
    }

    private static bool Represents(string text, JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.String && value.ValueEquals(text))
        {
            return true;
        }

        try
        {
            using var document = StrictJson.Parse(text);
            return JsonElement.DeepEquals(document.RootElement, value);
        }
        catch (Exception e) when (e is JsonException or ArgumentOutOfRangeException)
        {
            // The text is not JSON, or has a number whose exponent is too large to compare.
            return false;
        }
    }
}
