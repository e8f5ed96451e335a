namespace Hyperspace.Contracts.Tools;

/// <summary>The network-wide ID of a tool, in the form <c>{peerId}/{name}</c>.</summary>
/// <param name="Value">The string form used in the API and in traces.</param>
public readonly record struct ToolId(string Value)
{
    /// <summary>Returns the peer ID of the tool's provider.</summary>
    public string GetProvider() => Value.Split('/')[0];

    /// <summary>Returns the tool's name, without its provider.</summary>
    public string GetName() => Value[(Value.IndexOf('/', StringComparison.Ordinal) + 1)..];

    /// <inheritdoc/>
    public override string ToString() => Value;
}
