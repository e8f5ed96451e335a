using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Http.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>A way from the client to the backend.</summary>
/// <param name="name">The route's name.</param>
/// <param name="http">The client.</param>
/// <param name="url">The URL that receives the requests.</param>
/// <param name="model">The name of a model whose every token is " word".</param>
/// <param name="processIds">The processes between the client and the backend.</param>
internal sealed class InferenceRoute(string name, HttpClient http, Uri url, string model, int[] processIds)
{
    public const string ChatPath = "v1/chat/completions";

    private long _inputTokens;
    private long _outputTokens;

    public string Name => name;

    public IReadOnlyList<(string Name, string Value)> Headers { get; init; } = [];

    /// <summary>A function that wraps each chat request, or null if the route serves chat completions itself.</summary>
    public Func<JsonObject, JsonObject>? Wrap { get; init; }

    /// <summary>The sum of the usage that the responses reported. It is zero if the route wraps its requests.</summary>
    public (long Input, long Output) Usage => (_inputTokens, _outputTokens);

    /// <exception cref="InvalidOperationException">A response was incomplete, or reported the wrong usage.</exception>
    public async Task<LoadResult> RunAsync(InferenceLoad load, CancellationToken cancellationToken)
    {
        var firstTokens = new ConcurrentBag<double>();
        var (cpu, disk, started) = (Array.ConvertAll(processIds, GetCpuMicroseconds), processIds.Sum(GetWrittenBytes), Stopwatch.GetTimestamp());
        await Task.WhenAll(Enumerable.Range(0, load.Streams).Select(_ => RunClientAsync()));
        double tokens = load.Streams * load.Requests * load.Tokens;
        var seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        return new LoadResult(
            LoadResult.Median(firstTokens),
            tokens / seconds,
            [.. processIds.Select((id, i) => (GetCpuMicroseconds(id) - cpu[i]) / tokens)],
            (processIds.Sum(GetWrittenBytes) - disk) / tokens
        );

        async Task RunClientAsync()
        {
            for (var n = 0; n < load.Requests; n++)
            {
                firstTokens.Add(await StreamAsync(load, cancellationToken));
            }
        }
    }

    private static double GetCpuMicroseconds(int processId)
    {
        using var process = Process.GetProcessById(processId);
        return process.TotalProcessorTime.TotalMicroseconds;
    }

    private static long GetWrittenBytes(int processId) =>
        long.Parse(
            File.ReadLines($"/proc/{processId}/io").First(line => line.StartsWith("write_bytes", StringComparison.Ordinal)).Split(' ')[1],
            CultureInfo.InvariantCulture
        );

    /// <summary>Streams a response, and returns the time to its first token in milliseconds.</summary>
    private async Task<double> StreamAsync(InferenceLoad load, CancellationToken cancellationToken)
    {
        var script = string.Create(CultureInfo.InvariantCulture, $"{load.Tokens} {load.IntervalMs}");
        var chat = new JsonObject
        {
            ["model"] = model,
            ["stream"] = true,
            ["stream_options"] = new JsonObject { ["include_usage"] = true },
            ["max_tokens"] = load.Tokens,
            ["messages"] = new JsonArray(new JsonObject { ["role"] = "user", ["content"] = script }),
        };
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = JsonContent.Create(Wrap?.Invoke(chat) ?? chat) };
        foreach (var (header, value) in Headers)
        {
            request.Headers.Add(header, value);
        }

        var (started, first, received, last) = (Stopwatch.GetTimestamp(), 0.0, 0, "");
        JsonNode? usage = null;
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
        while (await reader.ReadLineAsync(cancellationToken) is { } line)
        {
            // Searching costs less than parsing, and the client shares the cores with the processes that it measures.
            received += line.AsSpan().Count("word");
            first = first == 0 && received > 0 ? Stopwatch.GetElapsedTime(started).TotalMilliseconds : first;
            last = line.Length > 0 ? line : last;
            if (Wrap is null && line.Contains("\"prompt_tokens\"", StringComparison.Ordinal))
            {
                usage = JsonNode.Parse(line["data:".Length..])!["usage"];
            }
        }

        if (received != load.Tokens || (Wrap is null && (int?)usage?["completion_tokens"] != received))
        {
            throw new InvalidOperationException($"{name} returned {received} of {load.Tokens} tokens. Usage: {usage?.ToJsonString()}. Last line: {last}");
        }

        Interlocked.Add(ref _inputTokens, (long?)usage?["prompt_tokens"] ?? 0);
        Interlocked.Add(ref _outputTokens, (long?)usage?["completion_tokens"] ?? 0);
        return first;
    }
}
