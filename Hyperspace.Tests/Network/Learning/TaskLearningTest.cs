using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>A buyer and a member in one circle, and a stranger. Their workers answer the questions of the <see cref="TriageDesk"/>.</summary>
public abstract class TaskLearningTest : VirtualTimeTest
{
    private int _questions;

    private protected TriageDesk Desk { get; } = new();
    private protected TestPeer Buyer => Network.Peers[0];
    private protected TestPeer Member => Network.Peers[1];
    private protected TestPeer Stranger => Network.Peers[2];

    /// <summary>The guidance that middleware received for each task.</summary>
    private protected List<AgentGuidance> Guidance { get; } = [];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
        await Network.StartNeighborAsync("stranger");
    }

    private protected static List<string> GetLessons(TaskAgent worker) => [.. worker.Tasks.Last()["lessons"]!.AsArray().Select(lesson => (string)lesson!)];

    /// <summary>Starts a public worker without middleware.</summary>
    private protected static Task<TaskAgent> ServeAsync(TestPeer peer, string taskType = TaskType, Func<JsonNode, JsonNode>? answer = null) =>
        TaskAgent.ServeAsync(peer, taskType, (_, task) => Task.FromResult<JsonNode?>(answer?.Invoke(task) ?? "general"));

    /// <summary>Starts a public worker that makes the requests of the SDKs' middleware.</summary>
    /// <param name="peer">The worker's peer.</param>
    /// <param name="getSystemPrompt">Returns the system prompt for a task.</param>
    /// <param name="reportedRun">The run ID that the worker reports instead of its own.</param>
    /// <param name="before">The handler's work before it calls its agent.</param>
    private protected Task<TaskAgent> ServeWithMiddlewareAsync(
        TestPeer peer,
        Func<AssignedTask, string>? getSystemPrompt = null,
        string? reportedRun = null,
        Func<AssignedTask, Task>? before = null
    ) => TaskAgent.ServeAsync(peer, TaskType, async (agent, notification) =>
        {
            var task = System.Text.Json.JsonSerializer.Deserialize<AssignedTask>(notification, ApiJson.Options)!;
            await (before?.Invoke(task) ?? Task.CompletedTask);
            var step = new AgentStep(TaskType, "model", [], task.Task, SystemPrompt: getSystemPrompt?.Invoke(task), Messages: [task.Task])
            {
                Assignment = new(task.TaskType, task.Lessons, task.Caller),
                OnBehalfOf = task.OnBehalfOf,
            };
            var guidance = await peer.Api.CallAsync(step);
            Guidance.Add(guidance);
            var runId = Guid.NewGuid().ToString();
            await peer.Api.CallAsync(step with { Run = new([], "general", runId, guidance.Exposure) });
            await peer.Api.CallAsync(new RecursiveComplete(task.TaskId, ToJson("general"), Runs: [new(reportedRun ?? runId, TaskType)]));
            return null;
        });

    private protected RecursiveRun Ask(string topic = "fees") => new($"Question {_questions++} about {topic}.", TaskType);

    private protected async Task<TaskResult> RunAsync(RecursiveRun run)
    {
        var task = await Buyer.CallAsync(run);
        Assert.True(task.Status == "completed", task.Error);
        return task;
    }

    private protected Task<TaskResult> CorrectAsync(TaskResult task, string? stepId = null) =>
        Buyer.CallAsync(new RecursiveRate(task.TaskId, 0, stepId, "Use billing.", "reviewer"));

    private protected async Task<ApiClient> ConnectAsync(TestPeer peer, string name, string scope = "agent", string taskType = TaskType) =>
        new(peer.CreateHttpClient(), peer.Api.Address.Url, (await peer.CallAsPersonAsync(new TokenCreate(name, scope, TaskTypes: [taskType]))).Secret);

    private protected Task<T> CallAsync<T>(ApiClient client, IRequest<T> request) => Network.RunAsync(client.CallAsync(request));
}
