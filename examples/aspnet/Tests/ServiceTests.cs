using System.Net.Http.Json;
using Hyperspace.Client;
using Hyperspace.Client.Testing;
using Microsoft.AspNetCore.Mvc.Testing;
using Xunit;

public sealed class ServiceTests
{
    [Fact]
    public async Task Service_proofreads_a_batch_and_sells_quotes()
    {
        await using var peer = await TestPeer.StartAsync();
        await using var factory = new WebApplicationFactory<Program>();
        using var http = factory.WithWebHostBuilder(host => host.UseSetting("Hyperspace:DataDirectory", peer.DataDirectory)).CreateClient();

        using var batch = await http.PutAsJsonAsync("/batches/1", new[] { "the the end", "all good" });
        Assert.Equal("""["the end","all good"]""", await batch.Content.ReadAsStringAsync());

        var quote = await peer.Client.CallToolAsync("quote", new QuoteRequest(100, Urgency.Express));
        Assert.Equal(new Quote(4m), quote.GetOutput<Quote>());
        Assert.Equal("Healthy", await http.GetStringAsync("/readyz"));
    }
}
