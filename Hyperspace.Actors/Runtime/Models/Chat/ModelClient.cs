using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Makes the peer's own requests to one model: plans, reflections, audits and practice. This type is thread-safe.</summary>
/// <remarks>
/// Its pipeline raises the limit of an answer that was cut off, omits refused parameters, and waits while the provider is busy. The waiting is a stage
/// instead of an HTTP handler, because a mesh model has no HTTP, and each attempt has its own charge.
/// </remarks>
public sealed class ModelClient : IDisposable
{
    private readonly IChatClient _pipeline;
    private readonly TimeProvider _time;

    /// <summary>Creates a client that owns its transport.</summary>
    public ModelClient(ModelTransport transport, TimeProvider time)
    {
        _time = time;
        _pipeline = transport
            .AsBuilder()
            .Use(RaiseLimitAsync, getStreamingResponseFunc: null)
            .Use(inner => new RefusalChatClient(inner))
            .Use(
                (messages, options, inner, stop) =>
                    RetryAsync(attempt => inner.GetResponseAsync(messages, options, attempt), (ModelRequestOptions)options!, stop),
                getStreamingResponseFunc: null
            )
            .Build();
    }

    /// <summary>Whether other peers may receive the prompts.</summary>
    internal bool IsMesh => _pipeline.GetService<MeshTransport>() is not null;

    /// <summary>Creates the client of a model at a URL.</summary>
    public static ModelClient Create(ModelEndpoint endpoint, TimeProvider time) => new(new EndpointTransport(endpoint, time), time);

    /// <summary>Creates the client of a configured model. <paramref name="getInference"/> is called only for requests to a mesh model.</summary>
    internal static ModelClient Create(IChatModel model, Func<IInference> getInference, TimeProvider time) =>
        model is MeshModel mesh ? new(new MeshTransport(mesh.Name, getInference), time) : Create((ModelEndpoint)model, time);

    /// <summary>Returns the model's answer without its thinking, or the fault that remains after all retries.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<Completion> CompleteAsync(IReadOnlyList<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        try
        {
            var response = await _pipeline.GetResponseAsync(messages, options, cancellationToken).ConfigureAwait(false);
            return new(AnswerText.RemoveThinking(response.Text))
            {
                IsCutOff = response.FinishReason == ChatFinishReason.Length,
                Usage = new(response.Usage?.InputTokenCount ?? 0, CachedInput: 0, response.Usage?.OutputTokenCount ?? 0),
                Tokens = options.SpentTokens,
            };
        }
        catch (ProviderException e)
        {
            return Completion.Failed(e.Fault) with { Tokens = options.SpentTokens };
        }
    }

    /// <summary>Returns an answer like <see cref="CompleteAsync"/>. A refusal in unknown words counts as one of the content if another prompt passes.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<Completion> CompleteCheckedAsync(IReadOnlyList<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        var answer = await CompleteAsync(messages, options, cancellationToken).ConfigureAwait(false);
        if (answer.Fault is not { MayConcernPrompt: true, Kind: not (FaultKind.Size or FaultKind.Content) } fault)
        {
            return answer;
        }

        var harmless = new ModelRequestOptions
        {
            Timeout = options.Timeout,
            MaxWait = options.MaxWait,
            Routing = options.Routing,
            OnWait = options.OnWait,
            MaxOutputTokens = OutputLimits.MinTokens,
        };
        var probe = await CompleteAsync([new(ChatRole.User, "Reply with OK.")], harmless, cancellationToken).ConfigureAwait(false);
        return probe.Fault is null ? answer with { Fault = fault with { Kind = FaultKind.Content } } : answer;
    }

    /// <summary>Returns the first page of the models at an OpenAI-compatible URL, or the fault that remains after all retries.</summary>
    public async Task<(List<string> Names, ProviderFault? Fault)> ListAsync(ModelRequestOptions options, CancellationToken cancellationToken)
    {
        try
        {
            return (await RetryAsync(QueryAsync, options, cancellationToken).ConfigureAwait(false), null);
        }
        catch (ProviderException e)
        {
            return ([], e.Fault);
        }

        async Task<List<string>> QueryAsync(CancellationToken attempt)
        {
            var (json, fault) = await _pipeline.GetRequiredService<EndpointTransport>().Server.SendAsync("models", body: null, attempt).ConfigureAwait(false);
            return fault is null ? [.. json.At("data").Items().Select(model => model.At("id").Text()).OfType<string>()] : throw new ProviderException(fault);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _pipeline.Dispose();

    private static async Task<ChatResponse> RaiseLimitAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options,
        IChatClient inner,
        CancellationToken cancellationToken
    )
    {
        var request = (ModelRequestOptions)options!;
        while (true)
        {
            var wanted = request.MaxOutputTokens;
            var response = await inner.GetResponseAsync(messages, request, cancellationToken).ConfigureAwait(false);
            var output = response.Usage?.OutputTokenCount ?? 0;

            // Without a limit of ours, the provider's default ended the answer.
            var limit = wanted ?? output;
            var canRaise = request.RaisesLimit && request.MaxOutputTokens == wanted && OutputLimits.CanRaise(limit, output);
            if (response.FinishReason != ChatFinishReason.Length || !canRaise)
            {
                return response;
            }

            request.MaxOutputTokens = OutputLimits.Raise(limit);
        }
    }

    private Task<T> RetryAsync<T>(Func<CancellationToken, Task<T>> send, ModelRequestOptions options, CancellationToken cancellationToken) =>
        new ModelRetries(options.Timeout, options.MaxWait, _time, options.OnWait).RunAsync(send, cancellationToken);
}
