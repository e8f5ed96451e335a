using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Sends requests to a model at a URL.</summary>
internal sealed class EndpointTransport : ModelTransport
{
    private readonly ModelEndpoint _endpoint;
    private readonly HttpClient _http;

    public EndpointTransport(ModelEndpoint endpoint, TimeProvider time)
    {
        _endpoint = endpoint;
        _http = ModelHttp.Create(endpoint.Url, endpoint.ApiKey, MaxResponseBytes);
        Server = new(_http, _http.BaseAddress!, endpoint.ApiKey, time);
    }

    public ModelServer Server { get; }

    public override Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        var api = _endpoint.Api == ModelWire.Ollama ? ChatApi.Ollama : ChatApi.Completions;
        return api.SendAsync(Server, api.CreateBody(_endpoint.Model, messages, options), cancellationToken);
    }

    public override void Dispose()
    {
        _http.Dispose();
        base.Dispose();
    }
}
