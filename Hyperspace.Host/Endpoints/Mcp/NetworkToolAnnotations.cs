using ModelContextProtocol.Protocol;
using Tool = Hyperspace.Client.Api.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Presents the annotations of a network tool to MCP clients and models.</summary>
internal static class NetworkToolAnnotations
{
    /// <summary>
    /// Returns the annotations of a pinned tool. A stranger's annotations are ignored, because clients call read-only tools without asking for
    /// confirmation. A paid tool is never marked as read-only or idempotent.
    /// </summary>
    public static ToolAnnotations ForPinnedTool(Tool tool, bool isStranger)
    {
        if (isStranger || tool.Annotations is not { } declared)
        {
            return new ToolAnnotations { ReadOnlyHint = false, DestructiveHint = true };
        }

        var isReadOnly = declared.ReadOnlyHint ?? false;
        var isDestructive = declared.DestructiveHint ?? true;
        return new ToolAnnotations
        {
            Title = declared.Title,
            ReadOnlyHint = isReadOnly && tool.Price == 0,
            DestructiveHint = !isReadOnly && isDestructive,
            IdempotentHint = tool.Price == 0 ? declared.IdempotentHint : false,
            OpenWorldHint = declared.OpenWorldHint,
        };
    }

    /// <summary>Returns the line that lists a tool's hints in a search result, or null if the tool declares none.</summary>
    public static string? Format(Tool tool, bool isStranger)
    {
        var declared = tool.Annotations;
        string?[] hints =
        [
            Name(declared?.ReadOnlyHint, "read-only", "writes"),
            declared is { ReadOnlyHint: true } ? null : Name(declared?.DestructiveHint, "destructive", "not destructive"),
            Name(declared?.IdempotentHint, "idempotent", null),
            Name(declared?.OpenWorldHint, "uses external systems", null),
        ];
        if (string.Join(", ", hints.OfType<string>()) is not { Length: > 0 } list)
        {
            return null;
        }

        return $"hints{(isStranger ? " (untrusted)" : "")}: {list}";

        static string? Name(bool? hint, string ifTrue, string? ifFalse)
        {
            if (hint is null)
            {
                return null;
            }

            if (hint.Value)
            {
                return ifTrue;
            }

            return ifFalse;
        }
    }
}
