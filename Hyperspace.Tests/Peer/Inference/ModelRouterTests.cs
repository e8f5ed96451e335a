using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Tests.Inference;

public sealed class ModelRouterTests
{
    private static readonly ModelJob Job = new ChatJob(TestModels.Chat("m"));
    private static readonly ModelJob OtherConversation = new ChatJob(TestModels.Chat("m", "Goodbye"));
    private readonly ModelRouter _router;

    public ModelRouterTests() => _router = new ModelRouter(peer => peer == "unreliable" ? 0.1 : 0.5);

    [Fact]
    public void Trusted_sellers_precede_a_cheaper_stranger_and_are_ordered_by_price() =>
        Assert.Equal("cheap expensive stranger", Rank(Job, Seller("stranger", 1, SellerRelation.Stranger), Seller("expensive", 9), Seller("cheap", 5)));

    [Fact]
    public void Lower_reputation_ranks_lower() => Assert.Equal("b unreliable", Rank(Job, Seller("unreliable"), Seller("b")));

    [Fact]
    public void Loaded_seller_ranks_lower_until_its_request_ends()
    {
        _router.AddLoad(Seller("a"), 1);
        Assert.Equal("b a", Rank(Job, Seller("a"), Seller("b")));
        _router.AddLoad(Seller("a"), -1);
        Assert.Equal("a b", Rank(Job, Seller("a"), Seller("b")));
    }

    [Fact]
    public void Faster_seller_wins_but_a_conversation_stays_with_its_seller()
    {
        _router.OnFinished(Seller("fast"), Job, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1), 100);
        _router.OnFinished(Seller("slow"), Job, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2), 100);
        Assert.Equal("fast slow", Rank(OtherConversation, Seller("slow"), Seller("fast")));
        Assert.Equal("slow fast", Rank(Job, Seller("fast"), Seller("slow")));
    }

    [Fact]
    public void Seller_whose_context_is_too_small_ranks_last()
    {
        var small = Seller("small", 1) with { Offer = Seller("small", 1).Offer with { ContextTokens = 100 } };
        Assert.Equal("large small", Rank(new ChatJob(TestModels.Chat("m", new string('x', 4000))), small, Seller("large", 9)));
    }

    [Fact]
    public void Auto_selects_only_models_with_the_needed_features()
    {
        var embedder = Seller("embedder") with { Offer = new ModelOffer("e", default, ModelFeatures.Embeddings, 0) };
        Assert.Equal("a", Assert.Single(SellerFilter.Select([embedder, Seller("a")], new ChatJob(TestModels.Chat("auto")), null, new()).Sellers).Id);
        Assert.Equal("embedder", Assert.Single(SellerFilter.Select([embedder, Seller("a")], new EmbeddingJob(new("auto", ["x"])), null, new()).Sellers).Id);
    }

    [Theory]
    [InlineData("m", "Hello", 5, false, 403, "--model-strangers")]
    [InlineData("m", "Hello", 51, true, 402, "--model-max-price")]
    [InlineData("m", "Use sk-abcdefghijklmnopqrstuvwx", 5, true, 403, "secret")]
    [InlineData("absent", "Hello", 5, true, 404, "Available models: m.")]
    public void Request_without_an_allowed_seller_is_rejected_with_a_remedy(string model, string text, ulong price, bool strangers, int status, string remedy)
    {
        var job = new ChatJob(TestModels.Chat(model, text));
        var (_, error) = SellerFilter.Select([Seller("s", price, SellerRelation.Stranger)], job, null, new ModelOptions { AllowsStrangers = strangers });
        Assert.Equal(status, error!.Status);
        Assert.Contains(remedy, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Unknown_pinned_seller_is_named_in_the_error()
    {
        var (_, error) = SellerFilter.Select([Seller("id")], new ChatJob(TestModels.Chat("m")), "ada", new());
        Assert.StartsWith("No seller has the peer ID 'ada'", error!.Message, StringComparison.Ordinal);
    }

    private static ModelSeller Seller(string id, ulong usdc = 5, SellerRelation relation = SellerRelation.Circle) =>
        new(id, relation, new ModelOffer("m", new ModelPrice(usdc * 1_000_000, 0, usdc * 1_000_000), ModelFeatures.Chat, 0), null);

    private string Rank(ModelJob job, params ModelSeller[] sellers) => string.Join(' ', _router.Rank(sellers, job).Select(seller => seller.Id));
}
