using System.Runtime.CompilerServices;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>The chat client that <see cref="HyperspaceMiddleware.Wrap"/> returns.</summary>
internal sealed class LearningChatClient(IChatClient inner, RunTracker runs, PeerReporter peer) : DelegatingChatClient(inner)
{
    private const string RunIdKey = "hyperspace.runId";
    private const string LessonsKey = "hyperspace.lessons";
    private const string HeldOutKey = "hyperspace.heldOut";
    private const string TaskTypeKey = "hyperspace.taskType";
    private const int CharactersPerToken = 4;
    private const string ToolLoopError = "The wrapped client makes several model calls, which no budget can limit. Wrap the model below function invocation.";

    private bool _hasToolLoop = peer.Meter.HasLimit && ToolLoop.IsPartOf(inner);

    public static RunInfo? ReadRun(ChatResponse response, string taskType)
    {
        var marked = response
            .Messages.Select(message => message.AdditionalProperties)
            .Append(response.AdditionalProperties)
            .Where(properties => properties?.ContainsKey(RunIdKey) == true)
            .ToList();
        var properties = marked.FindLast(run => $"{run!.GetValueOrDefault(TaskTypeKey)}" == taskType)
            ?? (taskType == "general" ? marked.LastOrDefault() : null);
        var lessons = $"{properties?.GetValueOrDefault(LessonsKey)}".Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return properties is null ? null : new($"{properties[RunIdKey]}", lessons, $"{properties.GetValueOrDefault(HeldOutKey)}" == bool.TrueString);
    }

    public override async Task<ChatResponse> GetResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        List<ChatMessage> request = [.. messages];
        var run = await BeginAsync(request, options).ConfigureAwait(false);
        request = request.ConvertAll(message => ChatTranscript.WithMatches(message, run.Matches));
        options = AddInstructions(request, WithoutRunOptions(options), run.Instructions);
        using var reservation = await ReserveAsync(run, request, options, cancellationToken).ConfigureAwait(false);
        options = OutputLimit.Lower(options, reservation.MaxOutput);
        ChatResponse response;
        try
        {
            response = await runs
                .Reflection.ProtectAsync(() => InnerClient.GetResponseAsync(request, options, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // A provider charges for the prompt of a canceled call.
            peer.Meter.Add(e is OperationCanceledException ? EstimateInput(request, options) : 0, 0);
            runs.Fail(run, e is OperationCanceledException);
            throw;
        }

        Count(request, options, response);
        Finish(run, response, reservation);
        response.AdditionalProperties = WithRun(response.AdditionalProperties, run);

        // A workflow joins the messages of several agents.
        foreach (var message in response.Messages)
        {
            message.AdditionalProperties = WithRun(message.AdditionalProperties, run);
        }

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
        request = request.ConvertAll(message => ChatTranscript.WithMatches(message, run.Matches));
        options = AddInstructions(request, WithoutRunOptions(options), run.Instructions);
        using var reservation = await ReserveAsync(run, request, options, cancellationToken).ConfigureAwait(false);
        options = OutputLimit.Lower(options, reservation.MaxOutput);
        List<ChatResponseUpdate> updates = [];
        var isComplete = false;
        var isAtReader = false;
        try
        {
            var (stream, hasUpdate) = await runs
                .Reflection.ProtectAsync(() => OpenAsync(request, options, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            await using var open = stream.ConfigureAwait(false);
            while (hasUpdate)
            {
                var update = stream.Current;
                update.AdditionalProperties = WithRun(update.AdditionalProperties, run);
                updates.Add(update.Clone());
                isAtReader = true;
                yield return update;
                isAtReader = false;
                hasUpdate = await stream.MoveNextAsync().ConfigureAwait(false);
            }

            isComplete = true;
        }
        finally
        {
            var response = updates.ToChatResponse();
            var hasStarted = updates.Count > 0 || cancellationToken.IsCancellationRequested;
            if (hasStarted)
            {
                Count(request, options, response);
            }

            if (isComplete)
            {
                Finish(run, response, reservation);
            }
            else
            {
                runs.Fail(run, isCanceled: isAtReader || cancellationToken.IsCancellationRequested);
            }
        }
    }

    // A stream sends its request only when its first update is read.
    private async Task<(IAsyncEnumerator<ChatResponseUpdate> Stream, bool HasUpdate)> OpenAsync(
        List<ChatMessage> request,
        ChatOptions? options,
        CancellationToken token
    )
    {
        var stream = InnerClient.GetStreamingResponseAsync(request, options, token).GetAsyncEnumerator(token);
        try
        {
            return (stream, await stream.MoveNextAsync().ConfigureAwait(false));
        }
        catch
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    // The values are strings, which every store of messages can serialize.
    private AdditionalPropertiesDictionary WithRun(AdditionalPropertiesDictionary? properties, TrackedRun run) =>
        new(properties ?? [])
        {
            [RunIdKey] = run.Id,
            [TaskTypeKey] = runs.TaskType,
            [LessonsKey] = string.Join(' ', run.Exposure?.Lessons ?? []),
            [HeldOutKey] = $"{run.Exposure?.HeldOut == true}",
        };

    // Some clients send every additional property.
    private static ChatOptions? WithoutRunOptions(ChatOptions? options)
    {
        var copy = options?.Clone();
        copy?.AdditionalProperties?.Remove(RunOptions.Key);
        return copy;
    }

    private static ChatOptions? AddInstructions(List<ChatMessage> request, ChatOptions? options, string? instructions)
    {
        if (string.IsNullOrEmpty(instructions))
        {
            return options;
        }

        // Providers put the options' instructions before the system messages, which can be cached blocks.
        if (request.TakeWhile(message => message.Role == ChatRole.System).Count() - 1 is >= 0 and var last)
        {
            request[last] = request[last].Clone();
            request[last].Contents = [.. request[last].Contents, new TextContent($"\n\n{instructions}")];
            return options;
        }

        var copy = options?.Clone() ?? new();
        copy.Instructions = string.IsNullOrEmpty(copy.Instructions) ? instructions : $"{copy.Instructions}\n\n{instructions}";
        return copy;
    }

    // Google's client counts reasoning only in the total.
    private static long? GetOutputTokens(UsageDetails? usage) => new[] { usage?.OutputTokenCount, usage?.TotalTokenCount - usage?.InputTokenCount }.Max();

    private static long EstimateInput(List<ChatMessage> request, ChatOptions? options)
    {
        var functions = options?.Tools?.OfType<AIFunctionDeclaration>() ?? [];
        var toolsLength = functions.Sum(function => function.Description.Length + function.JsonSchema.GetRawText().Length);
        return 1 + ((ChatTranscript.GetLength(request) + (options?.Instructions?.Length ?? 0) + toolsLength) / CharactersPerToken);
    }

    private (int? Highest, int? Fixed) ReadLimit(ChatOptions? options) => peer.Meter.HasLimit ? OutputLimit.Read(options, InnerClient) : default;

    private int ReadChoices(ChatOptions? options) => peer.Meter.HasLimit ? OutputLimit.ReadChoices(options, InnerClient) : 1;

    private async Task<UsageMeter.Reservation> ReserveAsync(TrackedRun run, List<ChatMessage> request, ChatOptions? options, CancellationToken token)
    {
        try
        {
            if (_hasToolLoop)
            {
                throw new HyperspaceException(ToolLoopError, "BUDGET_EXCEEDED");
            }

            var input = peer.Meter.HasLimit ? EstimateInput(request, options) : 0;
            var limit = ReadLimit(options);
            var reservation = await peer.Meter.ReserveAsync(input, limit.Highest, ReadChoices(options), token).ConfigureAwait(false);
            if (limit.Fixed > reservation.MaxOutput)
            {
                reservation.Dispose();
                var cause = $"The budget covers {reservation.MaxOutput} output tokens, but the request's Patch allows {limit.Fixed}.";
                throw new HyperspaceException($"{cause} Use MaxOutputTokens instead, or set a larger budget.", "BUDGET_EXCEEDED");
            }

            return reservation;
        }
        catch
        {
            runs.Fail(run, isCanceled: true);
            throw;
        }
    }

    private Task<TrackedRun> BeginAsync(List<ChatMessage> messages, ChatOptions? options)
    {
        if (options?.ContinuationToken is not null)
        {
            peer.Warn("Each poll of a background response is recorded as a run without a task. Turn off AllowBackgroundResponses.");
        }

        var model = options?.ModelId ?? InnerClient.GetService<ChatClientMetadata>()?.DefaultModelId;
        var calls = ChatTranscript.ReadCalls(messages).FindAll(call => call.Status != CallStatus.Pending);
        var runOptions = options?.AdditionalProperties?.GetValueOrDefault(RunOptions.Key) as RunOptions ?? new();
        return runs.BeginAsync(
            new(
                model ?? "",
                ChatTranscript.ReadSystemPrompt(messages, options?.Instructions),
                ChatTranscript.ReadTurns(messages),
                [.. options?.Tools ?? []],
                calls,
                runOptions,
                options?.ConversationId,
                (options?.ResponseFormat as ChatResponseFormatJson)?.Schema,
                reflection => CompleteAsync(reflection, ReflectionOptions.Create(options, reflection.MaxTokens))
            )
            {
                WorkerTask = TaskContext.Current,
                OnBehalfOf = Serving.ServedCaller.Current,
            }
        );
    }

    private void Finish(TrackedRun run, ChatResponse response, UsageMeter.Reservation reservation)
    {
        if (GetOutputTokens(response.Usage) >= reservation.MaxOutput)
        {
            peer.Warn("An answer reached the budget's limit of output tokens. Set MaxOutputTokens, or a larger budget.");
        }

        var contents = response.Messages.SelectMany(message => message.Contents).ToList();
        if (peer.Meter.HasLimit && contents.Exists(content => content is FunctionResultContent))
        {
            // Another library's loop shows only in its first response.
            _hasToolLoop = true;
            peer.Warn(ToolLoopError);
        }

        // A structured answer is the last message, which can follow commentary.
        var answer = run.Last.AnswerSchema is not null && response.Messages is [.., var last] ? last.Text : response.Text;

        // OpenAI's client drops the error of a response without output.
        var isEmpty = contents.Count == 0 && response is { Usage: null, ContinuationToken: null };
        run.HasFailed = isEmpty || (answer.Length == 0 && contents.Exists(content => content is ErrorContent));
        runs.Finish(run, answer, ChatTranscript.ReadCalls(response.Messages), response.ConversationId);
    }

    private async Task<LearningEndReflection> CompleteAsync(ReflectionRequest reflection, ChatOptions options)
    {
        List<ChatMessage> request = [new(ChatRole.User, reflection.Prompt)];
        var input = EstimateInput(request, options);
        var limit = ReadLimit(options).Highest ?? reflection.MaxTokens;
        var choices = ReadChoices(options);

        // The agent's own calls must not have to wait for a reflection.
        if (!peer.Meter.CanAfford(2 * input, 2L * choices * limit))
        {
            throw new HyperspaceException("The rest of the budget is too small for a reflection. Set a larger budget.", "BUDGET_EXCEEDED");
        }

        using var reservation = await peer.Meter.ReserveAsync(input, limit, choices, CancellationToken.None).ConfigureAwait(false);
        var response = await InnerClient.GetResponseAsync(request, options).ConfigureAwait(false);
        int? reported = response.Usage?.InputTokenCount is > 0 and long count ? int.CreateSaturating(count) : null;
        return new(
            reflection.Id!,
            response.Text,
            int.CreateSaturating(Count(request, options, response)),
            reported,
            CutOff: response.FinishReason == ChatFinishReason.Length
        );
    }

    private long Count(List<ChatMessage> request, ChatOptions? options, ChatResponse response)
    {
        if (response.Usage is not { InputTokenCount: > 0 and long input } || GetOutputTokens(response.Usage) is not { } output)
        {
            input = EstimateInput(request, options);
            output = ChatTranscript.GetLength(response.Messages) / CharactersPerToken;
            if (peer.Meter.HasLimit)
            {
                peer.Warn("A response had no usage, so its tokens are estimated.");
            }
        }

        peer.Meter.Add(input, output, response.Usage?.AdditionalCounts?.GetValueOrDefault("CacheCreationInputTokens") ?? 0);
        return input + output;
    }
}
