using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Shows the rows, failures, cost and time left of a command, or the reason that it waits. This type is thread-safe.</summary>
internal sealed class BatchProgress(ApiClient api, int total, decimal spent)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Standstill = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly long _startedAt = RealTime.Clock.GetTimestamp();
    private TimeSpan _endedAfter;
    private decimal _spent = spent;
    private int _answered;
    private int _failed;

    /// <summary>The reason that the model is not answering, or null.</summary>
    public string? Trouble { get; set; }

    private TimeSpan Elapsed => RealTime.Clock.GetElapsedTime(_startedAt);

    public void Add(Attempt before, Attempt after)
    {
        lock (_gate)
        {
            _answered += after.Answer is null ? 0 : 1;
            _failed += after.Answer is null ? 1 : 0;
            _spent += after.Cost - before.Cost;
            _endedAfter = Elapsed;
            Trouble = null;
        }
    }

    /// <summary>Shows the progress until the rows have run.</summary>
    public async Task ShowAsync(Task running, RowRunner runner)
    {
        using var line = new TaskProgressLine(Terminal.Error, !Terminal.IsErrorRedirected);
        while (await Task.WhenAny(running, Task.Delay(Interval, RealTime.Clock)) != running)
        {
            var wait = Elapsed - _endedAfter < Standstill ? null : Trouble ?? await FindWaitAsync(runner.RunningTask, running);
            lock (_gate)
            {
                var ended = _answered + _failed;
                var left = ended == 0 ? "starting" : $"{Quantities.Duration(_endedAfter / ended * (total - ended))} left";
                line.Show(new(total, _answered, _failed, Running: wait is null ? 1 : 0, wait ?? left), _spent, Elapsed, Print.GetWidth(Terminal.Error));
            }
        }

        await running;
    }

    // The rows report any failure of the peer themselves.
    private async Task<string?> FindWaitAsync(string? taskId, Task running)
    {
        if (taskId is null)
        {
            return null;
        }

        var asking = api.CallAsync(new RecursiveGet(taskId, ProgressOnly: true));
        await Task.WhenAny(asking, running);
        return asking is { IsCompletedSuccessfully: true } && (await asking).Progress is { Running: 0 } progress ? progress.Message : null;
    }
}
