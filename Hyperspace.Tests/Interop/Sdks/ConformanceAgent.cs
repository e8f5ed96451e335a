using System.ClientModel;
using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Microsoft.Extensions.AI;
using ModelContextProtocol.Client;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// The same production agent for every adapter. It has a cached system block, sets <c>store: false</c> and the provider's user, and names its end user. After a
/// wrong reason, <c>refund</c> throws, the MCP tool <c>query</c> sets <c>isError</c>, and <c>total</c> returns an error. A person denies <c>cancel</c>, and
/// <c>route</c> ends the run. A reviewer rejects the answer to "hello". The agent does its tasks in order, flushes, and stops.
/// </summary>
internal sealed record ConformanceAgent(string Adapter, Uri Url, string Data, params string[] Tasks)
{
    public const string Folder = "frameworks";
    public const string Instructions = "You are a support agent.";
    public const string User = "end-user-7";
    public const string ProviderUser = "provider-user";

    public string TaskType { get; } = "support";

    public string Server { get; } = Path.Combine(NpmFolder.PathOf(Folder), "database-server.mjs");

    public string ApiKey { get; init; } = "none";

    public bool Streams { get; init; }

    public bool Reflect { get; init; }

    public decimal? Budget { get; init; }

    public int? MaxTokens { get; init; }

    /// <summary>The ID of a run to which an end user gives the reward 0.75.</summary>
    public string? Rates { get; init; }

    /// <summary>
    /// The data directory of a peer at which the agent serves its task type after its own tasks, with a client that is not the middleware's. The handler
    /// flushes for the task "flush", ends the agent for "stop", and adds its task's lessons to a task that ends with "paste".
    /// </summary>
    public string? ServesAt { get; init; }

    public async Task<Report> RunAsync()
    {
        if (Adapter == "csharp")
        {
            return await RunInProcessAsync();
        }

        var job = JsonSerializer.Serialize(this, FrameworkAgent.Json);
        var python = Repository.PathOf("sdk/python");
        string[] arguments = ["-B", "-m", "tests.conformance_agent", job];
        var run = await (
            Adapter switch
            {
                "langchain-python" => TypeScriptSdk.RunAsync(python, Data, FrameworkAgent.FindProgram("python"), arguments),
                "openai-agents-python" => TypeScriptSdk.RunAsync(python, Data, FrameworkAgent.FindProgram("python", "python-partners-1"), arguments),
                _ => TypeScriptSdk.RunAsync(NpmFolder.PathOf(Folder), Data, "node", "conformance.mjs", job),
            }
        );
        return JsonSerializer.Deserialize<Report>(TypeScriptSdk.AssertSuccess(run), FrameworkAgent.Json)!;
    }

    private static bool IsCode(string reason) => reason.StartsWith("RC-", StringComparison.Ordinal);

    private static AITool[] CreateTools() =>
        [
            AIFunctionFactory.Create((string order, string reason) => IsCode(reason) ? "Refunded." : throw new FormatException(SupportModel.Error), "refund"),
            AIFunctionFactory.Create(
                (string order, string reason) => new { success = IsCode(reason), error = IsCode(reason) ? null : SupportModel.Error },
                "total"
            ),
            new ApprovalRequiredAIFunction(AIFunctionFactory.Create((string order, string reason) => "Canceled.", "cancel")),
            AIFunctionFactory.Create((string order, string reason) => FunctionInvokingChatClient.CurrentContext!.Terminate = true, "route"),
        ];

    private async Task<Report> RunInProcessAsync()
    {
        var warnings = new ConcurrentQueue<string>();
        using var client = new HyperspaceClient(new() { DataDirectory = Data });
        using var model = new OpenAI.Chat.ChatClient("support", new ApiKeyCredential(ApiKey), new() { Endpoint = Url }).AsIChatClient();
        await using var mcp = await McpClient.CreateAsync(new StdioClientTransport(new() { Command = "node", Arguments = [Server] }));
        var hyperspace = new HyperspaceMiddleware(
            new()
            {
                Client = client,
                TaskType = TaskType,
                Reflect = Reflect,
                Budget = Budget,
                MaxTokens = MaxTokens,
                Price = (10, 10),
                MaxWait = TimeSpan.FromSeconds(30),
                OnWarning = warnings.Enqueue,
            }
        );
        using var agent = hyperspace.Wrap(model).AsBuilder().UseFunctionInvocation().Build();
        var options = new ChatOptions
        {
            Tools = hyperspace.WrapTools([.. CreateTools(), .. await mcp.ListToolsAsync()]),
            AdditionalProperties = new() { [RunOptions.Key] = new RunOptions(User) },
            RawRepresentationFactory = _ => new OpenAI.Chat.ChatCompletionOptions { StoredOutputEnabled = false, EndUserId = ProviderUser },
        };
        List<RunInfo> runs = [];
        string? code = null;
        try
        {
            foreach (var task in Tasks)
            {
                var response = await RespondAsync(agent, [new(ChatRole.System, Instructions), new(ChatRole.User, task)], options);
                runs.Add(hyperspace.GetRun(response));
                if (task == "hello")
                {
                    await hyperspace.FeedbackAsync(response, new(false) { By = "reviewer", Correction = "Greet by name." });
                }
            }

            await (Rates is null ? Task.CompletedTask : hyperspace.FeedbackAsync(Rates, new(0.75)));
            await (ServesAt is null ? Task.CompletedTask : ServeAsync(hyperspace, agent, options));
        }
        catch (HyperspaceException e)
        {
            code = e.Code;
        }

        await hyperspace.FlushAsync();
        return new([.. runs], code, [.. warnings]);
    }

    private async Task ServeAsync(HyperspaceMiddleware hyperspace, IChatClient agent, ChatOptions options)
    {
        var stopped = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var client = new HyperspaceClient(new() { DataDirectory = ServesAt });
        await client.OfferAsync("ask", "Asks the agent.", AskAsync, audience: "public");
        await client.ServeAsync(TaskType, HandleAsync, audience: "public", atOnce: 8);
        await stopped.Task;

        async Task<string> AskAsync(string task) => (await RespondAsync(agent, [new(ChatRole.System, Instructions), new(ChatRole.User, task)], options)).Text;

        async Task<string> HandleAsync(string text, TaskContext task)
        {
            var prompt = text.EndsWith("paste", StringComparison.Ordinal) ? string.Join('\n', [text, .. task.Lessons]) : text;
            await (
                text switch
                {
                    "stop" => Task.FromResult(stopped.TrySetResult()),
                    "flush" => hyperspace.FlushAsync(),
                    _ => RespondAsync(agent, [new(ChatRole.System, Instructions), new(ChatRole.User, prompt)], options),
                }
            );
            return "Done.";
        }
    }

    private async Task<ChatResponse> RespondAsync(IChatClient agent, List<ChatMessage> messages, ChatOptions options)
    {
        var response = await (Streams ? agent.GetStreamingResponseAsync(messages, options).ToChatResponseAsync() : agent.GetResponseAsync(messages, options));
        return response.Messages.SelectMany(message => message.Contents).OfType<ToolApprovalRequestContent>().FirstOrDefault() is { } request
            ? await RespondAsync(agent, [.. messages, .. response.Messages, new(ChatRole.User, [request.CreateResponse(false, "Use store credit.")])], options)
            : response;
    }

    /// <summary>The run of each task, the code of the error that stopped the agent, and the middleware's warnings.</summary>
    public sealed record Report(RunInfo[] Runs, string? Code, string[] Warnings);
}
