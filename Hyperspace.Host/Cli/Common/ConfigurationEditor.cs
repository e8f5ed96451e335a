using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Edits the text of a configuration file in place, so that comments and formatting are preserved. A path is a list of property names from the root. Every
/// method throws a <see cref="CommandException"/> if the text is invalid or a value on the path has the wrong type.
/// </summary>
internal abstract class ConfigurationEditor
{
    private readonly string _file;
    private readonly string _byteOrderMark;
    private ConfigurationNode? _root;

    protected ConfigurationEditor(string file, string text)
    {
        _file = file;
        _byteOrderMark = text.StartsWith('\uFEFF') ? "\uFEFF" : "";
        Source = text[_byteOrderMark.Length..];
        NewLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
    }

    /// <summary>The edited text.</summary>
    public string Text => _byteOrderMark + Source;

    /// <summary>Whether the text has neither settings nor comments.</summary>
    public bool IsEmpty => Source.All(c => char.IsWhiteSpace(c) || c is '{' or '}');

    /// <summary>The text that node offsets refer to.</summary>
    protected string Source { get; private set; }

    protected string NewLine { get; }

    protected ConfigurationNode Root => _root ??= Parse();

    /// <summary>Creates a TOML editor for a <c>.toml</c> file, and an editor for JSON with comments for any other file.</summary>
    public static ConfigurationEditor Create(string file, string text) =>
        Path.GetExtension(file) == ".toml" ? new TomlEditor(file, text) : new JsoncEditor(file, text);

    /// <summary>Returns a copy of the value at a path, or null if there is none.</summary>
    public JsonNode? Get(params string[] path) => Find(path) is { } node ? Read(node) : null;

    /// <summary>Sets the value at a path and creates missing parents. An object is merged into an existing object. Equal values keep their text.</summary>
    public void Set(string[] path, JsonNode value)
    {
        var node = Root;
        for (var depth = 0; depth < path.Length; depth++)
        {
            if (!node.HasProperties)
            {
                throw Invalid($"'{string.Join('.', path[..depth])}' is not an object");
            }

            if (node.Find(path[depth]) is not { } child)
            {
                Insert(node, path[..depth], path[depth], WrapInObjects(path[(depth + 1)..], value));
                return;
            }

            node = child;
        }

        if (node.HasProperties && value is JsonObject properties)
        {
            foreach (var (name, property) in properties)
            {
                Set([.. path, name], property!);
            }
        }
        else if (node.Kind == ConfigurationNodeKind.Array && value is JsonArray items)
        {
            SetItems(path, items);
        }
        else
        {
            Replace(node, path, value);
        }
    }

    /// <summary>Removes the value at a path, if there is one. Parents that become empty are removed too, unless they contain comments.</summary>
    public void Remove(params string[] path)
    {
        while (Find(path) is { } node)
        {
            Delete(Find(path[..^1])!, node);
            RemoveIfEmpty(path[..^1]);
        }
    }

    /// <summary>Appends an item to the array at a path. Creates the array if it is missing.</summary>
    public void AddItem(string[] path, JsonNode item)
    {
        if (Find(path) is not { } array)
        {
            Set(path, new JsonArray(item.DeepClone()));
            return;
        }

        if (!array.HasItems)
        {
            throw Invalid($"'{string.Join('.', path)}' is not an array");
        }

        Insert(array, path, name: null, item);
    }

    /// <summary>Removes the matching items from the array at a path. An array that becomes empty is removed as by <see cref="Remove"/>.</summary>
    public void RemoveItems(string[] path, Func<JsonNode?, bool> match)
    {
        while (Find(path) is { HasItems: true } array && array.Children.FindLast(item => match(Read(item))) is { } found)
        {
            Delete(array, found);
            RemoveIfEmpty(path);
        }
    }

    /// <summary>Parses <see cref="Source"/>.</summary>
    protected abstract ConfigurationNode Parse();

    protected abstract JsonNode? ReadScalar(ConfigurationNode node);

    /// <summary>Formats a value, with its property name if it has one.</summary>
    /// <param name="name">The property name, or null.</param>
    /// <param name="value">The value.</param>
    /// <param name="indent">The indentation of the value's line, or null if the value must fit on one line.</param>
    protected abstract string Format(string? name, JsonNode value, string? indent);

    /// <summary>Returns the offset of the next character that is neither white space nor part of a comment.</summary>
    protected abstract int SkipTrivia(int offset);

    /// <summary>Appends a property or an item to a container in brackets, following the layout of the container's last child.</summary>
    protected virtual void Insert(ConfigurationNode parent, string[] parentPath, string? name, JsonNode value)
    {
        if (parent.Children is not [.., var last])
        {
            Splice((parent.ValueStart + 1)..(parent.ValueStart + 1), Format(name, value, indent: null));
        }
        else if (GetIndent(last.Start) is not { } indent)
        {
            Splice(last.End..last.End, $", {Format(name, value, indent: null)}");
        }
        else
        {
            // A comment after the last child stays on that child's line.
            var end = Source.AsSpan(0, parent.End - 1).TrimEnd().Length;
            var hasTrailingComma = FindComma(last) is not null;
            var before = hasTrailingComma ? "" : ",";
            var after = hasTrailingComma ? "," : "";
            Splice(last.End..end, $"{before}{Source[last.End..end]}{NewLine}{indent}{Format(name, value, indent)}{after}");
        }
    }

    /// <summary>Removes a child and one comma from a container in brackets.</summary>
    protected virtual void Delete(ConfigurationNode parent, ConfigurationNode node)
    {
        var start = Source.AsSpan(0, node.Start).TrimEnd(" \t").Length;
        var end = node.End;
        var kept = "";
        if (FindComma(node) is { } comma)
        {
            end = comma + 1;
            kept = Source[node.End..comma].TrimEnd(' ');
        }

        if (GetIndent(node.Start) is not null)
        {
            // The preceding line break may end a comment, so it is removed only if another line break follows.
            var endsLine = kept.Length == 0 && Source.AsSpan(end).TrimStart(" \t") is ['\r' or '\n', ..];
            start = endsLine ? Source.AsSpan(0, start - 1).TrimEnd('\r').Length : node.Start;
        }

        if (FindComma(node) is null && parent.Children is [.., var previous, _] && FindComma(previous) is { } separator)
        {
            kept = Source[(separator + 1)..start];
            start = separator;
        }

        Splice(start..end, kept);
    }

    /// <summary>Replaces a part of the text. The result is parsed, so that an invalid edit never reaches the file.</summary>
    protected void Splice(Range range, string text)
    {
        Source = Source[..range.Start] + text + Source[range.End..];
        _root = Parse();
    }

    /// <summary>Returns the white space before an offset on its line, or null if other text precedes the offset.</summary>
    protected string? GetIndent(int offset)
    {
        var before = Source[GetLineStart(offset)..offset];
        return string.IsNullOrWhiteSpace(before) ? before : null;
    }

    protected int GetLineStart(int offset) => Source.AsSpan(0, offset).LastIndexOf('\n') + 1;

    /// <summary>Returns the offset after the next line break, or the end of the text.</summary>
    protected int GetLineEnd(int offset)
    {
        var lineBreak = Source.IndexOf('\n', offset);
        return lineBreak >= 0 ? lineBreak + 1 : Source.Length;
    }

    protected CommandException Invalid(string reason) =>
        new($"Cannot use {_file}: {reason.TrimEnd('.')}. Nothing was written. Correct the file, then run the command again.");

    private static JsonNode WrapInObjects(string[] path, JsonNode value)
    {
        var nested = value.DeepClone();
        for (var depth = path.Length - 1; depth >= 0; depth--)
        {
            nested = new JsonObject { [path[depth]] = nested };
        }

        return nested;
    }

    private ConfigurationNode? Find(string[] path) => path.Aggregate<string, ConfigurationNode?>(Root, (node, name) => node?.Find(name));

    private int? FindComma(ConfigurationNode node)
    {
        var next = SkipTrivia(node.End);
        return Source[next] == ',' ? next : null;
    }

    private JsonNode? Read(ConfigurationNode node)
    {
        if (node.HasItems)
        {
            return new JsonArray([.. node.Children.Select(Read)]);
        }

        if (node.HasProperties)
        {
            return new JsonObject(node.Children.GroupBy(c => c.Name!).Select(same => KeyValuePair.Create(same.Key, Read(same.Last()))));
        }

        return ReadScalar(node);
    }

    /// <summary>Updates an array item by item, which preserves the comments between the items.</summary>
    private void SetItems(string[] path, JsonArray items)
    {
        for (var i = 0; i < items.Count; i++)
        {
            if (Find(path)!.Children.ElementAtOrDefault(i) is { } item)
            {
                Replace(item, path, items[i]!);
            }
            else
            {
                AddItem(path, items[i]!);
            }
        }

        while (Find(path) is { } array && array.Children.Count > items.Count)
        {
            Delete(array, array.Children[^1]);
        }
    }

    private void Replace(ConfigurationNode node, string[] path, JsonNode value)
    {
        if (JsonNode.DeepEquals(Read(node), value))
        {
            return;
        }

        if (node.Kind is ConfigurationNodeKind.Table or ConfigurationNodeKind.TableArray)
        {
            Remove(path);
            Set(path, value);
        }
        else
        {
            Splice(node.ValueStart..node.End, Format(name: null, value, GetIndent(node.Start)));
        }
    }

    private void RemoveIfEmpty(string[] path)
    {
        if (path.Length == 0)
        {
            return;
        }

        // A TOML table without a header disappears with its last child.
        if (Find(path) is not { } node)
        {
            RemoveIfEmpty(path[..^1]);
        }
        else if (node.Children.Count == 0 && IsBlank(node))
        {
            Delete(Find(path[..^1])!, node);
            RemoveIfEmpty(path[..^1]);
        }
    }

    private bool IsBlank(ConfigurationNode container)
    {
        if (container.Kind == ConfigurationNodeKind.Table)
        {
            return true;
        }

        var betweenBrackets = Source.AsSpan((container.ValueStart + 1)..(container.End - 1));
        return betweenBrackets.IsWhiteSpace();
    }
}
