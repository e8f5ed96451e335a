using System.Collections.Concurrent;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Telemetry;

/// <summary>
/// Tests tracing across three peer processes that export through the standard OTLP variables. The first peer's agent calls a tool on the second peer, and that
/// tool's server calls a tool on the third.
/// </summary>
[Nightly]
public sealed class DistributedTracingTests : IAsyncLifetime
{
    private const string TraceId = "0af7651916cd43dd8448eb211c80319c";
    private const string AgentSpan = "b7ad6b7169203331";
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-traces-");
    private readonly ConcurrentQueue<(string Traceparent, string Others)> _toolRequests = new();
    private readonly List<ChildPeer> _peers = [];
    private readonly HttpClient _http = new();
    private OtlpCollector _collector = null!;
    private WebApplication _tools = null!;

    public async Task InitializeAsync()
    {
        _collector = await OtlpCollector.StartAsync();
        _tools = await LoopbackSite.StartAsync(app =>
        {
            app.MapPost("/relay", RelayAsync);
            app.MapPost("/end", (HttpRequest request) => Respond(request, "the end"));
        });
        await StartAsync("third", null);
        await StartAsync("second", _peers[0].Listen);
        await StartAsync("first", _peers[1].Listen);
    }

    public async Task DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        _http.Dispose();
        await _tools.DisposeAsync();
        await _collector.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Call_produces_one_trace_from_the_agent_to_the_last_provider()
    {
        var (third, second, first) = (_peers[0], _peers[1], _peers[2]);
        _ = await RegisterAsync(third, "end");
        var relay = await RegisterAsync(second, "relay");
        var reply = await InvokeAsync(first, relay, $"00-{TraceId}-{AgentSpan}-01");
        Assert.Equal("the end", reply["result"]!["content"]!.GetValue<string>());

        // Peers flush pending telemetry on shutdown.
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        var spans = _collector.Spans.Where(s => s.TraceId == TraceId).ToDictionary(s => s.SpanId);
        var diagnostics = string.Join('\n', spans.Values.Select(s => $"{s.SpanId} in {s.ParentId}: {s.Instance} {s.Name}"));
        var last = Assert.Single(spans.Values, s => s.Instance == third.PeerId && s.Name == "execute_tool end");
        var path = new List<CollectedSpan>();
        for (var span = last; span is not null; span = spans.GetValueOrDefault(span.ParentId))
        {
            path.Add(span);
        }

        Assert.True(path[^1].ParentId == AgentSpan, diagnostics);
        Assert.Equal(
            [
                (first.PeerId, "tool.invoke"),
                (first.PeerId, "execute_tool relay"),
                (first.PeerId, "tool.invoke"),
                (second.PeerId, "tool.invoke"),
                (second.PeerId, "execute_tool relay"),
                (second.PeerId, "POST"),
                (second.PeerId, "tool.invoke"),
                (second.PeerId, "execute_tool end"),
                (second.PeerId, "tool.invoke"),
                (third.PeerId, "tool.invoke"),
                (third.PeerId, "execute_tool end"),
            ],
            path.AsEnumerable().Reverse().Select(s => (s.Instance, s.Name))
        );
        Assert.All(path, span => Assert.Equal("hyperspace", span.Service));

        // A tool receives the traceparent header, but no trace state or baggage.
        Assert.Equal(2, _toolRequests.Count);
        Assert.All(_toolRequests, asked => Assert.Contains(TraceId, asked.Traceparent, StringComparison.Ordinal));
        Assert.All(_toolRequests, asked => Assert.Equal("", asked.Others));

        Assert.Contains("gen_ai.execute_tool.duration", _collector.Metrics);
        Assert.Contains("rpc.server.call.duration", _collector.Metrics);
        Assert.Contains(_collector.Logs, line => line.StartsWith("Ran relay for ", StringComparison.Ordinal));
    }

    [ThoroughFact]
    public async Task Task_steps_are_spans_in_the_trace_of_the_task()
    {
        var (provider, caller) = (_peers[1], _peers[2]);
        _ = await RegisterAsync(provider, "end");
        var step = new { id = "one", tool = $"{provider.PeerId}/end" };
        var plan = new { steps = new object[] { step, new { id = "two", plan = new { steps = new[] { step } } } } };
        var task = await caller.Api.CallAsync("recursive.run", JsonSerializer.SerializeToNode(new { task = new { }, plan })!.AsObject());
        Assert.Equal("completed", task!["status"]!.GetValue<string>());
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        var trace = _collector.Spans.Where(s => s.Instance == caller.PeerId && s.Name == "execute_tool end").Select(s => s.TraceId).Distinct();
        var spans = _collector.Spans.Where(s => s.TraceId == trace.Single()).ToDictionary(s => s.SpanId);
        var paths = spans.Values.Where(s => s.Instance == provider.PeerId && s.Name == "execute_tool end").Select(s => string.Join(" < ", GetPathToRoot(s)));
        const string call = "execute_tool end < tool.invoke < tool.invoke < execute_tool end < invoke_workflow";
        Assert.Equal([$"{call} < invoke_workflow < recursive.run", $"{call} < recursive.run"], paths.Order(StringComparer.Ordinal));

        IEnumerable<string> GetPathToRoot(CollectedSpan? span)
        {
            for (; span is not null; span = spans.GetValueOrDefault(span.ParentId))
            {
                yield return span.Name;
            }
        }
    }

    private async Task StartAsync(string name, string? bootstrap) =>
        _peers.Add(
            await ChildPeer.StartAsync(
                new ChildPeerOptions(name, Path.Combine(_directory.FullName, name), bootstrap)
                {
                    Environment = new Dictionary<string, string>
                    {
                        ["OTEL_EXPORTER_OTLP_ENDPOINT"] = _collector.Url.ToString(),
                        ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
                    },
                },
                CancellationToken.None
            )
        );

    private async Task<string> RegisterAsync(ChildPeer peer, string name)
    {
        var registered = await peer.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "A link of a chain.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = $"{_tools.Urls.First()}/{name}" },
                ["audience"] = "public",
            }
        );
        return registered!["toolId"]!.GetValue<string>();
    }

    /// <summary>Acts as a tool server that calls another tool through its own peer and propagates the trace, as any instrumented program does.</summary>
    private async Task<IResult> RelayAsync(HttpRequest request)
    {
        var reply = await InvokeAsync(_peers[1], $"{_peers[0].PeerId}/end", request.Headers.TraceParent.ToString());
        return Respond(request, reply["result"]!["content"]!.GetValue<string>());
    }

    private IResult Respond(HttpRequest request, string text)
    {
        var headers = request.Headers;
        _toolRequests.Enqueue((headers.TraceParent.ToString(), $"{headers.TraceState}{headers.Baggage}{headers["Correlation-Context"]}"));
        return Results.Text(text);
    }

    private async Task<JsonNode> InvokeAsync(ChildPeer peer, string tool, string traceparent)
    {
        var session = (await peer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(peer.ApiUrl, "rpc"))
        {
            Content = JsonContent.Create(
                new JsonObject
                {
                    ["jsonrpc"] = "2.0",
                    ["id"] = 1,
                    ["method"] = "tool.invoke",
                    ["params"] = new JsonObject { ["toolId"] = tool, ["sessionId"] = session },
                }
            ),
        };
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        request.Headers.Add("traceparent", traceparent);
        request.Headers.Add("tracestate", "vendor=secret");
        request.Headers.Add("baggage", "user=secret");
        using var response = await _http.SendAsync(request);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
    }
}
