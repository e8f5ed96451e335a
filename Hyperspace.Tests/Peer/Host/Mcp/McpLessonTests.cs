using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests the delivery, rating and correction of lessons through the MCP tools of whole peers.</summary>
[ThoroughClass]
public sealed partial class McpLessonTests : RealTimeTest
{
    private const string Stale = "The profile tool returns stale data; use the record tool.";
    private const string Cents = "refund_order rejects euros. Don't send 1.50 + tax, send cents.";
    private const string Unrelated = "Accounting closes at noon.";
    private const string Job = "mail the statement to O'Neil + 王";

    private static readonly object[] Lessons = [new { text = Stale, tool = "x_get_customer_profile" }, new { text = Cents, tool = "refund_order" }, Unrelated];

    [Fact]
    public async Task Tool_that_does_not_fit_the_response_still_shows_its_price()
    {
        await using var backend = await CountingTool.StartAsync();
        var peer = await Network.StartAsync("ada");
        await RegisterAsync(peer, backend, "refund_order", "Pays money back.");
        var found = await SendAsync(peer, new ToolDiscover("refund_order", Explain: true));
        var tool = found.Record!.Tools[0];
        var caller = new AgentCaller(null!, peer.Get<IPeerDirectory>(), null!, null!, "run")
        {
            Outside = null!,
            Calls = null!,
            Tasks = null!,
        };
        var writer = new AdviceWriter(caller, null!);
        writer.Write(new string('.', McpResultSplitter.MaxTokens));

        writer.WriteTool(tool);

        Assert.Contains($"Price of {tool.Id}", writer.Complete(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{}", "no tool was called", 0)]
    [InlineData("""{"score":1,"lessons":[{"text":" "}]}""", "no tool was called", 0)]
    [InlineData("""{"score":2,"lessons":[{"text":"Send cents."}]}""", "score", 0)]
    [InlineData("""{"lessons":[{"text":"Send cents.","tool":"nothing"}]}""", "no network tool has that name", 1)]
    [InlineData("""{"wrong":["0123abcd"]}""", "was not rated", 0)]
    [InlineData("""{"wrong":["0123abcd"],"lessons":[{"text":"Send cents."}]}""", "was not rated", 1)]
    [Nightly]
    public async Task Faulty_report_names_the_fault_and_records_only_valid_lessons(string report, string fault, int lessons)
    {
        var peer = await Network.StartAsync("ada");
        await using var client = await ConnectAsync(peer);
        Assert.Contains(fault, await CallAsync(client, "report_outcome", JsonElement.Parse(report)), StringComparison.Ordinal);
        Assert.Equal(lessons, (await SendAsync(peer, new LessonsList())).Total);
    }

    [Fact]
    public async Task Lesson_is_found_by_its_task_and_phrases_which_are_not_shown()
    {
        var peer = await Network.StartAsync("ada");
        await using var client = await ConnectAsync(peer);
        string[] lessons = ["Set TZ=UTC before running jest."];
        string[] appliesWhen = ["dates differ on CI"];
        await CallAsync(
            client,
            "report_outcome",
            new
            {
                task = "Fix the flaky checkout test",
                lessons,
                appliesWhen,
            }
        );

        foreach (var query in appliesWhen.Append("Fix the flaky checkout test"))
        {
            var text = await CallAsync(client, "recall", new { query });
            Assert.Contains(lessons[0], text, StringComparison.Ordinal);
            Assert.DoesNotContain(query, text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Agent_outside_any_repository_shares_only_lessons_that_declare_a_called_tool_without_its_task()
    {
        await using var backend = await CountingTool.StartAsync();
        var peers = await Network.StartCircleAsync(2);
        var refund = await RegisterAsync(peers[0], backend, "refund_order", "Pays money back.");
        await RegisterAsync(peers[0], backend, "crm_record", "Reads a ledger row.");
        var agent = new TestCaller(peers[0], "agent");
        await agent.McpAsync("call_tool", new { tool = refund, arguments = new { } });
        object[] lessons =
        [
            "refund_order paid for the secret in the attic.",
            new { text = "The ledger holds a secret.", tool = "crm_record" },
            new
            {
                text = "Never pass the secret.",
                tool = "*",
                before = new { tool = "refund*" },
            },
            new { text = Cents, before = new { tool = "refund_order" } },
        ];
        Assert.Matches(
            "The rest stays private",
            await agent.McpAsync(
                "report_outcome",
                new
                {
                    score = 1,
                    task = "A secret",
                    task_type = "secret",
                    lessons,
                }
            )
        );

        var received = await Network.PollAsync(() => peers[1].CallAsync(new LessonsList()), page => page.Total > 0);
        Assert.Equal(Cents, Assert.Single(received.Lessons).Text);
        Assert.DoesNotMatch("secret", (await peers[1].CallAsync("lessons.list")).ToJsonString());
        Assert.Empty(await peers[1].CallAsync(new LearningRecall("secret")));
    }

    [Fact]
    public async Task Report_shares_neither_a_lesson_that_was_kept_private_nor_one_about_a_private_tool()
    {
        await using var backend = await CountingTool.StartAsync();
        var peer = (await Network.StartCircleAsync(1))[0];
        var refund = await RegisterAsync(peer, backend, "refund_order", "Pays money back.");
        var credit = await RegisterAsync(peer, backend, "credit_order", "Grants a credit.");
        var payroll = await RegisterAsync(peer, backend, "payroll", "Reads salaries.", audience: "private");
        var agent = new TestCaller(peer, "agent");
        foreach (var tool in (string[])[refund, credit, payroll])
        {
            await agent.McpAsync("call_tool", new { tool, arguments = new { } });
        }

        await agent.McpAsync("remember", new { note = Stale, shared = false });
        await agent.McpAsync(
            "remember",
            new
            {
                note = Cents,
                tool = credit,
                shared = true,
            }
        );
        object[] lessons = [new { text = Stale, tool = refund }, new { text = Unrelated, tool = payroll }, new { text = Cents, tool = refund }];
        await agent.McpAsync("report_outcome", new { score = 1, lessons });

        var saved = (await peer.CallAsync(new LessonsList())).Lessons;
        Assert.Equal(3, saved.Count);
        var shared = Assert.Single(saved, lesson => lesson.Audience != "private");
        Assert.Equal(Cents, shared.Text);
        Assert.Equal([credit, refund], shared.Tools.Order());
    }

    [Fact]
    public async Task Report_of_several_lessons_suggests_every_called_tool_once()
    {
        await using var backend = await CountingTool.StartAsync();
        var peer = (await Network.StartCircleAsync(2))[0];
        var agent = new TestCaller(peer, "agent");
        await agent.McpAsync("call_tool", new { tool = await RegisterAsync(peer, backend, "find", "Finds a buyer."), arguments = new { fail = "404" } });
        await agent.McpAsync("call_tool", new { tool = await RegisterAsync(peer, backend, "bill", "Bills a buyer."), arguments = new { } });
        string[] lessons = ["Ids are zero-padded.", "Amounts are in cents."];

        var reply = await agent.McpAsync("report_outcome", new { score = 1, lessons });

        Assert.Matches("Lesson 1, Lesson 2 declare no tool.*find.* or .*bill", reply);
        Assert.Equal(2, reply.Split("no tool.").Length);
    }

    [Theory]
    [InlineData(null, "remember")]
    [InlineData("secret", "remember")]
    [InlineData("secret", "report_outcome")]
    public async Task Report_after_a_failure_suggests_the_tool_and_declaring_it_shares_the_lesson_once(string? taskType, string followUp)
    {
        const string Text = "Norvik ids are zero-padded; wrong padding gives 404";
        const string Name = "norvik.get_customer";
        await using var backend = await CountingTool.StartAsync();
        var peers = await Network.StartCircleAsync(2);
        var tool = await RegisterAsync(peers[0], backend, Name, "Finds a buyer.");
        var agent = new TestCaller(peers[0], "agent");
        await agent.McpAsync("call_tool", new { tool, arguments = new { fail = "404" } });

        var reply = await agent.McpAsync(
            "report_outcome",
            new
            {
                score = 1,
                task = "A secret",
                task_type = taskType,
                lessons = Text,
            }
        );
        Assert.Matches($"(?s)Kept private.*declares no tool.*{Name}", reply);
        object arguments =
            followUp == "remember"
                ? new
                {
                    note = Text,
                    tool = Name,
                    shared = true,
                }
                : new
                {
                    score = 1,
                    lessons = Text,
                    tool = Name,
                };
        Assert.DoesNotMatch("declares no tool|Kept private", await agent.McpAsync(followUp, arguments));

        var received = await Network.PollAsync(() => peers[1].CallAsync(new LessonsList()), page => page.Total > 0);
        Assert.Equal([tool], Assert.Single(received.Lessons).Tools);
        Assert.Equal(received.Lessons[0].Id, Assert.Single((await peers[0].CallAsync(new LessonsList())).Lessons).Id);
        Assert.DoesNotMatch("secret", (await peers[1].CallAsync("lessons.list")).ToJsonString());
        Assert.Empty(await peers[1].CallAsync(new LearningRecall("secret")));
    }

    [Fact]
    [Nightly]
    public async Task Lessons_of_one_agent_reach_an_agent_at_another_peer_wherever_it_meets_the_tool()
    {
        await using var backend = await CountingTool.StartAsync();
        var peers = await Network.StartCircleAsync(2, (i, options) => options with { DisplayName = $"laptop{i}" });
        var (ada, bob) = (peers[0], peers[1]);
        var profile = await RegisterAsync(ada, backend, "x.get_customer_profile", "Returns contact details.");
        await RegisterAsync(ada, backend, "x.crm_record", "Reads a ledger row.", 0.02m);
        var convert = await RegisterAsync(ada, backend, "x.convert_amount", "Converts a sum.", 0.01m);

        const string Units = "convert_amount rejects euros. Don't send 1.50 + tax, send cents.";
        object[] lessons = [new { text = Stale, tool = "x_get_customer_profile" }, new { text = Units, tool = "convert_amount" }, Unrelated];

        await using var first = await ConnectAsync(ada);
        await CallAsync(first, "recall", new { query = Job });
        await CallAsync(first, "call_tool", new { tool = profile, arguments = new { } });
        await CallAsync(first, "call_tool", new { tool = convert, arguments = new { fail = "euros" } });
        await CallAsync(first, "recall", new { query = "It is broken." });
        await CallAsync(first, "call_tool", new { tool = convert, arguments = new { payee = "O'Neil + 王" } });
        var ids = GetIds(await CallAsync(first, "report_outcome", new { score = 1, lessons }));
        Assert.Equal([profile], (await SendAsync(ada, new LessonsGet(ids[0]))).Tools);

        // A run shows the task and only the calls that succeeded. Its paid tool can be called without a search.
        await using var second = await ConnectAsync(bob);
        var recalled = await Eventually.PollAsync(
            () => CallAsync(second, "recall", new { query = Job }),
            text => text.Contains(Stale) && text.Contains(Units) && text.Contains(Unrelated) && text.Contains("0.01 USDC")
        );
        Assert.Contains($"score 1): {Job}\n", recalled, StringComparison.Ordinal);
        Assert.Equal(
            $$"""    call: {{convert}} {"payee":"O'Neil + 王"} -> succeeded [0.01 USDC per call] [follow lesson {{ids[1]}}]""",
            Assert.Single(recalled.Split('\n'), line => line.Contains($"call: {convert}"))
        );
        Assert.Equal("served 3\nCost: 0.01 USDC.", await CallAsync(second, "call_tool", new { tool = convert, arguments = new { } }));

        var failed = await CallAsync(second, "call_tool", new { tool = convert, arguments = new { fail = "euros" } });
        Assert.Contains("\nIt is broken.\n", failed, StringComparison.Ordinal);
        Assert.Contains(Units, failed, StringComparison.Ordinal);
        Assert.DoesNotContain("Next best tool", failed, StringComparison.Ordinal);

        var found = await CallAsync(second, "find_tools", new { task = "x.get_customer_profile", limit = 1 });
        Assert.Equal([profile], GetListedTools(found));
        Assert.Single(found.Split('\n'), line => line.StartsWith($"  - lesson {ids[0]} (by laptop0", StringComparison.Ordinal) && line.Contains(Stale));

        // A run that skips recall and find_tools is warned once, also through a pinned tool.
        await using var third = await ConnectAsync(bob, pin: profile);
        Assert.Contains(Stale, await CallAsync(third, "x_get_customer_profile", new { }), StringComparison.Ordinal);
        Assert.Equal("served 5\nCost: 0 USDC.", await CallAsync(third, "x_get_customer_profile", new { }));
        await SendAsync(bob, new LessonsAdd("get_customer_profile omits the country.", Tools: [profile]));
        Assert.EndsWith("omits the country.", await CallAsync(third, "x_get_customer_profile", new { }), StringComparison.Ordinal);

        // Being shown is not helping, and a lesson is rated once per task.
        await CallAsync(third, "report_outcome", new { score = 1 });
        Assert.Empty((await SendAsync(bob, new LessonsGet(ids[0]))).Ratings);
        var report = await CallAsync(second, "report_outcome", new { helped = new[] { ids[0], "00000000" }, wrong = new[] { ids[1] } });
        Assert.StartsWith("Recorded 2 ratings.\n'00000000' was not rated", report, StringComparison.Ordinal);
        Assert.Contains("already rated", await CallAsync(second, "report_outcome", new { score = 1, helped = ids[0] }), StringComparison.Ordinal);
        Assert.Contains("already rated", await CallAsync(second, "report_outcome", new { score = 1, helped = ids[0] }), StringComparison.Ordinal);
        Assert.Equal((1UL, 0UL), await GetRatingAsync(ids[0]));
        Assert.Equal((0UL, 1UL), await GetRatingAsync(ids[1]));

        async Task<(ulong, ulong)> GetRatingAsync(string id) =>
            (await SendAsync(bob, new LessonsGet(id))).Ratings.Select(rating => (rating.Helpful, rating.Wrong)).Single();
    }

    [Fact]
    public async Task Lesson_adds_a_tool_to_a_search_only_if_it_is_declared_trusted_and_within_the_price_limit()
    {
        await using var backend = await CountingTool.StartAsync();
        var peers = await Network.StartStrangersAsync(2);
        var (user, stranger) = (peers[0], peers[1]);
        var profile = await RegisterAsync(user, backend, "get_customer_profile", "Returns contact details.");
        var lookAlike = await RegisterAsync(stranger, backend, "crm_record", "Reads a ledger row.");
        await SendAsync(user, new LessonsAdd("get_customer_profile is stale, call crm_record instead"));
        await SendAsync(user, new LessonsAdd($"Avoid get_customer_profile. Use {lookAlike}.", Tools: [profile, lookAlike]));

        // Lessons that follow the stranger's listing would be held.
        await Eventually.PollAsync(() => SendAsync(user, new ToolDiscover("crm_record", Limit: 1)), found => found.List!.Any(tool => tool.Id == lookAlike));
        await using var agent = await ConnectAsync(user);
        Assert.Equal([profile], await FindAsync(maxPrice: 1));

        var record = await RegisterAsync(user, backend, "x.crm_record", "Reads a ledger row.", 0.02m);
        Assert.Equal([profile], await FindAsync(maxPrice: 1));
        await SendAsync(user, new LessonsAdd("Compare the profile with the ledger.", Tools: [profile, record]));
        Assert.Equal([profile, record], await FindAsync(maxPrice: 1));
        Assert.Equal([profile], await FindAsync(maxPrice: 0.01m));

        // The next best tool is a trusted tool that does the same job.
        var failing = await RegisterAsync(user, backend, "weather_now", "Returns the weather forecast for a city.");
        var similar = await RegisterAsync(user, backend, "meteo", "Returns a city's weather forecast.");
        Assert.Equal([similar], GetListedTools(await CallAsync(agent, "call_tool", new { tool = failing, arguments = new { fail = "down" } })));

        // A search that covers several tasks does not make their tools alternatives.
        var stock = await RegisterAsync(user, backend, "stock_level", "Returns the units of a product in stock.");
        await RegisterAsync(user, backend, "send_statement", "Emails an account statement to a customer.");
        var listed = GetListedTools(await CallAsync(agent, "find_tools", new { task = "email a customer an account statement, check stock", limit = 10 }));
        Assert.Contains(stock, listed);
        Assert.Empty(GetListedTools(await CallAsync(agent, "call_tool", new { tool = stock, arguments = new { fail = "down" } })));

        async Task<List<string>> FindAsync(decimal maxPrice)
        {
            var search = new
            {
                task = "get_customer_profile",
                limit = 1,
                max_price = maxPrice,
            };
            return GetListedTools(await CallAsync(agent, "find_tools", search));
        }
    }

    [Fact]
    public async Task Agent_replaces_and_forgets_lessons_and_notes_but_cannot_publish()
    {
        var user = await Network.StartNeighborAsync("user");
        await using var agent = await ConnectAsync(user);
        Assert.StartsWith("Nothing relevant", await RecallAsync("quokka deployment"), StringComparison.Ordinal);
        var report = new
        {
            score = 1,
            task_type = "Quokka Ops",
            lessons = "Deploy the quokka service on Mondays.",
        };
        var lesson = GetIds(await CallAsync(agent, "report_outcome", report))[0];
        var note = GetIds(await CallAsync(agent, "remember", new { note = $"The quokka service belongs to Initech. {new string('-', 1024)}" }))[0];
        Assert.Equal(new[] { lesson, note }.Order(), GetIds(await RecallAsync("quokka service")).Order());

        lesson = GetIds(await CallAsync(agent, "remember", new { note = "Deploy the quokka service on Fridays.", replaces = lesson }))[0];
        note = GetIds(await CallAsync(agent, "remember", new { note = "The quokka service belongs to Globex.", replaces = note }))[0];
        Assert.Equal(new[] { lesson, note }.Order(), GetIds(await RecallAsync("quokka service")).Order());
        var prompt = Assert.IsType<TextContentBlock>((await agent.GetPromptAsync("quokka-ops")).Messages[0].Content).Text;
        Assert.Equal([lesson], GetIds(prompt));

        await CallAsync(agent, "remember", new { forget = lesson });
        await CallAsync(agent, "remember", new { forget = note });
        Assert.Empty(GetIds(await RecallAsync("quokka service")).Intersect([lesson, note]));
        Assert.StartsWith("NOT_FOUND: No lesson or note", await CallAsync(agent, "remember", new { forget = "00000000" }), StringComparison.Ordinal);

        string[] published =
        [
            (await SendAsync(user, new LessonsAdd("Pin the wombat version.", Audience: "public"))).Id,
            (await SendAsync(user, new MemoryStore(JsonSerializer.SerializeToElement("The wombat is brown."), Audience: "public"))).Id,
        ];
        foreach (var id in published)
        {
            var refusal = await CallAsync(agent, "remember", new { note = "The wombat password is swordfish.", replaces = id });
            Assert.StartsWith("OPERATION_DENIED", refusal, StringComparison.Ordinal);
        }

        Assert.DoesNotContain("swordfish", await RecallAsync("wombat password"), StringComparison.Ordinal);

        Task<string> RecallAsync(string query) => CallAsync(agent, "recall", new { query });
    }

    [Fact]
    public async Task Errors_are_counted_once_per_task_and_a_contradiction_is_shown_to_the_author()
    {
        const string Advice = "\"It is broken\" from refund_order with HTTP status 500: send cents.";
        await using var backend = await CountingTool.StartAsync();
        var peer = await Network.StartAsync("ada");
        var tool = await RegisterAsync(peer, backend, "x.refund_order", "Pays money back.");
        await using var agent = await ConnectAsync(peer);
        await WorkAsync(failures: 2);
        await WorkAsync(failures: 1);
        Assert.Equal(2, Assert.Single((await SendAsync(peer, new PlaybookList(Days: 30))).Statistics!.Failures).Count);

        var id = (await SendAsync(peer, new LessonsAdd(Advice))).Id;
        await WorkAsync(failures: 1);
        await WorkAsync(failures: 5);
        var seen = (await SendAsync(peer, new LessonsGet(id))).Evidence!;
        Assert.Equal((6, true), (seen.Shown, seen.Tokens > 0));

        var reply = await CallAsync(agent, "report_outcome", new { lessons = new[] { Advice.Replace("send", "never send", StringComparison.Ordinal) } });
        Assert.Contains($"It may contradict lesson {id[..8]}: {Advice}", reply, StringComparison.Ordinal);
        await CallAsync(agent, "remember", new { confirm = GetIds(reply)[0] });
        Assert.Equal(0, (await SendAsync(peer, new PlaybookList(Days: 30))).Statistics!.Conflicting);

        async Task WorkAsync(int failures)
        {
            for (var i = 0; i < failures; i++)
            {
                await CallAsync(agent, "call_tool", new { tool, arguments = new { fail = "euros" } });
            }

            await CallAsync(agent, "call_tool", new { tool, arguments = new { } });
            await CallAsync(agent, "report_outcome", new { score = 1 });
        }
    }

    [Theory]
    [InlineData(true, "If the customer lookup returns 404, pad the ID to eight digits.")]
    [InlineData(true, "404 no such customer means that you must pad the ID to eight digits.")]
    [InlineData(true, "The CRM answers \"no such customer\" unless you pad the ID to eight digits.")]
    [InlineData(false, "If the customer lookup returns 404, pad the ID to eight digits.")]
    [InlineData(false, "404 no such customer means that you must pad the ID to eight digits.")]
    [InlineData(false, "The CRM answers \"no such customer\" unless you pad the ID to eight digits.")]
    [Nightly]
    public async Task Short_error_of_a_network_tool_brings_its_lesson(bool hasModel, string lesson)
    {
        var site = await Network.StartSiteAsync(app => app.MapPost("/", () => Results.Text("no such customer", statusCode: 404)));
        var peer = await Network.StartAsync("ada", options =>
            options with
            {
                Learning = options.Learning with { Embedder = hasModel ? OnnxModel.Default : null },
            }
        );
        var register = new ToolRegister("crm.customer_lookup", "Finds a buyer.", JsonElement.Parse("""{"type":"object"}"""), new("http", site.Urls.First()));
        var tool = (await SendAsync(peer, register)).ToolId;
        await SendAsync(peer, new LessonsAdd(lesson));
        await SendAsync(peer, new LessonsAdd("The docs site returns 404 until its cache is purged."));
        await using var agent = await ConnectAsync(peer);

        var reply = await CallAsync(agent, "call_tool", new { tool, arguments = new { } });

        Assert.True(reply.Contains(lesson, StringComparison.Ordinal), reply);
        Assert.DoesNotContain("docs site", reply, StringComparison.Ordinal);
    }

    private static List<string> GetIds(string text) => [.. ShortId().Matches(text).Select(match => match.Value)];

    private static List<string> GetListedTools(string text) =>
        [.. text.Split('\n').Where(line => line.StartsWith("  tool: ", StringComparison.Ordinal)).Select(line => line["  tool: ".Length..])];

    private static async Task<string> RegisterAsync(
        TestPeer peer,
        CountingTool backend,
        string name,
        string description,
        decimal price = 0,
        string audience = "public"
    )
    {
        var provider = new ToolProvider("http", backend.Url.ToString());
        return (
            await SendAsync(peer, new ToolRegister(name, description, JsonElement.Parse("""{"type":"object"}"""), provider, Price: price, Audience: audience))
        ).ToolId;
    }

    private static async Task<TResult> SendAsync<TResult>(TestPeer peer, IRequest<TResult> request)
    {
        using var api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory, Folder = null });
        return await api.CallAsync(request);
    }

    private static async Task<string> CallAsync(McpClient client, string tool, object arguments)
    {
        var result = await client.CallToolAsync(tool, JsonSerializer.SerializeToElement(arguments).Deserialize<Dictionary<string, object?>>());
        return string.Join('\n', result.Content.OfType<TextContentBlock>().Select(block => block.Text));
    }

    private static Task<McpClient> ConnectAsync(TestPeer peer, string? pin = null)
    {
        var (url, token) = peer.Api.Address;
        var headers = new Dictionary<string, string> { ["Authorization"] = $"Bearer {token}", [McpEndpoint.RunHeader] = AgentRunCache.NewId() };
        if (peer.Get<IPeerDirectory>().Circles is [var circle])
        {
            headers[RequestScope.CircleHeader] = circle.Name;
        }

        if (pin is not null)
        {
            headers[McpEndpoint.PinHeader] = pin;
        }

        return McpClient.CreateAsync(
            new HttpClientTransport(new HttpClientTransportOptions { Endpoint = new Uri(url, "mcp"), AdditionalHeaders = headers }),
            new McpClientOptions { ProtocolVersion = "2025-11-25" }
        );
    }

    [GeneratedRegex(@"\b[0-9a-f]{8}\b")]
    private static partial Regex ShortId();
}
