using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Tests.Learning;

/// <summary>The tools of a peer that runs without the tool subsystem. None has a known definition.</summary>
internal sealed class FakeTools : IPublicTools, IToolHashes
{
    public HashSet<string> Public { get; } = [];

    public bool Contains(string toolId) => Public.Contains(toolId);

    public bool HasName(string name) => Public.Any(id => id.EndsWith($"/{name}", StringComparison.Ordinal));

    public string GetCurrent(string toolId) => "";
}
