using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that a second circle changes nothing for a program that uses the first.</summary>
[ThoroughClass]
public sealed class SecondCircleTests : VirtualTimeTest
{
    private const string Client = "client";
    private const string TaskType = "report";
    private static readonly StateBegin KeyedSession = new(1, IdempotencyKey: "nightly");

    [Theory]
    [InlineData("create")]
    [InlineData("join")]
    [InlineData("join later")]
    [InlineData("recover")]
    public async Task Program_keeps_its_worker_notes_examples_and_session_after_a_second_circle_and_a_restart(string route)
    {
        var (user, teammate, client) = (await Network.StartAsync("user"), await Network.StartAsync("teammate"), await Network.StartAsync("client"));
        await WriteAsync(user, "before any circle");
        await Network.CreateCircleAsync([teammate, user]);
        await WriteAsync(user, "in the team");
        await teammate.CallAsync(new MemoryStore("A note by a teammate.", Shared: true));
        await Network.PollAsync(() => user.CallAsync(new MemoryList()), notes => notes.Count == 3);
        await using var worker = await TaskAgent.ServeAsync(teammate, TaskType, (_, _) => Task.FromResult<JsonNode?>("done"));
        var session = await user.CallAsync(KeyedSession);
        await AssertUnchangedAsync();

        await EnterAsync(user, client, route);
        await AssertUnchangedAsync();
        await user.RestartAsync();
        await AssertUnchangedAsync();

        var inClient = new TestCaller(user, "person") { Circle = Client };
        Assert.Empty(await inClient.CallAsync(new MemoryList()));
        Assert.Empty((await inClient.CallAsync(new LearningContext(TaskType))).Exemplars);
        Assert.NotEqual(session.Id, (await inClient.CallAsync(KeyedSession)).Id);

        async Task AssertUnchangedAsync()
        {
            var task = await user.CallAsync(
                "recursive.run",
                new
                {
                    task = "Report.",
                    taskType = TaskType,
                    timeoutMs = 60_000,
                }
            );
            Assert.Equal("done", $"{task["error"] ?? task["output"]}");
            Assert.Equal(3, (await user.CallAsync(new MemoryList())).Count);
            Assert.Equal(2, (await user.CallAsync(new LearningContext(TaskType))).Exemplars.Count);
            Assert.Equal(session.Id, (await user.CallAsync(KeyedSession)).Id);
        }
    }

    private static async Task WriteAsync(TestPeer user, string when)
    {
        await user.CallAsync(new MemoryStore($"A note from {when}."));
        await user.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new(when)], Reward: 1, Input: when, Output: when));
    }

    private async Task EnterAsync(TestPeer user, TestPeer client, string route)
    {
        var circle = await client.CallAsync(new CircleCreate(Client));
        var join = new CircleJoin((await client.CallAsync(new CircleInvite(Client))).Ticket);
        if (route == "join later")
        {
            await client.StopAsync();
            Assert.Equal(ErrorCodes.PeerUnreachable, await user.CallAsync(join).ErrorCodeAsync());
            await client.StartAsync();
        }
        else
        {
            await user.CallAsync<Circle>(
                route switch
                {
                    "create" => new CircleCreate(Client),
                    "join" => join,
                    _ => new CircleRecover(Client, circle.RecoveryKey!, client.Address),
                }
            );
        }

        await Network.PollAsync(() => user.CallAsync(new CircleList()), circles => circles.Count == 2, TimeSpan.FromMinutes(10));
    }
}
