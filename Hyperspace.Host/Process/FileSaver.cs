using System.Data.Common;
using Hyperspace.Actors.Cluster.Election;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>Saves copies of the peer's files for its successor, once a second, and once more at the end.</summary>
internal sealed partial class FileSaver : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private readonly FileCopies _copies;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _saving;
    private bool _isFailing;

    public FileSaver(FileCopies copies, ILogger logger)
    {
        (_copies, _logger) = (copies, logger);
        _saving = SaveAllAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _saving;
        await SaveAsync(CancellationToken.None);
        _stop.Dispose();
    }

    private async Task SaveAllAsync()
    {
        try
        {
            while (true)
            {
                await Task.Delay(Pause, _stop.Token);
                await SaveAsync(_stop.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The end.
        }
    }

    private async Task SaveAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _copies.SaveAsync(cancellationToken);
            _isFailing = false;
        }
        catch (FileNotFoundException)
        {
            // It was deleted just now, which the next look sees.
        }
        catch (Exception e) when (e is DbException or IOException or TimeoutException)
        {
            if (!_isFailing)
            {
                LogFailed(e.Message);
            }

            _isFailing = true;
        }
    }

    [LoggerMessage(EventId = 4006, Level = LogLevel.Warning, Message = "Files were not copied for the processes that stand by: {Reason}")]
    private partial void LogFailed(string reason);
}
