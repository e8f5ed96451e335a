using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>The registry logic for tools that are A2A agents.</summary>
internal sealed partial record ToolRegistryState
{
    /// <summary>
    /// Registers an A2A agent as a tool, named after the agent's card. Replaces an earlier registration of the same agent. If a different tool already has that
    /// name, a numeric suffix is added to the new tool's name.
    /// </summary>
    public ToolDecision Decide(AgentCardReadResult read)
    {
        if (read.Profile is not { } profile)
        {
            return ToolDecision.Refused(read.Refusal!);
        }

        var configuration = new A2aConfiguration(profile.Interface, read.Command.Headers, read.IsUntrusted);
        if (configuration.Endpoint.Validate() is { } refusal)
        {
            return ToolDecision.Refused(refusal);
        }

        var capabilities = read.Command.Capabilities.Concat(profile.Tags).Distinct(StringComparer.Ordinal);
        var definition = new ToolDefinition(
            Enumerable
                .Range(1, int.MaxValue)
                .Select(i => i == 1 ? profile.Name : $"{profile.Name}-{i}")
                .First(name => IsNameAvailable(name, profile.Interface)),
            profile.UnusableReason is null ? profile.Description : $"(Discoverable but not callable: {profile.UnusableReason}) {profile.Description}",
            [.. capabilities.Take(Math.Max(ToolDefinitionValidation.MaxCapabilities, read.Command.Capabilities.Count))],
            A2aRunner.InputSchema,
            read.Command.Price
        )
        {
            Card = AnnouncedCard.FromJson(read.Json),
        };
        return Decide(
            new ToolCommands.Register(definition, new ToolProvider(A2aRunner.TypeName, configuration.ToString()))
            {
                IsPriceOmitted = read.Command.IsPriceOmitted,
                Audience = read.Command.Audience,
            }
        );
    }

    // A card without an address counts as the same agent as a later card that adds the address.
    private bool IsNameAvailable(string name, AgentInterface? agent)
    {
        if (!Tools.TryGetValue(name, out var tool))
        {
            return true;
        }

        var known = tool.Provider.Type == A2aRunner.TypeName ? A2aConfiguration.Parse(tool.Provider.Configuration) : null;
        return known is not null && (known.Interface is null || agent is null || known.Interface.Url == agent.Url);
    }
}
