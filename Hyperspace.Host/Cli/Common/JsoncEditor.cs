using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Edits JSON that may contain comments and trailing commas.</summary>
/// <param name="file">The file's path, for error messages.</param>
/// <param name="text">The file's contents.</param>
internal sealed class JsoncEditor(string file, string text) : ConfigurationEditor(file, text)
{
    private const int MaxIndent = 16;
    private const string DefaultIndent = "  ";

    private string IndentUnit
    {
        get
        {
            var indent = Root.Children.Count > 0 ? GetIndent(Root.Children[0].Start) : null;
            return string.IsNullOrEmpty(indent) || indent.Length > MaxIndent ? DefaultIndent : indent;
        }
    }

    /// <inheritdoc/>
    protected override ConfigurationNode Parse()
    {
        if (SkipTrivia(0) == Source.Length)
        {
            return new ConfigurationNode(null, ConfigurationNodeKind.Object);
        }

        try
        {
            if (ParseValue() is not { HasProperties: true } root)
            {
                throw Invalid("the file is not a JSON object");
            }

            return root;
        }
        catch (JsonException e)
        {
            throw Invalid($"invalid JSON at line {e.LineNumber + 1}, column {e.BytePositionInLine + 1}");
        }
    }

    /// <inheritdoc/>
    protected override JsonNode? ReadScalar(ConfigurationNode node)
    {
        try
        {
            return StrictJson.ParseNode(Source[node.ValueStart..node.End]);
        }
        catch (JsonException e)
        {
            throw Invalid(e.Message);
        }
    }

    /// <inheritdoc/>
    protected override string Format(string? name, JsonNode value, string? indent)
    {
        var options = indent is null
            ? JsonText.Plain
            : new JsonSerializerOptions(JsonText.Plain)
            {
                WriteIndented = true,
                IndentCharacter = IndentUnit[0] == '\t' ? '\t' : ' ',
                IndentSize = IndentUnit.Length,
            };
        var key = name is null ? "" : $"{JsonValue.Create(name).ToJsonString(JsonText.Plain)}: ";
        return key + value.ToJsonString(options).ReplaceLineEndings(NewLine + indent);
    }

    /// <inheritdoc/>
    protected override int SkipTrivia(int offset)
    {
        while (true)
        {
            switch (Source.AsSpan(offset))
            {
                case [' ' or '\t' or '\r' or '\n', ..]:
                    offset++;
                    break;
                case ['/', '/', ..]:
                    offset = GetLineEnd(offset);
                    break;
                case ['/', '*', .. var rest] when rest.Contains("*/", StringComparison.Ordinal):
                    offset += rest.IndexOf("*/", StringComparison.Ordinal) + "/**/".Length;
                    break;
                default:
                    return offset;
            }
        }
    }

    /// <inheritdoc/>
    protected override void Insert(ConfigurationNode parent, string[] parentPath, string? name, JsonNode value)
    {
        if (parent.End == 0)
        {
            // The file has no root object yet.
            var lineBreak = Source.Length == 0 || Source.EndsWith('\n') ? "" : NewLine;
            Splice(Source.Length.., lineBreak + "{}" + NewLine);
            parent = Root;
        }

        if (parent.Children.Count > 0)
        {
            base.Insert(parent, parentPath, name, value);
            return;
        }

        var outer = string.Concat(Source[GetLineStart(parent.Start)..parent.Start].TakeWhile(char.IsWhiteSpace));
        var inner = outer + IndentUnit;
        var close = parent.End - 1;
        var contentEnd = Source.AsSpan(0, close).TrimEnd().Length;
        Splice(contentEnd..close, $"{NewLine}{inner}{Format(name, value, inner)}{NewLine}{outer}");
    }

    private ConfigurationNode ParseValue()
    {
        var utf8 = Encoding.UTF8.GetBytes(Source);
        var reader = new Utf8JsonReader(utf8, new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
        var document = new ConfigurationNode(null, ConfigurationNodeKind.Array);
        var open = new Stack<ConfigurationNode>([document]);
        (string Name, int Start)? property = null;
        var bytes = 0;
        var start = 0;
        while (reader.Read())
        {
            start += Encoding.UTF8.GetCharCount(utf8.AsSpan(bytes..(int)reader.TokenStartIndex));
            bytes = (int)reader.TokenStartIndex;
            switch (reader.TokenType)
            {
                case JsonTokenType.PropertyName:
                    // Names are not unescaped, because clients write unpaired surrogates, which .NET rejects.
                    property = (Encoding.UTF8.GetString(reader.ValueSpan), start);
                    continue;
                case JsonTokenType.EndObject or JsonTokenType.EndArray:
                    open.Pop().End = start + 1;
                    continue;
            }

            var kind = reader.TokenType switch
            {
                JsonTokenType.StartObject => ConfigurationNodeKind.Object,
                JsonTokenType.StartArray => ConfigurationNodeKind.Array,
                _ => ConfigurationNodeKind.Scalar,
            };
            var quotes = reader.TokenType == JsonTokenType.String ? 2 : 0;
            var node = new ConfigurationNode(property?.Name, kind, property?.Start ?? start, start)
            {
                End = start + Encoding.UTF8.GetCharCount(reader.ValueSpan) + quotes,
            };
            property = null;
            open.Peek().Children.Add(node);
            if (kind != ConfigurationNodeKind.Scalar)
            {
                open.Push(node);
            }
        }

        return document.Children[0];
    }
}
