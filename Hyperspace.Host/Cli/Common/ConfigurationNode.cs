using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The syntactic form of a value in a configuration file.</summary>
internal enum ConfigurationNodeKind
{
    /// <summary>A string, number, Boolean, date or null.</summary>
    Scalar,

    /// <summary>A JSON object or a TOML inline table.</summary>
    Object,

    /// <summary>An array in square brackets.</summary>
    Array,

    /// <summary>A TOML table that consists of whole lines, which need not be adjacent.</summary>
    Table,

    /// <summary>A TOML array whose items are <c>[[name]]</c> sections.</summary>
    TableArray,
}

/// <summary>A value in a configuration file, with its position in the text.</summary>
/// <param name="Name">The property name, or null for the root and for array items.</param>
/// <param name="Kind">The syntactic form.</param>
/// <param name="Start">The offset of the property name, or of the value if there is no name.</param>
/// <param name="ValueStart">The offset of the value.</param>
internal sealed record ConfigurationNode(string? Name, ConfigurationNodeKind Kind, int Start = 0, int ValueStart = 0)
{
    /// <summary>The offset after the value.</summary>
    public int End { get; set; }

    /// <summary>The properties or items, in file order.</summary>
    public List<ConfigurationNode> Children { get; } = [];

    /// <summary>The value of a TOML scalar.</summary>
    public JsonNode? Scalar { get; init; }

    /// <summary>The TOML header line or key-value lines that define this node, with the final line break.</summary>
    public Range? Lines { get; set; }

    /// <summary>The offset at which a key can be added to a TOML table, and the dotted prefix that the key needs there.</summary>
    public (int Offset, string Prefix)? NextKey { get; set; }

    public bool HasProperties => Kind is ConfigurationNodeKind.Object or ConfigurationNodeKind.Table;

    public bool HasItems => Kind is ConfigurationNodeKind.Array or ConfigurationNodeKind.TableArray;

    /// <summary>Returns a property, or null. The last duplicate wins, as it does in the clients.</summary>
    public ConfigurationNode? Find(string name) => Children.FindLast(child => child.Name == name);
}
