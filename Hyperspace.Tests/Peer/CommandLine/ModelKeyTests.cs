using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Tests.CommandLine;

public class ModelKeyTests
{
    private const string Hosted = "openai=https://hosted.example/v1,model=a";
    private const string Local = "openai=http://127.0.0.1:8080/v1,model=b";
    private const string Ollama = "ollama=http://127.0.0.1:11434,model=c";
    private const string Named = ",key-env=HYPERSPACE_MODEL_KEY";

    private static readonly Dictionary<string, string> Variables = new()
    {
        ["HYPERSPACE_MODEL_KEY"] = "default-secret",
        ["OTHER"] = "other-secret",
        ["BROKEN"] = "broken\n-secret",
    };

    [Theory]
    [InlineData(Hosted, Ollama, "default-secret", null)]
    [InlineData(Hosted, Hosted, "default-secret", "default-secret")]
    [InlineData(Ollama, "none", "default-secret", null)]
    [InlineData(Hosted + Named, Local, "default-secret", null)]
    [InlineData(Hosted + Named, Hosted, "default-secret", "default-secret")]
    [InlineData(Hosted, Local + ",key-env=OTHER", "default-secret", "other-secret")]
    [InlineData(Hosted + ",key-env=OTHER", Ollama, "other-secret", "default-secret")]
    public void Each_endpoint_gets_only_its_own_key(string planner, string embedder, string? plannerKey, string? embedderKey)
    {
        var options = Read(planner, embedder);

        Assert.Equal((plannerKey, embedderKey), ((options.Planner as ModelEndpoint)?.ApiKey, (options.Embedder as ModelEndpoint)?.ApiKey));
    }

    [Theory]
    [InlineData(Hosted, Local, "Add ',key-env=HYPERSPACE_MODEL_KEY'")]
    [InlineData("ollama=https://cloud.example,model=a", Local, "could be the key of")]
    [InlineData(Hosted + ",key-env=pasted_secret", "none", "is not set")]
    [InlineData(Hosted + ",key-env=sk-pasted-secret", "none", "invalid key-env")]
    [InlineData(Hosted + ",key-env=BROKEN", "none", "Copy the key again")]
    public void Ambiguous_or_unusable_key_is_refused_with_a_remedy_and_without_a_secret(string planner, string embedder, string expected)
    {
        var message = Assert.Throws<CommandException>(() => Read(planner, embedder)).Message;

        Assert.Contains(expected, message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("https://hosted.example/", null, "default-secret")]
    [InlineData("https://hosted.example/other/v1", null, null)]
    [InlineData("http://127.0.0.1:11434/v1", null, null)]
    [InlineData("https://other.example/v1", "OTHER", "other-secret")]
    public void Command_does_not_send_the_planners_key_to_another_server(string url, string? variable, string? key) =>
        Assert.Equal(key, ModelKeys.Find(new(url), variable, Read(Hosted, "none")));

    private static LearningOptions Read(string planner, string embedder)
    {
        CommandEnvironment.Current = new KeyEnvironment();
        var given = new Dictionary<Setting, string> { [PeerSettings.Get("planner")] = planner, [PeerSettings.Get("embedder")] = embedder };
        return new Settings(Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid()}"), given).Read().Options.Learning;
    }

    private sealed class KeyEnvironment : CommandEnvironment
    {
        public override string? GetVariable(string name) => Variables.GetValueOrDefault(name);
    }
}
