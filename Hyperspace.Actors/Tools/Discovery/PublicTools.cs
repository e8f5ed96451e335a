using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <inheritdoc cref="IPublicTools"/>
internal sealed class PublicTools(ToolCatalog catalog, CapabilityStore store, IEnumerable<IBuiltinTool> builtins) : IPublicTools
{
    public bool Contains(string toolId)
    {
        if (ToolDefinitionValidation.ParseId(new ToolId(toolId)) is not var (provider, name))
        {
            return false;
        }

        var tool = provider == catalog.Self ? catalog.State.Tools.GetValueOrDefault(name)?.Definition : store.GetAndTouch(provider)?.Record.Find(name);
        return tool is { Audience.IsPublic: true };
    }

    public bool HasName(string name) =>
        builtins.Any(tool => tool.Name == name || tool.Local?.Name == name)
        || catalog.State.Tools.GetValueOrDefault(name) is { Definition.Audience.IsPublic: true }
        || store.Current.All.Any(known => known.Record.Find(name) is { Audience.IsPublic: true });
}
