using System.Data.Common;
using Hyperspace.Actors.Cluster.Election;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// Copies the peer's files to the database, so that the next leader can restore them after a failover. The files are copied once per second and once more on
/// shutdown.
/// </summary>
internal sealed partial class FailoverFileSaver : IAsyncDisposable
{
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(1);
    private readonly FileCopies _copies;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _saving;
    private bool _isFailing;

    public FailoverFileSaver(FileCopies copies, ILogger logger)
    {
        (_copies, _logger) = (copies, logger);
        _saving = SavePeriodicallyAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _saving;
        await SaveAsync(CancellationToken.None);
        _stop.Dispose();
    }

    private async Task SavePeriodicallyAsync()
    {
        try
        {
            while (true)
            {
                await Task.Delay(SaveInterval, _stop.Token);
                await SaveAsync(_stop.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // Shutting down.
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
            // The file was just deleted. The next pass detects the deletion.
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

    [LoggerMessage(
        EventId = 4006,
        Level = LogLevel.Warning,
        Message = "Failed to copy the peer's files to the database, where other processes need them for failover: {Reason}"
    )]
    private partial void LogFailed(string reason);
}
