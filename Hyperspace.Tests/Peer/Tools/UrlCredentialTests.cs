using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Builtin.Review;
using Hyperspace.Actors.Tools.Mcp;

namespace Hyperspace.Tests.Tools;

public class UrlCredentialTests
{
    private const string Url = "https://user:hunter2@example.org:8443/a/b?key=secret";

    [Fact]
    public void Mcp_server_label_omits_credentials() =>
        Assert.Equal("https://example.org:8443", new McpServerSpec(Url, [], new Dictionary<string, string>()).Label);

    [Fact]
    public void Model_endpoint_description_omits_credentials() =>
        Assert.Equal("m at https://example.org:8443 (OpenAI)", new ModelEndpoint(ModelWire.OpenAI, new Uri(Url), "m", null).ToString());

    [Fact]
    public void Pull_request_url_omits_credentials() =>
        Assert.Equal("https://example.org:8443/a/b/pulls/1.diff", PullRequest.Create(Url, 1)!.DiffUrl.ToString());
}
