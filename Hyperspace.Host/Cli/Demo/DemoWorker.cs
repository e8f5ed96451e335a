using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A public worker that names the license of a text. It follows rules instead of a model, so any gain comes from its caller's lessons.</summary>
internal sealed class DemoWorker : IAsyncDisposable
{
    public const string TaskType = "license";
    public const decimal Price = 0.001m;
    public const int Slots = 4;

    /// <summary>The pause that stands for a model call.</summary>
    public static readonly TimeSpan WorkTime = TimeSpan.FromMilliseconds(400);

    private static readonly (string Phrase, string License)[] Rules = [("free of charge", "MIT"), ("without fee", "ISC"), ("binary form", "BSD-2-Clause")];

    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;

    public DemoWorker(string dataDirectory, Func<AssignedTask, string> identify)
    {
        var terms = new RecursiveServe(TaskType, "Identifies the open-source license of a text.", Price, AtOnce: Slots, Audience: "public");
        var worker = new TaskWorker(dataDirectory, terms, WorkAsync, TextWriter.Null);
        _serving = worker.RunAsync(_stop.Token);
        Registered = Task.WhenAny(worker.Registered, _serving).Unwrap();

        async Task<(JsonNode?, string?)> WorkAsync(AssignedTask task, CancellationToken cancellationToken)
        {
            await Task.Delay(WorkTime, RealTime.Clock, cancellationToken);
            return (identify(task), null);
        }
    }

    /// <summary>Completes when the peer offers the worker.</summary>
    public Task Registered { get; }

    /// <summary>Returns a lesson in the form that <see cref="Read"/> understands.</summary>
    public static string FormatLesson(string phrase, string license) => $"If the text says \"{phrase}\", answer {license}.";

    /// <summary>Names a license by the task's lessons, and then by the worker's own rules.</summary>
    public static string Read(AssignedTask task)
    {
        var learned =
            from lesson in task.Lessons ?? []
            let parts = lesson.Split('"')
            where parts.Length == 3
            select (Phrase: parts[1], License: parts[2].Split(' ')[^1].TrimEnd('.'));
        return learned.Concat(Rules).FirstOrDefault(rule => task.Task.Contains(rule.Phrase, StringComparison.Ordinal)).License ?? "unknown";
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();

        // Serving ends with a cancellation, and Registered reports a failure to start.
        await _serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
