using Hyperspace.Client.Api;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Checks that ratings on the Review page reach a table's results, and cost no review in that file.</summary>
[ThoroughClass]
public sealed class BatchBrowserReviewTests : BatchTest
{
    [Fact]
    public async Task Ratings_reach_the_results_once_and_teach()
    {
        await RunAsync();
        await RateAsync(0, false, "Use billing.\n\nRemark: Fees are billed.");
        await RateAsync(1, true);
        await RateAsync(2, false, "Remark: Too vague.");
        await RateAsync(3, false);

        var first = await RunAsync();
        var written = await File.ReadAllBytesAsync(Folder.Results);
        var second = await RunAsync();

        Assert.Equal(["Use billing.", "Use general.", "Use general.", "Use general."], Folder.Column("answer"));
        Assert.Equal(["Fees are billed.", "ok", "Too vague.", "wrong"], Folder.Column("review"));
        Assert.Equal((4, 0, 0), ((int)first["imported"]!, (int)first["corrected"]!, (int)first["unread"]!));
        Assert.Equal((0, 0, 0), ((int)second["imported"]!, (int)second["corrected"]!, (int)second["accepted"]!));
        Assert.Equal(written, await File.ReadAllBytesAsync(Folder.Results));
        Assert.All(await Peer.CallAsync(new RunsList(BatchFolder.TaskType)), run => Assert.Single(run.Feedback!));
    }

    [Fact]
    public async Task Correction_survives_an_open_spreadsheet_an_outdated_copy_and_an_amendment()
    {
        await RunAsync();
        Folder.Edit(rows => rows.ForEach(row => row["mine"] = "note"));
        var outdated = await File.ReadAllBytesAsync(Folder.Results);
        await RateAsync(0, false, "Use risk.");
        await RunAsync();
        await RateAsync(0, false, "Use billing.");
        Folder.Write(".~lock.week.results.csv#", "");
        Assert.Contains("open in a spreadsheet", (await Folder.RunAsync(Peer, Options)).Errors);
        File.Delete(Folder.PathOf(".~lock.week.results.csv#"));

        await RunAsync();
        Assert.Equal("Use billing.", Folder.Column("answer")[0]);
        await File.WriteAllBytesAsync(Folder.Results, outdated);
        await RunAsync();

        Assert.Equal(("Use billing.", "note"), (Folder.Column("answer")[0], Folder.Column("mine")[0]));
        Assert.Equal("Use billing.", Assert.Single(Assert.Single(await Peer.CallAsync(new RunsList(BatchFolder.TaskType))).Feedback!).Correction);
    }

    [Fact]
    public async Task New_edit_in_the_file_stays_and_a_later_rating_replaces_it_with_a_backup()
    {
        await RunAsync();
        await RateAsync(0, false, "Use risk.");
        Folder.Edit(rows => rows[0]["answer"] = "Use billing.");

        var conflict = await RunAsync();
        await RunAsync();
        Assert.Equal(("[2]", "Use billing."), (conflict["conflicts"]!.ToJsonString(), Folder.Column("answer")[0]));

        await RateAsync(0, false, "Use cards.");
        await RunAsync();

        Assert.Equal("Use cards.", Folder.Column("answer")[0]);
        Assert.Contains("Use billing.", await File.ReadAllTextAsync(Folder.PathOf("week.results.backup-1.csv")));
        Assert.Equal("failed", Assert.Single(await Peer.CallAsync(new RunsList(BatchFolder.TaskType))).Verdict);
    }

    [Fact]
    public async Task Corrected_fields_reach_their_columns_and_a_hidden_credential_stays()
    {
        const string Note = "DB_PASSWORD=hunter2hunter2";
        Folder.Write("schema.json", """{"properties": {"code": {"type": "string"}, "net": {"type": "number"}, "note": {"type": "string"}}}""");
        Provider.Override = request => new(GetRow(request.Body) is null ? """{"lessons": []}""" : $$"""{"code": "007", "net": 1.10, "note": "{{Note}}"}""");
        await RunAsync(0, "--schema", "schema.json");
        Folder.Edit(rows => rows.Reverse());
        await RateAsync(0, false, """{"net": 4.50, "code": "7", "note": "DB_PASSWORD=[redacted:secret]"}""");
        await RateAsync(1, false, "The net amount excludes tax.");

        await RunAsync(0, "--schema", "schema.json");
        var repeated = await RunAsync(0, "--schema", "schema.json");

        Assert.Equal(["7", "007", "007", "007"], Folder.Column("code"));
        Assert.Equal(["4.50", "1.10", "1.10", "1.10"], Folder.Column("net"));
        Assert.Equal(["", "The net amount excludes tax.", "", ""], Folder.Column("review"));
        Assert.All(Folder.Column("note"), note => Assert.Equal(Note, note));
        Assert.Equal((0, 0), ((int)repeated["corrected"]!, (int)repeated["remarked"]!));
    }

    [Fact]
    public async Task Other_reviewers_acceptance_and_remark_hide_no_correction()
    {
        await RunAsync();
        await RateAsync(0, false, "Use billing.");
        await RateAsync(0, true, rater: "eve");
        await RateAsync(0, false, "Remark: Not sure.", rater: "finn");
        await RateAsync(1, false, "Use risk.");
        await RateAsync(1, false, "Use cards.", rater: "eve");
        await RateAsync(2, false, "Remark: OK");
        File.Delete(Folder.Results);

        await RunAsync();

        Assert.Equal(["Use billing.", "Use cards."], Folder.Column("answer")[..2]);
        Assert.Equal(["Not sure.", "Another reviewer's answer: Use risk.", "wrong", ""], Folder.Column("review"));
    }

    [Fact]
    public async Task Correction_that_the_schema_refuses_becomes_a_remark_and_digits_fill_an_empty_text()
    {
        Folder.Write("schema.json", """{"properties": {"kind": {"enum": ["a", "b"]}, "order": {"type": ["string", "null"]}}}""");
        Provider.Override = request => new(GetRow(request.Body) is null ? """{"lessons": []}""" : """{"kind": "a", "order": null}""");
        await RunAsync(0, "--schema", "schema.json");
        await RateAsync(0, false, """{"kind":"b","order":12345}""");
        await RateAsync(1, false, """{"kind":"c","order":null}""");

        await RunAsync(0, "--schema", "schema.json");

        Assert.Equal(["b", "a"], Folder.Column("kind")[..2]);
        Assert.Equal("12345", Folder.Column("order")[0]);
        Assert.Equal(["", """{"kind":"c","order":null}"""], Folder.Column("review")[..2]);
    }

    [Fact]
    public async Task Replaced_answers_leave_the_queue()
    {
        await RunAsync();
        Provider.Override = _ => new("Use risk.");
        await RunAsync(0, "--redo");
        Folder.WriteTable("fees", "cards", "fees", "loans");

        await RunAsync();

        var queue = await Peer.CallAsync(new ReviewNext());
        Assert.Equal((4, "Use risk."), (queue.Waiting, queue.OutputText));
        Assert.All(await Peer.CallAsync(new RunsList(BatchFolder.TaskType)), run => Assert.Empty(run.Feedback!));
    }

    [Fact]
    public async Task Undoing_a_rating_restores_the_review_of_the_file()
    {
        await RunAsync();
        Folder.Edit(rows => rows[0]["answer"] = "Use billing.");
        await RunAsync();
        await RateAsync(0, true);
        await RunAsync();
        Assert.Equal("Use general.", Folder.Column("answer")[0]);

        await Peer.CallAsync(new LearningFeedback(Folder.Column("task_id")[0], 0.5, By: "reviewer", Rater: "dana", Withdraw: true));
        await RunAsync();

        Assert.Equal(("Use billing.", ""), (Folder.Column("answer")[0], Folder.Column("review")[0]));
        Assert.Equal("Use billing.", Assert.Single(Assert.Single(await Peer.CallAsync(new RunsList(BatchFolder.TaskType))).Feedback!).Correction);
    }

    [Fact]
    public async Task Withdrawn_rating_leaves_the_results_and_removes_no_review_of_the_file()
    {
        await RunAsync();
        await RateAsync(0, false, "Use billing.");
        Folder.Edit(rows => rows[1]["answer"] = "Use cards.");
        await RunAsync();
        await RateAsync(1, true);

        foreach (var id in Folder.Column("task_id")[..2])
        {
            await Peer.CallAsync(new LearningFeedback(id, 0.5, By: "reviewer", Rater: "dana", Withdraw: true));
        }

        await RunAsync();

        Assert.Equal(["Use general.", "Use cards."], Folder.Column("answer")[..2]);
    }

    private Task<FeedbackReceipt> RateAsync(int row, bool isRight, string? correction = null, string rater = "dana") =>
        Peer.CallAsync(new LearningFeedback(Folder.Column("task_id")[row], isRight, correction, "reviewer", rater));
}
