using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>
/// Writes a request for text in one of four APIs, and reads its answer. OpenAI's package is not used here, because it rejects the finish reasons of other
/// providers, and hides an error that has status 200.
/// </summary>
/// <param name="Path">The API's path below a server's base URL.</param>
public sealed record ChatApi(string Path)
{
    /// <summary>OpenAI's Chat Completions API, which most servers offer.</summary>
    public static ChatApi Completions { get; } = new("chat/completions");

    /// <summary>Ollama's own API.</summary>
    public static ChatApi Ollama { get; } = new("api/chat");

    private static ChatApi Responses { get; } = new("responses");

    /// <summary>Sends a request to a server whose client adds its key.</summary>
    public async Task<Completion> SendAsync(ModelServer server, JsonObject body, CancellationToken cancellationToken)
    {
        var (json, fault) = await server.SendAsync(Path, body, cancellationToken).ConfigureAwait(false);
        return (fault is null ? Read(json) : Completion.Failed(fault)) with { Usage = ReadUsage(json) };
    }

    /// <summary>Returns a request's body. Anthropic's Messages API takes that of Chat Completions, if there is no system message.</summary>
    public JsonObject CreateBody(string model, IEnumerable<ChatMessage> messages, ModelRequestOptions options)
    {
        var turns = new JsonArray([.. messages.Select(message => new JsonObject { ["role"] = message.Role.Value, ["content"] = message.Text })]);
        var body = new JsonObject { ["model"] = model, [this == Responses ? "input" : "messages"] = turns };
        var wantsJson = options.ResponseFormat is ChatResponseFormatJson;
        if (this == Ollama)
        {
            // Ollama would otherwise drop the start of a long prompt silently.
            (body["stream"], body["truncate"], body["shift"]) = (false, false, false);
            Add("options", options.MaxOutputTokens is { } limit ? new JsonObject { ["num_predict"] = limit } : null);
            Add("format", wantsJson ? "json" : null);
        }
        else if (this == Responses)
        {
            Add("max_output_tokens", options.MaxOutputTokens);
            Add("reasoning", options.Effort is { } effort ? new JsonObject { ["effort"] = effort } : null);
        }
        else
        {
            Add(options.UsesCompletionLimit ? "max_completion_tokens" : "max_tokens", options.MaxOutputTokens);
            Add("reasoning_effort", options.Effort);
            Add("response_format", wantsJson ? new JsonObject { ["type"] = "json_object" } : null);
        }

        return body;

        void Add(string name, JsonNode? value)
        {
            if (value is not null)
            {
                body[name] = value;
            }
        }
    }

    /// <summary>Returns the result of an answer that ended for a reason, in any provider's words.</summary>
    internal static Completion End(string text, string? reason) =>
        FinishReasons.Classify(reason) switch
        {
            Finish.OutputLimit => new(text) { IsCutOff = true },
            Finish.ContextFull => Completion.Failed(new(FaultKind.Size, 0, "The answer filled the model's context.")),
            Finish.Filtered => Completion.Failed(new(FaultKind.Content, 0, "A content filter stopped the answer.")),
            Finish.Interrupted => Completion.Failed(new(FaultKind.Outage, 0, "The provider interrupted the answer.")),
            _ => new(text),
        };

    private static Completion Read(JsonElement body)
    {
        var choice = body.At("choices").Items().FirstOrDefault();
        var output = body.At("output").Items().Where(item => item.At("type").Text() == "message");
        var contents = output.Concat([choice.At("message"), body.At("message"), body]).Select(message => message.At("content")).ToList();
        JsonElement[] reasons = [choice.At("finish_reason"), body.At("done_reason"), body.At("stop_reason"), body.At("incomplete_details").At("reason")];
        var reason = reasons.Select(value => value.Text()).FirstOrDefault(text => text is not null);
        return reason is null && contents.TrueForAll(content => content.ValueKind == JsonValueKind.Undefined)
            ? Completion.Failed(new(FaultKind.Outage, 0, "The server's response has no answer. Check that the URL is that of a model's API."))
            : End(string.Concat(contents.Select(content => content.JoinText())), reason);
    }

    private static TokenUsage ReadUsage(JsonElement body) =>
        ProviderUsage.Max(ProviderUsage.Read(body.At("usage")), new(body.At("prompt_eval_count").Count(), CachedInput: 0, body.At("eval_count").Count()));
}
