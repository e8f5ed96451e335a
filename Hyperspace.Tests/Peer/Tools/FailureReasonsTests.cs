using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Tests.Tools;

public class FailureReasonsTests
{
    [Fact]
    public async Task Refused_connection_is_described_without_the_address()
    {
        using var closed = new Socket(SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var url = new Uri($"http://127.0.0.1:{((IPEndPoint)closed.LocalEndPoint!).Port}");
        Assert.Equal("socket error ConnectionRefused.", FailureReasons.Describe(await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(url))));
    }

    [Theory]
    [InlineData("missing.csv")]
    [InlineData("../outside.csv")]
    public void Offered_tool_does_not_reveal_the_path_of_its_folder(string file)
    {
        var configuration = System.Text.Json.JsonElement.Parse("""{"folder":"/srv/customers"}""");
        var (_, refusal) = new ToolFolders([], "/data").ForConfiguration(configuration).Resolve(file);
        Assert.DoesNotContain("customers", refusal!.Message, StringComparison.Ordinal);
    }
}
