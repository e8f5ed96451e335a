using Akka.Actor;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// Keeps the data that is derived from the tool registry up to date. This data includes the tool catalog, the registry's read-only copies on followers,
/// and the search index. It also includes the record that advertises this peer's tools to other peers.
/// </summary>
/// <param name="catalog">The registry state exposed to other threads.</param>
/// <param name="replicate">Copies the catalog to the followers, or null if there is no cluster.</param>
/// <param name="feed">Feeds this peer's capabilities to the matrix.</param>
/// <param name="publisher">The actor that publishes the capability record, or null on a light peer, which offers no tools.</param>
internal sealed class RegistryProjections(ToolCatalog catalog, Action? replicate, SearchIndexFeed feed, IActorRef? publisher)
{
    /// <summary>Whether other peers can discover and call this peer's tools.</summary>
    public bool CanPublish => publisher is not null;

    /// <summary>Initializes the derived state after the registry's journal has been replayed.</summary>
    public void OnRecovered(ToolRegistryState state)
    {
        OnChanged(state);
        foreach (var tool in state.Tools.Values)
        {
            NotifyRunner(tool);
        }
    }

    /// <summary>Handles one persisted event.</summary>
    public void Apply(ToolRegistryEvent evt)
    {
        if (evt is ToolAdded added)
        {
            NotifyRunner(added.Tool);
        }
    }

    /// <summary>
    /// Updates the data that is derived from the tool registry, and advertises the changed tools to other peers. Called after all events of a command have been
    /// persisted.
    /// </summary>
    public void OnChanged(ToolRegistryState state)
    {
        UpdateProjections(state);
        publisher?.Tell(new PublisherCommands.Publish());
    }

    /// <summary>Sends a command's reply after the cluster has applied the change and the neighbors, whose next search must find it, have received it.</summary>
    public void ReplyWhenDelivered(IActorRef replyTo, object reply, Task applied)
    {
        if (publisher is null)
        {
            applied.PipeTo(replyTo, success: () => reply);
            return;
        }

        applied.PipeTo(publisher, success: () => new PublisherCommands.ReplyWhenDelivered(replyTo, reply));
    }

    private void NotifyRunner(RegisteredTool tool)
    {
        if (CanPublish)
        {
            catalog.Runners.GetRunner(tool.Provider).OnOffered(tool.Provider.Configuration);
        }
    }

    private void UpdateProjections(ToolRegistryState state)
    {
        catalog.State = state;
        replicate?.Invoke();
        feed.Own(state, catalog.Local);
    }
}
