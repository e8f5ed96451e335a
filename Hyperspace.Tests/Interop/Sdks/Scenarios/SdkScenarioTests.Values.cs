using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

// A value arrives unchanged, or its work fails.
public sealed partial class SdkScenarioTests
{
    [ThoroughTheory]
    [InlineData("""{"id":1234567890123456789}""")]
    [InlineData("""[-123456789012345678901234567890,0.12345678901234567890123456789012345,1e400,0.1,null]""")]
    [InlineData("9007199254740993")]
    [InlineData("null")]
    [InlineData("\"null\"")]
    [InlineData("\"\"")]
    public Task Value_passes_through_a_caller_and_its_worker_or_tool_unchanged(string json) =>
        EachAsync(async sdk =>
        {
            await sdk.ServeValuesAsync();
            var input = JsonElement.Parse($$"""{"value":{{json}}}""");
            var task = (await sdk.CallAsync(new RecursiveRun(input, sdk.Name)))[0];
            var call = await InvokeAsync(sdk, input);
            Assert.Equal((json, json), (task.GetOutput<JsonElement>().GetRawText(), Describe(call)));
            Assert.Equal(json == "null", call.GetOutput<string?>() is null && task.GetOutput<string?>() is null);

            static string Describe(ToolResult call) => (call.Structured ?? ApiJson.From(call.IsNull == true ? null : call.Content)).GetRawText();
        });

    [ThoroughTheory]
    [InlineData("""{"order":"A1","dryRun":true}""", "preview")]
    [InlineData("""{"order":"A1","dry_run":true}""", "preview")]
    [InlineData("""{"ORDER":"A1","Dry-Run":true,"dry_run":true}""", "preview")]
    [InlineData("""{"order":"A1"}""", "refund")]
    [InlineData("""{"order":"A1","dryRun":true,"dry_run":false}""", "is ambiguous")]
    public Task Member_in_another_naming_style_is_matched(string json, string expected) =>
        EachAsync(async sdk =>
        {
            await sdk.ServeRefundsAsync();
            var input = JsonElement.Parse(json);
            var content = "";
            var refusal = await Record.ExceptionAsync(async () => content = (await InvokeAsync(sdk, input)).Content);
            Assert.Equal(expected, Summarize(refusal?.Message ?? content));

            // A TypeScript worker declares no members, and receives its data as it was sent.
            if (!sdk.Name.StartsWith("typescript", StringComparison.Ordinal))
            {
                var task = (await sdk.CallAsync(new RecursiveRun(input, sdk.Name)))[0];
                Assert.Equal(expected, Summarize(task.Error ?? task.GetOutput<string>()));
            }

            static string Summarize(string text) => text.Contains("is ambiguous", StringComparison.Ordinal) ? "is ambiguous" : text;
        });

    [ThoroughFact]
    [Nightly]
    public async Task Values_and_names_reach_another_peer_and_a_later_step()
    {
        const string Numbers = "[1234567890123456789,0.12345678901234567890123456789012345]";
        bed.Package.SkipIfUnavailable();
        await using var seller = await Client.Testing.TestPeer.StartAsync(["--embedder", "none"], SdkTestbed.Program);
        await seller.Client.ServeAsync("echo", (JsonNode? input) => input, audience: "public");
        var pick = await seller.Client.OfferAsync("pick", "Returns a value.", (JsonNode? firstValue) => firstValue, audience: "public");
        await Owner.CallAsync(new NodeConnect((await seller.Client.CallAsync(new NodeInfo())).Listen[0]));
        await EachAsync(async sdk =>
        {
            foreach (var json in (string[])[Numbers, "null"])
            {
                var plan = new TaskPlan([new("first", Tool: pick.ToolId), new("second", "echo", Input: TaskStep.From("first"))]);
                var task = (await sdk.CallAsync(new RecursiveRun(JsonElement.Parse($$"""{"first_value":{{json}}}"""), Plan: plan, Audience: "public")))[0];
                Assert.Equal(json, task.GetOutput<JsonElement>().GetRawText());
            }
        });
    }

    private async Task<ToolResult> InvokeAsync(ISdkDriver sdk, JsonElement input) =>
        (await sdk.CallAsync(new ToolInvoke($"{bed.PeerId}/{sdk.Name}", (await sdk.CallAsync(new StateBegin(1m)))[0].Id, input)))[0];
}
