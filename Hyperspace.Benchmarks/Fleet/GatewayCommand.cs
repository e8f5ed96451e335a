using System.CommandLine;
using System.Net.Http.Json;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Client.Api;
using Hyperspace.Tests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The <c>gateway</c> command, which compares the peer's CPU time for a streamed answer with and without learning.</summary>
internal sealed class GatewayCommand(CancellationToken cancellationToken)
{
    private const int AnswerTokens = 200;
    private const int Lessons = 50;
    private const int Streams = 16;
    private const int Rounds = 2;
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(10);
    private static readonly string SystemPrompt = string.Join(' ', Enumerable.Range(Lessons, 8).Select(FleetAgent.GetLesson));

    private int _pauseMs;
    private int _requests;

    public static Command Create(Option<bool> json)
    {
        var command = new Command("gateway", "Compare the peer's CPU time for a streamed answer of 200 tokens, with and without learning. Requires Linux.");
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var home = Directory.CreateTempSubdirectory("hyperspace-bench-");
                try
                {
                    var report = new FigureReport(await new GatewayCommand(cancellationToken).RunAsync(Path.Combine(home.FullName, "peer")));
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                }
                finally
                {
                    home.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    private static async Task<HttpClient> ConnectAsync(ChildPeer peer, string name, string[] taskTypes)
    {
        var token = await peer.Api.CallAsync(new TokenCreate(name, "models", TaskTypes: taskTypes));
        return new(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = peer.ApiUrl,
            DefaultRequestHeaders = { Authorization = new("Bearer", token.Secret) },
        };
    }

    private async Task<List<Figure>> RunAsync(string data)
    {
        await using var model = await LoopbackSite.StartAsync(app =>
        {
            app.MapGet("/models", () => """{"data":[{"id":"m"}]}""");
            app.MapPost("/chat/completions", AnswerAsync);
        });
        await using var peer = await ChildPeer.StartAsync(new("peer", data), cancellationToken);
        await peer.Api.CallAsync(new ModelsSell(model.Urls.First(), "key", PriceIn: 0.01m, Concurrency: Streams), cancellationToken);
        await Task.WhenAll(Enumerable.Range(0, Lessons).Select(n => peer.Api.CallAsync(new LessonsAdd(FleetAgent.GetLesson(n), TaskType: "support"))));
        using var plain = await ConnectAsync(peer, "plain", []);
        using var attached = await ConnectAsync(peer, "attached", ["support"]);
        var meter = new ServerMeter(peer.ProcessId, data);
        await meter.MeasureAsync(() => Task.WhenAll(AskAsync(plain), AskAsync(attached)), Streams, 3 * Duration, cancellationToken);
        if (await peer.Api.CallAsync(new RunsList(Limit: 1), cancellationToken) is not [{ Exposure.Lessons.Count: > 0 }])
        {
            throw new InvalidOperationException("The attached agent's last run has no lessons, so the comparison would be void.");
        }

        return [await CompareAsync("100 tokens/s", pauseMs: 10), await CompareAsync("no pause between tokens", pauseMs: 0)];

        async Task<Figure> CompareAsync(string pace, int pauseMs)
        {
            _pauseMs = pauseMs;
            var without = 0.0;
            var with = 0.0;
            for (var round = 0; round < Rounds; round++)
            {
                without += (await meter.MeasureAsync(() => AskAsync(plain), Streams, Duration, cancellationToken)).CpuMs / Rounds;
                with += (await meter.MeasureAsync(() => AskAsync(attached), Streams, Duration, cancellationToken)).CpuMs / Rounds;
            }

            return new($"CPU time per answer, {pace}", with, "ms", without, "without learning", RatioAtMost: 1.5);
        }
    }

    private async Task AskAsync(HttpClient http)
    {
        var task = FleetAgent.GetTask(Interlocked.Increment(ref _requests));
        var messages = new[] { new { role = "system", content = SystemPrompt }, new { role = "user", content = task } };
        using var response = await http.PostAsJsonAsync(
            "v1/chat/completions",
            new
            {
                model = "m",
                stream = true,
                messages,
            },
            cancellationToken
        );
        response.EnsureSuccessStatusCode();
    }

    private async Task AnswerAsync(HttpContext http)
    {
        for (var n = 0; n < AnswerTokens; n++)
        {
            await Task.Delay(_pauseMs, cancellationToken);
            await WriteAsync($$"""{"content":" word{{n}}"}""", "null");
        }

        await WriteAsync("{}", "\"stop\"");

        Task WriteAsync(string delta, string reason) =>
            http.Response.WriteAsync(
                $$"""data: {"id":"1","object":"chat.completion.chunk","model":"m","choices":[{"index":0,"delta":{{delta}},"finish_reason":{{reason}}}]}"""
                    + "\n\n",
                cancellationToken
            );
    }
}
