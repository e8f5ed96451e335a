using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Host;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.CommandLine;

public class ApiClientTests
{
    [Fact]
    public async Task Timeout_is_reported_as_a_command_error()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var client = new ApiClient(new Uri($"http://{silent.LocalEndpoint}/"), "token", TimeSpan.FromMilliseconds(100));
        var error = await Assert.ThrowsAsync<CommandException>(() => client.CallAsync("node.info"));
        Assert.Contains("did not respond to node.info within", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("K")]
    public async Task Paid_result_is_returned_even_if_the_session_cannot_be_ended(string? idempotencyKey)
    {
        await using var peer = await FakePeerSite.StartAsync(app =>
            app.MapPost("/rpc", (JsonObject request) =>
                request["method"]!.GetValue<string>() == "state.begin"
                    ? new JsonObject { ["result"] = new JsonObject { ["id"] = "ses_1" } }
                    : new JsonObject { ["error"] = new JsonObject { ["message"] = "The journal is full." } }
            )
        );
        using var client = new ApiClient(new Uri(peer.Urls.First() + "/"), "token");
        var given = await client.CallInSessionAsync(null, 1, id => Task.FromResult<JsonNode?>(id), CancellationToken.None, idempotencyKey);
        Assert.Equal("ses_1", given!.GetValue<string>());
    }

    [Theory]
    [InlineData("no address", "token")]
    [InlineData("http://127.0.0.1:1/", "to\nken")]
    public void Unreadable_url_or_token_file_is_reported_as_a_command_error(string address, string token)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-client-");
        File.WriteAllText(Path.Combine(directory.FullName, PeerLocation.UrlFileName), address);
        File.WriteAllText(Path.Combine(directory.FullName, PeerLocation.TokenFileName), token);
        var error = Assert.Throws<CommandException>(() => ApiClient.ForDataDirectory(directory.FullName));
        directory.Delete(recursive: true);
        Assert.Contains("Cannot read the peer's API address and token", error.Message, StringComparison.Ordinal);
    }
}
