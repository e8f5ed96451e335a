using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Inference;

/// <summary>The base class for tests of the gateway against a <see cref="QuirkyProvider"/>. One token costs one micro-USDC.</summary>
public abstract class QuirkTest : VirtualTimeTest
{
    private protected const string Chat = "chat/completions";
    private protected const string Question = """ "messages":[{"role":"user","content":"Hello"}]""";

    private protected QuirkyProvider Provider { get; } = new();

    private protected TestPeer Peer { get; private set; } = null!;

    private protected TestPeer Member { get; private set; } = null!;

    private protected string Token { get; set; } = "";

    /// <summary>Starts a peer that uses the provider's model <c>m</c>, which either a member or the peer itself sells.</summary>
    private protected async Task StartAsync(bool isAtMember, ModelFeatures features = ModelFeatures.Chat | ModelFeatures.Tools)
    {
        Peer = await Network.StartAsync("peer");
        Member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([Peer, Member]);
        await SellAsync(isAtMember ? Member : Peer, Provider, features);
        Token = (await Peer.CallAsPersonAsync(new TokenCreate("shop", "models", TaskTypes: ["shop"]))).Secret;
    }

    private protected async Task SellAsync(TestPeer seller, QuirkyProvider provider, ModelFeatures features = ModelFeatures.Chat)
    {
        var url = new Uri((await Network.StartSiteAsync(provider.Map)).Urls.First());
        var model = new SoldModel(new("m", default, features, 0), new(url, BackendKind.OpenAiCompatible, QuirkyProvider.Key), 16);
        await seller.AskModelsAsync(new AddModels(new(url, [], new ModelPrice(1_000_000, 1_000_000, 1_000_000), new(Audience.Public)), [model]));
        await Network.PollAsync(() => Peer.CallAsync(new ModelsList()), models => models.Available.Any(offer => offer.Seller == seller.Id));
    }

    private protected async Task<decimal> GetSpentTokensAsync() =>
        (await Network.PollAsync(() => Peer.CallAsync(new TokenList()), tokens => tokens.All(token => token.Reserved == 0))).Sum(token => token.Spent * 1e6m);

    /// <summary>Sends a request for the model with some fields.</summary>
    private protected async Task<Response> PostAsync(string path, string fields, bool isStream = false)
    {
        using var http = Peer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        using var body = new StringContent($$"""{"model":"m",{{(isStream ? "\"stream\":true," : "")}}{{fields}}}""");
        using var response = await Network.RunAsync(http.PostAsync($"v1/{path}", body));
        var text = await response.Content.ReadAsStringAsync();
        Assert.True((int)response.StatusCode != 500, $"{Network.History}");
        Assert.DoesNotContain(QuirkyProvider.Key, text);
        return new((int)response.StatusCode, text, response.Headers.ToDictionary(h => h.Key.ToLowerInvariant(), h => string.Join(", ", h.Value)));
    }

    private protected sealed record Response(int Status, string Text, Dictionary<string, string> Headers)
    {
        public JsonNode ReadJson() => JsonNode.Parse(Text)!;

        public string? Ignored => Headers.GetValueOrDefault("hyperspace-ignored");
    }
}
