using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Inference;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Checks how a table's results are read as reviews, and that a person's work in them survives.</summary>
[ThoroughClass]
public sealed class BatchReviewTests : BatchTest
{
    [Fact]
    public async Task Correction_counts_once_and_teaches_a_members_next_table()
    {
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([Peer, member]);
        string[] paid = ["--price-in", "1", "--budget", "1"];
        await RunAsync(0, paid);
        Folder.Edit(rows =>
        {
            rows[0]["answer"] = "Use billing.";
            rows[1]["review"] = "OK";
        });

        var learned = await RunAsync(0, paid);
        var requests = Provider.Requests.Count;
        var repeated = await RunAsync(0, paid);

        Assert.Equal((1, 1, 0), ((int)learned["corrected"]!, (int)learned["accepted"]!, (int)learned["unread"]!));
        Assert.Contains("about fees: Route to billing", $"{Assert.Single(learned["lessons"]!.AsArray())}");
        Assert.Contains("Route the question.", Provider.Desk.Prompts[0]);
        Assert.True((decimal)learned["reflectionCost"]! > 0);
        await AssertCostsAddUpAsync(learned);
        Assert.Equal((0, requests), ((int)repeated["corrected"]!, Provider.Requests.Count));

        await Network.PollAsync(() => member.CallAsync(new LessonsList(BatchFolder.TaskType, Status: "active")), page => page.Total == 1);
        Folder.Table = "next.csv";
        Folder.WriteTable("cards", "fees");
        await Folder.ReportAsync(member, 0, Options);
        Assert.Equal(["Use general.", "Use billing."], Folder.Column("answer"));
    }

    [Fact]
    public async Task Unread_corrections_are_reported_and_a_repeat_reads_them()
    {
        await RunAsync();
        Folder.Edit(rows => rows[0]["answer"] = "Use billing.");
        Provider.Override = _ => ContractProvider.Error(401, "Incorrect API key.");
        var failed = await RunAsync();
        Provider.Override = Route;

        Assert.Equal(1, (int)failed["unread"]!);
        Assert.Contains("Incorrect API key", $"{failed["notes"]}");
        Assert.Single((await RunAsync())["lessons"]!.AsArray());
    }

    [Fact]
    public async Task Sorting_deleting_adding_columns_and_rewritten_values_teach_nothing_and_stay()
    {
        Provider.Override = request => new(GetRow(request.Body)!.Contains("fees") ? "007" : "2024-01-05");
        await RunAsync();
        Folder.Edit(rows =>
        {
            rows.RemoveAt(1);
            rows.Reverse();
            rows.ForEach(row => row["mine"] = $"note {row["id"]}");
            rows.ForEach(row => row["id"] = int.Parse($"{row["id"]}"));
            rows.ForEach(row => row["answer"] = $"{row["answer"]}" == "007" ? "7" : "05/01/24");
        });
        Folder.WriteTable("fees", "cards", "fees", "apps", "loans");

        var report = await RunAsync();

        Assert.Equal((0, 1, 5), ((int)report["corrected"]!, (int)report["deleted"]!, Provider.Requests.Count));
        Assert.Equal(["3", "2", "0", "004"], Folder.Column("id"));
        Assert.Equal(["note 003", "note 002", "note 000", ""], Folder.Column("mine"));
        Assert.Equal(["05/01/24", "7", "7", "2024-01-05"], Folder.Column("answer"));
    }

    [Fact]
    public async Task Sort_of_some_columns_and_an_emptied_answer_are_reported_instead_of_taught()
    {
        await RunAsync();
        Folder.Edit(rows =>
        {
            rows[0]["task"] = $"{rows[1]["task"]}";
            rows[0]["answer"] = "Use billing.";
            rows[2]["answer"] = "";
        });

        var report = await RunAsync();

        Assert.Equal(0, (int)report["corrected"]!);
        Assert.Equal(["[2]", "[4]"], report["unusedEdits"]!.AsArray().Select(problem => problem!["lines"]!.ToJsonString()));
        Assert.Equal(["Use billing.", "Use general.", "", "Use general."], Folder.Column("answer"));
    }

    [Fact]
    public async Task Correction_stays_with_its_row_among_rows_that_send_the_same_text()
    {
        Folder.Write("week.csv", "id,task\n1,Question 0 about fees.\n2,Question 0 about fees.\n");
        await RunAsync();
        Folder.Edit(rows => rows[0]["answer"] = "Use risk.");
        Folder.Write("week.csv", "id,task\n0,Question 0 about fees.\n2,Question 0 about fees.\n1,Question 0 about fees.\n");

        await RunAsync();

        Assert.Equal(["1", "2", "0"], Folder.Column("id"));
        Assert.Equal(["Use risk.", "Use general."], Folder.Column("answer")[..2]);
    }

    [Fact]
    public async Task Correction_must_match_the_schema_and_may_have_a_decimal_comma()
    {
        Folder.Write("schema.json", """{"properties": {"net": {"type": "number"}}}""");
        Provider.Override = request => new(GetRow(request.Body) is null ? """{"lessons": []}""" : """{"net": 1}""");
        await RunAsync(0, "--schema", "schema.json");
        Folder.Edit(rows =>
        {
            rows[0]["net"] = "4,5";
            rows[1]["net"] = "many";
        });

        var report = await RunAsync(0, "--schema", "schema.json");

        Assert.Equal(1, (int)report["corrected"]!);
        Assert.Contains("4.5", $"{Provider.Requests.Last()}");
        Assert.Contains("does not match the schema", $"{Assert.Single(report["unusedEdits"]!.AsArray())!["reason"]}");
    }

    [Fact]
    public async Task Outdated_copy_that_is_saved_later_corrects_nothing()
    {
        await RunAsync();
        var outdated = await File.ReadAllBytesAsync(Folder.Results);
        Provider.Override = _ => new("Use risk.");
        await RunAsync(0, "--redo");
        await File.WriteAllBytesAsync(Folder.Results, outdated);

        Assert.Equal(0, (int)(await RunAsync())["corrected"]!);
        Assert.All(Folder.Column("answer"), answer => Assert.Equal("Use risk.", answer));
    }

    [Fact]
    public async Task Edit_during_a_run_stays_and_teaches_in_the_next()
    {
        await RunAsync(0, "--limit", "3");
        Provider.Override = request =>
        {
            Folder.Edit(rows => rows[0]["answer"] = "Use billing.");
            return Route(request);
        };
        await RunAsync();
        Provider.Override = Route;

        Assert.Equal(["Use billing.", "Use general.", "Use general.", "Use general."], Folder.Column("answer"));
        Assert.Equal(1, (int)(await RunAsync())["corrected"]!);
    }

    [Fact]
    public async Task File_that_is_open_in_a_spreadsheet_is_written_by_the_next_command()
    {
        await RunAsync(0, "--limit", "1");
        Folder.Write(".~lock.week.results.csv#", "");

        var locked = await Folder.RunAsync(Peer, Options);

        Assert.Equal(1, locked.ExitCode);
        Assert.Contains("open in a spreadsheet", locked.Errors);
        Assert.Single(Folder.Rows);
        File.Delete(Folder.PathOf(".~lock.week.results.csv#"));
        await RunAsync();
        Assert.Equal((4, 4), (Folder.Rows.Count, Asked.Count));
    }

    [Fact]
    public async Task Reviewed_row_that_leaves_the_input_is_kept_in_a_copy()
    {
        await RunAsync();
        Folder.Edit(rows => rows[3]["mine"] = "Ask the bank.");
        Folder.WriteTable("fees", "cards", "fees");

        await RunAsync();

        Assert.Equal(3, Folder.Rows.Count);
        Assert.Contains("Ask the bank.", await File.ReadAllTextAsync(Folder.PathOf("week.results.backup-1.csv")));
    }

    [Fact]
    public async Task Deleted_results_come_back_with_their_reviews_and_foreign_ones_are_not_touched()
    {
        await RunAsync();
        Folder.Edit(rows => rows[0]["answer"] = "Use billing.");
        await RunAsync();
        File.Move(Folder.Results, Folder.PathOf("copy.csv"));

        await RunAsync();
        var foreign = await Folder.RunAsync(Peer, [.. Options, "--out", "copy.csv"]);

        Assert.Equal(("Use billing.", 4), (Folder.Column("answer")[0], Asked.Count));
        Assert.Equal(2, foreign.ExitCode);
        Assert.Contains("journal", foreign.Errors);
    }

    [Fact]
    public async Task Json_lines_keep_their_values_and_a_corrected_member_keeps_its_type()
    {
        Folder.Table = "week.jsonl";
        Folder.Write(Folder.Table, """{"task": "Question 0 about fees.", "cost": 12345678901234567890.10}""");
        Folder.Write("schema.json", """{"properties": {"count": {"type": "integer"}, "tags": {"type": "array"}}}""");
        Provider.Override = request => new(GetRow(request.Body) is null ? """{"lessons": []}""" : """{"count": 1, "tags": ["a"]}""");
        await RunAsync(0, "--schema", "schema.json");
        Folder.Edit(rows => rows[0]["count"] = "2");

        Assert.Equal(1, (int)(await RunAsync(0, "--schema", "schema.json"))["corrected"]!);
        File.Delete(Folder.Results);
        await RunAsync(0, "--schema", "schema.json");

        var row = JsonNode.Parse(await File.ReadAllTextAsync(Folder.Results))!;
        Assert.Equal("12345678901234567890.10 2 [\"a\"] 0", $"{row["cost"]} {row["count"]!.ToJsonString()} {row["tags"]!.ToJsonString()} {row["result_cost"]}");
    }
}
