using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Purchases;

/// <summary>Sends each kind of request to a cheap provider that has each fault for ten seconds, first alone and then beside a healthy provider.</summary>
[ThoroughClass]
public sealed class FailoverTableTests : VirtualTimeTest
{
    private const int Count = 10;
    private const decimal Price = 0.001m;
    private static readonly TimeSpan Outage = TimeSpan.FromSeconds(10);
    private readonly int[] _served = new int[2];
    private DateTimeOffset _repairedAt;
    private TaskAgent? _agent;
    private string _session = "";
    private int _sent;
    private int _failedRuns;

    public enum Request
    {
        Task,
        ToolStep,
        ToolStepWithOneTry,
        Call,
        OwnCall,
        OwnModel,
        MembersModel,
    }

    public enum Fault
    {
        Stopped,
        Failing,
    }

    public static IEnumerable<object[]> Cases =>
        Enum.GetValues<Request>().SelectMany(_ => Enum.GetValues<Fault>(), (request, fault) => new object[] { request, fault });

    private TestPeer Caller => Network.Peers[0];

    private bool IsBroken => Network.Time.GetUtcNow() < _repairedAt;

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Work_that_did_not_run_goes_to_the_next_provider_or_waits(Request request, Fault fault)
    {
        var isOwn = request is Request.OwnCall or Request.OwnModel;
        var isModel = request is Request.OwnModel or Request.MembersModel;
        var runsOnce = fault == Fault.Failing && request is Request.Call or Request.OwnCall or Request.ToolStepWithOneTry;
        await Network.StartCircleAsync(isOwn ? 1 : 3);
        _session = (await Caller.CallAsync(new StateBegin(1))).Id;
        foreach (var provider in new[] { 0, 1 })
        {
            await OfferAsync(request, fault, provider, Network.Peers[isOwn ? 0 : provider + 1]);
            Assert.True(await SendAsync(request) is null, $"{Network.History}");
            Array.Clear(_served);
            _failedRuns = 0;

            var (errors, elapsed) = await SendDuringOutageAsync(request, fault);

            // A model's client gets the error of its only provider, and retries by itself.
            var expectedErrors = isModel && provider == 0 ? Count : 0;
            Assert.True(errors.Count == (runsOnce ? _failedRuns : expectedErrors), $"With {provider + 1} providers: {string.Join('\n', errors)}");
            Assert.Equal(Count - errors.Count, _served.Sum());
            Assert.InRange(elapsed, TimeSpan.Zero, provider == 0 ? 2 * Outage : Outage / 2);
            await Network.PassAsync(4 * Outage);
        }

        await Network.PollAsync(() => Caller.CallAsync("state.get", new { sessionId = _session }), view => (decimal)view["budget"]!["reserved"]! == 0);
        await Task.WhenAll(Network.Peers.Select(peer => peer.AuditAsync()));
    }

    private async Task<(List<string> Errors, TimeSpan Elapsed)> SendDuringOutageAsync(Request request, Fault fault)
    {
        var started = Network.Time.GetTimestamp();
        _repairedAt = Network.Time.GetUtcNow() + Outage;
        var restartsWorker = (request, fault) == (Request.Task, Fault.Stopped);
        await (restartsWorker ? _agent!.DisposeAsync() : default);
        await Network.PassAsync(TimeSpan.FromMilliseconds(100));
        var batch = Task.WhenAll(Enumerable.Range(0, Count).Select(async _ => (Error: await SendAsync(request), At: Network.Time.GetElapsedTime(started))));
        await Network.PassAsync(Outage);
        await (restartsWorker ? OfferAsync(request, fault, 0, Network.Peers[1]) : Task.CompletedTask);
        var results = await batch;
        return ([.. results.Select(result => result.Error).OfType<string>()], results.Max(result => result.At));
    }

    private async Task<string?> SendAsync(Request request)
    {
        var item = _sent++;
        var input = JsonSerializer.SerializeToElement(new { item });
        switch (request)
        {
            case Request.Task:
                return (await Caller.CallAsync(new RecursiveRun(input, "count", SessionId: _session))).Error;
            case Request.ToolStep or Request.ToolStepWithOneTry:
                var plan = new TaskPlan([new("a", Tool: "count", Tries: request == Request.ToolStep ? 3 : 1)]);
                return (await Caller.CallAsync(new RecursiveRun(input, Plan: plan, SessionId: _session))).Error;
            case Request.Call or Request.OwnCall:
                var tool = $"{Network.Peers[request == Request.Call ? 1 : 0].Id}/count";
                return await Caller.CallAsync(new ToolInvoke(tool, _session, input, 2 * Price, $"key{item}", Fallback: "count")).ErrorCodeAsync();
            default:
                using (var http = Caller.CreateHttpClient())
                {
                    http.DefaultRequestHeaders.Authorization = new("Bearer", Caller.Api.Address.Token);
                    using var body = new StringContent($$"""{"model":"auto","messages":[{"role":"user","content":"item {{item}}"}]}""");
                    using var response = await Network.RunAsync(http.PostAsync("v1/chat/completions", body));
                    return await response.Content.ReadAsStringAsync() is var text && text.Contains("counted", StringComparison.Ordinal)
                        ? null
                        : $"{response.StatusCode} {text}";
                }
        }
    }

    private async Task OfferAsync(Request request, Fault fault, int provider, TestPeer seller)
    {
        var price = (provider + 1) * Price;
        if (request == Request.Task)
        {
            var agent = await TaskAgent.ServeAsync(
                seller,
                "count",
                (_, _) => Run(provider) ? Task.FromResult<JsonNode?>("counted") : throw new IOException("503"),
                (double)price,
                4
            );
            _agent = provider == 0 ? agent : _agent;
            await Caller.DiscoverAsync($"{seller.Id}/task.count");
            return;
        }

        var url = new Uri((await Network.StartSiteAsync(app => app.Map("/{**path}", http => RespondAsync(http, provider)))).Urls.First());
        Network.IsSiteStopped = provider == 0 ? port => port == url.Port && fault == Fault.Stopped && IsBroken : Network.IsSiteStopped;
        if (request is Request.OwnModel or Request.MembersModel)
        {
            var model = new Contracts.Inference.SoldModel(new($"m{provider}", default, ModelFeatures.Chat, 0), new(url, BackendKind.OpenAiCompatible, null), 4);
            await seller.AskModelsAsync(
                new AddModels(new(url, [], new Contracts.Inference.ModelPrice(0, 0, 1_000_000 * (1 + (9 * (uint)provider))), new(Audience.Public)), [model])
            );
            await Network.PollAsync(() => Caller.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default), models => models.Count == provider + 1);
            return;
        }

        await Caller.DiscoverAsync(await seller.OfferAsync(url, seller == Caller && provider == 1 ? "count_too" : "count", price));
    }

    private async Task RespondAsync(HttpContext http, int provider)
    {
        using var reader = new StreamReader(http.Request.Body);
        var isWork = (await reader.ReadToEndAsync()).Contains("item", StringComparison.Ordinal);
        http.Response.Headers.Connection = "close";
        if (!isWork || !Run(provider))
        {
            http.Response.StatusCode = provider == 0 && IsBroken ? 503 : 400;
            return;
        }

        const string Choice = """{"delta":{"content":"counted"},"finish_reason":"stop"}""";
        await http.Response.WriteAsync($$"""data: {"usage":{"prompt_tokens":1,"completion_tokens":1},"choices":[{{Choice}}]}""" + "\n\n");
    }

    private bool Run(int provider)
    {
        var fails = provider == 0 && IsBroken;
        Interlocked.Increment(ref fails ? ref _failedRuns : ref _served[provider]);
        return !fails;
    }
}
