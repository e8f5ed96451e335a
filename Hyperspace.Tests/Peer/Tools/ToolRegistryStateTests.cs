using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

public class ToolRegistryStateTests
{
    private static readonly ToolProvider Provider = new("http", """{"url":"http://127.0.0.1/"}""");

    internal static ToolDefinition Tool(string name, string description = "", params string[] capabilities) =>
        new(name, description, capabilities, "", Amount.MicroUsdc(0));

    [Theory]
    [InlineData("")]
    [InlineData("with space")]
    [InlineData("ümlaut")]
    [InlineData("a/b")]
    public void Invalid_tool_name_is_rejected(string name) =>
        Assert.Equal(ErrorCodes.InvalidParams, ToolRegistryState.Empty.Decide(new ToolCommands.Register(Tool(name), Provider)).Refusal?.Code);

    [Fact]
    public void Registration_that_exceeds_a_limit_is_rejected()
    {
        Assert.Equal(ErrorCodes.InvalidParams, Refused(Tool(new string('a', 129))));
        Assert.Equal(ErrorCodes.TooLarge, Refused(Tool("a", new string('x', 8193))));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(Tool("a", "", [.. Enumerable.Range(0, 33).Select(i => $"tag{i}")])));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(Tool("a") with { InputSchema = """{"$ref":"http://x/"}""" }));
        var full = Enumerable
            .Range(0, ToolLimits.MaxTools)
            .Aggregate(ToolRegistryState.Empty, (s, i) => PersistAndReply(s, new ToolCommands.Register(Tool($"t{i}"), Provider)));
        Assert.Equal(ErrorCodes.TooLarge, full.Decide(new ToolCommands.Register(Tool("more"), Provider)).Refusal?.Code);

        static string? Refused(ToolDefinition tool) => ToolRegistryState.Empty.Decide(new ToolCommands.Register(tool, Provider)).Refusal?.Code;
    }

    [Fact]
    public void Tags_are_normalized_and_registering_the_same_tool_again_is_a_no_op()
    {
        var command = new ToolCommands.Register(Tool("a", "d", " Search ", "search"), Provider);
        var state = PersistAndReply(ToolRegistryState.Empty, command);
        Assert.Equal(["search"], state.Tools["a"].Definition.Capabilities);
        Assert.Empty(state.Decide(command).Events);
    }

    [Fact]
    public void Setting_a_price_changes_nothing_else_about_the_tool()
    {
        var state = PersistAndReply(ToolRegistryState.Empty, new ToolCommands.Register(Tool("a", "d", "tag"), Provider));
        var before = state.Tools["a"];
        var decision = state.Decide(new ToolCommands.SetPrice("a", 2_000, null));
        state = decision.Events.Aggregate(state, (s, e) => s.Apply(e));
        Assert.Equal(Amount.MicroUsdc(2_000), state.Tools["a"].Definition.Price);
        Assert.Equal(before, state.Tools["a"] with { Definition = state.Tools["a"].Definition with { Price = before.Definition.Price } });
        Assert.Empty(state.Decide(new ToolCommands.SetPrice("a", 2_000, Currency.Usdc)).Events);
        Assert.Equal(ErrorCodes.ToolNotFound, state.Decide(new ToolCommands.SetPrice("b", 1, null)).Refusal?.Code);
    }

    [Fact]
    public void Server_is_removed_with_its_last_tool_and_tool_names_never_collide()
    {
        var one = Attach("x", "server", "read", "write");
        var two = Attach("y", "server", "read");
        var state = PersistAndReply(PersistAndReply(ToolRegistryState.Empty, one), two);
        Assert.Equal(["server-2.read", "server.read", "server.write"], state.Tools.Keys);
        state = PersistAndReply(state, new ToolCommands.Unregister("server-2.read"));
        Assert.Equal([one.Spec.Key], state.Servers.Keys);
        Assert.Equal(["server.read"], PersistAndReply(state, one with { ListedTools = one.ListedTools.Take(1).ToList() }).Tools.Keys);
    }

    [Fact]
    public void Long_and_unusual_server_tool_names_stay_valid_and_distinct()
    {
        var names = ToolRegistryState
            .Empty.Decide(Attach("x", "@scope/odd server!", "a b", "a_b", new string('n', 200) + "1", new string('n', 200) + "2"))
            .Names;
        Assert.Equal(4, names.Distinct().Count());
        Assert.All(names, n => Assert.True(ToolDefinitionValidation.IsValidName(n), n));
    }

    [Fact]
    public void Server_tool_with_an_invalid_schema_is_skipped_with_the_reason()
    {
        var odd = new McpTool("odd", "d", """{"type":"object","properties":{"a":{"type":"strin"}}}""");
        var twice = new McpTool("twice", "d", """{"type":"object","type":"object"}""");
        var attach = Attach("x", "server", "read");
        attach = attach with { ListedTools = [.. attach.ListedTools, odd, twice] };
        var decision = ToolRegistryState.Empty.Decide(attach);
        Assert.Equal(["server.read"], decision.Names);
        Assert.Equal(2, decision.Skipped.Count);
        Assert.Contains("'odd'", decision.Skipped[0].Message, StringComparison.Ordinal);
        Assert.Contains("'/properties/a/type'", decision.Skipped[0].Message, StringComparison.Ordinal);
        Assert.Single(ToolRegistryState.Empty.Decide(attach with { SelectedTools = ["read", "odd"] }).Skipped);
        Assert.Equal(ErrorCodes.InvalidParams, ToolRegistryState.Empty.Decide(attach with { ListedTools = [odd] }).Refusal?.Code);
        Assert.NotEqual(odd.Pin, twice.Pin);
    }

    [Fact]
    public void Server_tool_that_is_meant_only_for_its_app_is_skipped()
    {
        const string Listed = """
            {"tools":[{"name":"read"},{"name":"show","_meta":{"ui":{"visibility":["app","model"]}}},{"name":"poll","_meta":{"ui":{"visibility":["app"]}}}]}
            """;
        var decision = ToolRegistryState.Empty.Decide(
            Attach("x", "server") with
            {
                ListedTools = [.. McpTool.ParseList(System.Text.Json.JsonElement.Parse(Listed))],
            }
        );
        Assert.Equal(["server.read", "server.show"], decision.Names);
    }

    [Fact]
    public void Server_tool_that_requires_task_execution_is_skipped_with_the_reason()
    {
        var attach = Attach("x", "server", "read");
        var decision = ToolRegistryState.Empty.Decide(
            attach with
            {
                ListedTools = [.. attach.ListedTools, new McpTool("research", "d", """{"type":"object"}""") { UnusableReason = "it runs only as a task" }],
            }
        );
        Assert.Equal(["server.read"], decision.Names);
        Assert.Contains(
            "'research' was not registered. The bridge cannot run this tool: it runs only as a task.",
            decision.Skipped.Single().Message,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(
        """{"type":"object","properties":{"a":{"type":["null","string"],"enum":["x",null,"y"]},"b":{}},"required":["a","b"],"anyOf":[{"minProperties":1},{"required":["b"]}]}""",
        true
    )]
    [InlineData(
        """{"anyOf":[{"required":["b"]},{"minProperties":1}],"required":["b","a"],"properties":{"b":{},"a":{"enum":["y","x",null],"type":["string","null"]}},"type":"object"}""",
        true
    )]
    [InlineData(
        """{"type":"object","properties":{"a":{"type":["null","string"],"enum":["x",null,"z"]},"b":{}},"required":["a","b"],"anyOf":[{"minProperties":1},{"required":["b"]}]}""",
        false
    )]
    [InlineData(
        """{"type":"object","properties":{"a":{"type":["null","string"],"enum":["x",null,"y"]},"b":{}},"required":["a"],"anyOf":[{"minProperties":1},{"required":["b"]}]}""",
        false
    )]
    public void Pin_ignores_insignificant_schema_order(string schema, bool same) =>
        Assert.Equal(
            same,
            new McpTool("t", "d", schema).Pin
                == new McpTool(
                    "t",
                    "d",
                    """{"type":"object","properties":{"a":{"type":["null","string"],"enum":["x",null,"y"]},"b":{}},"required":["a","b"],"anyOf":[{"minProperties":1},{"required":["b"]}]}"""
                ).Pin
        );

    [Theory]
    [InlineData("""{"default":{"type":["a","b"]}}""", """{"default":{"type":["b","a"]}}""")]
    [InlineData("""{"enum":[[1,2]]}""", """{"enum":[[2,1]]}""")]
    [InlineData("""{"items":[{"type":"string"},{}]}""", """{"items":[{},{"type":"string"}]}""")]
    [InlineData("""{"properties":{"required":{}}}""", """{"properties":{"required":true}}""")]
    public void Pin_reflects_significant_schema_differences(string one, string other) =>
        Assert.NotEqual(new McpTool("t", "d", one).Pin, new McpTool("t", "d", other).Pin);

    [Fact]
    public void Changes_are_reported_per_field_with_old_and_new_values()
    {
        var approved = Tool("t", new string('x', 500) + "reads") with { InputSchema = """{"type":"object","properties":{"a":{"type":"string"}}}""" };
        Assert.Null(new McpTool("t", approved.Description, """{"properties":{"a":{"type":"string"}},"type":"object"}""").DescribeChangesSince(approved));
        var changes = new McpTool(
            "t",
            new string('x', 500) + "writes\u202e",
            """{"type":"object","properties":{"a":{"type":"number"},"b":{}}}"""
        ).DescribeChangesSince(approved);
        Assert.Contains("description: …xxxxxxxxxxxxxxxxxxxxreads → …xxxxxxxxxxxxxxxxxxxxwrites\\u{202e}", changes, StringComparison.Ordinal);
        Assert.Contains("""inputSchema/properties/a/type: "string" → "number"; inputSchema/properties/b: nothing → {}""", changes, StringComparison.Ordinal);
        var members = string.Join(',', Enumerable.Range(0, 500).Select(i => $"\"{i}{new string('n', 100)}\":\"{new string('v', 1000)}\""));
        var far = new McpTool("t", "d", $$$"""{"properties":{{{{members}}}}}""");
        Assert.InRange(far.DescribeChangesSince(approved)!.Length, 100, 5000);
    }

    [Fact]
    public void Legacy_pin_is_migrated()
    {
        // The pin as persisted by a build that predates the current pinning rule.
        const string Pin = "97c9b6faea700a1bc2eeb583b54e1410b05f00b6efd7867d2a76f34f148b6f59";
        var attach = Attach("x", "server") with { ListedTools = [new McpTool("read", "does", """{"type":"object","required":["b","a"]}""")] };
        var state = PersistAndReply(ToolRegistryState.Empty, attach);
        var tool = state.Tools["server.read"];
        Assert.NotEqual(Pin, McpToolConfiguration.Parse(tool.Provider.Configuration).Pin);
        var old = tool with { Provider = tool.Provider with { Configuration = new McpToolConfiguration(attach.Spec.Key, "read", Pin).ToString() } };
        state = PersistAndReply(
            state.Apply(new ToolAdded(old)),
            new McpToolsListed(attach.Spec.Key, [new McpTool("read", "does", """{"required":["a","b"],"type":"object"}""")])
        );
        Assert.Equal(tool.Provider, state.Tools["server.read"].Provider);
    }

    [Fact]
    public void New_server_tool_beyond_the_limit_is_reported()
    {
        var attach = Attach("x", "server", "t0");
        var listed = Follow(attach, [.. Enumerable.Range(0, ToolLimits.MaxTools + 1).Select(i => $"t{i}")]);
        var decision = PersistAndReply(ToolRegistryState.Empty, attach).Decide(listed);
        var surplus = Assert.Single(listed.ListedTools.Skip(1).Select(tool => $"server.{tool.Name}").Except(decision.Names));
        Assert.Contains($"'{surplus}' is not offered", Assert.Single(decision.Skipped).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Delisted_server_tool_is_withdrawn_until_it_returns_unchanged()
    {
        var attach = Attach("x", "server", "read", "write") with { SelectedTools = ["read", "write"] };
        var state = PersistAndReply(ToolRegistryState.Empty, attach);
        state = PersistAndReply(state, Follow(attach, "read", "new"));
        Assert.Equal(["server.read"], state.Tools.Keys);
        var changed = state.Decide(new McpToolsListed(attach.Spec.Key, [attach.ListedTools[0], new McpTool("write", "does more", """{"type":"object"}""")]));
        Assert.Empty(changed.Events);
        Assert.Contains("does → does more", changed.Skipped.Single().Message, StringComparison.Ordinal);
        Assert.Equal(["server.read", "server.write"], PersistAndReply(state, Follow(attach, "read", "write")).Tools.Keys);
        Assert.Empty(PersistAndReply(PersistAndReply(state, Follow(attach)), new ToolCommands.Unregister("server.read")).Servers);
    }

    [Fact]
    public void New_server_tools_are_registered_without_a_filter_but_unregistered_ones_stay_removed()
    {
        var attach = Attach("x", "server", "read", "write");
        var state = PersistAndReply(PersistAndReply(ToolRegistryState.Empty, attach), new ToolCommands.Unregister("server.write"));
        state = PersistAndReply(state, Follow(attach, "read", "write", "new"));
        Assert.Equal(["server.new", "server.read"], state.Tools.Keys);
        Assert.Equal(attach.Price, state.Tools["server.new"].Definition.Price);
        Assert.Equal(["bridge"], state.Tools["server.new"].Definition.Capabilities);
        Assert.Equal(["server.new", "server.read", "server.write"], PersistAndReply(state, Attach("x", "server", "read", "write", "new")).Tools.Keys);
    }

    [Fact]
    public void Withdrawn_tool_is_restored_only_if_the_registry_has_capacity()
    {
        var attach = Attach("x", "server", "read");
        var others = Enumerable.Range(0, ToolLimits.MaxTools).Select(i => $"t{i}").ToArray();
        var full = PersistAndReply(PersistAndReply(ToolRegistryState.Empty, attach), Follow(attach, others));
        Assert.Empty(full.Decide(Follow(attach, ["read", .. others])).Events);
        Assert.Contains("server.read", PersistAndReply(full, Follow(attach, ["read", .. others.Skip(1)])).Tools.Keys);
    }

    [Fact]
    public void Server_that_keeps_adding_tools_cannot_exceed_the_registry_limit()
    {
        var attach = Attach("x", "server", "read");
        var state = PersistAndReply(ToolRegistryState.Empty, attach);
        for (var round = 0; round < 4; round++)
        {
            state = PersistAndReply(state, Follow(attach, [.. Enumerable.Range(0, 1000).Select(i => $"t{round}-{i}")]));
            Assert.Equal(ToolLimits.MaxTools, state.Tools.Count);
            Assert.InRange(state.Withdrawn.Count, 0, ToolLimits.MaxTools);
        }
    }

    [ThoroughProperty(100)]
    public void Registry_state_round_trips_through_the_journal((byte Name, byte Kind)[] steps)
    {
        var state = steps.Aggregate(ToolRegistryState.Empty, (s, step) => (step.Kind % 5) switch
            {
                0 => PersistAndReply(s, new ToolCommands.Register(Tool($"t{step.Name % 8}", $"d{step.Kind}", "tag"), Provider)),
                1 => PersistAndReply(s, new ToolCommands.Unregister($"t{step.Name % 8}")),
                2 => PersistAndReply(s, Attach($"s{step.Name % 3}", "s", $"a{step.Kind % 4}", "b") with { SelectedTools = step.Kind % 2 == 0 ? null : ["b"] }),
                3 => PersistAndReply(s, new ToolCommands.Unregister(s.Tools.Keys.Concat(["none"]).ElementAt(step.Name % (s.Tools.Count + 1)))),
                _ => PersistAndReply(s, Follow(Attach($"s{step.Name % 3}", "s"), $"a{step.Kind % 4}")),
            });
        var format = ToolsJournal.Format;
        var back = (ToolRegistryState)format.FromBytes(format.GetManifest(state), format.ToBytes(state));
        Assert.Equal(format.ToBytes(state), format.ToBytes(back));
        Assert.Equal(state.Tools.Keys, back.Tools.Keys);
        Assert.All(state.Tools.Values.Where(t => t.Provider.Type == McpRunner.TypeName), t =>
            Assert.True(state.Servers.ContainsKey(McpToolConfiguration.Parse(t.Provider.Configuration).Server))
        );
    }

    [Fact]
    public void Priced_server_tools_become_free_only_with_an_explicit_price_of_zero()
    {
        var free = Attach("x", "server", "read", "write") with { Price = Amount.MicroUsdc(0) };
        var omitted = free with { IsPriceOmitted = true };
        var priced = PersistAndReply(PersistAndReply(ToolRegistryState.Empty, omitted), Attach("x", "server", "read"));
        Assert.Contains("'server.read' is already registered at 0.000001 USDC", priced.Decide(omitted).Refusal!.Message, StringComparison.Ordinal);
        Assert.NotNull(priced.Decide(omitted with { SelectedTools = ["write"] }).Refusal);
        Assert.Null(PersistAndReply(priced, free).Decide(omitted).Refusal);
    }

    [Fact]
    public void Audience_is_journaled_and_kept_when_a_later_registration_omits_it()
    {
        var server = Attach("a", "files", "read");
        var team = Audience.ForCircle(new string('a', 64));
        var skill = new ToolCommands.RegisterCapability("skill", "deploy", "Deploys.", []);
        object[] commands =
        [
            new ToolCommands.Register(Tool("sum"), Provider) { Audience = new(team) },
            new ToolCommands.Register(Tool("sum", "changed"), Provider),
            server with
            {
                Audience = new(team),
            },
            server,
            Follow(server, "read", "added"),
            skill with
            {
                Audience = new(team),
            },
            skill with
            {
                Description = "changed",
            },
        ];
        var state = commands.Aggregate(ToolRegistryState.Empty, PersistAndReply);
        Assert.Equal(["files.added", "files.read", "sum"], state.Tools.Where(t => t.Value.Definition.Audience == team).Select(t => t.Key));
        Assert.Equal(("changed", team), (state.Described["skill/deploy"].Description, state.Described["skill/deploy"].Audience));

        var fromOtherCircle = server with { Audience = new(null, Audience.ForCircle(new string('b', 64))) };
        Assert.Equal(Audience.PrivateTo(new string('b', 64)), PersistAndReply(state, fromOtherCircle).Tools["files.read"].Definition.Audience);
    }

    [Fact]
    public void Tool_that_a_public_server_adds_later_is_private()
    {
        var server = Attach("a", "files", "read") with { Audience = new(Audience.Public) };
        var state = PersistAndReply(PersistAndReply(ToolRegistryState.Empty, server), Follow(server, "read", "write"));
        Assert.Equal([Audience.Public, Audience.Private], state.Tools.Values.Select(tool => tool.Definition.Audience));
    }

    private static McpToolsListed Follow(AttachMcpServer server, params string[] tools) => new(server.Spec.Key, Attach("x", "server", tools).ListedTools);

    private static AttachMcpServer Attach(string command, string serverName, params string[] tools) =>
        new(
            new McpServerSpec($"stdio://{command}", [], new Dictionary<string, string> { ["TOKEN"] = "secret" }),
            serverName,
            [.. tools.Select(t => new McpTool(t, "does", """{"type":"object"}"""))],
            null,
            Amount.MicroUsdc(1),
            ["bridge"]
        );

    private static ToolRegistryState PersistAndReply(ToolRegistryState state, object command)
    {
        var decision = command switch
        {
            ToolCommands.Register register => state.Decide(register),
            ToolCommands.Unregister unregister => state.Decide(unregister),
            ToolCommands.RegisterCapability describe => state.Decide(describe),
            McpToolsListed follow => state.Decide(follow),
            _ => state.Decide((AttachMcpServer)command),
        };
        return decision.Events.Aggregate(state, (s, e) =>
        {
            var format = ToolsJournal.Format;
            return s.Apply((ToolRegistryEvent)format.FromBytes(format.GetManifest(e), format.ToBytes(e)));
        });
    }

    [Fact]
    public void Rejected_lessons_do_not_block_later_proposals()
    {
        var state = Apply(ToolRegistryState.Empty, ToolRegistryState.Empty.Decide(new ToolCommands.Register(Tool("orders"), Provider)));
        for (var i = 0; i < 100; i++)
        {
            state = Apply(
                state,
                state.LessonBook.Decide(new SellerLessonCommands.Propose(new SellerLesson("orders", $"Rule {i}.") { Subject = "argument id" }))
            );
            var pending = Assert.Single(state.LessonBook.List(), lesson => lesson.Status == SellerLessonStatus.Pending);
            state = Apply(state, state.LessonBook.Decide(new SellerLessonCommands.Review(pending.Id, IsApproved: false)));
        }

        Assert.Equal(SellerLessonLimits.MaxRejected, state.LessonBook.List().Count());

        static ToolRegistryState Apply(ToolRegistryState before, ToolDecision decision) => decision.Events.Aggregate(before, (next, e) => next.Apply(e));
    }
}
