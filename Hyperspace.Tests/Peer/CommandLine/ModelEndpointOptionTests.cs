using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Tests.CommandLine;

public class ModelEndpointOptionTests
{
    [Fact]
    public void Protocol_url_and_model_are_parsed_and_the_api_key_is_never_printed()
    {
        Assert.Equal(
            new ModelEndpoint(ModelWire.OpenAI, new Uri("http://127.0.0.1:8000/v1"), "qwen2.5:7b,q4", null),
            ModelEndpointOption.Parse("openai=http://127.0.0.1:8000/v1,model=qwen2.5:7b,q4", out _)
        );
        var ollama = ModelEndpointOption.Parse("OLLAMA=https://models.example, model=llama3", out _)!;
        Assert.Equal((ModelWire.Ollama, "llama3", null), (ollama.Api, ollama.Model, ollama.ApiKey));
        Assert.DoesNotContain("secret-key", (ollama with { ApiKey = "secret-key" }).ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Mesh_model_is_parsed_and_an_embedder_rejects_auto()
    {
        Assert.Equal(new MeshModel("qwen2.5:7b"), ModelEndpointOption.ParseModel("mesh=qwen2.5:7b", out _));
        Assert.Equal(new MeshModel("auto"), ModelEndpointOption.ParseModel("mesh=auto", out _));
        Assert.Null(ModelEndpointOption.ParseModel("mesh=", out _));
        Assert.Equal(new MeshModel("bge"), EmbedderOption.Parse("mesh=bge", out _));
        Assert.Null(EmbedderOption.Parse("mesh=auto", out var error));
        Assert.Contains("Use mesh=NAME", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("gpt", "invalid model specification")]
    [InlineData("openai=http://127.0.0.1/v1", "invalid model specification")]
    [InlineData("openai=http://127.0.0.1/v1,model=", "invalid model specification")]
    [InlineData("bard=http://127.0.0.1/v1,model=x", "invalid model specification")]
    [InlineData("openai=ftp://127.0.0.1/v1,model=x", "invalid model URL")]
    [InlineData("openai=127.0.0.1:80,model=x", "invalid model URL")]
    [InlineData("openai=http://user:sk-secret@127.0.0.1/v1,model=x", "HYPERSPACE_MODEL_KEY")]
    [InlineData("openai=http://127.0.0.1/v1?key=sk-secret,model=x", "HYPERSPACE_MODEL_KEY")]
    public void Invalid_value_is_rejected_with_a_remedy_and_without_echoing_secrets(string text, string expected)
    {
        Assert.Null(ModelEndpointOption.Parse(text, out var error));
        Assert.Contains(expected, error, StringComparison.Ordinal);
        Assert.DoesNotContain("sk-secret", error, StringComparison.Ordinal);
    }
}
