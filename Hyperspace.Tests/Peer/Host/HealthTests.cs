using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Host;

/// <summary>Verifies that <c>/healthz</c> and <c>/readyz</c> report the peer's actual state.</summary>
public sealed class HealthTests : IAsyncLifetime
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
        await Eventually.PollAsync(() => StatusAsync("healthz"), answer => answer == (HttpStatusCode.OK, "ok"));

        using (journal.BeginTransaction())
        {
            await Eventually.PollAsync(() => StatusAsync("healthz"), answer => answer == (HttpStatusCode.ServiceUnavailable, "down"));
            await Eventually.PollAsync(ListFailingPartsAsync, parts => parts == "storage");
        }

        await Eventually.PollAsync(() => StatusAsync("healthz"), answer => answer == (HttpStatusCode.OK, "ok"));
    }

    private async Task<string> ListFailingPartsAsync()
    {
        using var answer = await _anonymous.GetAsync("healthz");
        var parts = JsonNode.Parse(await answer.Content.ReadAsStringAsync())!["parts"]!.AsObject();
        return string.Join(", ", parts.Where(part => part.Value!["status"]!.GetValue<string>() != "ok").Select(part => part.Key));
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
}
