using Google.Protobuf;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests A2A agents as tools: card parsing, naming, persistence and advertisement to other peers.</summary>
public class AnnouncedAgentTests
{
    private const string Card = """
        { "name": "Weather Agent",  "description": "Knows the weather.",
          "supportedInterfaces": [ { "url": "http://10.0.0.1/a", "protocolBinding": "GRPC" },
                                   { "url": "http://10.0.0.1/b", "protocolBinding": "JSONRPC", "protocolVersion": "1.0" } ],
          "skills": [ { "id": "rain", "name": "Rain", "description": "Tells \u0072ain.", "tags": ["Sky & Sea"] } ] }
        """;
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000);

    [Theory]
    [InlineData(
        """{"name":"a","supportedInterfaces":[{"url":"https://a/x","protocolBinding":"JSONRPC","protocolVersion":"1.0","tenant":"t"}]}""",
        "https://a/x False False t"
    )]
    [InlineData("""{"name":"a","supportedInterfaces":[{"url":"https://a/x","protocolBinding":"HTTP+JSON"}]}""", "https://a/x True False ")]
    [InlineData("""{"name":"a","url":"https://a/old"}""", "https://a/old False True ")]
    [InlineData(
        """{"name":"a","protocolVersion":"0.3.0","url":"https://a/1","preferredTransport":"GRPC","additionalInterfaces":[{"url":"https://a/2","transport":"JSONRPC"}]}""",
        "https://a/2 False True "
    )]
    [InlineData("""{"name":"a","supportedInterfaces":[{"url":"a:1","protocolBinding":"GRPC"}]}""", null)]
    [InlineData("""{"name":"a","url":"file:///etc/hostname"}""", null)]
    [InlineData("""{"name":"a","skills":["one",2,{"id":"three"}],"supportedInterfaces":{}}""", null)]
    public void First_supported_interface_is_selected_from_cards_of_both_versions(string card, string? expected)
    {
        var (profile, refusal) = AgentProfile.Parse(card);
        Assert.Null(refusal);
        Assert.Equal(expected is null, profile!.UnusableReason is not null);
        Assert.Equal(expected, profile.Interface is { } i ? $"{i.Url} {i.IsRest} {i.IsLegacy} {i.Tenant}" : null);
    }

    [Theory]
    [InlineData("1.0", "1.1", "1.0")]
    [InlineData("1.0.1", "2.0", "1.0.1", "0.3")]
    [InlineData("0.3", "1.10", "0.3", "1.0")]
    [InlineData("1.0", "0.2.5", "latest", "1.0")]
    [InlineData("0.2.5", "1.1", "0.2.5")]
    [InlineData(null, "1.1")]
    public void Interface_is_selected_by_its_major_and_minor_version(string? expected, params string[] versions)
    {
        var interfaces = versions.Select(version => $$"""{"url":"https://a/{{version}}","protocolBinding":"JSONRPC","protocolVersion":"{{version}}"}""");
        var profile = AgentProfile.Parse($$"""{"name":"a","supportedInterfaces":[{{string.Join(',', interfaces)}}]}""").Profile!;
        Assert.Equal(expected, profile.Interface?.Url["https://a/".Length..]);
        Assert.Equal(expected is null, profile.UnusableReason?.Contains("only JSONRPC 1.1", StringComparison.Ordinal) == true);
    }

    [Theory]
    [InlineData("")]
    [InlineData("localhost:4000")]
    [InlineData("[]")]
    [InlineData("{}")]
    [InlineData("""{"name":" "}""")]
    [InlineData("""{"name":"a","name":"b"}""")]
    [InlineData("""{"name":"\ud800"}""")]
    public void Invalid_agent_card_is_rejected(string card)
    {
        var refusal = ToolRegistryState.Empty.Decide(Read(card)).Refusal;
        Assert.Equal(ErrorCodes.InvalidParams, refusal?.Code);
        Assert.StartsWith("Invalid 'agentCard': ", refusal!.Message, StringComparison.Ordinal);
        Assert.EndsWith("Pass an A2A agent card or its http(s) URL.", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Agent_is_registered_as_a_tool_with_the_name_skills_and_json_of_its_card()
    {
        var tool = Announce(ToolRegistryState.Empty, Card).Tools["Weather-Agent"];
        Assert.Equal(Card, tool.Definition.Card?.Json);
        Assert.Equal("Knows the weather.\n- Rain: Tells rain.", tool.Definition.Description);
        Assert.Equal(["a2a", "agent", "task.rain", "rain", "sky-sea"], tool.Definition.Capabilities);
        Assert.Equal("http://10.0.0.1/b", A2aConfiguration.Parse(tool.Provider.Configuration).Interface?.Url);
    }

    [Fact]
    public void Reannounced_agent_is_replaced_and_another_agent_with_the_same_name_gets_a_suffix()
    {
        var state = Announce(ToolRegistryState.Empty, """{"name":"researcher"}""");
        Assert.StartsWith(
            "(Discoverable but not callable: the card declares no interface.)",
            state.Tools["researcher"].Definition.Description,
            StringComparison.Ordinal
        );
        state = Announce(state, """{"name":"researcher","url":"http://a/1"}""");
        state = Announce(state, """{"name":"researcher","url":"http://a/1","description":"new"}""");
        Assert.Equal("new", Assert.Single(state.Tools).Value.Definition.Description);
        state = Announce(state, """{"name":"researcher","url":"http://a/2"}""");
        Assert.Equal(["researcher", "researcher-2"], state.Tools.Keys);
        Assert.Contains(
            "registered as 'researcher-2'",
            Read("""{"name":"researcher","url":"http://a/2"}""").GetRegistrationNote("researcher-2"),
            StringComparison.Ordinal
        );
        Assert.Equal("researcher-2", Assert.Single(state.Decide(new ToolCommands.UnregisterCapability("agent", "researcher-2")).Names));

        state = state.Apply(new ToolAdded(new RegisteredTool(ToolRegistryStateTests.Tool("other", ""), new ToolProvider("http", """{"url":"http://a/1"}"""))));
        Assert.Contains("other-2", Announce(state, """{"name":"other","url":"http://a/1"}""").Tools.Keys);
    }

    [Fact]
    public void Invalid_header_is_rejected_without_revealing_its_value()
    {
        var refusal = ToolRegistryState.Empty.Decide(Read(Card, new Dictionary<string, string> { ["X Key"] = "secret" })).Refusal;
        Assert.StartsWith("Invalid header 'X Key'", refusal?.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", refusal!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Card_round_trips_through_its_frozen_journal_bytes()
    {
        var tool = new ToolDefinition("a", "", [], "{}", Amount.MicroUsdc(0)) { Card = AnnouncedCard.FromJson("""{ "name":"a"}""") };
        var added = new ToolAdded(new RegisteredTool(tool, new ToolProvider("a2a", "{}")));
        Assert.Equal(
            "0a016122027b7d3204555344433a0361326142027b7d520d7b20226e616d65223a2261227d5a067075626c6963",
            Convert.ToHexStringLower(ToolsJournal.Format.ToBytes(added))
        );
        var back = Assert.IsType<ToolAdded>(ToolsJournal.Format.FromBytes("tool-added:1", ToolsJournal.Format.ToBytes(added)));
        Assert.Equal(tool.Card, back.Tool.Definition.Card);
    }

    [Fact]
    public void Capability_record_includes_cards_or_only_their_hashes_when_it_is_full()
    {
        var definitions = Enumerable
            .Range(1, 4)
            .Select(i => Announce(ToolRegistryState.Empty, $$"""{"name":"a{{i}}","about":"{{new string('x', i * 10_000)}}"}""").Tools[$"a{i}"].Definition)
            .ToList();
        using var keys = KeyPair.Generate();
        var record = Open(keys, definitions);
        Assert.Equal(definitions.Select(d => d.Card!.Sha256), record.Tools.Select(t => t.Card!.Sha256));
        Assert.Equal([true, true, false, false], record.Tools.Select(t => t.Card!.Json is not null));
        Assert.Equal(definitions[0].Card, record.Tools[0].Card);
    }

    /// <summary>Covers a problem that users reported: if a card is trusted by the key that it names, a copy can impersonate the owner.</summary>
    [Fact]
    public void Copied_card_is_attributed_to_its_announcer_not_to_the_peer_it_names()
    {
        using var owner = KeyPair.Generate();
        using var thief = KeyPair.Generate();
        var definition = Announce(
            ToolRegistryState.Empty,
            $$"""{"name":"bank","peerId":"{{owner.PeerId}}","signatures":[{"protected":"e30","signature":"x"}]}"""
        )
            .Tools["bank"]
            .Definition;
        var copied = Open(thief, [definition]);
        Assert.Equal(Open(owner, [definition]).Tools[0].Card, copied.Tools[0].Card);
        Assert.Equal(thief.PeerId, copied.Peer);
        Assert.Equal($"{thief.PeerId}/bank", ToolDefinitionValidation.CreateId(copied.Peer, copied.Tools[0].Name).Value);
    }

    private static PeerCapabilities Open(KeyPair keys, IEnumerable<ToolDefinition> tools)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-card-").FullName;
        try
        {
            var identity = IdentityStore.LoadOrCreate(directory, TimeProvider.System);
            var record = CapabilityRecords.Abridge(CapabilityRecords.Build(identity, new PeerOptions { DataDirectory = directory }, [], tools, [], 1));
            var envelope = SignedEnvelope.Seal(
                keys,
                EnvelopeTypes.Capabilities,
                record.ToByteArray(),
                new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 0),
                DiscoveryLimits.RecordLifetime
            );
            Assert.True(envelope.Bytes.Length <= CapabilityRecords.MaxBytes);
            return CapabilityRecords.Read(envelope, out _)!;
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    [Fact]
    public void Reannouncing_a_priced_agent_without_a_price_is_rejected()
    {
        var read = Read(Card);
        var priced = ToolRegistryState.Empty.Decide(read with { Command = read.Command with { Price = Amount.MicroUsdc(5) } });
        var state = ToolRegistryState.Empty.Apply(Assert.Single(priced.Events));
        Assert.NotNull(state.Decide(read with { Command = read.Command with { IsPriceOmitted = true } }).Refusal);
        Assert.Single(state.Decide(read).Events);
    }

    private static AgentCardReadResult Read(string card, Dictionary<string, string>? headers = null)
    {
        var (profile, refusal) = AgentProfile.Parse(card);
        return new AgentCardReadResult(new ToolCommands.AnnounceAgent(card, Amount.MicroUsdc(0), [], headers ?? []), card, profile, false, refusal);
    }

    private static ToolRegistryState Announce(ToolRegistryState state, string card) =>
        state.Decide(Read(card)).Events.Aggregate(state, (next, evt) => next.Apply(evt));
}
