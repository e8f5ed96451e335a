using System.Runtime.CompilerServices;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>The chat client that <see cref="HyperspaceMiddleware.Wrap"/> returns.</summary>
internal sealed class LearningChatClient(IChatClient inner, RunTracker runs, PeerReporter peer) : DelegatingChatClient(inner)
{
    public const string RunIdKey = "hyperspace.runId";
    private const int CharactersPerToken = 4;

    public override async Task<ChatResponse> GetResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        List<ChatMessage> request = [.. messages];
        var run = await BeginAsync(request, options).ConfigureAwait(false);
        options = WithInstructions(options, run.Instructions);
        ChatResponse response;
        try
        {
            response = await InnerClient.GetResponseAsync(request, options, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            runs.End(run, answer: null);
            throw;
        }

        Count(request, options, response);
        Finish(run, response);
        response.AdditionalProperties = new(response.AdditionalProperties ?? []) { [RunIdKey] = run.Id };
        return response;
    }

    public override async IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        List<ChatMessage> request = [.. messages];
        var run = await BeginAsync(request, options).ConfigureAwait(false);
        options = WithInstructions(options, run.Instructions);
        List<ChatResponseUpdate> updates = [];
        var isComplete = false;
        try
        {
            await foreach (var update in InnerClient.GetStreamingResponseAsync(request, options, cancellationToken).ConfigureAwait(false))
            {
                update.AdditionalProperties = new(update.AdditionalProperties ?? []) { [RunIdKey] = run.Id };
                updates.Add(update.Clone());
                yield return update;
            }

            isComplete = true;
        }
        finally
        {
            var response = updates.ToChatResponse();
            if (updates.Count > 0)
            {
                Count(request, options, response);
            }

            if (isComplete)
            {
                Finish(run, response);
            }
            else
            {
                runs.End(run, answer: null);
            }
        }
    }

    private static ChatOptions? WithInstructions(ChatOptions? options, string? instructions)
    {
        if (string.IsNullOrEmpty(instructions))
        {
            return options;
        }

        var copy = options?.Clone() ?? new();
        copy.Instructions = string.IsNullOrEmpty(copy.Instructions) ? instructions : $"{copy.Instructions}\n\n{instructions}";
        return copy;
    }

    private static long GetLength(ChatOptions? options)
    {
        var functions = options?.Tools?.OfType<AIFunctionDeclaration>() ?? [];
        return (options?.Instructions?.Length ?? 0) + functions.Sum(function => function.Description.Length + function.JsonSchema.GetRawText().Length);
    }

    private Task<TrackedRun> BeginAsync(List<ChatMessage> messages, ChatOptions? options)
    {
        var model = options?.ModelId ?? InnerClient.GetService<ChatClientMetadata>()?.DefaultModelId;
        var step = runs.Describe(model ?? "", options?.Tools ?? []);
        var run = new TrackedRun(new(messages), step, (prompt, maxTokens) => CompleteAsync(prompt, new() { ModelId = model, MaxOutputTokens = maxTokens }));
        return runs.BeginAsync(run with { ConversationId = options?.ConversationId }, messages);
    }

    private void Finish(TrackedRun run, ChatResponse response)
    {
        run = run with { Transcript = run.Transcript.Append(response.Messages), ConversationId = response.ConversationId };
        if (run.Transcript.PendingCallId is null)
        {
            runs.End(run, response.Text);
        }
        else
        {
            runs.Suspend(run);
        }
    }

    private async Task<(string Answer, long Tokens)> CompleteAsync(string prompt, ChatOptions options)
    {
        List<ChatMessage> request = [new(ChatRole.User, prompt)];
        var response = await InnerClient.GetResponseAsync(request, options).ConfigureAwait(false);
        return (response.Text, Count(request, options, response));
    }

    private long Count(List<ChatMessage> request, ChatOptions? options, ChatResponse response)
    {
        if (response.Usage is not { InputTokenCount: > 0 and long input, OutputTokenCount: long output })
        {
            input = 1 + ((ChatTranscript.GetLength(request) + GetLength(options)) / CharactersPerToken);
            output = ChatTranscript.GetLength(response.Messages) / CharactersPerToken;
            if (peer.Meter.HasLimit)
            {
                peer.Warn("A response had no usage, so its tokens are estimated.");
            }
        }

        peer.Meter.Add(input, output);
        return input + output;
    }
}
