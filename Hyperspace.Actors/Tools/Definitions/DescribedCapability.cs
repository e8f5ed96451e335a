using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>A skill or agent that this peer advertises to other peers.</summary>
/// <param name="Type">The capability type: "skill" or "agent".</param>
/// <param name="Name">The name, which is unique within the type.</param>
/// <param name="Description">The description of the skill or agent.</param>
/// <param name="Tags">The lowercase tags.</param>
internal sealed record DescribedCapability(string Type, string Name, string Description, IReadOnlyList<string> Tags)
{
    /// <summary>The peers that can discover the capability.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>The capability's id without the leading peer id, in the form <c>{type}/{name}</c>.</summary>
    public string Path => $"{Type}/{Name}";
}
