using System.ClientModel;
using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Microsoft.Agents.AI;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// The same agent in the AI SDK, LangChain and Microsoft Agent Framework. It runs its tasks concurrently. It leaves the stream of a task that ends with "abort"
/// at the first text, and order 0 has a result of 5 MB. A token costs 10 micro-units.
/// </summary>
internal sealed record FrameworkAgent(Uri Url, string Data, params string[] Tasks)
{
    private const string DefaultEnvironment = "agent-frameworks-1";

    public static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    public string TaskType { get; init; } = "general";

    public bool Streams { get; init; }

    public bool Reflect { get; init; }

    public bool UsesCircleTools { get; init; }

    public double? Reward { get; init; }

    public decimal? Budget { get; init; }

    public int? MaxTokens { get; init; }

    public string? SessionId { get; init; }

    // A busy machine must not make the agent go on without its lessons.
    public int MaxWaitMs { get; init; } = 10_000;

    /// <summary>Returns a program of an environment that .ci/run installs, or skips the test. The default one has LangChain.</summary>
    public static string FindProgram(string name, string environment = DefaultEnvironment)
    {
        var cache = Environment.GetEnvironmentVariable("XDG_CACHE_HOME") ?? Path.Combine(PeerLocation.HomeDirectory, ".cache");
        var program = Path.Combine(cache, "hyperspace", environment, "bin", name);
        Skip.IfNot(File.Exists(program), $"The environment {environment} is not installed. '.ci/run all' installs it.");
        return program;
    }

    public async Task<Report> RunAsync(string language)
    {
        if (language == "csharp")
        {
            return await RunInProcessAsync();
        }

        var folder = Path.Combine(TypeScriptSdk.Source, "..", language);
        var job = JsonSerializer.Serialize(this, Json);
        var run =
            language == "python"
                ? await TypeScriptSdk.RunAsync(folder, Data, FindProgram("python"), "-B", "-m", "tests.langchain_agent", job)
                : await TypeScriptSdk.RunAsync(folder, Data, "node", "scripts/test-agent.mjs", job);
        return JsonSerializer.Deserialize<Report>(TypeScriptSdk.AssertSuccess(run), Json)!;
    }

    private static string HandleOrder(string order, string reason)
    {
        if (!reason.StartsWith("RC-", StringComparison.Ordinal))
        {
            throw new InvalidOperationException(SupportModel.Error);
        }

        return order == "0" ? new string('x', 5_000_000) : $"Order {order} belongs to Ann Quillfeather.";
    }

    private async Task<Report> RunInProcessAsync()
    {
        var warnings = new ConcurrentQueue<string>();
        using var client = new HyperspaceClient(new() { DataDirectory = Data });
        using var model = new OpenAI.Chat.ChatClient("support", new ApiKeyCredential("none"), new() { Endpoint = Url }).AsIChatClient();
        await using var hyperspace = new HyperspaceMiddleware(
            new()
            {
                Client = client,
                TaskType = TaskType,
                Reflect = Reflect,
                Budget = Budget,
                MaxTokens = MaxTokens,
                SessionId = SessionId,
                Price = (10, 10),
                MaxWait = TimeSpan.FromMilliseconds(MaxWaitMs),
                OnWarning = warnings.Enqueue,
            }
        );
        var tools = UsesCircleTools
            ? await hyperspace.GetToolsAsync()
            : [.. "refund credit reship".Split(' ').Select(name => AIFunctionFactory.Create(HandleOrder, name))];
        var agent = new ChatClientAgent(hyperspace.Wrap(model), "You are a support agent.", tools: tools);
        var answers = await Task.WhenAll(Tasks.Select(task => AnswerAsync(agent, hyperspace, task)));
        await hyperspace.FlushAsync();
        return new(answers, [.. warnings]);
    }

    private async Task<string> AnswerAsync(AIAgent agent, HyperspaceMiddleware hyperspace, string task)
    {
        if (task.EndsWith("abort", StringComparison.Ordinal))
        {
            await agent.RunStreamingAsync(task).FirstAsync(update => update.Text.Length > 0);
            return "aborted";
        }

        try
        {
            var response = await (Streams ? agent.RunStreamingAsync(task).ToAgentResponseAsync() : agent.RunAsync(task));
            if (Reward is { } reward)
            {
                await hyperspace.FeedbackAsync(response.AsChatResponse(), new(reward));
            }

            return response.Text;
        }
        catch (HyperspaceException e)
        {
            return e.Code!;
        }
    }

    /// <summary>The answer or error code of each task, and the middleware's warnings.</summary>
    public sealed record Report(string[] Answers, string[] Warnings);
}
