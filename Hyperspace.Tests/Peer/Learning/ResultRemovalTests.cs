using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

public class ResultRemovalTests
{
    private const string Report = "Revenue fell in the north.\nIt rose in the \"south\".";
    private const string Copy = "<result of step 1>";

    [Theory]
    [InlineData("42", "42", Copy)]
    [InlineData(Report, $"It says: {Report} I agree.", $"It says: {Copy} I agree.")]
    [InlineData("""{"total":7,"name":"Zoë"}""", """{ "total": 7, "name": "Zo\u00eb" }""", Copy)]
    [InlineData("[1,2,3]", """{"rows":[1,2,3],"note":"mine"}""", $$"""{"rows":"{{Copy}}","note":"mine"}""")]
    [InlineData("""{"path":"a","content":"x=1"}""", """{"path":"b","content":"x=1"}""", $$"""{"path":"b","content":"{{Copy}}"}""")]
    [InlineData("""[{"type":"text","text":"sunny"}]""", "sunny", Copy)]
    [InlineData("sunny", """{"ok":true,"content":"sunny","structured":{"degrees":21},"blocks":[]}""", Copy)]
    [InlineData("""{"name":"Jörg","isActive":true}""", """It is {"name": "J\u00f6rg", "isActive": true}.""", $"It is {Copy}.")]
    [InlineData("""{"name":"Jörg","isActive":true}""", "{'name': 'Jörg', 'isActive': True}", Copy)]
    [InlineData("""{"name":"Jörg","isActive":true}""", """{"name":"Jörg","isActive":true,"a":1}""", $$"""{"name":"{{Copy}}","isActive":"{{Copy}}","a":1}""")]
    [InlineData("one\ntwo", """["one","two"]""", Copy)]
    public void Verbatim_copy_of_a_result_or_file_is_replaced(string result, string text, string shared) => Assert.Equal(shared, Share(result, text));

    [Theory]
    [InlineData("42", "There are 42 users.")]
    [InlineData("""[["Paris"]]""", "Paris")]
    [InlineData(Report, "Revenue fell in the north.")]
    [InlineData("true", """{"confirm":true}""")]
    public void Text_that_only_shares_words_with_a_result_stays(string result, string text) => Assert.Equal(text, Share(result, text));

    [Fact]
    public void Copy_of_a_result_that_the_run_holds_only_in_part_is_withheld_to_its_end()
    {
        var whole = string.Join('\n', Enumerable.Range(0, 200).Select(line => $"line {line}"));
        const string Marker = "\n[truncated: 9 more characters]";

        Assert.Equal($"See {Copy}", Share(whole[..500] + Marker, $"See {whole}"));
        Assert.Equal("", Share(whole, JsonSerializer.Serialize(new { whole })[..500] + Marker));
    }

    [Theory]
    [InlineData("DROP TABLE orders", """{"sql":"DROP TABLE orders"}""")]
    [InlineData("""{"error":"A manager must approve this."}""", """{"confirm":true}""")]
    public void Removal_does_not_make_an_example_of_an_excluded_run(string result, string arguments)
    {
        var run = new Trajectory { IsReviewed = true, LacksArguments = false };
        run.Steps.AddRange([
            new()
            {
                Name = "run",
                Output = result,
                Ok = true,
            },
            new()
            {
                Name = "run",
                Input = arguments,
                Ok = true,
            },
        ]);

        ResultRemoval.Apply(run, Withheld.Results, new Redactor(Audience.Private));

        Assert.NotNull(ExampleRules.FindExclusion(run));
    }

    /// <summary>Returns what a circle receives of a text that follows a result. A thought, arguments and an answer are treated alike.</summary>
    private static string Share(string result, string text)
    {
        var run = new Trajectory
        {
            Steps =
            {
                new TrajectoryStep { Output = result, Ok = true },
                new TrajectoryStep { Thought = text, Input = text },
            },
            Output = text,
        };

        ResultRemoval.Apply(run, Withheld.Results, new Redactor(Audience.Private));

        Assert.Equal(("", run.Output, run.Output, run.Output == ""), (run.Steps[0].Output, run.Steps[1].Thought, run.Steps[1].Input, run.LacksArguments));
        return run.Output;
    }
}
