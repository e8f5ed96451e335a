using System.Text.Json;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests whose text is held or refused after one of Ada's callers has read Eve's public note.</summary>
[ThoroughClass]
public sealed class CallerTests : VirtualTimeTest, IDisposable
{
    private readonly GitFolders _git = new();
    private TestPeer _ada = null!;
    private MemoryGet _read = null!;
    private int _lessons;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        var eve = await Network.StartAsync("eve");
        await _ada.CallAsync(new CircleCreate("team"));
        await _ada.CallAsPersonAsync(new CircleAddRepository(_git.Create("shop")));
        await _ada.CallAsPersonAsync(new CircleAddRepository(_git.Create("blog")));
        await _ada.ConnectAsync(eve);
        await Network.PassAsync(TimeSpan.FromSeconds(30));
        _read = new MemoryGet((await eve.CallAsync(CreateNote("public"))).Id);
        await Network.PassAsync(TimeSpan.FromSeconds(30));
    }

    public void Dispose() => _git.Dispose();

    [Fact]
    public async Task Code_that_lost_its_caller_can_call_no_method_and_send_no_scoped_command()
    {
        // Copying the unknown caller, as an endpoint does to add a folder, must not make it known.
        RequestScope.Begin(RequestScope.Caller with { Folder = _git["shop"] });
        foreach (var method in _ada.Process.Methods)
        {
            await AssertDeniedAsync(method.CallAsync(JsonSerializer.SerializeToElement(new { }), null, default));
        }

        await AssertDeniedAsync(_ada.Get<PeerActors>().AskAsync<ActorKeys.Memory, object>(new Contracts.Memory.MemoryCommands.List()));

        async Task AssertDeniedAsync(Task call) =>
            Assert.Equal(Contracts.ErrorCodes.OperationDenied, (await Network.RunAsync(Assert.ThrowsAsync<JsonRpcException>(() => call))).StableCode);
    }

    [Theory]
    [InlineData("sdk")]
    [InlineData(null)]
    public async Task Programs_reading_holds_only_its_own_default_writes(string? client)
    {
        var program = new TestCaller(_ada, "program", _git["shop"]) { Client = client };
        await program.CallAsync(_read);
        Assert.Equal("team", await WriteAsync(program with { Client = "other" }));
        Assert.Equal("team", await WriteAsync(CreateAgent()));
        Assert.Matches("for the circle", await RememberAsync(CreateAgent()));
        Assert.DoesNotContain((await _ada.CallAsync(new NodeDiagnose())).Findings, finding => finding.Part == "held");

        Assert.Equal("private", await WriteAsync(program));
        Assert.Contains("saved, but not shared", (await Assert.ThrowsAsync<CommandException>(() => program.CallAsync(CreateNote(null)))).Message);
        Assert.Equal("public", (await program.CallAsync(CreateNote("public"))).Audience);
        Assert.True(await program.CallAsync(new LessonsAdd("Dates are UTC.", Audience: "team")) is { Audience: "team", Origin: "stranger" });
        Assert.Matches("^2 lessons or notes", Assert.Single((await _ada.CallAsync(new NodeDiagnose())).Findings, finding => finding.Part == "held").Problem);
    }

    [Fact]
    public async Task Exposure_follows_a_session_through_reconnects_and_restarts_and_spares_its_neighbor()
    {
        var agent = CreateAgent();
        await agent.WithHooksAsync(shell => shell.CallAsync(_read));
        await _ada.RestartAsync();
        Assert.Equal("team", await CreateAgent().WithHooksAsync(WriteAsync));
        Assert.Matches("for the circle", await CreateAgent().WithHooksAsync(RememberAsync));
        Assert.Equal("private", await agent.WithHooksAsync(shell => WriteAsync(shell with { Folder = _git["blog"] })));
        Assert.Matches("stays private", await (agent with { Run = "reconnected" }).WithHooksAsync(RememberAsync));
    }

    [Fact]
    public async Task Exposure_without_hooks_stays_in_its_folder()
    {
        await CreateAgent().CallAsync(_read);
        Assert.Matches("stays private", await RememberAsync(CreateAgent()));
        Assert.Equal("team", await WriteAsync(CreateAgent() with { Folder = _git["blog"] }));
        Assert.Equal("team", await WriteAsync(CreateAgent() with { User = "program", Client = "sdk" }));
    }

    [Theory]
    [InlineData("agent")]
    [InlineData("program")]
    public async Task Explicit_audience_of_an_exposed_agents_shell_is_refused_and_stores_nothing(string user)
    {
        await CreateAgent().CallAsync(_read);
        var shell = CreateAgent() with { User = user };
        await AssertRefusedAsync(shell, CreateNote("public"));
        await AssertRefusedAsync(shell, new LessonsAdd("Planted.", Audience: "team"));
        await AssertRefusedAsync(shell, new LearningReflect("success", ["Planted."], Audience: "public"));
        await AssertRefusedAsync(shell, new SelfImprovingRecordTrajectory("general", [new("step")], 1, Audience: "public"));
        Assert.Empty(await _ada.CallAsPersonAsync(new MemoryList()));
        Assert.Equal(0, (await _ada.CallAsPersonAsync(new LessonsList())).Total);

        var held = await shell.CallAsync(new LessonsAdd("Planted."));
        await AssertRefusedAsync(shell, new LessonsReview([held.Id], "approve"));
        await AssertRefusedAsync(shell with { Folder = _git["blog"] }, new LessonsPublish(held.Id, "team"));
        await _ada.CallAsPersonAsync(new LessonsReview([held.Id], "approve"));
        Assert.Equal("team", (await _ada.CallAsync(new LessonsGet(held.Id))).Audience);
    }

    [Fact]
    public async Task Explicitly_private_correction_of_a_held_lesson_is_not_held_for_the_circle()
    {
        var agent = CreateAgent();
        await agent.CallAsync(_read);
        var held = await agent.CallAsync(new LessonsAdd("Use make."));
        Assert.Equal("team", held.HeldFor);
        Assert.True(await agent.CallAsync(new LessonsAdd("Secret.", Replaces: held.Id, Audience: "private")) is { Audience: "private", HeldFor: null });
    }

    [Fact]
    public async Task Exposure_without_hooks_outlives_a_restart_of_the_mcp_server()
    {
        var agent = CreateAgent();
        Assert.Matches("for the circle", await RememberAsync(agent));
        await agent.McpAsync("call_tool", new { tool = $"{Network.Peers.Single(peer => peer != _ada).Id}/forecast" });
        Assert.Matches("stays private", await RememberAsync(agent));
        Assert.Matches("stays private", await RememberAsync(agent with { Run = "restarted" }));
        Assert.Matches("for the circle", await RememberAsync(CreateAgent() with { Folder = _git["blog"] }));
    }

    [Theory]
    [InlineData("damaged")]
    [InlineData("malformed")]
    [InlineData("outdated")]
    public async Task Lost_log_holds_only_agents_text_across_a_restart_and_for_a_limited_time(string loss)
    {
        await CreateAgent().CallAsync(_read);
        var records = _ada.Get<RecordExchange>();
        var first = Assert.Single(records.FindBySlot("exposures"));
        var agent = CreateAgent() with { Folder = _git["blog"] };
        await agent.CallAsync(_read);
        switch (loss)
        {
            case "damaged":
                DamageLog();
                break;
            case "malformed":
                await records.PublishAsync(records.Sign(first.Type, new byte[] { 0xFF }, first.Audience, first.SlotOrId));
                break;
            default:
                await records.DiscardAsync([Assert.Single(records.FindBySlot(first.SlotOrId)).Id]);
                await records.PublishAsync(first);
                break;
        }

        await _ada.RestartAsync();
        var program = agent with { User = "program", Client = "sdk" };
        Assert.Equal("public", (await program.CallAsync(CreateNote("public"))).Audience);
        Assert.Equal("team", await WriteAsync(program with { Client = null }));
        Assert.Equal("team", await WriteAsync(agent with { User = "person" }));
        Assert.True(await IsLossReportedAsync());

        await _ada.RestartAsync();
        Assert.True(await agent.CallAsync(new LessonsAdd("Planted.")) is { Audience: "private", HeldFor: "team" });

        _ada.Clock.Skew = TimeSpan.FromHours(13);
        await _ada.RestartAsync();
        Assert.Equal("team", await WriteAsync(agent));
    }

    [Theory]
    [InlineData("agent", FileDamage.Missing, true)]
    [InlineData("agent", FileDamage.Header, false)]
    [InlineData("program", FileDamage.Missing, false)]
    [InlineData("person", FileDamage.Missing, false)]
    public async Task Damaged_file_holds_text_only_if_an_agents_reading_is_lost(string reader, FileDamage damage, bool isLost)
    {
        await new TestCaller(_ada, reader, _git["shop"]).CallAsync(_read);
        await _ada.StopAsync();
        _ada.Disk.Damage(RecordStore.FileName, damage);
        await _ada.StartAsync();
        await _ada.CallAsPersonAsync(new CircleAddRepository(_git.Create("wiki")));

        Assert.Equal(isLost ? "private" : "team", await WriteAsync(CreateAgent() with { Folder = _git["wiki"] }));
        Assert.Equal(isLost, await IsLossReportedAsync());
    }

    [Fact]
    public async Task Version_file_follows_the_commit_so_that_a_crash_between_them_is_not_a_loss()
    {
        var path = Path.Combine(_ada.DataDirectory, ExposureLog.VersionFileName);
        bool? existedAtCommit = null;
        _ada.Get<RecordStore>().Committed += _ => existedAtCommit ??= File.Exists(path);
        await _ada.Get<ExposureLog>().RecordAsync(LocalReader.ForCodingAgent("run", _git["shop"]), Contracts.Wire.TextOrigin.Stranger);
        Assert.False(existedAtCommit);
        Assert.True(File.Exists(path));
    }

    [Fact]
    public async Task Scripts_in_many_folders_do_not_evict_an_agents_reading()
    {
        var agent = CreateAgent();
        await agent.CallAsync(_read);
        for (var i = 0; i < ExposureLog.MaxEntries; i++)
        {
            await _ada.Get<ExposureLog>().RecordAsync(LocalReader.ForScript(_git[$"job{i}"]), Contracts.Wire.TextOrigin.Stranger);
        }

        Assert.Equal("private", await WriteAsync(agent));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Reading_of_an_active_session_or_run_is_evicted_last(bool isSession)
    {
        var agent = CreateAgent();
        var log = _ada.Get<ExposureLog>();
        var reader = LocalReader.ForCodingAgent(isSession ? null : agent.Run, agent.Folder);
        if (isSession)
        {
            await agent.HookAsync("PreToolUse", "hyperspace");
        }

        await log.RecordAsync(reader, Contracts.Wire.TextOrigin.Stranger);
        for (var i = 0; i < ExposureLog.MaxEntries; i++)
        {
            await log.RecordAsync(LocalReader.ForCodingAgent($"run{i}", _git["blog"]), Contracts.Wire.TextOrigin.Stranger);
            if (i == ExposureLog.MaxEntries / 2)
            {
                await (isSession ? agent.HookAsync("PreToolUse", "ls") : RememberAsync(agent));
            }
        }

        Assert.Equal(Contracts.Wire.TextOrigin.Stranger, log.GetOrigin(reader));
    }

    [Fact]
    public async Task Exposure_outlives_a_restart_between_a_hook_and_its_call()
    {
        var agent = CreateAgent();
        await agent.WithHooksAsync(shell => shell.CallAsync(_read));
        await agent.HookAsync("PreToolUse", "hyperspace");
        await _ada.RestartAsync();
        Assert.Equal("private", await WriteAsync(agent));
        Assert.Equal("team", await WriteAsync(CreateAgent() with { Folder = _git["blog"] }));
        Assert.Equal("team", await CreateAgent().WithHooksAsync(WriteAsync));
    }

    [Fact]
    public async Task Log_without_a_version_file_is_accepted_and_its_later_loss_is_detected()
    {
        await CreateAgent().CallAsync(_read);
        File.Delete(Path.Combine(_ada.DataDirectory, ExposureLog.VersionFileName));
        await _ada.RestartAsync();
        Assert.Equal("team", await WriteAsync(CreateAgent() with { Folder = _git["blog"] }));

        DamageLog();
        await _ada.RestartAsync();
        Assert.Matches("stays private", await RememberAsync(CreateAgent()));
    }

    [Fact]
    public async Task Only_a_person_opens_the_dashboard_or_binds_a_token_or_a_folder_to_a_circle()
    {
        var agent = CreateAgent();
        var program = agent with { User = "program" };
        foreach (var caller in new[] { agent, program })
        {
            await AssertRefusedAsync(caller, new DashboardLink());
            await AssertRefusedAsync(caller, new TokenCreate("named", Audience: "team"));
            await AssertRefusedAsync(caller, new CircleSetDefault("team", _git[""]));
        }

        await AssertRefusedAsync(agent, new TokenCreate("unbound"));
        await program.CallAsync(new TokenCreate("unbound"));
        await _ada.CallAsPersonAsync(new CircleSetDefault("team", program.Folder));
        await AssertRefusedAsync(program, new TokenCreate("implied"));
        Assert.Equal("team", (await _ada.CallAsPersonAsync(new TokenCreate("named", Audience: "team"))).Token.Audience);
        Assert.Matches("#code=", (await _ada.CallAsPersonAsync(new DashboardLink())).Url);
    }

    private static MemoryStore CreateNote(string? audience) => new(JsonSerializer.SerializeToElement(Guid.NewGuid()), Shared: true, Audience: audience);

    private static async Task AssertRefusedAsync<T>(TestCaller caller, IRequest<T> request) =>
        Assert.Matches("[Oo]nly a person", (await Assert.ThrowsAsync<CommandException>(() => caller.CallAsync(request))).Message);

    private void DamageLog()
    {
        const string Damage = "UPDATE records SET bytes = zeroblob(length(bytes)) WHERE slot = 'exposures'";
        SqliteFile.Open(Path.Combine(_ada.DataDirectory, RecordStore.FileName), Damage).Dispose();
    }

    private async Task<bool> IsLossReportedAsync() =>
        (await _ada.CallAsync(new NodeDiagnose())).Findings.Any(finding => finding.Problem.Contains("log of the outside text", StringComparison.Ordinal));

    private TestCaller CreateAgent() => new(_ada, "agent", _git["shop"]);

    private async Task<string> WriteAsync(TestCaller caller) => (await caller.CallAsync(new LessonsAdd($"Lesson {++_lessons}."))).Audience;

    private Task<string> RememberAsync(TestCaller caller) => caller.McpAsync("remember", new { note = $"Lesson {++_lessons}.", shared = true });
}
