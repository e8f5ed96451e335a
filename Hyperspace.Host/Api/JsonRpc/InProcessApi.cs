using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// A client of the local API for code that runs in the peer's own process. Calls go through the same methods and validation as network calls, but need no
/// socket.
/// </summary>
internal sealed class InProcessApi(JsonRpcDispatcher dispatcher) : IHyperspaceApi
{
    private static readonly JsonSerializerOptions RequestJsonOptions = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly Dictionary<Type, ApiMethod> _methods = dispatcher.Methods.ToDictionary(m => m.Request.Type);

    /// <inheritdoc/>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        var type = request.GetType();
        try
        {
            var result = await _methods[type].CallAsync(JsonSerializer.SerializeToElement(request, type, RequestJsonOptions), null, cancellationToken);
            return JsonSerializer.Deserialize<TResult>(result, ApiJson.Options)!;
        }
        catch (JsonRpcException e)
        {
            throw new HyperspaceException(e.Message, e.StableCode, e);
        }
    }
}
