using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>Converts a tool's annotations to and from their protobuf form.</summary>
internal static class ToolHintsMapping
{
    public static ToolHintsDescriptor ToWire(this ToolHints hints)
    {
        var wire = new ToolHintsDescriptor { Title = hints.Title ?? "", Output = hints.Output ?? "" };
        Set(hints.IsReadOnly, value => wire.ReadOnly = value);
        Set(hints.IsDestructive, value => wire.Destructive = value);
        Set(hints.IsIdempotent, value => wire.Idempotent = value);
        Set(hints.IsOpenWorld, value => wire.OpenWorld = value);
        return wire;

        static void Set(bool? hint, Action<bool> set)
        {
            if (hint is { } value)
            {
                set(value);
            }
        }
    }

    public static ToolHints ToHints(this ToolHintsDescriptor wire) =>
        new(
            CleanTitle(wire.Title),
            wire.HasReadOnly ? wire.ReadOnly : null,
            wire.HasDestructive ? wire.Destructive : null,
            wire.HasIdempotent ? wire.Idempotent : null,
            wire.HasOpenWorld ? wire.OpenWorld : null
        )
        {
            Output = wire.Output.Length > 0 ? UntrustedText.ToLine(wire.Output, ToolHints.MaxOutputLength) : null,
        };

    /// <summary>Shortens a title to one line. Returns null if it is empty.</summary>
    public static string? CleanTitle(string? title) => UntrustedText.ToLine(title ?? "", ToolHints.MaxTitleLength) is { Length: > 0 } line ? line : null;
}
