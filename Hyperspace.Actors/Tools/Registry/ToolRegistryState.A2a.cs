using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>The tools that are A2A agents.</summary>
internal sealed partial record ToolRegistryState
{
    /// <summary>
    /// Registers an agent as a tool with its card's name. An agent that was announced before is replaced; another tool of that name is not: the
    /// agent's name gets a number then.
    /// </summary>
    public ToolDecision Decide(ReadCard read)
    {
        if (read.Profile is not { } profile)
        {
            return ToolDecision.Refused(read.Refusal!);
        }

        var configuration = new A2aConfiguration(profile.Interface, read.Command.Headers, read.IsForeign);
        if (configuration.Endpoint.Check() is { } refusal)
        {
            return ToolDecision.Refused(refusal);
        }

        var capabilities = read.Command.Capabilities.Concat(profile.Tags).Distinct(StringComparer.Ordinal);
        var definition = new ToolDefinition(
            Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? profile.Name : $"{profile.Name}-{i}").First(name => IsFreeFor(name, profile.Interface)),
            profile.Unusable is null ? profile.Description : $"(Can only be found, not called: {profile.Unusable}) {profile.Description}",
            [.. capabilities.Take(Math.Max(ToolRules.MaxCapabilities, read.Command.Capabilities.Count))],
            A2aRunner.InputSchema,
            read.Command.Price
        )
        {
            Card = AnnouncedCard.Of(read.Json),
        };
        return Decide(
            new ToolCommands.Register(definition, new ToolProvider(A2aRunner.TypeName, configuration.ToString()))
            {
                IsPriceOmitted = read.Command.IsPriceOmitted,
            }
        );
    }

    // A card that named no address yet is the same agent's when it does.
    private bool IsFreeFor(string name, AgentInterface? agent)
    {
        if (!Tools.TryGetValue(name, out var tool))
        {
            return true;
        }

        var known = tool.Provider.Type == A2aRunner.TypeName ? A2aConfiguration.Parse(tool.Provider.Configuration) : null;
        return known is not null && (known.Interface is null || agent is null || known.Interface.Url == agent.Url);
    }
}
