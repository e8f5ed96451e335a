using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>Serializes task JSON without escaping non-ASCII characters, because each escape takes six bytes.</summary>
internal static class TaskJson
{
    /// <summary>Returns the JSON text of a node.</summary>
    public static string ToText(this JsonNode? node) => ParameterJson.Write(node);
}
