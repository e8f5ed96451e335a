using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.CommandLine;

public class ApiClientTests
{
    [Fact]
    public async Task A_peer_that_does_not_answer_in_time_is_reported_in_a_sentence()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var client = new ApiClient(new Uri($"http://{silent.LocalEndpoint}/"), "token", TimeSpan.FromMilliseconds(100));
        var error = await Assert.ThrowsAsync<CommandException>(() => client.CallAsync("node.info"));
        Assert.Contains("did not respond within", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("K")]
    public async Task A_paid_answer_is_not_lost_to_a_session_that_cannot_be_ended(string? idempotencyKey)
    {
        await using var peer = await LoopbackSite.StartAsync(app =>
            app.MapPost("/rpc", (JsonObject request) =>
                request["method"]!.GetValue<string>() == "state.begin"
                    ? new JsonObject { ["result"] = new JsonObject { ["id"] = "ses_1" } }
                    : new JsonObject { ["error"] = new JsonObject { ["message"] = "The journal is full." } }
            )
        );
        using var client = new ApiClient(new Uri(peer.Urls.First() + "/"), "token");
        var given = await client.InSessionAsync(null, "1", id => Task.FromResult<JsonNode?>(id), CancellationToken.None, idempotencyKey);
        Assert.Equal("ses_1", given!.GetValue<string>());
    }

    [Theory]
    [InlineData("no address", "token")]
    [InlineData("http://127.0.0.1:1/", "to\nken")]
    public void Files_that_cannot_be_read_are_reported_in_a_sentence(string address, string token)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-client-");
        File.WriteAllText(Path.Combine(directory.FullName, PeerLocation.UrlFileName), address);
        File.WriteAllText(Path.Combine(directory.FullName, PeerLocation.TokenFileName), token);
        var error = Assert.Throws<CommandException>(() => ApiClient.ForDataDirectory(directory.FullName));
        directory.Delete(recursive: true);
        Assert.Contains("Cannot read the peer's API address and token", error.Message, StringComparison.Ordinal);
    }
}
