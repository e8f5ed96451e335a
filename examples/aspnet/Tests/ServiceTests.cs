using System.Net.Http.Json;
using Hyperspace.Client;
using Hyperspace.Client.Testing;
using Microsoft.AspNetCore.Mvc.Testing;
using Xunit;

public sealed class ServiceTests
{
    [Fact]
    public async Task Service_asks_waits_for_approval_cancels_and_sells_quotes()
    {
        await using var peer = await TestPeer.StartAsync();
        await using var factory = new WebApplicationFactory<Program>();
        using var http = factory.WithWebHostBuilder(host => host.UseSetting("Hyperspace:DataDirectory", peer.DataDirectory)).CreateClient();

        var jobs = await SubmitAsync();
        Assert.Equal(["Remove the repeated words?", "Publish this text?"], jobs.Select(job => job.Question));
        Assert.Equal(new Job(jobs[0].Id, "input-required", "Publish this text?", "the end"), await AnswerAsync(jobs[0], "yes"));
        Assert.Equal("completed", (await AnswerAsync(jobs[0], "yes")).Status);

        (await http.DeleteAsync("/batches/1")).EnsureSuccessStatusCode();
        Assert.Equal(["completed", "canceled"], (await SubmitAsync()).Select(job => job.Status));

        var quote = await peer.Client.CallToolAsync("quote", new QuoteRequest(100, Urgency.Express));
        Assert.Equal(new Quote(4m), quote.GetOutput<Quote>());
        Assert.Equal("Healthy", await http.GetStringAsync("/readyz"));

        Task<Job[]> SubmitAsync() => ReadAsync<Job[]>(http.PutAsJsonAsync("/batches/1", new[] { "the the end", "all good" }));

        Task<Job> AnswerAsync(Job job, string answer) => ReadAsync<Job>(http.PostAsync($"/tasks/{job.Id}?answer={answer}", null));
    }

    private static async Task<T> ReadAsync<T>(Task<HttpResponseMessage> request)
    {
        using var response = await request;
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<T>())!;
    }
}
