using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <inheritdoc cref="IToolHashes"/>
internal sealed class ToolHashes(ToolCatalog catalog, CapabilityStore store) : IToolHashes
{
    public string GetCurrent(string toolId)
    {
        if (Find(new ToolId(toolId)) is not { } tool)
        {
            return "";
        }

        var definition = $"{tool.Description}\0{CanonicalSchema.ToCanonicalString(tool.InputSchema)}";
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(definition)), 0, 8);
    }

    private ToolDefinition? Find(ToolId id)
    {
        if (ToolDefinitionValidation.ParseId(id) is not var (provider, name))
        {
            return null;
        }

        return provider == catalog.Self
            ? catalog.FindForLocalCall(name)?.Definition
            : (store.FindInCircles(provider, name) ?? store.GetAndTouch(provider)?.Record)?.Find(name);
    }
}
