using System.Collections.Concurrent;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Loop;

/// <summary>An HTTP tool on loopback that counts the calls that it serves, by request body. The tool outlives the peers that a test kills.</summary>
internal sealed class CountingTool : IAsyncDisposable
{
    private WebApplication _app = null!;
    private readonly ConcurrentDictionary<int, bool> _numbers = new();
    private int _served;
    private volatile Gate? _gate;
    private volatile bool _isBroken;

    private CountingTool() { }

    public Uri Url => new(_app.Urls.First());

    public int Served => Volatile.Read(ref _served);

    /// <summary>The number of served calls whose <c>number</c> parameter had already been served.</summary>
    public int DuplicatesServed => Served - _numbers.Count;

    /// <summary>The number of padding characters appended to each response.</summary>
    public int Padding { get; set; }

    /// <summary>Starts the tool. If a network is specified, the tool stops with it.</summary>
    public static async Task<CountingTool> StartAsync(TestNetwork? network = null)
    {
        var tool = new CountingTool();
        tool._app = await (network?.StartSiteAsync(Map) ?? LoopbackSite.StartAsync(Map));
        return tool;

        void Map(WebApplication app) => app.MapPost("/", async (HttpContext context, ToolRequest request) =>
            {
                if (tool._gate is { } gate)
                {
                    await gate.PassAsync();
                }

                switch (tool._isBroken ? "broken" : request.Fail)
                {
                    case null:
                        tool._numbers.TryAdd(request.Number, true);
                        return Results.Text($"served {Interlocked.Increment(ref tool._served)}{new string('.', tool.Padding)}");
                    case TooLarge:
                        return Results.Text(new string('x', 5 * 1024 * 1024));
                    case Cut:
                        context.Abort();
                        return Results.Empty;
                    default:
                        return Results.Text("It is broken.", statusCode: 500);
                }
            });
    }

    /// <summary>The values of the <c>fail</c> parameter that select a specific failure. Any other value causes HTTP 500.</summary>
    public const string TooLarge = "too large",
        Cut = "cut";

    /// <summary>Sets whether all subsequent calls fail.</summary>
    public void Break(bool isBroken) => _isBroken = isBroken;

    /// <summary>Blocks every call until the returned gate is opened.</summary>
    public Gate Close() => _gate = new Gate();

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private sealed record ToolRequest(string? Fail, int Number);

    internal sealed class Gate : IDisposable
    {
        private static readonly TimeSpan Timeout = HangGuard.Timeout;
        private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _open = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>A task that completes when the first call is blocked.</summary>
        public Task Reached => _reached.Task.WaitAsync(Timeout);

        public bool IsReached => _reached.Task.IsCompleted;

        public void Open() => _open.TrySetResult();

        public void Dispose() => Open();

        public Task PassAsync()
        {
            _reached.TrySetResult();
            return _open.Task;
        }
    }
}
