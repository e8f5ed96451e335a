using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json;
using Akka.Hosting;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Hosting;
using Hyperspace.Client.Remoting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Hyperspace.Tests.Host;

/// <summary>Tests <c>AddHyperspace</c> in a generic host, against a real peer.</summary>
public sealed class HyperspaceClientHostingTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private readonly ClientLogCapture _log = new();

    [Fact]
    public void Configuration_sets_every_option_and_rejects_a_misspelled_one()
    {
        using IHost host = Build(_ => { }, "Budget=2.5", "DrainTimeout=00:02:00"),
            misspelled = Build(_ => { }, "Tokn=x");
        var options = host.Services.GetRequiredService<IOptions<HyperspaceClientOptions>>().Value;
        Assert.Equal((peer.Token, 2.5m, 2d), (options.Token, options.Budget.Max, options.DrainTimeout.TotalMinutes));
        Assert.DoesNotContain(peer.Token, $"{options}");
        Assert.Contains("Tokn", Assert.Throws<InvalidOperationException>(misspelled.Services.GetRequiredService<HyperspaceClient>).Message);
    }

    [Fact]
    public async Task Tool_describes_its_inputs_and_gets_a_scope_and_the_callers_trace()
    {
        ConcurrentQueue<UnitOfWork> units = [];
        using var host = await StartAsync(hyperspace =>
            hyperspace.AddTool("plan", "Plans.", ([Description("The due day.")] DayOfWeek day, IEnumerable<int> hours, UnitOfWork unit) =>
            {
                units.Enqueue(unit);
                return $"{day} {hours.Sum()} {Activity.Current?.TraceId}";
            })
        );
        var client = host.Services.GetRequiredService<HyperspaceClient>();
        var schema = (await client.CallAsync(new ToolDiscover("plan"))).List![0].InputSchema.ToString();
        Assert.Matches("The due day.*Friday.*hours", schema);
        Assert.DoesNotContain("unit", schema);

        using var trace = new Activity("order") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        int[] hours = [1, 2];
        Assert.Equal($"Friday 3 {trace.TraceId}", (await client.CallToolAsync("plan", new { Day = DayOfWeek.Friday, hours })).Content);
        await client.CallToolAsync("plan", new { Day = "Monday", hours });
        Assert.Equal([true, true], units.Distinct().Select(unit => unit.IsDisposed));
    }

    [Fact]
    public async Task Repeated_batch_finds_its_session_and_its_task()
    {
        using var host = await StartAsync(hyperspace => hyperspace.AddWorker("echo", (string text) => text, price: 0.0001m));
        var client = host.Services.GetRequiredService<HyperspaceClient>();
        Assert.Equal(await RunBatchAsync(), await RunBatchAsync());

        async Task<string> RunBatchAsync()
        {
            var session = await client.CallAsync(new StateBegin(Budget: 0.5m, IdempotencyKey: "book"));
            Assert.Equal("a", (await client.RunTaskAsync("echo", "a", sessionId: session.Id, idempotencyKey: "book/0")).GetOutput<string>());
            return Assert.Single(await client.CallAsync(new RecursiveList(SessionId: session.Id))).TaskId;
        }
    }

    [Fact]
    public async Task Worker_takes_a_record_rejects_other_input_and_asks_questions()
    {
        using var host = await StartAsync(hyperspace =>
            hyperspace
                .AddWorker("double", (Order order) => order with { Count = 2 * order.Count })
                .AddWorker("greet", (string text, TaskContext task) => task.Answers is [var name] ? $"{text}, {name.Answer}" : task.Ask("Whom?"))
        );
        var client = host.Services.GetRequiredService<HyperspaceClient>();
        Assert.Equal(new("a", 4), (await client.RunTaskAsync("double", new Order("a", 2))).GetOutput<Order>());
        Assert.Equal(new("b", 2), (await client.RunTaskAsync("double", """{"sku":"b"}""")).GetOutput<Order>());
        var rejected = await client.RunTaskAsync("double", new { Count = 1 });
        Assert.Equal(1, rejected.Steps[0].Attempts);
        Assert.Matches("Invalid input.*sku", Assert.Throws<HyperspaceException>(rejected.GetOutput<Order>).Message);

        var asked = await client.RunTaskAsync("greet", "Hello");
        Assert.Equal("Hello, Ada", (await client.CallAsync(new RecursiveAnswer(asked.TaskId, ApiJson.From("Ada")))).GetOutput<string>());
    }

    [Fact]
    public async Task Handler_receives_only_the_files_that_its_peer_has_checked()
    {
        using var host = await StartAsync(hyperspace =>
            hyperspace
                .AddWorker("file", (StoredFile file) => file.Hash)
                .AddWorker("letter", (Letter letter) => letter.File?.Hash ?? $"{letter.Extra}")
                .AddTool("file", "Reads.", ([Description("The scan.")] StoredFile file) => file.Hash)
                .AddTool("letter", "Reads.", (Letter letter) => letter.File?.Hash ?? "none")
        );
        var client = host.Services.GetRequiredService<HyperspaceClient>();
        var (own, secret) = (await client.UploadAsync([1]), await client.UploadAsync([2]));
        var text = $"{secret.ToJsonElement()}";
        var upper = Parse(text.Replace("$file", "$FILE", StringComparison.Ordinal));
        var both = Parse($$"""{"$file":"{{own.Hash}}","$FILE":"{{secret.Hash}}","size":1}""");

        (string Worker, object Input)[] forged =
        [
            ("file", text),
            ("file", upper),
            ("letter", new { file = upper }),
            ("letter", $$"""{"file":{{text}}}"""),
            ("letter", $$"""{"extra":[{{text}}]}"""),
        ];
        foreach (var (worker, input) in forged)
        {
            Assert.Contains("Invalid input", (await client.RunTaskAsync(worker, input)).Error);
        }

        Assert.Equal("INVALID_PARAMS", (await Assert.ThrowsAsync<HyperspaceException>(() => client.CallToolAsync("file", new { file = upper }))).Code);
        Assert.Equal(own.Hash, (await client.RunTaskAsync("letter", new { file = both })).GetOutput<string>());
        Assert.Equal(own.Hash, (await client.CallToolAsync("file", new { file = both })).Content);
        Assert.Equal(own.Hash, (await client.CallToolAsync("letter", new { file = both })).Content);
        Assert.Equal("none", (await client.CallToolAsync("letter", new Letter())).Content);
        var schemas = (await client.CallAsync(new ToolDiscover("file"))).List!.Select(tool => $"{tool.InputSchema}");
        Assert.Contains(schemas, schema => schema.Contains("$file") && schema.Contains("The scan."));

        static JsonElement Parse(string json) => JsonSerializer.Deserialize<JsonElement>(json);
    }

    [Fact]
    public async Task Failure_of_a_handlers_own_request_is_logged_instead_of_blaming_the_caller()
    {
        using var host = await StartAsync(hyperspace =>
            hyperspace.AddTool("peek", "Fails.", (HyperspaceClient own) => own.CallAsync(new StateGet("ses_none")))
        );
        var failed = await Assert.ThrowsAsync<HyperspaceException>(() => host.Services.GetRequiredService<HyperspaceClient>().CallToolAsync("peek"));
        Assert.Contains("unexpected error", failed.Message);
        Assert.Equal("SESSION_NOT_FOUND", Assert.IsType<HyperspaceException>(Assert.Single(_log.Entries).Error).Code);
    }

    [ThoroughFact]
    public async Task Host_starts_before_its_peer_and_becomes_healthy()
    {
        var late = Path.Combine(peer.DataDirectory, "late");
        using var host = Build(
            hyperspace => hyperspace.AddWorker("late", () => "served").Services.AddAkka("app", akka => akka.WithHyperspace()),
            "Url=",
            $"DataDirectory={late}"
        );
        await host.StartAsync();
        Assert.False(await IsHealthyAsync(host));
        var task = host.Services.GetRequiredService<ActorRegistry>().Get<HyperspacePeer>().CallAsync(new RecursiveRun("a", "late"));

        Directory.CreateSymbolicLink(late, peer.DataDirectory);
        Assert.Equal("served", (await task).GetOutput<string>());
        Assert.True(await IsHealthyAsync(host));
        await host.StopAsync();
    }

    private static async Task<bool> IsHealthyAsync(IHost host) =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Status == HealthStatus.Healthy;

    private async Task<IHost> StartAsync(Action<HyperspaceBuilder> configure)
    {
        var host = Build(configure);
        await host.StartAsync();
        await Eventually.TrueAsync(() => IsHealthyAsync(host));
        return host;
    }

    private IHost Build(Action<HyperspaceBuilder> configure, params string[] settings) =>
        new HostBuilder()
            .ConfigureAppConfiguration(config =>
                config.AddCommandLine([$"Hyperspace:Url={peer.Api}", $"Hyperspace:Token={peer.Token}", .. settings.Select(s => $"Hyperspace:{s}")])
            )
            .ConfigureServices(services => configure(services.AddScoped<UnitOfWork>().AddSingleton<ILogger<HyperspaceClient>>(_log).AddHyperspace()))
            .Build();

    private sealed record Order(string Sku, int Count = 1);

    private sealed record Letter(StoredFile? File = null, JsonElement? Extra = null);

    private sealed class UnitOfWork : IDisposable
    {
        public bool IsDisposed { get; private set; }

        public void Dispose() => IsDisposed = true;
    }
}
