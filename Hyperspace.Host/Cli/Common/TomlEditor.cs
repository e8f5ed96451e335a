using System.Text.Json;
using System.Text.Json.Nodes;
using Tomlyn.Parsing;
using Tomlyn.Syntax;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Edits TOML, whether its tables are written as sections, dotted keys or inline tables. New tables become sections at the end of the file.</summary>
/// <param name="file">The file's path, for error messages.</param>
/// <param name="text">The file's contents.</param>
internal sealed class TomlEditor(string file, string text) : ConfigurationEditor(file, text)
{
    /// <inheritdoc/>
    protected override ConfigurationNode Parse()
    {
        var document = SyntaxParser.Parse(Source, sourceName: null, validate: true);
        if (document.Diagnostics.FirstOrDefault(d => d.Kind == DiagnosticMessageKind.Error) is { } error)
        {
            throw Invalid($"invalid TOML at line {error.Span.Start.Line + 1}, column {error.Span.Start.Column + 1}: {error.Message}");
        }

        var root = new ConfigurationNode(null, ConfigurationNodeKind.Table) { NextKey = (0, "") };
        AddLines(root, document.KeyValues);
        foreach (var section in document.Tables)
        {
            var table = AddSection(root, section);

            // The blank line that precedes a header belongs to the section.
            var start = GetLineStart(section.OpenBracket!.Span.Offset);
            var end = GetLineEnd(section.OpenBracket.Span.Offset);
            var followsBlankLine = start > 0 && GetIndent(start - 1) is not null;
            var first = followsBlankLine ? GetLineStart(start - 1) : start;
            table.Lines = first..end;
            table.NextKey = (end, "");
            AddLines(table, section.Items);
        }

        return root;
    }

    /// <inheritdoc/>
    protected override JsonNode? ReadScalar(ConfigurationNode node) => node.Scalar?.DeepClone();

    /// <inheritdoc/>
    protected override string Format(string? name, JsonNode value, string? indent) => name is null ? FormatValue(value) : FormatPair(name, value);

    /// <inheritdoc/>
    protected override int SkipTrivia(int offset)
    {
        while (offset < Source.Length && (Source[offset] == '#' || char.IsWhiteSpace(Source[offset])))
        {
            offset = Source[offset] == '#' ? GetLineEnd(offset) : offset + 1;
        }

        return offset;
    }

    /// <inheritdoc/>
    protected override void Insert(ConfigurationNode parent, string[] parentPath, string? name, JsonNode value)
    {
        if (parent.Kind is ConfigurationNodeKind.Object or ConfigurationNodeKind.Array)
        {
            base.Insert(parent, parentPath, name, value);
        }
        else if (name is null)
        {
            AppendSection($"[[{FormatKey(parentPath)}]]", value.AsObject());
        }
        else if (value is JsonObject table)
        {
            string[] path = [.. parentPath, name];
            while (table.Count == 1 && table.First() is { Value: JsonObject inner } only)
            {
                path = [.. path, only.Key];
                table = inner;
            }

            AppendSection($"[{FormatKey(path)}]", table);
        }
        else if (parent.NextKey is var (offset, prefix))
        {
            InsertLines(offset, [prefix + Format(name, value, null)]);
        }
        else
        {
            AppendSection($"[{FormatKey(parentPath)}]", new JsonObject { [name] = value.DeepClone() });
        }
    }

    /// <inheritdoc/>
    protected override void Delete(ConfigurationNode parent, ConfigurationNode node)
    {
        if (parent.Kind is ConfigurationNodeKind.Object or ConfigurationNodeKind.Array)
        {
            base.Delete(parent, node);
            return;
        }

        var remaining = Source;
        foreach (var range in GetLines(node).OrderByDescending(range => range.Start.Value))
        {
            remaining = remaining[..range.Start] + remaining[range.End..];
        }

        Splice(.., remaining);
    }

    private static IEnumerable<Range> GetLines(ConfigurationNode node)
    {
        var nested = node.Children.SelectMany(GetLines);
        return node.Lines is { } own ? nested.Append(own) : nested;
    }

    /// <summary>Adds the table that a section's header names. Within a header, an array of tables stands for its last item.</summary>
    private static ConfigurationNode AddSection(ConfigurationNode root, TableSyntaxBase section)
    {
        var names = GetNames(section.Name!);
        var parent = root;
        foreach (var name in names[..^1])
        {
            var child = GetOrAdd(parent, name);
            parent = child.HasItems ? child.Children[^1] : child;
        }

        var kind = section is TableArraySyntax ? ConfigurationNodeKind.TableArray : ConfigurationNodeKind.Table;
        var table = GetOrAdd(parent, names[^1], kind);
        if (!table.HasItems)
        {
            return table;
        }

        var item = new ConfigurationNode(null, ConfigurationNodeKind.Table);
        table.Children.Add(item);
        return item;
    }

    private static ConfigurationNode GetOrAdd(ConfigurationNode parent, string name, ConfigurationNodeKind kind = ConfigurationNodeKind.Table)
    {
        if (parent.Find(name) is not { } child)
        {
            child = new ConfigurationNode(name, kind);
            parent.Children.Add(child);
        }

        return child;
    }

    private static string[] GetNames(KeySyntax key) => [GetName(key.Key!), .. key.DotKeys.Select(dotted => GetName(dotted.Key!))];

    private static string GetName(SyntaxNode part) => part is StringValueSyntax quoted ? quoted.Value! : GetToken(part).Text!;

    private static SyntaxToken GetToken(SyntaxNode node) => node.Tokens(false).OfType<SyntaxToken>().First();

    private static ConfigurationNode ToNode(string? name, SyntaxNode start, ValueSyntax value)
    {
        var token = GetToken(value);
        var node = new ConfigurationNode(name, ConfigurationNodeKind.Scalar, GetToken(start).Span.Offset, token.Span.Offset);
        switch (value)
        {
            case ArraySyntax array:
                node = node with { Kind = ConfigurationNodeKind.Array, End = array.CloseBracket!.Span.Offset + 1 };
                node.Children.AddRange(array.Items.Select(item => ToItemNode(item.Value!)));
                return node;
            case InlineTableSyntax table:
                node = node with { Kind = ConfigurationNodeKind.Object, End = table.CloseBrace!.Span.Offset + 1 };
                node.Children.AddRange(table.Items.Select(item => ToInlineNode(item.KeyValue!)));
                return node;
        }

        JsonNode? scalar = value switch
        {
            StringValueSyntax s => JsonValue.Create(s.Value),
            BooleanValueSyntax b => JsonValue.Create(b.Value),
            IntegerValueSyntax i => JsonValue.Create(i.Value),
            FloatValueSyntax f when double.IsFinite(f.Value) => JsonValue.Create(f.Value),
            _ => JsonValue.Create(token.Text),
        };
        return node with { Scalar = scalar, End = token.Span.Offset + token.Text!.Length };
    }

    private static ConfigurationNode ToItemNode(ValueSyntax item) => ToNode(name: null, start: item, item);

    // A dotted key inside an inline table is treated as one name. An edit that would collide with it fails validation.
    private static ConfigurationNode ToInlineNode(KeyValueSyntax pair)
    {
        var key = pair.Key!;
        return ToNode(string.Join('.', GetNames(key)), key, pair.Value!);
    }

    private static string FormatPair(string name, JsonNode value) => $"{FormatKey(name)} = {FormatValue(value)}";

    private static IEnumerable<string> FormatPairs(JsonObject table) => table.Select(pair => FormatPair(pair.Key, pair.Value!));

    private static string FormatValue(JsonNode value) =>
        value switch
        {
            JsonObject table => $"{{ {string.Join(", ", FormatPairs(table))} }}",
            JsonArray items => $"[{string.Join(", ", items.Select(item => FormatValue(item!)))}]",
            _ when value.GetValueKind() == JsonValueKind.String => Quote(value.ToString()),
            _ => value.ToJsonString(),
        };

    private static string FormatKey(params string[] names) => string.Join('.', names.Select(name => IsBareKey(name) ? name : Quote(name)));

    private static bool IsBareKey(string name) => name.Length > 0 && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-');

    // JSON's escapes cannot be reused, because TOML rejects escaped surrogate pairs.
    private static string Quote(string value) => $"\"{string.Concat(value.Select(Escape))}\"";

    private static string Escape(char c) =>
        c switch
        {
            '"' or '\\' => $"\\{c}",
            _ when char.IsControl(c) => $"\\u{(int)c:X4}",
            _ => c.ToString(),
        };

    private void AddLines(ConfigurationNode section, IEnumerable<KeyValueSyntax> pairs)
    {
        foreach (var pair in pairs)
        {
            var names = GetNames(pair.Key!);
            var node = ToNode(names[^1], pair.Key!, pair.Value!);
            var table = section;
            var end = GetLineEnd(node.End);
            node.Lines = GetLineStart(node.Start)..end;
            table.NextKey = (end, "");
            for (var depth = 1; depth < names.Length; depth++)
            {
                table = GetOrAdd(table, names[depth - 1]);
                table.NextKey = (end, $"{FormatKey(names[..depth])}.");
            }

            table.Children.Add(node);
        }
    }

    private void AppendSection(string header, JsonObject table)
    {
        var separator = Source.Length == 0 ? "" : NewLine;
        InsertLines(Source.Length, [separator + header, .. FormatPairs(table)]);
    }

    private void InsertLines(int offset, string[] lines)
    {
        var isLineStart = offset == 0 || Source[offset - 1] == '\n';
        var separator = isLineStart ? "" : NewLine;
        Splice(offset..offset, separator + string.Join(NewLine, lines) + NewLine);
    }
}
