using System.Net;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Tests.Host;

/// <summary>Verifies that <c>/healthz</c> and <c>/readyz</c> report the peer's actual state.</summary>
public sealed class HealthTests : LongTimeoutTestKit, IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-peer-");
    private readonly HttpClient _anonymous = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync()
    {
        _anonymous.Dispose();
        _directory.Delete(recursive: true);
        return Task.CompletedTask;
    }

    [ThoroughFact]
    public async Task Endpoints_report_starting_then_ready_then_the_failing_component()
    {
        using var journal = new SqliteConnection($"Data Source={Path.Combine(_directory.FullName, "journal.db")};Pooling=False");
        journal.Open();
        _anonymous.BaseAddress = new Uri($"http://127.0.0.1:{PaidPair.FreePort()}");

        // Startup blocks while this transaction locks the journal file.
        Task<PeerProcess> starting;
        using (journal.BeginTransaction())
        {
            starting = Task.Run(() => PeerProcess.StartAsync(new PeerOptions { DataDirectory = _directory.FullName }, _anonymous.BaseAddress.Port, default));
            Assert.Equal(
                (HttpStatusCode.ServiceUnavailable, "starting"),
                await Eventually.PollAsync(() => StatusAsync("readyz"), answer => answer.Code != default || starting.IsCompleted)
            );
            Assert.Equal((HttpStatusCode.ServiceUnavailable, "starting"), await StatusAsync("healthz"));
            _anonymous.DefaultRequestHeaders.Authorization = new("Bearer", await File.ReadAllTextAsync(Path.Combine(_directory.FullName, "api-token")));
            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await _anonymous.PostAsync("rpc", new StringContent("{}"))).StatusCode);
            _anonymous.DefaultRequestHeaders.Authorization = null;
        }

        await using var peer = await starting;
        Assert.Equal((HttpStatusCode.OK, "ready"), await StatusAsync("readyz"));
        Assert.Equal((HttpStatusCode.OK, "ok"), await StatusAsync("healthz"));

        using (journal.BeginTransaction())
        {
            await Eventually.PollAsync(() => StatusAsync("healthz"), answer => answer == (HttpStatusCode.ServiceUnavailable, "down"));
            var parts = (await HealthAsync())["parts"]!.AsObject();
            Assert.Equal(["journal"], parts.Where(part => part.Value!["status"]!.GetValue<string>() != "ok").Select(part => part.Key));
        }

        await Eventually.PollAsync(() => StatusAsync("healthz"), answer => answer == (HttpStatusCode.OK, "ok"));
    }

    [Fact]
    public async Task Component_reports_its_own_status_and_is_down_if_it_does_not_respond()
    {
        var registry = ActorRegistry.For(Sys);
        var asked = 0;
        foreach (var (name, key) in HealthChecks.Components)
        {
            Func<object?> answer = () => Answer(name);
            registry.TryRegister(key, Sys.ActorOf(Props.Create(() => new StubComponent(answer))));
        }

        object? Answer(string name)
        {
            Interlocked.Increment(ref asked);
            return name switch
            {
                "tools" => new HealthProbeResult("Two servers are lost."),
                "ledger" => new Refusal(ErrorCodes.JournalFailed, "The ledger is restarting."),
                "matrix" => null,
                "sessions" => new Refusal(ErrorCodes.SessionNotFound, "There is none."),
                _ => new HealthProbeResult(),
            };
        }

        await using var services = new ServiceCollection()
            .AddLogging()
            .AddSingleton(TimeProvider.System)
            .AddSingleton<IReadOnlyActorRegistry>(registry)
            .AddPeerHealth(new PeerOptions { DataDirectory = _directory.FullName })
            .PostConfigure<HealthCheckServiceOptions>(options =>
            {
                // Only the component that never responds may time out.
                foreach (var check in options.Registrations.Where(check => check.Name != "matrix"))
                {
                    check.Timeout = HangGuard.Timeout;
                }
            })
            .BuildServiceProvider();
        MakeJournals();
        var health = services.GetRequiredService<PeerHealth>();
        health.MarkStarted();
        var looks = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => health.CheckAsync())).WaitAsync(HangGuard.Timeout);
        Assert.Equal(HealthChecks.Components.Count, asked);
        Assert.Equal("down", looks[0].Status);
        Assert.False(PeerHealth.IsUp(looks[0]));
        Assert.Equal(
            ["ledger: down, The ledger is restarting.", "matrix: down, The health check timed out after 1 s.", "tools: degraded, Two servers are lost."],
            looks[0].Parts!.Where(part => part.Value.Reason is not null).Select(part => $"{part.Key}: {part.Value.Status}, {part.Value.Reason}").Order()
        );
    }

    [Fact]
    public void Every_registered_actor_has_a_health_check()
    {
        // Channels and charges are entities, so their list actors are checked instead. The channel watcher accepts no messages.
        Type[] others = [typeof(ActorKeys.PayerChannels), typeof(ActorKeys.PayeeChannels), typeof(ActorKeys.Charges), typeof(ActorKeys.ChannelWatch)];
        Assert.Equal(
            typeof(ActorKeys).GetNestedTypes().Except(others).Select(key => key.Name).Order(),
            HealthChecks.Components.Values.Select(key => key.Name).Order()
        );
    }

    private void MakeJournals()
    {
        foreach (var file in (string[])["journal.db", "payments.db"])
        {
            File.WriteAllBytes(Path.Combine(_directory.FullName, file), []);
        }
    }

    private async Task<JsonObject> HealthAsync()
    {
        using var answer = await _anonymous.GetAsync("healthz");
        return JsonNode.Parse(await answer.Content.ReadAsStringAsync())!.AsObject();
    }

    private async Task<(HttpStatusCode Code, string? Status)> StatusAsync(string path)
    {
        try
        {
            using var answer = await _anonymous.GetAsync(path);
            return (answer.StatusCode, JsonNode.Parse(await answer.Content.ReadAsStringAsync())!["status"]!.GetValue<string>());
        }
        catch (HttpRequestException)
        {
            return default;
        }
    }

    private sealed class StubComponent : ReceiveActor
    {
        public StubComponent(Func<object?> answer) =>
            ReceiveAny(_ =>
            {
                if (answer() is { } said)
                {
                    Sender.Tell(said);
                }
            });
    }
}
