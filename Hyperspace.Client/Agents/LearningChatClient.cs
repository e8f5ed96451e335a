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
        using var reservation = await ReserveAsync(run, request, options, cancellationToken).ConfigureAwait(false);
        options = WithLimit(options, reservation.MaxOutput);
        ChatResponse response;
        try
        {
            response = await InnerClient.GetResponseAsync(request, options, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // A provider charges for the prompt of a canceled call.
            peer.Meter.Add(e is OperationCanceledException ? EstimateInput(request, options) : 0, 0);
            runs.End(run, answer: null);
            throw;
        }

        Count(request, options, response);
        Finish(run, response, reservation);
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
        using var reservation = await ReserveAsync(run, request, options, cancellationToken).ConfigureAwait(false);
        options = WithLimit(options, reservation.MaxOutput);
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
            if (updates.Count > 0 || cancellationToken.IsCancellationRequested)
            {
                Count(request, options, response);
            }

            if (isComplete)
            {
                Finish(run, response, reservation);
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

    private static ChatOptions? WithLimit(ChatOptions? options, int? maxOutput)
    {
        if (maxOutput is null)
        {
            return options;
        }

        var copy = options?.Clone() ?? new();
        copy.MaxOutputTokens = maxOutput;
        return copy;
    }

    private static long EstimateInput(List<ChatMessage> request, ChatOptions? options)
    {
        var functions = options?.Tools?.OfType<AIFunctionDeclaration>() ?? [];
        var toolsLength = functions.Sum(function => function.Description.Length + function.JsonSchema.GetRawText().Length);
        return 1 + ((ChatTranscript.GetLength(request) + (options?.Instructions?.Length ?? 0) + toolsLength) / CharactersPerToken);
    }

    private async Task<UsageMeter.Reservation> ReserveAsync(TrackedRun run, List<ChatMessage> request, ChatOptions? options, CancellationToken token)
    {
        try
        {
            var input = peer.Meter.HasLimit ? EstimateInput(request, options) : 0;
            return await peer.Meter.ReserveAsync(input, options?.MaxOutputTokens, token).ConfigureAwait(false);
        }
        catch
        {
            runs.End(run, answer: null);
            throw;
        }
    }

    private Task<TrackedRun> BeginAsync(List<ChatMessage> messages, ChatOptions? options)
    {
        var model = options?.ModelId ?? InnerClient.GetService<ChatClientMetadata>()?.DefaultModelId;
        var step = runs.Describe(model ?? "", options?.Tools ?? []);
        var run = new TrackedRun(new(messages), step, (prompt, maxTokens) => CompleteAsync(prompt, new() { ModelId = model, MaxOutputTokens = maxTokens }));
        return runs.BeginAsync(run with { ConversationId = options?.ConversationId }, messages);
    }

    private void Finish(TrackedRun run, ChatResponse response, UsageMeter.Reservation reservation)
    {
        if (response.Usage?.OutputTokenCount >= reservation.MaxOutput)
        {
            peer.Warn("An answer reached the budget's limit of output tokens. Set MaxOutputTokens, or a larger budget.");
        }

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
        var input = EstimateInput(request, options);

        // The agent's own calls must not have to wait for a reflection.
        if (!peer.Meter.CanAfford(2 * input, 2 * options.MaxOutputTokens.GetValueOrDefault()))
        {
            throw new HyperspaceException("The rest of the budget is too small for a reflection. Set a larger budget.", "BUDGET_EXCEEDED");
        }

        using var reservation = await peer.Meter.ReserveAsync(input, options.MaxOutputTokens, CancellationToken.None).ConfigureAwait(false);
        var response = await InnerClient.GetResponseAsync(request, options).ConfigureAwait(false);
        return (response.Text, Count(request, options, response));
    }

    private long Count(List<ChatMessage> request, ChatOptions? options, ChatResponse response)
    {
        if (response.Usage is not { InputTokenCount: > 0 and long input, OutputTokenCount: long output })
        {
            input = EstimateInput(request, options);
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
