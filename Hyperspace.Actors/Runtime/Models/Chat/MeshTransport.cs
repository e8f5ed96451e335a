using System.Text;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Sends requests to a model that this peer or another peer sells.</summary>
/// <param name="model">The model's name.</param>
/// <param name="getInference">Resolves the inference service, whose actors start after the components that use this client.</param>
/// <param name="onStarted">Called with the seller of each answer, or null.</param>
public sealed class MeshTransport(string model, Func<IInference> getInference, Func<ChatEvent, Task>? onStarted = null) : ModelTransport
{
    /// <inheritdoc/>
    public override async Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        if (!ChatRequest.TryCreate(ChatApi.Completions.CreateBody(model, messages, options), out var request, out var invalid))
        {
            return Completion.Failed(ProviderFault.From(invalid));
        }

        var answer = new StringBuilder();
        await foreach (var next in getInference().ChatAsync(request, options.Routing with { LimitsRetries = true }, cancellationToken).ConfigureAwait(false))
        {
            switch (next)
            {
                case ChatEvent.Started when onStarted is not null:
                    await onStarted(next).ConfigureAwait(false);
                    break;
                case ChatEvent.Text text when answer.Append(text.Value).Length > MaxResponseBytes:
                    return Completion.Failed(new(FaultKind.Size, 0, $"The response exceeds {MaxResponseBytes} bytes."));
                case ChatEvent.Finished finished:
                    return ChatApi.End(answer.ToString(), finished.Reason) with { Usage = finished.Usage };
                case ChatEvent.Failed { Error: var error }:
                    var routing = error.Status is 403 or 404 ? $" Probably {MeshEmbedder.DescribeRefusal(model, error, options.Routing)}." : "";
                    return Completion.Failed(ProviderFault.From(error with { Message = error.Message + routing }));
            }
        }

        throw new InvalidOperationException("A model's stream must end with a final event.");
    }
}
