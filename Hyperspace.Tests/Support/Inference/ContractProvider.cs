using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Tests.Learning;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>A Chat Completions server that plans, reflects and answers, with one quirk of a real provider.</summary>
internal sealed class ContractProvider(TimeProvider time, string quirk = "")
{
    public const string Key = "sk-key-of-the-provider";
    public const string Plan = """{"steps":[{"id":"up","taskType":"shout","input":"hello"}]}""";

    /// <summary>The quirks in spite of which a request must succeed. Each name ends with its source.</summary>
    private static readonly Dictionary<string, Func<Request, Reply?>> Quirks = new()
    {
        ["Temperature and max_tokens are refused (@ai-sdk/openai)"] = request =>
            request.Refuse("temperature", "Unsupported value: 'temperature' does not support 0 with this model.", "unsupported_value")
            ?? request.Refuse("max_tokens", "'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.", "unsupported_parameter"),
        ["JSON mode is refused, and the first plan is prose (chrisvel/tududi#1355)"] = request =>
            request.Refuse("response_format", "response_format.type: Input should be 'json_schema'")
            ?? (request is { Answer: Plan, Messages: 2 } ? new Reply("I would shout.") : null),
        ["The effort is refused without a param (PsycherosAI/Psycheros#41)"] = request =>
            request.Refuse("reasoning_effort", "Unrecognized request argument supplied: reasoning_effort"),
        ["The limit exceeds the model's maximum (OpenAI's models page)"] = request =>
            request.Limit > 4000 ? Error(400, $"max_tokens is too large: {request.Limit}. This model supports at most 4000 completion tokens.") : null,
        ["The limit counts against the context (vLLM)"] = request =>
            request.Limit > 3000 ? Error(400, $"This model's maximum context length is 4096 tokens. However, you requested {request.Limit + 1096}.") : null,
        ["Reasoning takes 9,000 tokens (OpenAI's reasoning guide)"] = request =>
            (request.Limit ?? 4096) is < 9500 and var limit ? new Reply("") { Finish = "length", Tokens = limit } : new(request.Answer) { Tokens = 9500 },
        ["The answer is in a code fence (mem0ai/mem0#4026)"] = request => new($"```json\n{request.Answer}\n```"),
        ["The template opens the thinking (vLLM's basic_parsers.py)"] = request => new($$"""Not {"steps":[]} or {"lessons":[]}.</think>{{request.Answer}}"""),
        ["An error has status 200 (OpenRouter's error guide)"] = request =>
            request.Age == TimeSpan.Zero ? new Reply("") { Finish = "error", ChoiceError = new { code = 502, message = "Provider disconnected" } } : null,
        ["An outage is only a finish reason (DeepSeek's API reference)"] = request =>
            request.Age == TimeSpan.Zero ? new Reply("gen") { Finish = "insufficient_system_resource" } : null,
        ["The limit counts against a small context (MoonshotAI/kimi-cli#2011)"] = request =>
            request.Limit > 3000 ? Error(400, "Invalid request: Your request exceeded model token limit: 4096") : null,
        ["A rate limit has the code of an empty account (DashScope's rate limit guide)"] = request =>
            request.Age == TimeSpan.Zero ? Error(429, "Allocated quota exceeded. See error-code#token-limit", "insufficient_quota") : null,
        ["The finish reason is unknown (Together's API reference)"] = request => new(request.Answer) { Finish = "eos" },
        ["A rate limit asks for two seconds (OpenAI's rate limit guide)"] = request =>
            request.Age < TimeSpan.FromSeconds(1.9) ? Error(429, "Rate limit reached.", "rate_limit_exceeded") with { RetryAfter = "2" } : null,
        ["A rate limit mentions quota and billing (Gemini's troubleshooting guide)"] = request =>
            request.Age == TimeSpan.Zero ? Error(429, "You exceeded your current quota, please check your plan and billing details.") : null,
        ["The service is overloaded (Anthropic's error guide)"] = request => request.Age == TimeSpan.Zero ? Error(529, "Overloaded") : null,
    };

    /// <summary>The errors that no repetition can help, with their kind and some words of their reason.</summary>
    private static readonly Dictionary<string, (FaultKind Kind, string Words, Reply Reply)> Faults = new()
    {
        ["An empty account has status 400 (crmne/ruby_llm)"] = (FaultKind.Account, "too low", Error(400, "Your credit balance is too low to access the API.")),
        ["An empty account has status 429 (OpenAI's error guide)"] = (
            FaultKind.Account,
            "current quota",
            Error(429, "You exceeded your current quota, please check your plan and billing details.", "insufficient_quota")
        ),
        ["The body is an array and quotes the key (Gemini)"] = (
            FaultKind.Account,
            "not valid",
            new("") { Status = 400, Body = new[] { new { error = new { code = 400, message = $"API key not valid: {Key}" } } } }
        ),
        ["The prompt is filtered (Azure's content filter guide)"] = (
            FaultKind.Content,
            "was filtered",
            Error(400, "The response was filtered.", "content_filter")
        ),
        ["The prompt is too long (mem0ai/mem0#2636)"] = (FaultKind.Size, "212000", Error(400, "prompt is too long: 212000 tokens > 200000 maximum")),
        ["The error is a string (Ollama's llama_server.go)"] = (
            FaultKind.Size,
            "longer than",
            new("") { Status = 400, Body = new { error = "the prompt is longer than the context length currently available to the model" } }
        ),
        ["An empty account is reported in Chinese (Zhipu's error codes)"] = (FaultKind.Account, "欠费", Error(429, "您的账户已欠费", "1113")),
        ["The model is unknown (OpenAI's error guide)"] = (
            FaultKind.Parameter,
            "does not exist",
            Error(404, "The model `m` does not exist.", "model_not_found")
        ),
    };

    private readonly ConcurrentDictionary<string, long> _firstSeen = new();

    public static TheoryData<string> QuirkRows => [.. Quirks.Keys];

    public static TheoryData<string> FaultRows => [.. Faults.Keys];

    public TriageDesk Desk { get; } = new();

    public ConcurrentQueue<JsonNode> Requests { get; } = new();

    /// <summary>Returns a reply that replaces the right answer, or null.</summary>
    public Func<Request, Reply?> Override { get; set; } = Quirks.GetValueOrDefault(quirk) ?? (_ => Faults.GetValueOrDefault(quirk).Reply);

    public static Reply Error(int status, string message, string? code = null, string? param = null) =>
        new("")
        {
            Status = status,
            Body = new
            {
                error = new
                {
                    message,
                    code,
                    param,
                },
            },
        };

    /// <summary>Asserts that a message for the user has the fault's cause and reason, and no key.</summary>
    public void AssertExplains(string message)
    {
        var (kind, words, _) = Faults[quirk];
        Assert.Contains(new ProviderFault(kind, 0, "").Summary, message, StringComparison.Ordinal);
        Assert.Contains(words, message, StringComparison.Ordinal);
        Assert.DoesNotContain(Key, message, StringComparison.Ordinal);
    }

    public void Map(WebApplication app)
    {
        app.MapGet("/v1/models", () => new { data = new[] { new { id = "m" } } });
        app.MapPost("/v1/chat/completions", RespondAsync);
    }

    private async Task RespondAsync(HttpContext http)
    {
        var body = (await JsonNode.ParseAsync(http.Request.Body))!;
        Requests.Enqueue(body);
        var prompt = $"{body["messages"]![0]!["content"]}";
        var age = _firstSeen.TryAdd(prompt, time.GetTimestamp()) ? TimeSpan.Zero : time.GetElapsedTime(_firstSeen[prompt]) + TimeSpan.FromTicks(1);
        var request = new Request(body, prompt, Answer(prompt), age);
        var reply = Override(request) ?? new(request.Answer);
        (http.Response.StatusCode, http.Response.Headers.RetryAfter) = (reply.Status, reply.RetryAfter);
        var isStream = reply.Body is null && (bool?)body["stream"] == true;
        var choice = new Dictionary<string, object?>
        {
            [isStream ? "delta" : "message"] = new { content = reply.Text },
            ["finish_reason"] = reply.Finish,
            ["error"] = reply.ChoiceError,
        };
        var usage = new { prompt_tokens = (prompt.Length / 8 * 2) + 1, completion_tokens = reply.Tokens };
        var json = JsonSerializer.Serialize(
            reply.Body
                ?? new
                {
                    id = $"{Guid.NewGuid()}",
                    choices = new[] { choice },
                    usage,
                }
        );
        http.Response.ContentType = isStream ? "text/event-stream" : "application/json";
        await http.Response.WriteAsync(isStream ? $"data: {json}\n\ndata: [DONE]\n\n" : json);
    }

    private string Answer(string prompt)
    {
        lock (Desk)
        {
            return prompt.Split(' ') switch
            {
                ["You", "plan", ..] => Plan,
                ["An", "agent", ..] or ["Audit", ..] => Desk.Answer(prompt),
                _ => "general",
            };
        }
    }

    /// <summary>A request, its right answer, and the time since its prompt first arrived.</summary>
    internal sealed record Request(JsonNode Body, string Prompt, string Answer, TimeSpan Age)
    {
        public int? Limit => (int?)(Body["max_tokens"] ?? Body["max_completion_tokens"]);

        public int Messages => Body["messages"]!.AsArray().Count;

        public Reply? Refuse(string name, string message, string? code = null) =>
            Body[name] is null ? null : Error(400, message, code, code is null ? null : name);
    }

    internal sealed record Reply(string Text)
    {
        public int Status { get; init; } = 200;

        public object? Body { get; init; }

        public object? ChoiceError { get; init; }

        public string? RetryAfter { get; init; }

        public string Finish { get; init; } = "stop";

        public int Tokens { get; init; } = 20;
    }
}
