using Akka.Actor;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// Keeps everything that is derived from the tool registry's journal in step with it: the catalog for calls, the members' copy of it, the
/// matrix, and the capability record that other peers read.
/// </summary>
/// <param name="catalog">The state for readers on other threads.</param>
/// <param name="copy">Copies the catalog to the members of the cluster; null when there is none.</param>
/// <param name="feed">What the matrix can find.</param>
/// <param name="publisher">Publishes the capability record; null on a light peer, which offers nothing.</param>
internal sealed class RegistryProjections(ToolCatalog catalog, Action? copy, CapabilityFeed feed, IActorRef? publisher)
{
    /// <summary>Whether anybody can find and call this peer's tools.</summary>
    public bool CanPublish => publisher is not null;

    /// <summary>The journal has been read.</summary>
    public void Recovered(ToolRegistryState state)
    {
        Show(state);
        foreach (var tool in state.Tools.Values)
        {
            Offered(tool);
        }
    }

    /// <summary>An event was journalled.</summary>
    public void Apply(IToolRegistryEvent happened)
    {
        if (happened is ToolAdded added)
        {
            Offered(added.Tool);
        }
    }

    /// <summary>All events of a command were journalled and have led to this state.</summary>
    public void Changed(ToolRegistryState state)
    {
        Show(state);
        publisher?.Tell(new PublisherCommands.Publish());
    }

    private void Offered(RegisteredTool tool)
    {
        if (CanPublish)
        {
            catalog.Runners.For(tool.Provider).Offered(tool.Provider.Configuration);
        }
    }

    private void Show(ToolRegistryState state)
    {
        catalog.State = state;
        copy?.Invoke();
        feed.Own(state, catalog.Local);
    }
}
