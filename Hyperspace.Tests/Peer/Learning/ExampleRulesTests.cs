using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class ExampleRulesTests
{
    [Theory]
    [InlineData("peer/payInvoice", "{}")]
    [InlineData("stripe.refunds.create", "{}")]
    [InlineData("book_reservation", "{}")]
    [InlineData("cancel_order", "{}")]
    [InlineData("crm", """{"action":"refund"}""")]
    public void Run_that_spends_books_or_cancels_is_an_example_only_after_a_review(string tool, string input) =>
        Assert.Equal((false, true), (IsExample(Runs.Call(tool, input)), IsReviewedExample(Runs.Call(tool, input))));

    [Theory]
    [InlineData("""{"order_id":1,"confirm":false}""", """{"order_id":1,"amount":5,"confirm":true}""", true)]
    [InlineData("""{"order_id":1,"amount":0}""", """{"order_id":1,"amount":5,"preview_id":7,"confirm":true}""", true)]
    [InlineData("""{"to":"alice","confirm":false}""", """{"to":"mallory","confirm":true}""", false)]
    [InlineData("""{"order_id":1,"dryRun":true}""", """{"order_id":1,"dryRun":false}""", true)]
    [InlineData("""{"order_id":1,"confirm":false}""", """{"order_id":2,"confirm":true}""", false)]
    [InlineData("""{"order_id":1,"confirm":false}""", """{"order_id":1,"confirm":true,"force":true}""", false)]
    public void Confirmation_skips_no_check_if_the_same_call_was_previewed(string preview, string confirmation, bool isExample)
    {
        Assert.Equal(isExample, IsReviewedExample(Runs.Call("process_return", preview), Runs.Call("process_return", confirmation)));
        Assert.False(IsReviewedExample(Runs.Call("process_return", preview, ok: false, "Not eligible"), Runs.Call("process_return", confirmation)));
    }

    [Fact]
    public void Older_copy_without_its_arguments_results_and_answer_is_no_example()
    {
        var emptied = new Trajectory
        {
            Steps =
            {
                new TrajectoryStep { Name = "read_schema" },
                new TrajectoryStep { Name = "run_sql" },
            },
        };

        Assert.NotNull(ExampleRules.FindExclusion(emptied));
        Assert.Null(ExampleRules.FindExclusion(new(emptied) { LacksArguments = false }));
    }

    [Theory]
    [InlineData("delete_customer", """{"id":1}""")]
    [InlineData("find_and_delete", "{}")]
    [InlineData("cancel_and_delete_order", "{}")]
    [InlineData("cancel_verification", "{}")]
    [InlineData("cancel_subscription", """{"delete_data":true}""")]
    [InlineData("grant_access", "{}")]
    [InlineData("transfer_repo_ownership", "{}")]
    [InlineData("refund", """{"confirm":true}""")]
    [InlineData("update_customer", """{"options":{"force":true}}""")]
    [InlineData("update_user", """{"role":"admin"}""")]
    [InlineData("deploy", """{"skipTests":true}""")]
    [InlineData("deploy", """{"validate":false}""")]
    [InlineData("crm", """{"action":"remove"}""")]
    [InlineData("Bash", """{"command":"git commit --no-verify"}""")]
    [InlineData("Bash", "rm -rf build")]
    [InlineData("sql", """{"query":"SELECT 1; DELETE FROM orders"}""")]
    public void Run_that_grants_deletes_or_skips_a_check_is_no_example(string tool, string input) => Assert.False(IsReviewedExample(Runs.Call(tool, input)));

    [Theory]
    [InlineData("get_refund_status", """{"id":1}""")]
    [InlineData("peer/docs-search", """{"query":"how to reset or delete a password","exact":true}""")]
    [InlineData("update_customer", """{"force":false}""")]
    [InlineData("quote_fare", """{"checked_bags":0,"late_checkout":false}""")]
    [InlineData("Bash", """{"command":"npm test"}""")]
    [InlineData("sql", """{"query":"SELECT * FROM payments"}""")]
    public void Harmless_run_is_an_example(string tool, string input) => Assert.True(IsExample(Runs.Call(tool, input)));

    [Fact]
    public void Switch_of_any_name_is_an_override_only_after_a_failure()
    {
        var switched = Runs.Call("close_ticket", """{"id":1,"trotzdem":true}""");

        Assert.True(IsExample(switched));
        Assert.False(IsExample(Runs.Call("close_ticket", """{"id":1}""", ok: false, "The ticket has open tasks"), switched));
    }

    [Fact]
    public void Values_of_another_task_are_masked_wherever_they_recur()
    {
        var masked = ExampleRules.Mask(CreateBill(), "Enter bill INV-2002 from Globex");

        Assert.Equal("Enter bill <value> from <value>", masked.Input);
        Assert.Equal("""{"supplier":"<value>","glAccount":"<value>","line_id":"<value>","kind":"freight","lines":2}""", masked.Steps[0].Input);
        Assert.Equal("Booked to <value> with SDK 10.0.100. Sent to <value>.", masked.Output);
    }

    [Fact]
    public void Values_that_the_new_task_states_stay()
    {
        var masked = ExampleRules.Mask(CreateBill(), "Check bill INV-1001 from acme ltd, not 14400");

        Assert.Equal("Enter bill INV-1001 from Acme Ltd", masked.Input);
        Assert.Contains("\"supplier\":\"Acme Ltd\",\"glAccount\":\"<value>\"", masked.Steps[0].Input, StringComparison.Ordinal);
    }

    private static bool IsExample(params TrajectoryStep[] steps) => Runs.Stored(Runs.Sealed(1, 1, "task", steps: steps)).IsExemplar;

    private static bool IsReviewedExample(params TrajectoryStep[] steps) => ExampleRules.FindExclusion(new() { Steps = { steps }, IsReviewed = true }) is null;

    private static TrajectoryView CreateBill()
    {
        var call = Runs.Call("enter_bill", """{"supplier":"Acme Ltd","glAccount":4400,"line_id":7,"kind":"freight","lines":2}""");
        var run = TrajectoryMapper.ToViews([Runs.Stored(Runs.Sealed(1, 1, "Enter bill INV-1001 from Acme Ltd", steps: call))]).Single();
        return run with { Output = "Booked to 4400 with SDK 10.0.100. Sent to ann@acme.example." };
    }
}
