using System.Text.Json;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Sends a reflection to the model that served an agent. An own provider gets the agent's API, because it may offer no other.</summary>
/// <param name="name">The model's name.</param>
/// <param name="settings">The choices of the agent's request.</param>
/// <param name="providers">The own providers, which charge each attempt.</param>
/// <param name="mesh">The route to any other model.</param>
/// <param name="time">The clock.</param>
internal sealed class GatewayTransport(string name, ReflectionSettings settings, ModelProviders providers, MeshTransport mesh, TimeProvider time)
    : ModelTransport
{
    public override async Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        if (await providers.FindAsync(name, settings.Api, options.Routing, cancellationToken) is not { } model)
        {
            return await mesh.SendAsync(messages, options, cancellationToken);
        }

        var estimate = new UsageEstimate(messages.Sum(message => message.Text.Length) / ModelJson.BytesPerToken, options.MaxOutputTokens);
        var begun = await providers.BeginAsync(model, estimate, inputHash: null, options.Routing, cancellationToken);
        if (begun.IsRefused)
        {
            return Completion.Failed(ProviderFault.From(ModelError.From(begun.Refusal)));
        }

        await using var charge = begun.Value;
        var server = new ModelServer(providers.GetClient(model), model.Backend.Url, model.Backend.ApiKey, time);
        var api = new ChatApi(settings.Api);
        var body = api.CreateBody(model.Offer.Name, messages, options);
        foreach (var (field, value) in settings.Retention)
        {
            body[field] = JsonSerializer.SerializeToNode(value);
        }

        var answer = await api.SendAsync(server, body, cancellationToken);
        if (answer.Usage != default)
        {
            charge.Report(answer.Usage);
        }

        if (answer.Fault is { } fault)
        {
            charge.Fail(fault is { Status: 0, Kind: FaultKind.Outage } ? fault with { Status = StatusCodes.Status502BadGateway } : fault);
        }

        return answer;
    }
}
