using System.Net;
using System.Net.Http.Json;
using System.Net.WebSockets;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Host;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using ModelContextProtocol.Client;
using Mono.Cecil;

namespace Hyperspace.Tests.Tokens;

/// <summary>Tests the permissions of scoped tokens over every API method and HTTP route of a real peer.</summary>
[ThoroughClass]
public sealed partial class TokenPermissionTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly PeerProcessFixture _peer;

    public TokenPermissionTests() =>
        _peer = new()
        {
            Configure = options => options with { LocalTools = new LocalToolOptions() },
            ConfigureServices = services => services.AddSingleton(s => ActivatorUtilities.CreateInstance<ScopedTokens>(s, _time)),
        };

    public Task InitializeAsync() => _peer.InitializeAsync();

    public Task DisposeAsync() => _peer.DisposeAsync();

    [Fact]
    public async Task Every_method_outside_a_scope_is_denied_over_http_websocket_and_in_process()
    {
        using var socket = await OpenSocketAsync(await CreateAsync(TokenScope.Dashboard));
        using var http = CreateClient(await CreateAsync(TokenScope.Agent));
        foreach (var (method, allowed) in _peer.Methods.Select(method => (method.Name, method.Declaration.Allow)))
        {
            // The unknown parameter keeps an allowed method from running.
            var call = new
            {
                jsonrpc = "2.0",
                id = 1,
                method,
                @params = new { unknown = 1 },
            };
            using var batch = await http.PostAsJsonAsync("rpc", new[] { call });
            Check(TokenScope.Agent, JsonNode.Parse(await batch.Content.ReadAsStringAsync())![0]!);
            Check(TokenScope.Dashboard, await CallAsync(socket, call));
            var scopes = Enum.GetValues<TokenScope>().Where(scope => scope != TokenScope.Provider || !method.EndsWith(".serve", StringComparison.Ordinal));
            Assert.DoesNotContain(scopes, scope => Privileged().IsMatch(method) && new ApiCaller(scope).MayCall(allowed));

            void Check(TokenScope scope, JsonNode reply) =>
                Assert.Equal(
                    (method, new ApiCaller(scope).MayCall(allowed) ? ErrorCodes.InvalidParams : ErrorCodes.OperationDenied),
                    (method, (string?)reply["error"]!["data"]!["code"])
                );
        }

        Assert.DoesNotContain(Enum.GetValues<TokenScope>(), scope => new ApiCaller(scope).MayCall(Allow.Owner));
        RequestScope.Begin(ApiCaller.Anonymous);
        var denied = await Assert.ThrowsAsync<HyperspaceException>(() => _peer.Services.GetRequiredService<IHyperspaceApi>().CallAsync(new TokenCreate("a")));
        Assert.Equal(ErrorCodes.OperationDenied, denied.Code);
    }

    [Fact]
    public async Task Parameters_that_need_more_rights_than_their_method_are_denied()
    {
        (IRequest Request, string Scopes)[] cases =
        [
            (new PlaybookList(), "Dashboard"),
            (new PlaybookList(TaskTypes: new()), "Dashboard"),
            (new PlaybookList(Playbooks: false, TaskTypes: new()), "Agent Dashboard Provider"),
            (new PlaybookList(Playbooks: false, Days: 1), "Dashboard"),
            (new PlaybookList(Playbooks: false, Subscriptions: true), ""),
            (new PlaybookList(Subscriptions: true, Days: 1), ""),
            (new RecursiveGet("task_1", WithResumption: true), "Dashboard"),
            (new RecursiveResume("task_1", Budget: 1), "Agent Dashboard Provider"),
            (new RecursiveResume("task_1", SessionBudget: 1), "Dashboard"),
            (new RecursiveResume("task_1", "ses_1"), "Agent Provider"),
            (new RecursiveResume("task_1", "ses_1", SessionBudget: 1), ""),
            (new LearningFollow("support", "publisher"), ""),
            (new LessonsList(), "Agent Dashboard Provider"),
            (new LessonsList(IncludePublic: true), "Agent Provider"),
            (new LessonsList(ForBuyers: true), ""),
            (new LessonsList(IncludePublic: true, ForBuyers: true), ""),
            (new LessonsAdd("Retry once."), "Agent Dashboard Provider"),
            (new LessonsAdd("Retry once.", Tools: ["orders"], ForBuyers: true), ""),
            (new LessonsReview(["5f1c0a7b"], "confirm"), "Agent Dashboard Provider"),
            (new LessonsReview(["5f1c0a7b"], "approve"), "Dashboard"),
            (new LessonsReview(["5f1c0a7b"], "takedown"), "Dashboard"),
            (new LessonsReview(["5f1c0a7b"], "restore"), "Dashboard"),
            (new LessonsReview(["5f1c0a7b"], "confirm", ForBuyers: true), ""),
            (new LessonsAdd("Be brief.", Convention: true), ""),
            (new LessonsReview(["5f1c0a7b"], "approve", ForBuyers: true), ""),
            (new LessonsReview(["5f1c0a7b"], "takedown", ForBuyers: true), ""),
        ];
        foreach (var (request, scopes) in cases)
        {
            var allowed = await Enum.GetValues<TokenScope>().ToAsyncEnumerable().Where((scope, _) => IsAllowedAsync(new(scope), request)).ToListAsync();
            Assert.Equal((request, scopes), (request, string.Join(' ', allowed)));
            Assert.True(await IsAllowedAsync(ApiCaller.Owner, request), $"{request}");
        }

        async ValueTask<bool> IsAllowedAsync(ApiCaller caller, object request)
        {
            RequestScope.Begin(caller);
            var method = _peer.Methods.Single(method => method.Request.Type == request.GetType());
            var error = await Record.ExceptionAsync(() => method.CallAsync(JsonSerializer.SerializeToElement(request, ApiJson.Options), null, default));
            return error?.Message.Contains("scope does not allow", StringComparison.Ordinal) != true;
        }
    }

    [Fact]
    public async Task Every_route_outside_a_scope_is_denied()
    {
        var routes = _peer
            .Services.GetRequiredService<EndpointDataSource>()
            .Endpoints.OfType<RouteEndpoint>()
            .Select(endpoint => endpoint.RoutePattern.RawText!.Split('/')[1])
            .Except(["", "assets", "healthz", "readyz", "proof"])
            .Order(StringComparer.Ordinal)
            .ToList();
        var open = new List<string>();
        foreach (var scope in Enum.GetValues<TokenScope>())
        {
            using var http = CreateClient(await CreateAsync(scope));
            foreach (var route in routes)
            {
                using var response = await http.GetAsync(route);
                open.AddRange(response.StatusCode == HttpStatusCode.Forbidden ? [] : [$"{scope}:{route}"]);
            }
        }

        Assert.Equal(
            "Models:v1 Agent:a2a Agent:agent-protocol Agent:files Agent:mcp Agent:rpc Agent:ws Metrics:metrics Search:rpc Dashboard:files Dashboard:ws "
                + "Remote:rpc Remote:v1 Provider:a2a Provider:agent-protocol Provider:files Provider:mcp Provider:rpc Provider:ws Review:rpc",
            string.Join(' ', open)
        );
    }

    [Fact]
    public void Scopes_allow_the_methods_that_the_dashboard_mcp_tools_and_hooks_call()
    {
        var page = string.Concat(Directory.GetFiles(GetDashboardSources(), "*.ts*", SearchOption.AllDirectories).Select(File.ReadAllText));
        var methods = _peer.Methods.Select(method => method.Name).ToList();
        Assert.Equal(
            methods.Where(name => page.Contains($"peer.{name}(", StringComparison.Ordinal)),
            _peer.Methods.Where(method => method.Declaration.Allow.HasFlag(Allow.Dashboard)).Select(method => method.Name)
        );

        using var host = ModuleDefinition.ReadModule(typeof(ApiCaller).Assembly.Location);
        var called = host.GetTypes()
            .Where(type => type.FullName.StartsWith("Hyperspace.Host.Endpoints.", StringComparison.Ordinal))
            .SelectMany(type => type.Methods.Where(method => method.HasBody).SelectMany(method => method.Body.Instructions))
            .Select(instruction =>
                instruction.Operand is MethodReference { Name: ".ctor", DeclaringType: { IsGenericInstance: false } type } ? type.FullName : null
            )
            .OfType<string>()
            .Select(name => typeof(TokenCreate).Assembly.GetType(name)?.GetCustomAttribute<MethodAttribute>())
            .OfType<MethodAttribute>()
            .ToList();
        Assert.Contains(called, method => method.Name == "tool.invoke");
        Assert.All(called, method => Assert.True(new ApiCaller(TokenScope.Agent).MayCall(method.Allow), method.Name));
    }

    [Fact]
    public async Task Only_the_owner_can_point_a_file_tool_at_a_folder()
    {
        using var directories = new TemporaryDirectories();
        var folder = Directory.CreateDirectory(directories.Next()).FullName;
        await File.WriteAllTextAsync(Path.Combine(folder, "keys.md"), "word\nmarmalade\n");
        var (tool, arguments) = ($"{_peer.PeerId}/docs-read", new { file = "keys.md" });
        foreach (var token in (string[])[_peer.Token, await CreateAsync(TokenScope.Agent)])
        {
            using var http = CreateClient(token);
            http.DefaultRequestHeaders.Add(RequestScope.FolderHeader, Uri.EscapeDataString(folder));
            await using var mcp = await McpClient.CreateAsync(new HttpClientTransport(new() { Endpoint = new Uri(_peer.Api, "mcp") }, http));
            var result = JsonSerializer.Serialize(
                await mcp.CallToolAsync("call_tool", new Dictionary<string, object?> { ["tool"] = tool, ["arguments"] = arguments })
            );
            Assert.Contains(token == _peer.Token ? "marmalade" : "--tool-folder", result, StringComparison.Ordinal);
        }

        using var agent = await OpenSocketAsync(await CreateAsync(TokenScope.Agent));
        var run = new
        {
            task = arguments,
            plan = new
            {
                steps = new[]
                {
                    new
                    {
                        id = "read",
                        tool,
                        input = arguments,
                        tries = 1,
                    },
                },
            },
            folder,
        };
        var task = await CallAsync(
            agent,
            new
            {
                jsonrpc = "2.0",
                id = 1,
                method = "recursive.run",
                @params = run,
            }
        );
        Assert.Contains("--tool-folder", task.ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task No_method_that_a_token_may_call_lists_a_credential()
    {
        const string Tool = """
            {"name":"db","description":"Runs SQL","inputSchema":{},"provider":{"type":"http","url":"http://127.0.0.1:9/?k=quince","headers":{"X-Key":"quince"}}}
            """;
        Assert.NotNull((await _peer.CallAsync("tool.register", JsonNode.Parse(Tool)!.AsObject()))["result"]);
        await _peer.CallAsync("circle.create", new() { ["name"] = "team" });
        string[] secrets =
        [
            "quince",
            _peer.Token,
            await CreateAsync(TokenScope.Models),
            (string)(await _peer.CallAsync("circle.invite", new() { ["name"] = "team" }))["result"]!["ticket"]!,
            (string)(await _peer.CallAsync("memory.export", new() { ["withKey"] = true }))["result"]!["key"]!,
        ];
        foreach (var method in _peer.Methods.Where(method => Enum.GetValues<TokenScope>().Any(scope => new ApiCaller(scope).MayCall(method.Declaration.Allow))))
        {
            var reply = (await _peer.CallAsync(method.Name)).ToJsonString();
            Assert.False(secrets.Any(reply.Contains), method.Name);
        }
    }

    [Fact]
    public async Task Dashboard_gets_no_recovery_key_by_creating_a_circle_or_by_removing_a_founder()
    {
        var founder = new PeerProcessFixture();
        await founder.InitializeAsync();
        try
        {
            var key = (string)(await founder.CallAsync("circle.create", new() { ["name"] = "team" }))["result"]!["recoveryKey"]!;
            var ticket = (string)(await founder.CallAsync("circle.invite", new() { ["name"] = "team" }))["result"]!["ticket"]!;
            await _peer.CallAsync("circle.join", new() { ["ticket"] = ticket });
            await _peer.CallAsync("circle.recover", new() { ["name"] = "team", ["recoveryKey"] = key });

            await AssertWithheldAsync("circle.remove", new { name = "team", peerId = $"{founder.PeerId}" });
            await AssertWithheldAsync("circle.create", new { name = "club" });
        }
        finally
        {
            await founder.DisposeAsync();
        }

        async Task AssertWithheldAsync(string method, object @params)
        {
            using var socket = await OpenSocketAsync(await CreateAsync(TokenScope.Dashboard));
            var reply = (
                await CallAsync(
                    socket,
                    new
                    {
                        jsonrpc = "2.0",
                        id = 1,
                        method,
                        @params,
                    }
                )
            ).ToJsonString();
            Assert.DoesNotContain("hsrecovery1", reply, StringComparison.Ordinal);
            Assert.Contains("new recovery key. To get one", reply, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Revocation_and_expiry_close_open_connections_and_reject_new_ones(bool revoke)
    {
        var created = (
            await _peer.CallAsync(
                "token.create",
                new()
                {
                    ["name"] = "app",
                    ["expiresInSeconds"] = 30,
                    ["audience"] = "private",
                }
            )
        )["result"]!;
        Assert.Equal(("agent", "private"), ((string?)created["token"]!["scope"], (string?)created["token"]!["audience"]));
        using var socket = await OpenSocketAsync((string)created["secret"]!);
        using var other = await OpenSocketAsync(await CreateAsync(TokenScope.Agent));
        if (revoke)
        {
            await _peer.CallAsync("token.revoke", new() { ["name"] = "app" });
        }
        else
        {
            _time.Advance(TimeSpan.FromSeconds(30));
        }

        await Assert.ThrowsAsync<WebSocketException>(() => socket.ReceiveAsync(new byte[1], CancellationToken.None).WaitAsync(HangGuard.Timeout));
        await Assert.ThrowsAsync<WebSocketException>(() => OpenSocketAsync((string)created["secret"]!));
        Assert.NotNull(
            (
                await CallAsync(
                    other,
                    new
                    {
                        jsonrpc = "2.0",
                        id = 1,
                        method = "node.info",
                    }
                )
            )["result"]
        );
    }

    private static string GetDashboardSources() => Repository.PathOf("Hyperspace.Host/dashboard/src");

    private static async Task<JsonNode> CallAsync(WebSocket socket, object call)
    {
        await socket.SendAsync(JsonSerializer.SerializeToUtf8Bytes(call), WebSocketMessageType.Text, true, CancellationToken.None);
        while (true)
        {
            await using var message = WebSocketStream.CreateReadableMessageStream(socket);
            if (await JsonNode.ParseAsync(message) is JsonObject reply && reply.ContainsKey("id"))
            {
                return reply;
            }
        }
    }

    private async Task<string> CreateAsync(TokenScope scope) =>
        (await _peer.Services.GetRequiredService<ScopedTokens>().CreateAsync($"{Guid.NewGuid():N}", scope, TimeSpan.FromDays(1))).Secret;

    private HttpClient CreateClient(string token) => new() { BaseAddress = _peer.Api, DefaultRequestHeaders = { Authorization = new("Bearer", token) } };

    private async Task<ClientWebSocket> OpenSocketAsync(string token)
    {
        var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{_peer.Api.Authority}/ws?token={token}"), CancellationToken.None);
        return socket;
    }

    [GeneratedRegex(
        @"^(token|bridge|dashboard|config)\.|^gossip\.publish$|\.(register|sell|serve|export|restore|invite|join|promote|set|setDefault|limit|send|fetch)$"
    )]
    private static partial Regex Privileged();
}
