using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Finds the model that a user names for one job. Nothing is offered to other peers. This type is thread-safe.</summary>
public sealed class ChosenModels
{
    private const int MaxListedNames = 20;
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(30);

    private readonly ChargeServices _charges;
    private readonly InferenceService _inference;

    internal ChosenModels(ChargeServices charges, InferenceService inference)
    {
        _charges = charges;
        _inference = inference;
    }

    private TimeProvider Time => _charges.Calls.Peer.Time;

    /// <summary>Returns a model that this peer can buy, or else one of a server on this machine.</summary>
    public async Task<Reply<ChosenModel>> FindAsync(string name, ProjectScope scope, int atOnce, CancellationToken cancellationToken)
    {
        var listed = await _inference.ListAsync(scope, cancellationToken).ConfigureAwait(false);
        var names = listed.Where(model => model.Features.HasFlag(ModelFeatures.Chat)).Select(model => model.Model).ToList();
        if ((name == ModelOffer.Auto && names.Count > 0 ? name : Match(names, name)) is { } sold)
        {
            return new ChosenModel(sold, url: null, new MeshTransport(sold, () => _inference), atOnce, Time);
        }

        foreach (var address in await ModelBackends.DetectAsync(Time, cancellationToken).ConfigureAwait(false))
        {
            using var backend = ModelBackends.Create(address, Time);
            var served = (await backend.ListAsync(cancellationToken).ConfigureAwait(false)).Value ?? [];
            names.AddRange(served.Where(model => model.Features.HasFlag(ModelFeatures.Chat)).Select(model => model.Name));
            if (Match(names, name) is { } local)
            {
                var api = address.Kind == BackendKind.Ollama ? ModelWire.Ollama : ModelWire.OpenAI;
                var url = new Uri(address.Url, "/v1");
                return new ChosenModel(
                    local,
                    url,
                    new EndpointTransport(new(api, api == ModelWire.Ollama ? address.Url : url, local, null), Time),
                    atOnce,
                    Time
                );
            }
        }

        var remedy = names.Count > 0 ? $"Use one of: {List(names)}." : "Start Ollama, llama.cpp or vLLM, or pass a server's URL.";
        return new Refusal(ErrorCodes.NotFound, $"Model '{name}' is neither in 'hyperspace models list' nor at a server on this machine. {remedy}");
    }

    /// <summary>Returns a model at an OpenAI-compatible URL. Without a name, it is the server's only model.</summary>
    public async Task<Reply<ChosenModel>> OpenAsync(Uri url, string? name, string? key, ModelPrice price, int atOnce, CancellationToken cancellationToken)
    {
        var endpoint = new ModelEndpoint(ModelWire.OpenAI, url.AbsolutePath == "/" ? new(url, "v1") : url, name ?? "", key);
        if (name is null)
        {
            using var server = ModelClient.Create(endpoint, Time);
            var (names, fault) = await server.ListAsync(new() { Timeout = ListTimeout, MaxWait = ListTimeout }, cancellationToken).ConfigureAwait(false);
            if (names is not [var only])
            {
                var listing = fault is null ? $"The server lists: {List(names.DefaultIfEmpty("none"))}." : $"The server lists no model. {fault.Describe()}";
                return new Refusal(ErrorCodes.NotFound, $"{listing} Name a model with --model-name.");
            }

            endpoint = endpoint with { Model = only };
        }

        ModelTransport transport = new EndpointTransport(endpoint, Time);
        if (!price.IsZero)
        {
            var offer = new ModelOffer(endpoint.Model, price, ModelFeatures.Chat, ContextTokens: 0);
            transport = new BilledTransport(transport, new(offer, new(endpoint.Url, BackendKind.OpenAiCompatible, key), Concurrency: 1), _charges);
        }

        return new ChosenModel(endpoint.Model, endpoint.Url, transport, atOnce, Time);
    }

    // Ollama appends ":latest" to a name without a tag.
    private static string? Match(List<string> names, string name) => names.Contains(name) ? name : names.Find(known => known == $"{name}:latest");

    private static string List(IEnumerable<string> names) =>
        string.Join(", ", names.Distinct().Take(MaxListedNames).Select(name => Truncation.ToLength(name, ModelOffer.MaxNameLength)));
}
