using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Checks who answers a table's rows, what they cost, and what a repeated command asks.</summary>
[ThoroughClass]
public sealed class BatchRowTests : BatchTest
{
    private static readonly string[] Prices = ["--price-in", "100", "--price-out", "100"];

    [Fact]
    public async Task Results_follow_the_input_and_a_repeat_asks_only_new_and_changed_rows()
    {
        await RunAsync(0, "--limit", "2");
        Assert.Equal(["Question 0 about fees.", "Question 1 about cards."], Asked.Order());

        await RunAsync();
        Folder.WriteTable("fees", "pins", "fees", "apps", "loans");
        var report = await RunAsync();

        Assert.Equal(["id", "task", "answer", "review", "error", "cost", "task_id"], Folder.Rows[0].Select(cell => cell.Key));
        Assert.Equal(["000", "001", "002", "003", "004"], Folder.Column("id"));
        Assert.All(Folder.Column("answer"), answer => Assert.Equal("Use general.", answer));
        Assert.Equal(6, Asked.Distinct().Count());
        Assert.Equal(6, Asked.Count);
        Assert.Equal(BatchFolder.TaskType, (string?)report["taskType"]);
        Assert.Equal("completed", (await Peer.CallAsync(new RecursiveGet(Folder.Column("task_id")[4]))).Status);
    }

    [Fact]
    public async Task Exhausted_budget_continues_with_a_larger_total_and_pays_no_row_twice()
    {
        Folder.WriteTable([.. Enumerable.Repeat("fees", 40)]);
        var stopped = await RunAsync(1, [.. Prices, "--budget", "0.06"]);
        Assert.InRange((int)stopped["answered"]!, 10, 39);
        Assert.InRange((await AssertCostsAddUpAsync(stopped)).Budget.Spent, 0.04m, 0.06m);
        Assert.Contains("--budget", $"{stopped["stopped"]}");
        Assert.Equal(40, Folder.Rows.Count);
        var resumed = await Cli.RunAsync(null, "session", "resume", $"{stopped["sessionId"]}", "--data", Peer.DataDirectory);
        Assert.Contains("belongs to a table", resumed.Errors);

        var session = await AssertCostsAddUpAsync(await RunAsync(0, [.. Prices, "--budget", "1"]));

        Assert.Equal(40, Asked.Count);
        Assert.Equal((40, 40), (session.Tasks.Total, session.Tasks.Completed));
        Assert.All(Folder.Column("error"), Assert.Empty);
    }

    [Fact]
    public async Task Budget_that_can_reserve_only_some_requests_still_runs_those_at_once()
    {
        // Each request reserves about 0.82, so four fit. The model answers only when a second request is waiting too.
        var arrived = 0;
        var pairs = Enumerable.Range(0, 12).Select(_ => new TaskCompletionSource()).ToList();
        Provider.Override = request =>
        {
            var (pair, position) = Math.DivRem(Interlocked.Increment(ref arrived) - 1, 2);
            var hasPartner = position == 1 ? pairs[pair].TrySetResult() : pairs[pair].Task.Wait(HangGuard.Timeout);
            return hasPartner ? Route(request) : ContractProvider.Error(401, "The request ran alone.");
        };
        Folder.WriteTable([.. Enumerable.Repeat("fees", 24)]);

        Assert.Equal(24, (int)(await RunAsync(0, [.. Prices, "--budget", "3"]))["answered"]!);
    }

    [Fact]
    public async Task Priced_model_without_a_budget_is_not_asked()
    {
        Assert.Contains("--budget", $"{(await RunAsync(1, Prices))["stopped"]}");
        Assert.Empty(Asked);
    }

    [Fact]
    [Nightly]
    public async Task Refused_rows_are_grouped_and_a_refused_account_stops_the_command()
    {
        Provider.Override = request => GetRow(request.Body)!.Contains("fees") ? ContractProvider.Error(400, "Flagged.", "content_filter") : Route(request);
        var filtered = await RunAsync(1);
        Assert.Equal((2, 2), ((int)filtered["answered"]!, (int)Assert.Single(filtered["failures"]!.AsArray())!["count"]!));
        Assert.Null(filtered["stopped"]);

        Folder.WriteTable([.. Enumerable.Repeat("pins", 100)]);
        Provider.Override = _ => ContractProvider.Error(401, "Incorrect API key.");
        Assert.Contains("Incorrect API key", $"{(await RunAsync(1))["stopped"]}");
        Assert.InRange(Asked.Count, 5, 30);

        Provider.Override = Route;
        Assert.Equal(100, (int)(await RunAsync())["answered"]!);
    }

    [Fact]
    public async Task Changed_prompt_or_columns_ask_nothing_until_redo_which_spares_reviewed_rows()
    {
        await RunAsync();
        Folder.Edit(rows => rows[0]["review"] = "ok");
        Folder.Write("triage.txt", "Questions about fees: Route to billing.");

        Assert.Equal(3, (int)(await RunAsync(0, "--input", "id"))["older"]!);
        Assert.Equal(4, Asked.Count);
        var redone = await RunAsync(0, "--redo");

        Assert.Equal((3, 1, 0), ((int)redone["new"]!, (int)redone["changed"]!, (int)redone["older"]!));
        Assert.Equal(["Use general.", "Use general.", "Use billing.", "Use general."], Folder.Column("answer"));
    }

    [Fact]
    public async Task Schema_gives_each_member_a_column_and_a_repair_counts_in_the_rows_cost()
    {
        Folder.Write("schema.json", """{"properties": {"id": {"type": "integer"}, "queue": {"enum": ["=1+1"]}}, "required": ["id", "queue"]}""");
        Provider.Override = request =>
            (GetRow(request.Body)![9], request.Messages) switch
            {
                ('0', _) or ('1', 2) => new("""{"id": "seven"}"""),
                _ => new("Here:\n```json\n{\"id\": 7, \"queue\": \"=1+1\"}\n```"),
            };

        var report = await RunAsync(1, [.. Prices, "--budget", "1", "--schema", "schema.json"]);

        Assert.Equal(["", "7", "7", "7"], Folder.Column("result_id"));
        Assert.Contains("does not match the schema", Folder.Column("error")[0]);
        Assert.DoesNotContain(",=1+1", await File.ReadAllTextAsync(Folder.Results));
        Assert.True(decimal.Parse(Folder.Column("cost")[1]) > 1.9m * decimal.Parse(Folder.Column("cost")[2]));
        await AssertCostsAddUpAsync(report);
    }

    [Fact]
    public async Task Model_answers_only_its_table_and_other_workers_of_the_type_get_no_row()
    {
        await using var worker = await TaskAgent.ServeAsync(Peer, BatchFolder.TaskType, (_, _) => Task.FromResult<JsonNode?>("From the worker."));
        var session = await Peer.CallAsync(new StateBegin(0m));
        await using var served = Peer.Api.SubscribeAsync(new RecursiveServeModel(session.Id, new(Url: Url), "Other."), [], default).GetAsyncEnumerator();
        await served.MoveNextAsync();

        var foreign = await Peer.CallAsync(new RecursiveRun("Question 9 about fees.", Worker: ((ServedModel)served.Current).ToolId));
        await RunAsync();

        Assert.Contains("another session", foreign.Error);
        Assert.Empty(worker.Tasks);
        Assert.Equal(4, Asked.Count);
        Assert.Empty((await Peer.CallAsync(new ModelsList())).Sold);
    }

    [Fact]
    public async Task Without_a_model_a_members_worker_gets_each_row_as_data_and_is_paid()
    {
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([Peer, member]);
        await using var worker = await TaskAgent.ServeAsync(member, "echo", (_, task) => Task.FromResult(task["data"]!["id"]?.DeepClone()), price: 0.01);
        await Network.PollAsync(() => Peer.CallAsync(new RecursiveRun("Ready?", "echo", Budget: 0.01m)), task => task.Error?.Contains("NOT_FOUND") != true);

        await Folder.ReportAsync(Peer, 1, "--type", "echo", "--budget", "0.02");
        await AssertCostsAddUpAsync(await Folder.ReportAsync(Peer, 0, "--type", "echo", "--budget", "0.04"));

        Assert.Equal(["000", "001", "002", "003"], Folder.Column("answer"));
        Assert.All(Folder.Column("cost"), cost => Assert.Equal(0.01m, decimal.Parse(cost)));
    }

    [Fact]
    public async Task Two_members_models_finish_a_table_while_one_is_killed_and_the_budget_ends()
    {
        TestPeer[] members = [await Network.StartAsync("first"), await Network.StartAsync("second")];
        await Network.CreateCircleAsync([Peer, .. members]);
        foreach (var member in members)
        {
            await member.CallAsync(new ModelsSell(Url, PriceIn: 1));
        }

        await Network.PollAsync(() => Peer.CallAsync(new ModelsList()), models => models.Available.Count == 2);
        Folder.WriteTable([.. Enumerable.Repeat("fees", 200)]);
        string[] options = ["--prompt", "triage.txt", "--model", "m", "--input", "task", "--budget"];
        var stopped = await Folder.ReportAsync(Peer, 1, [.. options, "0.002"]);
        var finished = Folder.Rows.Where(row => $"{row["error"]}" == "").ToList();
        Assert.InRange((await AssertCostsAddUpAsync(stopped)).Budget.Spent, 0.001m, 0.002m);

        var running = Folder.ReportAsync(Peer, 0, [.. options, "1"]);
        await Network.UntilAsync(() => Asked.Count > finished.Count + 30);
        await members[0].KillAsync();
        var id = $"{(await running)["sessionId"]}";
        await members[0].StartAsync();
        await Network.PollAsync(() => Peer.CallAsync(new StateGet(id, From: -1)), session => session.RunningTasks == 0, TimeSpan.FromMinutes(3));
        await AssertCostsAddUpAsync(await Folder.ReportAsync(Peer, 0, [.. options, "1"]));

        Assert.All(finished, row => Assert.Single(Asked, $"{row["task"]}"));
        Assert.All(finished, row => Assert.Contains(Folder.Rows, after => JsonNode.DeepEquals(row, after)));
    }

    [Fact, Nightly]
    public async Task Outage_of_a_listed_model_is_named_instead_of_its_retries()
    {
        await Peer.CallAsync(new ModelsSell(Url));
        Provider.Override = _ => ContractProvider.Error(500, "The GPU is on fire.");

        var report = await Folder.ReportAsync(Peer, 1, "--prompt", "triage.txt", "--model", "m", "--limit", "1");

        Assert.Contains("server is running", $"{report["stopped"]}");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Killed_or_interrupted_command_loses_no_answer_and_asks_no_row_twice(bool isKilled)
    {
        using var gate = new ManualResetEventSlim();
        Provider.Override = request => GetRow(request.Body)![9] < '2' || gate.Wait(HangGuard.Timeout) ? Route(request) : null;
        string[] options = [.. Prices, "--budget", "10", "--at-once", "1"];

        await StopAtThirdRowAsync(Folder.GetArguments(Peer, [.. Options, .. options]), isKilled);
        Assert.Equal(!isKilled, File.Exists(Folder.Results));
        gate.Set();
        await AssertCostsAddUpAsync(await RunAsync(0, options));

        Assert.Equal(4, Asked.Count);
    }

    [Fact]
    public async Task Peer_that_has_forgotten_the_tasks_asks_no_answered_row_and_keeps_the_total()
    {
        var spent = (decimal)(await RunAsync(0, [.. Prices, "--budget", "1", "--limit", "3"]))["cost"]!;
        Folder.Edit(rows => rows[0]["answer"] = "Use billing.");
        var other = await Network.StartAsync("other");

        var report = await Folder.ReportAsync(other, 0, [.. Options, .. Prices]);

        Assert.Equal(4, Asked.Count);
        Assert.Equal(1 - spent, (await other.CallAsync(new StateGet($"{report["sessionId"]}"))).Budget.Max);
        Assert.Contains("expired", $"{report["unusedEdits"]![0]!["reason"]}");
        Assert.Equal("Use billing.", Folder.Column("answer")[0]);
    }

    [Theory]
    [InlineData("no column 'text'", "--input", "text")]
    [InlineData("overwrite", "--out", "week.csv")]
    [InlineData("decimal point", "--budget", "0,50")]
    [InlineData("--price-in", "--price-out", "1")]
    [InlineData("concern workers", "--audience", "public")]
    public async Task Bad_option_is_explained_before_any_request(string message, params string[] options)
    {
        var result = await Folder.RunAsync(Peer, [.. Options, .. options]);

        Assert.Equal(2, result.ExitCode);
        Assert.Contains(message, result.Errors);
        Assert.Empty(Provider.Requests);
    }

    private async Task StopAtThirdRowAsync(string[] arguments, bool isKilled)
    {
        if (isKilled)
        {
            using var command = Cli.StartIn(Folder.Path, environment: null, arguments);
            await Network.UntilAsync(() => Asked.Count == 3);
            command.Kill();
            await command.WaitForExitAsync();
            return;
        }

        using var terminal = new CapturedEnvironment(Folder.Path, variables: null);
        using var ctrlC = new CancellationTokenSource();
        var running = Task.Run(() => CommandRunner.RunAsync(arguments, terminal, ctrlC.Token));
        await Network.UntilAsync(() => Asked.Count == 3);
        await ctrlC.CancelAsync();
        Assert.Equal(1, await running);
    }
}
