using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the planner's chat client over the OpenAI and Ollama HTTP APIs, using a loopback stub server.</summary>
public class ChatClientTests
{
    private const string Key = "model-key-of-the-test";

    [Theory]
    [InlineData(ModelWire.OpenAI, Key, "/v1/chat/completions")]
    [InlineData(ModelWire.OpenAI, null, "/v1/chat/completions")]
    [InlineData(ModelWire.Ollama, Key, "/api/chat")]
    public async Task Request_has_the_format_of_the_API_and_an_optional_key(ModelWire wire, string? key, string path)
    {
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = _ => "{}";
        using var client = CreateClient(stub, wire, key);
        Assert.Equal("{}", (await client.GetResponseAsync("Hello", new() { Temperature = 0, ResponseFormat = ChatResponseFormat.Json })).Text);

        var request = Assert.Single(stub.Requests);
        Assert.Equal((path, key is null ? "" : "Bearer " + key, "small-model"), (request.Path, request.Authorization, (string)request.Body["model"]!));
        Assert.Equal(0, (double)(wire == ModelWire.OpenAI ? request.Body["temperature"]! : request.Body["options"]!["temperature"]!));
        Assert.NotNull(wire == ModelWire.OpenAI ? request.Body["response_format"] : request.Body["format"]);
    }

    [Theory]
    [InlineData(ModelWire.OpenAI)]
    [InlineData(ModelWire.Ollama)]
    public async Task Failure_reasons_contain_neither_the_API_key_nor_the_model_output(ModelWire wire)
    {
        var stub = await StubModel.StartAsync();
        using var client = CreateClient(stub, wire, Key);
        await using (stub)
        {
            stub.Status = 500;
            Assert.Equal("the endpoint returned HTTP status 500", await GetReasonAsync());
            stub.Status = 401;
            Assert.Equal("the endpoint returned HTTP status 401", await GetReasonAsync());
            stub.Status = 200;
            stub.ResponseText = _ => new string('x', 2 << 20);
            Assert.Equal("the response is too large", await GetReasonAsync());
            stub.RedirectUrl = "http://127.0.0.1:1/";
            Assert.Equal("the endpoint returned HTTP status 307", await GetReasonAsync());
            Assert.Equal("the request timed out", await GetReasonAsync(new CancellationToken(canceled: true)));
        }

        Assert.StartsWith("the endpoint is unreachable", await GetReasonAsync(), StringComparison.Ordinal);

        async Task<string> GetReasonAsync(CancellationToken timeout = default) =>
            ModelHttp.DescribeFailure(await Assert.ThrowsAnyAsync<Exception>(() => client.GetResponseAsync("Hello", cancellationToken: timeout)));
    }

    private static IChatClient CreateClient(StubModel stub, ModelWire wire, string? key) =>
        ModelClients.CreateChatClient(new ModelEndpoint(wire, wire == ModelWire.OpenAI ? new Uri(stub.Url, "v1") : stub.Url, "small-model", key));
}
