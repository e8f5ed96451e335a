using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests how skills and agents are described, persisted, advertised in the capability record and ranked alongside tools.</summary>
public class DescribedCapabilityTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000);

    [Fact]
    public void Skills_and_agents_follow_the_same_rules_as_tools()
    {
        var described = Assert.IsType<CapabilityDescribed>(
            Assert.Single(
                ToolRegistryState.Empty.Decide(new ToolCommands.RegisterCapability("skill", "negotiate", "Gets a better price.", ["Trade", "trade"])).Events
            )
        );
        Assert.Equal(["trade"], described.Capability.Tags);
        var state = ToolRegistryState.Empty.Apply(described);
        Assert.Empty(state.Decide(new ToolCommands.RegisterCapability("skill", "negotiate", "Gets a better price.", ["trade"])).Events);
        Assert.Equal("agent/negotiate", Assert.Single(state.Decide(new ToolCommands.RegisterCapability("agent", "negotiate", "x", [])).Names));
        Assert.Equal(ErrorCodes.InvalidParams, state.Decide(new ToolCommands.RegisterCapability("tool", "x", "x", [])).Refusal?.Code);
        Assert.Equal(ErrorCodes.InvalidParams, state.Decide(new ToolCommands.RegisterCapability("skill", "a/b", "x", [])).Refusal?.Code);
        Assert.Equal(ErrorCodes.TooLarge, state.Decide(new ToolCommands.RegisterCapability("skill", "x", new string('x', 9000), [])).Refusal?.Code);
        Assert.Equal(ErrorCodes.NotFound, state.Decide(new ToolCommands.UnregisterCapability("agent", "negotiate")).Refusal?.Code);
        Assert.Empty(state.Apply(Assert.Single(state.Decide(new ToolCommands.UnregisterCapability("skill", "negotiate")).Events)).Described);
    }

    [Fact]
    public void Capability_record_includes_valid_descriptions_and_omits_invalid_ones()
    {
        using var keys = KeyPair.Generate();
        var record = new CapabilityRecord
        {
            Sequence = 1,
            Others =
            {
                new CapabilityDescriptor
                {
                    Type = "skill",
                    Name = "negotiate",
                    Description = "Gets a better price.",
                    Tags = { "trade" },
                },
                new CapabilityDescriptor
                {
                    Type = "planet",
                    Name = "mars",
                    Description = "Red.",
                },
                new CapabilityDescriptor
                {
                    Type = "agent",
                    Name = "no name",
                    Description = "Unnamed.",
                },
            },
        };
        var envelope = SignedEnvelope.Seal(
            keys,
            EnvelopeTypes.Capabilities,
            Google.Protobuf.MessageExtensions.ToByteArray(record),
            new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 0),
            DiscoveryLimits.RecordLifetime
        );
        var opened = CapabilityRecords.Read(envelope, out _);
        Assert.Equal("skill/negotiate", Assert.Single(opened!.Described).Path);
    }

    [Fact]
    public void Ranking_follows_the_matrix_order_but_an_exact_name_comes_first()
    {
        var tools = new[] { "weather", "sky", "rain-papers", "other" }
            .Select(n => new DiscoveredTool(
                new("p/" + n),
                ToolRegistryStateTests.Tool(n, n == "other" ? "rain too" : ""),
                "p",
                0.5,
                0,
                DiscoveryTiers.Registry
            ))
            .ToList();
        var matrix = new Dictionary<string, MatrixMessages.Match> { ["p/sky"] = new(0.9, Evidence: 0.5), ["p/rain-papers"] = new(0.4, Evidence: 0) };
        Assert.Equal(["sky", "rain-papers", "other"], Rank("rain").Select(t => t.Definition.Name));
        Assert.Equal(["weather", "sky"], Rank("weather").Select(t => t.Definition.Name));
        Assert.All(Rank("rain"), t => Assert.InRange(t.Score, 0.000001, 1));

        IReadOnlyList<DiscoveredTool> Rank(string query) => new DiscoveredToolRanker(query, []).Rank(tools, matrix);
    }
}
