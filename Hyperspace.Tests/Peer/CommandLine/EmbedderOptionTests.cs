using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Tests.CommandLine;

public class EmbedderOptionTests
{
    [Fact]
    public void Endpoint_is_parsed_in_the_same_format_as_the_planner_endpoint() =>
        Assert.Equal(
            new ModelEndpoint(ModelWire.OpenAI, new Uri("http://127.0.0.1:8000/v1"), "bge-small", null),
            EmbedderOption.Parse("openai=http://127.0.0.1:8000/v1,model=bge-small", out _)
        );

    [Fact]
    public void Onnx_folder_requires_both_files_and_the_error_names_the_missing_ones()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-embedder-");
        try
        {
            var text = $"ONNX= {folder.FullName}";
            Assert.Null(EmbedderOption.Parse(text, out var error));
            Assert.Contains("model.onnx and vocab.txt not found in", error, StringComparison.Ordinal);
            File.WriteAllText(Path.Combine(folder.FullName, "model.onnx"), "");
            Assert.Null(EmbedderOption.Parse(text, out error));
            Assert.StartsWith("vocab.txt not found in", error, StringComparison.Ordinal);
            File.WriteAllText(Path.Combine(folder.FullName, "vocab.txt"), "");
            Assert.Equal(new OnnxModel(folder.FullName), EmbedderOption.Parse(text, out error));
            Assert.Empty(error);
            Assert.Equal(
                new OnnxModel(folder.FullName),
                EmbedderOption.Parse($"onnx={Path.GetRelativePath(Environment.CurrentDirectory, folder.FullName)}", out _)
            );
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Theory]
    [InlineData("onnx=", "the model folder is missing or invalid")]
    [InlineData("bge-small", "onnx=FOLDER")]
    [InlineData("openai=http://127.0.0.1/v1", "model=NAME")]
    [InlineData("openai=http://user:sk-secret@127.0.0.1/v1,model=x", "HYPERSPACE_MODEL_KEY")]
    public void Invalid_value_is_rejected_with_a_remedy_and_without_echoing_secrets(string text, string expected)
    {
        Assert.Null(EmbedderOption.Parse(text, out var error));
        Assert.Contains(expected, error, StringComparison.Ordinal);
        Assert.DoesNotContain("sk-secret", error, StringComparison.Ordinal);
    }
}
