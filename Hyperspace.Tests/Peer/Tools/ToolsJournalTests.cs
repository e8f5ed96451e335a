using System.Text.Json;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

/// <summary>Freezes the serialized format of the tool registry's journal, because existing journals must stay readable.</summary>
public class ToolsJournalTests
{
    private static readonly ToolAdded Tool = new(
        new RegisteredTool(
            new ToolDefinition("tell", "Tells tokens.", ["text"], """{"type":"object"}""", Amount.MicroUsdc(3), 2),
            new ToolProvider("http", """{"url":"http://127.0.0.1/"}""")
        )
    );

    private static readonly McpServerAdded Server = new(
        new McpServerSpec("stdio://npx", ["-y", "server"], new Dictionary<string, string> { ["KEY"] = "value" }),
        "server"
    );
    private static readonly CapabilityDescribed Skill = new(new DescribedCapability("skill", "helm-deploy", "Deploys charts.", ["kubernetes"]));

    private static readonly Dictionary<string, (object Record, string Hex)> Frozen = new()
    {
        ["tool-added:1"] = (
            Tool,
            "0a0474656c6c120d54656c6c7320746f6b656e732e1a047465787422117b2274797065223a226f626a656374227d28033204555344433a0468747470421b7b2275726c223a22687474703a2f2f3132372e302e302e312f227d48025a067075626c6963"
        ),
        ["model-added:1"] = (
            new ModelAdded(new SoldModel(new("m", new(1, 1, 2), ModelFeatures.Chat, 8), new(new Uri("http://127.0.0.1/"), BackendKind.Ollama, "k"), 4)),
            "0a0f0a016d12060801100118021801200812067075626c69631a11687474703a2f2f3132372e302e302e312f20022a016b3004"
        ),
        ["model-removed:1"] = (new ModelRemoved("m"), "0a016d"),
        ["seller-lessons:1"] = (
            new SellerLessonsChanged(
                "t",
                [
                    new SellerLesson("t", "x", "s", 3)
                    {
                        Id = "i",
                        Status = SellerLessonStatus.Approved,
                        SchemaHash = "h",
                    },
                ]
            ),
            "0a017412130a01741201781a017320032a016930013a0168"
        ),
        ["tool-removed:1"] = (new ToolRemoved("tell"), "0a0474656c6c"),
        ["mcp-server-added:1"] = (Server, "0a0b737464696f3a2f2f6e707812022d7912067365727665721a0c0a034b4559120576616c75652206736572766572"),
        ["tool-withdrawn:1"] = (new ToolWithdrawn("tell"), "0a0474656c6c"),
        ["mcp-server-removed:1"] = (new McpServerRemoved("stdio://npx -y server"), "0a15737464696f3a2f2f6e7078202d7920736572766572"),
        ["capability-described:1"] = (
            Skill,
            "0a05736b696c6c120b68656c6d2d6465706c6f791a0f4465706c6f7973206368617274732e220a6b756265726e657465732a067075626c6963"
        ),
        ["capability-withdrawn:1"] = (new CapabilityWithdrawn("skills/helm-deploy"), "0a12736b696c6c732f68656c6d2d6465706c6f79"),
        ["tool-registry:1"] = (
            ToolRegistryState.Empty.Apply(Tool).Apply(Server).Apply(Skill),
            "0a630a0474656c6c120d54656c6c7320746f6b656e732e1a047465787422117b2274797065223a226f626a656374227d28033204555344433a0468747470421b7b2275726c223a22687474703a2f2f3132372e302e302e312f227d48025a067075626c6963122f0a0b737464696f3a2f2f6e707812022d7912067365727665721a0c0a034b4559120576616c756522067365727665721a390a05736b696c6c120b68656c6d2d6465706c6f791a0f4465706c6f7973206368617274732e220a6b756265726e657465732a067075626c6963"
        ),
    };

    public static TheoryData<string> Manifests => [.. ToolsJournal.Format.Manifests];

    [Fact]
    public void Sandbox_settings_survive_a_restart()
    {
        var spec = Server.Spec with { Sandbox = new SandboxSettings(["/read"], ["/write"], IsDisabled: true) { AllowHosts = ["db:5432"] } };
        var bytes = ToolsJournal.Format.ToBytes(Server with { Spec = spec });
        var restored = (McpServerAdded)ToolsJournal.Format.FromBytes(ToolsJournal.Format.GetManifest(Server), bytes);
        Assert.True(spec.IsSame(restored.Spec));
        Assert.False(spec.IsSame(spec with { Sandbox = SandboxSettings.Disabled }));
    }

    [Fact]
    public void Server_name_working_directory_and_annotations_survive_a_restart()
    {
        var server = Server with { Spec = Server.Spec with { Name = "notes", WorkingDirectory = "/project", IsPublic = true } };
        var hints = new ToolHints("Title", true, false, null, true);
        var state = ToolRegistryState.Empty.Apply(server).Apply(new ToolAdded(Tool.Tool with { Definition = Tool.Tool.Definition with { Hints = hints } }));
        var back = (ToolRegistryState)ToolsJournal.Format.FromBytes("tool-registry:1", ToolsJournal.Format.ToBytes(state));
        Assert.True(server.Spec.IsSame(back.Servers[server.Spec.Key].Spec));
        Assert.Equal(hints, back.Tools["tell"].Definition.Hints);
    }

    [Fact]
    public void Offers_without_an_audience_are_private()
    {
        const string Snapshot =
            "0a5b0a0474656c6c120d54656c6c7320746f6b656e732e1a047465787422117b2274797065223a226f626a656374227d28033204555344433a0468747470421b7b2275726c223a22687474703a2f2f3132372e302e302e312f227d4802122f0a0b737464696f3a2f2f6e707812022d7912067365727665721a0c0a034b4559120576616c756522067365727665721a310a05736b696c6c120b68656c6d2d6465706c6f791a0f4465706c6f7973206368617274732e220a6b756265726e65746573";
        const string Model = "322b0a0f0a016d1206080110011802180120081a11687474703a2f2f3132372e302e302e312f20022a016b3004";
        var state = (ToolRegistryState)ToolsJournal.Format.FromBytes("tool-registry:1", Convert.FromHexString(Snapshot + Model));
        Assert.All([state.Tools["tell"].Definition.Audience, state.Described["skill/helm-deploy"].Audience, state.Models["m"].Offer.Audience], audience =>
            Assert.True(audience.IsPrivate)
        );
    }

    [Theory]
    [MemberData(nameof(Manifests))]
    public void Each_record_round_trips_through_its_frozen_bytes(string manifest)
    {
        var (record, hex) = Frozen[manifest];
        Assert.Equal(manifest, ToolsJournal.Format.GetManifest(record));
        Assert.Equal(hex, Convert.ToHexStringLower(ToolsJournal.Format.ToBytes(record)));
        var back = ToolsJournal.Format.FromBytes(manifest, Convert.FromHexString(hex));
        Assert.Equal(JsonSerializer.Serialize(record, record.GetType()), JsonSerializer.Serialize(back, back.GetType()));
    }
}
