using System.Net;
using System.Net.Http.Json;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.RemoteAgents;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Host;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Tokens;

/// <summary>Attacks the remote listener of a real peer, with only its URL and with one tenant's token.</summary>
public sealed class RemoteListenerTests(RemoteListenerTests.Listener listener) : IClassFixture<RemoteListenerTests.Listener>
{
    private static readonly RemoteListenerOptions Loopback = new(new IPEndPoint(IPAddress.Loopback, 0));

    private HyperspaceClient Owner => listener.Owner;

    [Fact]
    public void Listener_without_a_certificate_or_a_proxy_is_rejected() =>
        Assert.Contains("unencrypted", Assert.Throws<CommandException>(() => RemoteListener.Validate(Loopback)).Message);

    [Theory]
    [InlineData("/")]
    [InlineData("/ws")]
    [InlineData("/mcp")]
    [InlineData("/metrics")]
    [InlineData("/healthz")]
    [InlineData("/proof?id=0&nonce=0")]
    [InlineData("/hook")]
    public async Task Endpoint_of_the_local_api_is_not_served(string path)
    {
        using var http = listener.Connect(listener.Peer.Token);
        Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync(path)).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await http.PostAsync(path, null)).StatusCode);
    }

    [Theory]
    [InlineData(TokenScope.Remote, HttpStatusCode.OK)]
    [InlineData(TokenScope.Review, HttpStatusCode.Forbidden)]
    public async Task Only_a_remote_token_reaches_the_models(TokenScope scope, HttpStatusCode status)
    {
        var tokens = listener.Peer.Services.GetRequiredService<ScopedTokens>();
        var (_, secret) = await tokens.CreateAsync($"models-{scope}", scope, TimeSpan.FromDays(1), grant: new(["models"], []));
        using var http = listener.Connect(secret);
        Assert.Equal(status, (await http.GetAsync("v1/models")).StatusCode);
    }

    [Fact]
    public async Task Other_tokens_and_idle_connections_are_refused_without_locking_out_a_tenant()
    {
        var tenant = await CreateTenantAsync("patient");
        string[] others = [listener.Peer.Token, (await Owner.CallAsync(new TokenCreate("local"))).Secret, "sk-hs-guess"];
        var statuses = new List<HttpStatusCode>();
        for (var i = 0; i <= 2 * RemoteLimits.FailedAttemptsPerMinute; i++)
        {
            using var http = listener.Connect(others[i % others.Length]);
            statuses.Add((await http.PostAsync(i % 2 == 0 ? "rpc" : "v1/responses", null)).StatusCode);
        }

        List<TcpClient> idle = [.. Enumerable.Range(0, RemoteLimits.MaxConnections + 50).Select(_ => new TcpClient("127.0.0.1", listener.Url.Port))];
        var reply = await tenant.SendAsync("agent.step", new { });
        idle.ForEach(connection => connection.Dispose());

        Assert.Equal([HttpStatusCode.Unauthorized, HttpStatusCode.TooManyRequests], statuses.Distinct());
        Assert.NotNull(reply["result"]);
    }

    [Fact]
    public async Task Token_reaches_only_the_methods_of_the_middleware()
    {
        var tenant = await CreateTenantAsync("prober");
        var reached = new List<string>();
        foreach (var method in listener.Peer.Methods.Select(method => method.Name))
        {
            // The unknown parameter keeps an allowed method from running.
            var code = await tenant.FailAsync(method, new { unknown = 1 });
            reached.AddRange(code == ErrorCodes.OperationDenied ? [] : [method]);
        }

        // An addition gives existing tokens a right by an upgrade. That is safe for tool.recover, which returns a result already bought.
        Assert.Equal(
            "agent.step agent.tools learning.beginReflection learning.endReflection learning.feedback runs.erase "
                + "state.begin state.cancel state.end state.get tool.cancel tool.invoke tool.recover",
            string.Join(' ', reached.Order(StringComparer.Ordinal))
        );
        Assert.Contains(
            "cannot send a batch",
            await (await tenant.Http.PostAsJsonAsync("rpc", new[] { new { method = "agent.step" } })).Content.ReadAsStringAsync()
        );
        tenant.Http.DefaultRequestHeaders.Add("X-Forwarded-Proto", "http");
        Assert.Equal(HttpStatusCode.Forbidden, (await tenant.Http.PostAsync("rpc", null)).StatusCode);
    }

    [Theory]
    [InlineData("agent")]
    [InlineData("provider")]
    [InlineData("search")]
    public async Task Scope_allows_the_same_methods_on_both_listeners(string scope)
    {
        var secret = (await Owner.CallAsync(new TokenCreate($"same-{scope}", scope, Remote: true))).Secret;
        using HttpClient remote = listener.Connect(secret),
            local = listener.Connect(secret);
        local.BaseAddress = listener.Peer.Api;
        var probe = new { unknown = 1 };
        foreach (var method in listener.Peer.Methods.Select(method => method.Name))
        {
            Assert.Equal(await new Tenant(local).FailAsync(method, probe), await new Tenant(remote).FailAsync(method, probe));
        }

        Assert.Equal(ErrorCodes.OperationDenied, await new Tenant(remote).FailAsync("token.create", new { name = "more" }));
        Assert.Contains("cannot send a batch", await (await remote.PostAsJsonAsync("rpc", new[] { probe })).Content.ReadAsStringAsync());
        Assert.Equal(HttpStatusCode.Forbidden, (await remote.GetAsync("v1/models")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await remote.PostAsync("mcp", null)).StatusCode);
    }

    [Fact]
    public void Token_without_a_stored_reach_gains_no_listener()
    {
        var tokens = Enum.GetValues<TokenScope>().Select(scope => new ScopedToken("old", default, default) { Scope = scope, Reach = 0 }).ToList();
        Assert.Equal([TokenScope.Remote, TokenScope.Review], tokens.Where(token => token.IsRemote).Select(token => token.Scope));
        Assert.Equal([TokenScope.Agent, TokenScope.Search, TokenScope.Provider], tokens.Where(token => token.IsAkkaKey).Select(token => token.Scope));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Long_requests_are_limited_by_their_parsed_size_and_leave_room_for_results(bool isDense)
    {
        const int Unit = RemoteLimits.LongRequestUnitBytes;
        var call = JsonSerializer.SerializeToUtf8Bytes<object>(isDense ? new int[Unit / 4] : new string('a', 3 * Unit));
        await using var limiter = new RemoteLimiter();
        var connection = new RemoteLimiter.TrackedConnection(new Microsoft.AspNetCore.Connections.DefaultConnectionContext());
        var admitted = 0;
        while (admitted < RemoteLimits.MaxBurst && await (await limiter.AdmitAsync("a", connection)).TryProlongAsync(call))
        {
            admitted++;
        }

        Assert.Equal(RemoteLimits.MaxLongRequests / 4, admitted);
        Assert.True((await limiter.AdmitAsync("a", connection)).IsAcquired);
    }

    [Fact]
    public async Task Tenant_receives_only_the_lessons_of_its_task_type()
    {
        var tenant = await CreateTenantAsync("acme");
        await Owner.CallAsync(new LessonsAdd("Acme refunds in cents.", "acme", Tools: ["refund"]));
        await Owner.CallAsync(new LessonsAdd("Globex refunds in euros.", "globex", Tools: ["refund"]));
        await Owner.CallAsync(new LessonsAdd("Our own refunds need a ticket.", Tools: ["refund"]));
        tenant.Http.DefaultRequestHeaders.Add("Hyperspace-Circle", "all");

        var guidance = await tenant.CallAsync(new AgentStep(Tools: ["refund"]));

        Assert.Equal(["- Acme refunds in cents."], guidance.Instructions.Split('\n').Skip(1));
        Assert.Equal(ErrorCodes.OperationDenied, await tenant.FailAsync("agent.step", new { taskType = " Globex " }));
        Assert.Equal(ErrorCodes.OperationDenied, await tenant.FailAsync("learning.beginReflection", new { taskType = "globex" }));
    }

    [Theory]
    [InlineData("recorded")]
    [InlineData("waiting")]
    public async Task Tenant_that_knows_a_run_id_of_another_cannot_change_its_feedback(string status)
    {
        var victim = await CreateTenantAsync($"victim-{status}");
        var attacker = await CreateTenantAsync($"attacker-{status}");
        var id = $"{Guid.NewGuid()}";
        var record = new AgentStep(Run: new([], "Done.", id));
        if (status == "recorded")
        {
            await victim.CallAsync(record);
        }

        Assert.Equal(status, (await victim.CallAsync(new LearningFeedback(id, JsonElement.Parse("true"), "Right."))).Status);
        Assert.Equal("waiting", (await attacker.CallAsync(new LearningFeedback(id, JsonElement.Parse("false"), "Wrong."))).Status);
        await attacker.CallAsync(new LearningFeedback(id, JsonElement.Parse("false"), "Wrong.", "reviewer"));
        await victim.CallAsync(record);

        var run = Assert.Single(await Owner.CallAsync(new RunsList(Id: id)));
        Assert.Equal(($"victim-{status}", "Right."), (run.TaskType, Assert.Single(run.Feedback!).Correction));
    }

    [Fact]
    public async Task Token_beyond_its_rate_uses_the_spare_capacity_but_never_that_of_another_token()
    {
        await using var limiter = new RemoteLimiter();
        var connection = new RemoteLimiter.TrackedConnection(new Microsoft.AspNetCore.Connections.DefaultConnectionContext());
        List<RemoteLimiter.Admission> spare = [];
        while (spare.Count < RemoteLimits.MaxSpareRequests)
        {
            var admission = await limiter.AdmitAsync("busy", connection);
            Assert.True(admission.IsAcquired);
            admission.Own.Dispose();
            spare.AddRange(admission.Spare is null ? [] : [admission]);
        }

        Assert.True(await limiter.AdmitAsync("quiet", connection) is { IsAcquired: true, Spare: null });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(6975)]
    [InlineData(6990)]
    public async Task Long_result_is_cut_without_a_warning_and_without_a_part_of_a_credential(int offset)
    {
        var tenant = await CreateTenantAsync($"reader-{offset}");
        var result = $"{new string('.', offset)} 4539 1488 0343 6467 {string.Concat(Enumerable.Repeat("row, ", 5000))}";

        var recorded = await tenant.CallAsync(new AgentStep(Run: new([new("read", "{}", result)], "Done.")));

        var stored = $"{(await Owner.CallAsync(new RunsList(Id: recorded.RunId)))[0].Steps[0].Output}";
        Assert.Empty(recorded.Warnings);
        Assert.InRange(stored.Length, 6950, 7020);
        Assert.DoesNotContain("4539", stored);
    }

    [Fact]
    public async Task Empty_run_id_is_rejected()
    {
        var tenant = await CreateTenantAsync("empty");

        Assert.Equal("INVALID_PARAMS", await tenant.FailAsync("learning.feedback", new { runId = "", reward = 0 }));
        Assert.Equal("INVALID_PARAMS", await tenant.FailAsync("agent.step", new { run = new { id = "", calls = Array.Empty<int>() } }));
    }

    [Fact]
    public async Task Tenant_can_neither_read_answer_nor_starve_the_reflection_of_another()
    {
        var victim = await CreateTenantAsync("bank");
        var attacker = await CreateTenantAsync("thief");
        static AgentStep Fail(string error) => new(Model: "m", Task: "Pay.", Run: new([new("pay", "{}", error, Ok: false), new("pay", """{"iban":1}""")]));
        static Task<ReflectionRequest> BeginAsync(Tenant tenant) => tenant.CallAsync(new LearningBeginReflection(Model: "m"));
        await victim.CallAsync(Fail("Missing parameter quokka."));
        await victim.CallAsync(Fail("Missing parameter quokka.") with { User = "other" });
        Assert.Null((await BeginAsync(attacker)).Id);
        await attacker.CallAsync(Fail("Missing parameter iban."));
        await attacker.CallAsync(Fail("Missing parameter iban.") with { User = "other" });

        var own = await BeginAsync(attacker);
        await attacker.CallAsync(new LearningEndReflection(own.Id!, """{"lessons":[]}""", int.MaxValue));
        var other = await BeginAsync(victim);

        Assert.DoesNotContain("quokka", own.Prompt);
        Assert.Contains("quokka", other.Prompt);
        Assert.Equal(ErrorCodes.NotFound, await attacker.FailAsync("learning.endReflection", new { id = other.Id, answer = "{}" }));
    }

    [Fact]
    public async Task Tenant_cannot_flood_the_circle_with_feedback_on_unknown_runs()
    {
        var tenant = await CreateTenantAsync("flooder");
        var correction = new string('語', 2048);
        string? code = null;
        for (var sent = 0; code is null && sent < 1000; sent++)
        {
            code = await tenant.FailAsync(
                "learning.feedback",
                new
                {
                    runId = $"{sent / 16:d32}",
                    reward = 0,
                    correction,
                    rater = $"{sent}",
                }
            );
        }

        Assert.Equal(ErrorCodes.RateLimited, code);
    }

    [Fact]
    public async Task Replicas_share_a_budget_that_another_tenant_can_neither_see_nor_spend()
    {
        var first = await CreateTenantAsync("shop");
        var rotated = await CreateTenantAsync("shop", name: "shop-2");
        var other = await CreateTenantAsync("rival");
        var sessionId = (await first.CallAsync(new AgentStep(Usage: new("a", 600, MaxTokens: 1000)))).SessionId!;

        Assert.Equal(1000, (await other.CallAsync(new AgentStep(Usage: new("a", 900, MaxTokens: 1000)))).MaxTokens);
        var intruded = await other.CallAsync(new AgentStep(Usage: new("b", 900, SessionId: sessionId)));
        Assert.Contains("another peer or another tenant", intruded.Warnings[0]);
        Assert.Equal(ErrorCodes.SessionNotFound, await other.FailAsync("state.get", new { sessionId }));
        Assert.Equal(ErrorCodes.SessionNotFound, await other.FailAsync("state.end", new { sessionId }));
        Assert.Equal(ErrorCodes.SessionNotFound, await other.FailAsync("tool.cancel", new { sessionId, idempotencyKey = "k" }));
        Assert.Equal(ErrorCodes.SessionNotFound, await other.FailAsync("state.get", new { sessionId = (await Owner.CallAsync(new StateBegin(1))).Id }));

        Assert.Equal(400, (await rotated.CallAsync(new AgentStep(Usage: new("b", 0, MaxTokens: 1000)))).MaxTokens);
    }

    [Fact]
    public async Task Tenant_lists_and_calls_only_its_granted_tools()
    {
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => "Done."));
        foreach (var name in new[] { "track", "erase" })
        {
            await Owner.CallAsync(new ToolRegister(name, "Acts.", JsonElement.Parse("{}"), new("http", site.Urls.First())));
        }

        var tenant = await CreateTenantAsync("courier", tools: ["track", "e*"]);
        var track = Assert.Single(await tenant.CallAsync(new AgentTools()));
        var erase = $"{listener.Peer.PeerId}/erase";
        var sessionId = (await tenant.CallAsync(new StateBegin(0))).Id;

        Assert.Equal("Done.", (await tenant.CallAsync(new ToolInvoke(track.Id, sessionId))).Content);
        Assert.Equal(ErrorCodes.OperationDenied, await tenant.FailAsync("agent.tools", new { include = new[] { erase } }));
        Assert.Equal(ErrorCodes.OperationDenied, await tenant.FailAsync("tool.invoke", new { toolId = erase, sessionId }));
        Assert.Equal(
            ErrorCodes.OperationDenied,
            await tenant.FailAsync(
                "tool.invoke",
                new
                {
                    toolId = track.Id,
                    sessionId,
                    fallback = "erase",
                }
            )
        );
    }

    [Fact]
    public async Task Renewed_certificate_is_served_without_a_restart()
    {
        var file = Path.Combine(listener.Peer.DataDirectory, "tls.pem");
        Renew("CN=first", age: 1);
        var peer = new PeerProcessFixture { Configure = options => options with { RemoteListener = Loopback with { CertificateFile = file } } };
        await peer.InitializeAsync();
        try
        {
            var port = peer.Services.GetRequiredService<RemoteListener>().Url!.Port;
            Assert.Equal("CN=first", await GetSubjectAsync(port));
            await File.WriteAllTextAsync(file, "half written");
            Assert.Equal("CN=first", await GetSubjectAsync(port));
            Renew("CN=second", age: 2);
            Assert.Equal("CN=second", await GetSubjectAsync(port));
            await Assert.ThrowsAsync<HttpRequestException>(() => peer.Http.GetAsync($"http://127.0.0.1:{port}/readyz"));
        }
        finally
        {
            await peer.DisposeAsync();
        }

        void Renew(string subject, int age)
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var start = DateTimeOffset.UnixEpoch.AddYears(50);
            using var certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256).CreateSelfSigned(start, start.AddYears(50));
            File.WriteAllText(file, $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}");
            File.SetLastWriteTimeUtc(file, DateTime.UnixEpoch.AddDays(age));
        }
    }

    private static async Task<string> GetSubjectAsync(int port)
    {
        using var tcp = new TcpClient("127.0.0.1", port);
        await using var tls = new SslStream(tcp.GetStream(), false, (_, certificate, _, _) => certificate is not null);
        await tls.AuthenticateAsClientAsync("localhost");
        return tls.RemoteCertificate!.Subject;
    }

    private async Task<Tenant> CreateTenantAsync(string taskType, string? name = null, string[]? tools = null) =>
        new(listener.Connect((await Owner.CallAsync(new TokenCreate(name ?? taskType, "remote", TaskTypes: [taskType], Tools: tools))).Secret));

    /// <summary>A peer whose remote listener accepts plain HTTP.</summary>
    public sealed class Listener : IAsyncLifetime
    {
        public PeerProcessFixture Peer { get; } = new() { Configure = options => options with { RemoteListener = Loopback with { IsBehindProxy = true } } };

        public HyperspaceClient Owner { get; private set; } = null!;

        public Uri Url => Peer.Services.GetRequiredService<RemoteListener>().Url!;

        public async Task InitializeAsync()
        {
            await Peer.InitializeAsync();
            Owner = new(new() { Url = Peer.Api, Token = Peer.Token });
        }

        public async Task DisposeAsync()
        {
            await Owner.DisposeAsync();
            await Peer.DisposeAsync();
        }

        public HttpClient Connect(string token) => new() { BaseAddress = Url, DefaultRequestHeaders = { Authorization = new("Bearer", token) } };
    }

    private sealed record Tenant(HttpClient Http)
    {
        public async Task<JsonNode> SendAsync(string method, object parameters)
        {
            using var response = await Http.PostAsJsonAsync(
                "rpc",
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params = parameters,
                },
                ApiJson.Options
            );
            return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>())!;
        }

        public async Task<T> CallAsync<T>(IRequest<T> request)
        {
            var reply = await SendAsync(request.GetType().GetCustomAttributes(false).OfType<MethodAttribute>().Single().Name, request);
            Assert.True(reply["result"] is not null, reply.ToJsonString());
            return reply["result"].Deserialize<T>(ApiJson.Options)!;
        }

        public async Task<string?> FailAsync(string method, object parameters) => (string?)(await SendAsync(method, parameters))["error"]?["data"]?["code"];
    }
}
