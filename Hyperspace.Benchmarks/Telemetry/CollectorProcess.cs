using System.Diagnostics;
using System.Globalization;
using System.Net;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Telemetry;

/// <summary>
/// A stub collector in a separate process that accepts and discards everything an exporter sends over HTTP. The collector's work is not part of a peer's cost.
/// </summary>
internal sealed class CollectorProcess : IAsyncDisposable
{
    /// <summary>The name of the command that runs <see cref="ServeAsync"/>.</summary>
    public const string Command = "collector";

    private readonly Process _process;

    private CollectorProcess(Process process, Uri url) => (_process, Url) = (process, url);

    /// <summary>The URL on which the collector listens.</summary>
    public Uri Url { get; }

    public static async Task<CollectorProcess> StartAsync()
    {
        var start = new ProcessStartInfo("dotnet", [typeof(CollectorProcess).Assembly.Location, "telemetry", Command])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        var process = Process.Start(start)!;
        var url = await process.StandardOutput.ReadLineAsync() ?? throw new IOException("The collector did not start.");
        return new CollectorProcess(process, new Uri(url));
    }

    /// <summary>Stops the collector and returns the number of requests that it received.</summary>
    public async Task<int> StopAsync()
    {
        _process.StandardInput.Close();
        return int.Parse(await _process.StandardOutput.ReadToEndAsync(), CultureInfo.InvariantCulture);
    }

    public async ValueTask DisposeAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    /// <summary>Runs the collector process. It prints its URL, serves requests until standard input closes, and then prints the request count.</summary>
    public static async Task ServeAsync(CancellationToken cancellationToken)
    {
        using var listener = new HttpListener { Prefixes = { $"http://127.0.0.1:{PaidPair.FreePort()}/" } };
        listener.Start();
        Console.Out.WriteLine(listener.Prefixes.Single());
        var end = Task.Run(Console.In.ReadToEnd, cancellationToken);
        var requests = 0;
        for (var next = listener.GetContextAsync(); await Task.WhenAny(next, end) == next; next = listener.GetContextAsync(), requests++)
        {
            var context = await next;
            await context.Request.InputStream.CopyToAsync(Stream.Null, cancellationToken);
            context.Response.ContentType = "application/x-protobuf";
            context.Response.Close();
        }

        Console.Out.WriteLine(requests);
    }
}
