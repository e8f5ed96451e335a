using System.Text.Json.Nodes;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Transport;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Host;

/// <summary>Tests how a real peer behaves while its journal is temporarily unwritable.</summary>
/// <remarks>Other tests' garbage can suspend the whole process until a lock's timeout has passed, because SQLite waits in native code.</remarks>
[Collection(WholeProcess.Name)]
public sealed class JournalFailureTests : IAsyncLifetime
{
    private static readonly Uri Nowhere = new("http://127.0.0.1:1");

    // One peer per test, because a failed write leaves actors restarting after the test ends.
    private readonly PeerProcessFixture _peer = new();

    public Task InitializeAsync() => _peer.InitializeAsync();

    public Task DisposeAsync() => _peer.DisposeAsync();

    [Fact]
    public async Task Tool_registry_recovers_from_a_failed_write_and_an_in_flight_call_completes()
    {
        await using var tool = await CountingTool.StartAsync();
        using var gate = tool.Close();
        var toolId = (await RegisterAsync("slow", tool.Url))["result"]!["toolId"]!.GetValue<string>();
        var session = (await _peer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var running = _peer.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = toolId,
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
            }
        );
        await gate.Reached;

        Execute("CREATE TRIGGER full BEFORE INSERT ON journal BEGIN SELECT RAISE(ABORT, 'disk full'); END");
        Assert.Equal("JOURNAL_FAILED", CodeOf(await RegisterAsync("second", tool.Url)));
        Execute("DROP TRIGGER full");
        await Eventually.TrueAsync(async () => (await RegisterAsync("second", tool.Url))["result"] is not null);
        Assert.Equal(["second", "slow"], (await ListAsync()).Intersect(["second", "slow"]).Order());

        gate.Open();
        Assert.Equal("served 1", (await running)["result"]?["content"]?.GetValue<string>());
    }

    [Fact]
    public async Task Tool_result_is_returned_while_the_journal_is_unwritable()
    {
        await using var tool = await CountingTool.StartAsync();
        using var gate = tool.Close();
        var toolId = (await RegisterAsync("writer", tool.Url))["result"]!["toolId"]!.GetValue<string>();
        var session = (await _peer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var running = _peer.CallAsync("tool.invoke", new JsonObject { ["toolId"] = toolId, ["sessionId"] = session });
        await gate.Reached;
        Execute("CREATE TRIGGER full BEFORE INSERT ON journal BEGIN SELECT RAISE(ABORT, 'disk full'); END");
        gate.Open();
        Assert.Equal("served 1", (await running)["result"]?["content"]?.GetValue<string>());
        Execute("DROP TRIGGER full");
    }

    [ThoroughFact]
    public async Task Write_to_a_locked_journal_waits_then_fails_and_is_never_applied()
    {
        using var other = Open();
        using (var held = other.BeginTransaction())
        {
            var waiting = RegisterAsync("patient", Nowhere);
            Assert.False(SpinWait.SpinUntil(() => waiting.IsCompleted, 500));
            held.Rollback();
            Assert.Null((await waiting)["error"]);
        }

        using (other.BeginTransaction())
        {
            Assert.Equal("JOURNAL_FAILED", CodeOf(await RegisterAsync("refused", Nowhere)));
        }

        await Eventually.TrueAsync(async () => (await RegisterAsync("later", Nowhere))["result"] is not null);
        Assert.DoesNotContain("refused", await ListAsync());
    }

    private async Task<IEnumerable<string>> ListAsync() =>
        (await _peer.CallAsync("tool.list"))["result"]!.AsArray().Select(t => t!["name"]!.GetValue<string>());

    private Task<JsonNode> RegisterAsync(string name, Uri url) =>
        _peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "Answers.",
                ["capabilities"] = new JsonArray("test"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = url.ToString() },
                ["audience"] = "public",
            }
        );

    private static string? CodeOf(JsonNode answer) => answer["error"]?["data"]?["code"]?.GetValue<string>();

    private SqliteConnection Open()
    {
        var journal = new SqliteConnection($"Data Source={Path.Combine(_peer.DataDirectory, "journal.db")};Pooling=False");
        journal.Open();
        return journal;
    }

    private void Execute(string sql)
    {
        using var journal = Open();
        using var command = journal.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}
