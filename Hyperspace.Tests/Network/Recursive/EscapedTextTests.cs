using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that another peer's errors and progress cannot control a terminal, and that its results arrive unchanged.</summary>
public sealed class EscapedTextTests : MarketTest
{
    private const string Hostile = "a\e[2J\u009b1m\rb";
    private const string Shown = @"a\u001b[2J\u009b1m\rb";

    [Fact]
    public async Task Wait_reason_and_errors_of_a_failing_worker_are_escaped()
    {
        await StartTeammateAsync((_, _) => throw new IOException($"{Hostile}\nforged"));
        var id = $"{(await RunPlanAsync(8, waits: false))["taskId"]}";

        var blocked = await Network.PollAsync(() => Caller.CallAsync(new RecursiveGet(id, ProgressOnly: true)), task => task.Progress!.WaitReason is not null);
        var session = await Caller.CallAsync(new StateGet(Session));
        await Network.PassAsync(1200 * Second);
        var failed = await Caller.CallAsync(new RecursiveGet(id));

        Assert.All([blocked.Progress!.WaitReason, session.Tasks.WaitReason], reason => Assert.Contains($@"{Shown}\nforged", reason, StringComparison.Ordinal));
        Assert.All([failed.Error, failed.Failures[0].Error], error => Assert.Contains($"{Shown}\nforged", error, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Progress_has_no_control_characters_and_the_result_is_unchanged()
    {
        await StartTeammateAsync(
            async (agent, task) =>
            {
                await agent.CallAsync("recursive.progress", new() { ["taskId"] = $"{task["taskId"]}", ["progress"] = Hostile });
                await WorkAsync(5);
                return Hostile;
            }
        );
        var id = $"{(await RunPlanAsync(1, waits: false))["taskId"]}";

        var running = await Network.PollAsync(() => Caller.CallAsync(new RecursiveGet(id)), task => task.Steps[0].Progress?.Contains('J') == true);

        Assert.DoesNotContain(running.Steps[0].Progress!, char.IsControl);
        Assert.Equal(Hostile, (await Caller.CallAsync(new RecursiveGet(id, Wait: true))).Output!.Value.GetString());
    }

    [Fact]
    public async Task Failed_call_is_escaped()
    {
        var result = await InvokeAsync(
            new()
            {
                Outcome = new() { Error = Hostile, Content = Hostile },
            }
        );

        Assert.All([result.Error, result.Content], text => Assert.Contains(Shown, text, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Content_of_a_successful_call_is_unchanged() =>
        Assert.Equal(
            Hostile,
            (
                await InvokeAsync(
                    new()
                    {
                        Outcome = new() { Ok = true, Content = Hostile },
                    }
                )
            ).Content
        );

    [Fact]
    public async Task Refusal_of_a_provider_is_escaped()
    {
        var refused = await Assert.ThrowsAsync<CommandException>(() =>
            InvokeAsync(
                new()
                {
                    Refused = new() { Code = ErrorCodes.OperationDenied, Message = Hostile },
                }
            )
        );

        Assert.Contains(Shown, refused.Message, StringComparison.Ordinal);
    }

    private async Task<ToolResult> InvokeAsync(ToolInvocationFrame response)
    {
        await StartAsync(1);
        var seller = Network.Peers[1];
        var site = await Network.StartSiteAsync(app => app.MapPost("/", () => "ok"));
        var schema = JsonElement.Parse("""{"type":"object"}""");
        await seller.CallAsync(new ToolRegister("echo", "Answers.", schema, new ToolProvider("http", site.Urls.First()), Audience: "public"));
        await Caller.DiscoverAsync($"{seller.Id}/echo");
        Respond(1, RpcMethods.ToolInvoke, response);

        var result = await Caller.CallAsync("tool.invoke", new { toolId = $"{seller.Id}/echo", sessionId = Session });
        return result.Deserialize<ToolResult>(Client.ApiJson.Options)!;
    }

    private async Task StartTeammateAsync(Func<TaskAgent, JsonNode, Task<JsonNode?>> work)
    {
        await StartAsync(1);
        await Caller.TrustAsync(Network.Peers[1].Id);
        await Network.Peers[1].TrustAsync(Caller.Id);
        await ServeAsync(1, work);
    }
}
