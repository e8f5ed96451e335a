using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Benchmarks.Net;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.BarePeer;

/// <summary>Tests startup, shutdown and invalid input of the bare peer.</summary>
[ThoroughClass]
[Nightly]
public class NetSessionTests
{
    // The peer ID that the rust-libp2p examples print for secret key seed 0.
    private const string PeerOfSeedZero = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

    [Fact]
    public async Task First_line_reports_the_peer_id_and_addresses_and_end_of_input_exits_cleanly()
    {
        using var process = Process.Start(NetProcess.CreateStartInfo("--listen", "/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/0", "--seed", "0"))!;
        var line = JsonSerializer.Deserialize<JsonElement>((await process.StandardOutput.ReadLineAsync())!);
        Assert.Equal(("listening", PeerOfSeedZero), (line.GetProperty("event").GetString(), line.GetProperty("peerId").GetString()));
        var addresses = JsPeer.Strings(line, "addrs");
        Assert.Equal(2, addresses.Distinct().Count());
        Assert.All(addresses, a => Assert.EndsWith($"/p2p/{PeerOfSeedZero}", a, StringComparison.Ordinal));
        process.StandardInput.Close();
        Assert.Equal(new CliResult(0, "", ""), await Cli.WaitForExitAsync(process));
    }

    [Fact]
    public async Task In_flight_command_completes_after_the_input_ends()
    {
        using var process = Process.Start(NetProcess.CreateStartInfo())!;
        await process.StandardInput.WriteLineAsync("""{"id":"p","cmd":"publish","topic":"t","size":10,"count":20,"rate":40}""");
        process.StandardInput.Close();
        var result = await Cli.WaitForExitAsync(process);
        Assert.Equal(0, result.ExitCode);
        Assert.Contains("""{"id":"p","ok":true,"count":20,""", result.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("nonsense", null, "JSON object")]
    [InlineData("null", null, "JSON object")]
    [InlineData("[1]", null, "JSON object")]
    [InlineData("""{"id":7}""", "7", "unknown command ''. Use one of: dial")]
    [InlineData("""{"id":7,"cmd":"explode"}""", "7", "unknown command 'explode'. Use one of: dial")]
    [InlineData("""{"id":"x","cmd":"dial"}""", "\"x\"", "ma: this field is required")]
    [InlineData("""{"id":7,"cmd":"dial","ma":5}""", "7", "ma: the value has the wrong type")]
    [InlineData("""{"id":7,"cmd":"dial","ma":"here"}""", "7", "invalid multiaddr 'here'")]
    [InlineData("""{"id":7,"cmd":"dial","ma":"/ip4/127.0.0.1/tcp/1"}""", "7", "/ip4/127.0.0.1/tcp/1")]
    [InlineData("""{"id":7,"cmd":"ping","peer":"me"}""", "7", "invalid peer id 'me'")]
    [InlineData("""{"id":7,"cmd":"publish","topic":"t","size":1,"cuont":5}""", "7", "Unknown field 'cuont'. Did you mean 'count'?")]
    [InlineData("""{"id":7,"cmd":"ping","peer":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"}""", "7", "Dial the peer by address first")]
    [InlineData("""{"id":7,"cmd":"ping","peer":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN","count":0}""", "7", "count: expected an integer from 1")]
    [InlineData("""{"id":7,"cmd":"publish","topic":"t"}""", "7", "data: one of data, dataBase64 or size is required")]
    [InlineData("""{"id":7,"cmd":"publish","topic":"t","size":1,"rate":-1}""", "7", "rate: expected")]
    [InlineData("""{"id":7,"cmd":"publish","topic":"t","size":2000000}""", "7", "size: expected")]
    [InlineData("""{"id":7,"cmd":"received","topic":"t"}""", "7", "no quiet subscription")]
    [InlineData("""{"id":7,"cmd":"unsubscribe","topic":"t"}""", "7", "not subscribed to")]
    [InlineData("""{"id":7,"cmd":"dht.put","key":"no-namespace","value":"1"}""", "7", "namespace")]
    [InlineData("""{"id":7,"cmd":"dht.provide","keyBase64":"AAAA"}""", "7", "34 bytes")]
    public async Task Invalid_command_line_returns_a_descriptive_error(string line, string? id, string expectedError)
    {
        using var output = new MemoryStream();
        await RunAsync(line + "\n", output);
        var reply = Lines(output)[1];
        Assert.False(reply.GetProperty("ok").GetBoolean());
        Assert.Equal(id ?? "null", reply.GetProperty("id").GetRawText());
        Assert.Contains(expectedError, reply.GetProperty("error").GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Oversized_line_is_skipped_and_the_next_line_is_processed()
    {
        using var output = new MemoryStream();
        await RunAsync(new string('x', NetSession.MaxLineBytes + 1) + "\n{\"id\":1,\"cmd\":\"peers\"}\n{\"id\":2,\"cmd\":\"quit\"}", output);
        var lines = Lines(output);
        Assert.Contains("The line exceeds", lines[1].GetProperty("error").GetString(), StringComparison.Ordinal);
        Assert.Contains(lines, l => l.GetRawText() == """{"id":1,"ok":true,"peers":[]}""");
        Assert.Equal("""{"id":2,"ok":true}""", lines[^1].GetRawText());
    }

    [Fact]
    public async Task Address_in_use_is_reported_without_a_stack_trace()
    {
        await using var other = await NetProcess.StartAsync();
        using var process = Process.Start(NetProcess.CreateStartInfo("--listen", $"{other.Addresses[0].WithoutPeer()}"))!;
        var result = await Cli.WaitForExitAsync(process);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(other.Addresses[0].GetValue("tcp")!, Assert.Single(result.Errors.Trim().Split('\n')), StringComparison.Ordinal);
    }

    private static async Task RunAsync(string input, Stream output)
    {
        await using var peer = await NetPeer.StartAsync(new NetOptions([], 1, "/test/kad/1.0.0", default, default), CancellationToken.None);
        using var lines = new NetOutput(output);
        using var stdin = new MemoryStream(System.Text.Encoding.UTF8.GetBytes(input));
        await new NetSession(peer, lines).RunAsync(stdin, CancellationToken.None);
    }

    private static List<JsonElement> Lines(MemoryStream output) =>
        [
            .. System
                .Text.Encoding.UTF8.GetString(output.ToArray())
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(l => JsonSerializer.Deserialize<JsonElement>(l)),
        ];
}
