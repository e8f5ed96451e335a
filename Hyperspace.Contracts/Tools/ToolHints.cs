namespace Hyperspace.Contracts.Tools;

/// <summary>The annotations that an MCP server declares for a tool. They are unverified. A null value means that the server declared none.</summary>
/// <param name="Title">The tool's display name.</param>
/// <param name="IsReadOnly">Whether the tool changes nothing.</param>
/// <param name="IsDestructive">Whether the tool may delete or overwrite data.</param>
/// <param name="IsIdempotent">Whether repeating a call has no further effect.</param>
/// <param name="IsOpenWorld">Whether the tool interacts with external systems, such as the web.</param>
public sealed record ToolHints(string? Title, bool? IsReadOnly, bool? IsDestructive, bool? IsIdempotent, bool? IsOpenWorld)
{
    /// <summary>The maximum length of <see cref="Title"/>, in characters.</summary>
    public const int MaxTitleLength = 128;

    /// <summary>The maximum length of <see cref="Output"/>, in characters.</summary>
    public const int MaxOutputLength = 384;

    /// <summary>The fields and types of the tool's structured result, such as <c>{files:[string]}</c>, or null if it declares no output schema.</summary>
    public string? Output { get; init; }
}
