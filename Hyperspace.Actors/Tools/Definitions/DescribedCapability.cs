namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>A skill or an agent that this peer describes to others.</summary>
/// <param name="Type">"skill" or "agent".</param>
/// <param name="Name">Unique within its type.</param>
/// <param name="Description">What it does or can.</param>
/// <param name="Tags">Lower-case tags.</param>
internal sealed record DescribedCapability(string Type, string Name, string Description, IReadOnlyList<string> Tags)
{
    /// <summary>What stands behind the peer in its id.</summary>
    public string Path => $"{Type}/{Name}";
}
