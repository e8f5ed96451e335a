using System.Runtime.CompilerServices;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>The end of a <see cref="ModelClient"/>'s pipeline, which makes one attempt.</summary>
public abstract class ModelTransport : IChatClient
{
    /// <summary>The maximum size of a response, in bytes.</summary>
    public const int MaxResponseBytes = 4 << 20;

    /// <inheritdoc/>
    public async Task<ChatResponse> GetResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var request = (ModelRequestOptions)options!;
        var answer = await SendAsync(messages, request, cancellationToken).ConfigureAwait(false);
        request.SpentTokens += answer.Usage.Input + answer.Usage.Output;
        return answer.Fault is { } fault
            ? throw new ProviderException(fault)
            : new(new ChatMessage(ChatRole.Assistant, answer.Text))
            {
                FinishReason = answer.IsCutOff ? ChatFinishReason.Length : ChatFinishReason.Stop,
                Usage = new() { InputTokenCount = answer.Usage.Input, OutputTokenCount = answer.Usage.Output },
            };
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        foreach (var update in (await GetResponseAsync(messages, options, cancellationToken).ConfigureAwait(false)).ToChatResponseUpdates())
        {
            yield return update;
        }
    }

    /// <inheritdoc/>
    public object? GetService(Type serviceType, object? serviceKey = null) => serviceKey is null && serviceType.IsInstanceOfType(this) ? this : null;

    /// <inheritdoc/>
    public virtual void Dispose() => GC.SuppressFinalize(this);

    /// <summary>Sends a request once. Failures are returned, not thrown.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public abstract Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken);
}
