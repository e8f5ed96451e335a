using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Offers a model server's models for sale, and returns them. Existing offers with the same names are replaced.</summary>
/// <param name="Backend">The base URL of Ollama, llama.cpp, Anthropic or an OpenAI-compatible API. If omitted, servers on this machine are detected.</param>
/// <param name="BackendKey">The server's API key. It stays on this peer, and no method returns it.</param>
/// <param name="Models">The names of the models to sell. If omitted, all of the server's models are sold.</param>
/// <param name="PriceIn">The price of input tokens, in USDC per million. If omitted, a new model is free.</param>
/// <param name="PriceOut">The price of output tokens, in USDC per million. Defaults to the input price.</param>
/// <param name="PriceCached">The price of cached input tokens, in USDC per million. Defaults to the input price, and must not exceed it.</param>
/// <param name="Audience">
/// "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
/// <param name="Concurrency">The maximum number of concurrent requests. Defaults to the server's own number, or to 4,096 with a key, or to 4.</param>
[Method("models.sell", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record ModelsSell(
    [MaxLength(2048)] string? Backend = null,
    [MaxLength(4096)] string? BackendKey = null,
    [MaxItemLength(200)] IReadOnlyList<string>? Models = null,
    decimal? PriceIn = null,
    decimal? PriceOut = null,
    decimal? PriceCached = null,
    [MaxLength(64)] string? Audience = null,
    int? Concurrency = null
) : IRequest<IReadOnlyList<OfferedModel>>;

/// <summary>Lists the models that this peer sells, and the models that it can use.</summary>
[Method("models.list", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record ModelsList : IRequest<ModelCatalog>;

/// <summary>Stops selling a model, and returns it.</summary>
/// <param name="Name">The model's name.</param>
[Method("models.remove", Allow.Owner, ResultText.Trusted)]
public sealed record ModelsRemove([MaxLength(200)] string Name) : IRequest<OfferedModel>;

/// <summary>The models that a peer sells and can use.</summary>
/// <param name="Sold">The models that this peer sells.</param>
/// <param name="Available">The models that this peer can use, including its own, with one entry per seller.</param>
public sealed record ModelCatalog(IReadOnlyList<OfferedModel> Sold, IReadOnlyList<AvailableModel> Available);

/// <summary>A model that this peer sells.</summary>
/// <param name="Name">The model's name. Its earnings are listed under the name "model:NAME".</param>
/// <param name="PriceIn">The price of input tokens, in USDC per million.</param>
/// <param name="PriceOut">The price of output tokens, in USDC per million.</param>
/// <param name="PriceCached">The price of cached input tokens, in USDC per million.</param>
/// <param name="Features">The supported features: "chat", "embeddings", "tools" and "images".</param>
/// <param name="ContextTokens">The size of the context, in tokens, or null if it is unknown.</param>
/// <param name="Audience">The peers that can use the model: "public", "private" or a circle's name.</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
/// <param name="Backend">The URL of the model server.</param>
/// <param name="Concurrency">The maximum number of concurrent requests to the server.</param>
public sealed record OfferedModel(
    string Name,
    decimal PriceIn,
    decimal PriceOut,
    decimal PriceCached,
    IReadOnlyList<string> Features,
    int? ContextTokens,
    string? Audience,
    string Access,
    string Backend,
    int Concurrency
);

/// <summary>One seller's offer of a model that this peer can use.</summary>
/// <param name="Name">The model's name.</param>
/// <param name="PriceIn">The price of input tokens, in USDC per million.</param>
/// <param name="PriceOut">The price of output tokens, in USDC per million.</param>
/// <param name="PriceCached">The price of cached input tokens, in USDC per million.</param>
/// <param name="Features">The supported features: "chat", "embeddings", "tools" and "images".</param>
/// <param name="ContextTokens">The size of the context, in tokens, or null if it is unknown.</param>
/// <param name="Seller">The seller's peer ID.</param>
/// <param name="Trust">The seller's relation to this peer: "own", "circle" (a member or a trusted peer) or "stranger".</param>
public sealed record AvailableModel(
    string Name,
    decimal PriceIn,
    decimal PriceOut,
    decimal PriceCached,
    IReadOnlyList<string> Features,
    int? ContextTokens,
    string Seller,
    string Trust
);
