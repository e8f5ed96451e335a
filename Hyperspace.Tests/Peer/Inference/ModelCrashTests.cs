using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Inference;

public sealed class ModelCrashTests : IAsyncLifetime
{
    private const int Tokens = 700;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-models-");
    private readonly ChildPeer[] _peers = new ChildPeer[2];
    private readonly int[] _ports = [PaidPair.FreePort(), PaidPair.FreePort()];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await Task.WhenAll(_peers.OfType<ChildPeer>().Select(peer => peer.DisposeAsync().AsTask()));
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Killing_the_seller_or_the_buyer_in_a_stream_leaves_equal_books_within_one_batch()
    {
        await using var backend = await ScriptedModelServer.StartAsync("m");
        await Task.WhenAll(StartAsync(0), StartAsync(1));
        await TestCircles.CreateAsync([_peers[0].Api, _peers[1].Api]);
        await _peers[0]
            .Api.CallAsync(
                "models.sell",
                new JsonObject
                {
                    ["backend"] = backend.Url.ToString(),
                    ["priceIn"] = 0,
                    ["priceOut"] = 1,
                    ["audience"] = "public",
                }
            );
        var before = 0UL;
        foreach (var victim in (int[])[0, 1])
        {
            using var response = await Eventually.PollAsync(() => PostAsync($"{Tokens} hang"), sent => sent.IsSuccessStatusCode);
            using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
            for (var received = 0; received < Tokens; )
            {
                received += (await reader.ReadLineAsync())!.StartsWith("data:", StringComparison.Ordinal) ? 1 : 0;
            }

            // The seller charges in the background, so the kill waits for the batches that are due.
            await Eventually.PollAsync(
                () => TestModels.GetBooksAsync(_peers[0].Api),
                books => books.Earned >= before + Tokens - ModelRequestLimits.BatchTokens
            );
            _peers[victim].Kill();
            await Assert.ThrowsAnyAsync<IOException>(reader.ReadToEndAsync);
            await Eventually.TrueAsync(() => backend.Hanging == 0);
            await _peers[victim].DisposeAsync();
            await StartAsync(victim);

            // The restarted peer pays or serves again.
            using var next = await Eventually.PollAsync(() => PostAsync("1 stop"), sent => sent.IsSuccessStatusCode);
            Assert.Contains("[DONE]", await next.Content.ReadAsStringAsync(), StringComparison.Ordinal);
            var total = await TestModels.WaitForBooksAsync(_peers[0].Api, _peers[1].Api, cost => cost > before + Tokens - ModelRequestLimits.BatchTokens);
            Assert.InRange(total - before, 0UL, Tokens + 1UL);
            before = total;
        }
    }

    private async Task StartAsync(int index) =>
        _peers[index] = await ChildPeer.StartAsync(
            new ChildPeerOptions($"peer{index}", Path.Combine(_directory.FullName, $"peer{index}"), Listen: $"/ip4/127.0.0.1/tcp/{_ports[index]}"),
            CancellationToken.None
        );

    private Task<HttpResponseMessage> PostAsync(string script)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_peers[1].ApiUrl, "v1/chat/completions"))
        {
            Headers = { Authorization = new("Bearer", _peers[1].Token.Trim()) },
            Content = JsonContent.Create(
                new
                {
                    model = "m",
                    stream = true,
                    messages = new[] { new { role = "user", content = script } },
                }
            ),
        };
        return new HttpClient().SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }
}
