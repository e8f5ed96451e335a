using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>A load on the backend.</summary>
/// <param name="Name">The name in the report.</param>
/// <param name="Streams">The number of concurrent streams.</param>
/// <param name="Tokens">The tokens of each stream.</param>
/// <param name="IntervalMs">The time between two tokens, or 0 for no pause.</param>
internal sealed record InferenceLoad(string Name, int Streams, int Tokens, int IntervalMs);

/// <summary>The result of one load on one route. The arrays have one value per process of the route.</summary>
internal sealed record LoadResult(double TokensPerSecond, double[] CpuMicrosecondsPerToken, double DiskBytesPerToken);

/// <summary>A way from the client to the backend.</summary>
/// <param name="http">The client.</param>
/// <param name="processIds">The processes between the client and the backend.</param>
/// <param name="createRequest">A function that wraps a chat request for this route.</param>
internal sealed class InferenceRoute(HttpClient http, int[] processIds, Func<JsonObject, HttpRequestMessage> createRequest)
{
    private long _requests;
    private long _tokens;

    /// <summary>The number of requests and of output tokens so far.</summary>
    public (long Requests, long Tokens) Totals => (_requests, _tokens);

    /// <summary>Streams a response, and returns the time to its first token in milliseconds.</summary>
    public async Task<double> StreamAsync(int tokens, int intervalMs)
    {
        var messages = new JsonArray(new JsonObject { ["role"] = "user", ["content"] = string.Create(CultureInfo.InvariantCulture, $"{tokens} {intervalMs}") });
        using var request = createRequest(new JsonObject { ["model"] = "m", ["stream"] = true, ["messages"] = messages });
        var (started, first, received) = (Stopwatch.GetTimestamp(), 0.0, 0);
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        var last = "";
        while (await reader.ReadLineAsync() is { } line)
        {
            received += line.AsSpan().Count(" word");
            (first, last) = (first == 0 && received > 0 ? Stopwatch.GetElapsedTime(started).TotalMilliseconds : first, line.Length > 0 ? line : last);
        }

        Interlocked.Increment(ref _requests);
        Interlocked.Add(ref _tokens, tokens);
        return received == tokens ? first : throw new InvalidOperationException($"Received {received} of {tokens} tokens from {request.RequestUri}: {last}");
    }

    public async Task<LoadResult> RunAsync(InferenceLoad load)
    {
        var (cpu, disk, started) = (Array.ConvertAll(processIds, GetCpuMicroseconds), processIds.Sum(GetWrittenBytes), Stopwatch.GetTimestamp());
        await Task.WhenAll(Enumerable.Range(0, load.Streams).Select(_ => StreamAsync(load.Tokens, load.IntervalMs)));
        double tokens = load.Streams * load.Tokens;
        return new LoadResult(
            tokens / Stopwatch.GetElapsedTime(started).TotalSeconds,
            [.. processIds.Select((id, i) => (GetCpuMicroseconds(id) - cpu[i]) / tokens)],
            (processIds.Sum(GetWrittenBytes) - disk) / tokens
        );
    }

    private static double GetCpuMicroseconds(int processId)
    {
        using var process = Process.GetProcessById(processId);
        return process.TotalProcessorTime.TotalMicroseconds;
    }

    private static long GetWrittenBytes(int processId) =>
        long.Parse(File.ReadLines($"/proc/{processId}/io").First(line => line.StartsWith("write_bytes", StringComparison.Ordinal)).Split(' ')[1], CultureInfo.InvariantCulture);
}
