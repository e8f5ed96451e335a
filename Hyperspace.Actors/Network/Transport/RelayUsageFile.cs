using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Stores the day's use of the relay cap and of the relay budget, across restarts and failovers. A crash loses the latest growth.</summary>
internal sealed class RelayUsageFile(Libp2pSwitch network, PeerOptions options, TimeProvider time, ILogger<RelayUsageFile> logger)
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "relay-usage";

    private static readonly TimeSpan SaveDelay = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly SmallFiles _files = new(options.DataDirectory, options.Database);
    private readonly DailyBytes[] _counters = [network.Traffic.RelayCap.Spent, network.Traffic.Relayed];
    private ITimer? _timer;
    private bool _isScheduled;

    /// <summary>Restores the counters, and starts saving them as they grow.</summary>
    public void Start()
    {
        Restore();
        _timer = time.CreateTimer(_ => Save(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Array.ForEach(_counters, counter => counter.Grown += ScheduleSave);
    }

    /// <summary>Saves the counters for the last time.</summary>
    public void Stop()
    {
        _timer?.Dispose();
        Save();
    }

    private void ScheduleSave()
    {
        if (!Interlocked.Exchange(ref _isScheduled, true))
        {
            _timer!.Change(SaveDelay, Timeout.InfiniteTimeSpan);
        }
    }

    // The file is one line: the UTC day, and the bytes of each counter.
    private void Restore()
    {
        try
        {
            var now = time.GetUtcNow();
            var fields = Encoding.ASCII.GetString(_files.Read(FileName, maxBytes: 100) ?? []).Split(' ');
            foreach (var (counter, bytes) in _counters.Zip(fields[0] == FormatDay(now) ? fields[1..] : []))
            {
                counter.Spend(long.Parse(bytes, NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture), long.MaxValue / 2, now);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or DatabaseException or FormatException or OverflowException)
        {
            logger.LogWarning("Cannot read {File}, so today's relay traffic counts from zero: {Reason}", _files.Describe(FileName), e.Message);
        }
    }

    private void Save()
    {
        using var scope = _gate.EnterScope();
        Volatile.Write(ref _isScheduled, false);
        var now = time.GetUtcNow();
        var bytes = Array.ConvertAll(_counters, counter => counter.Get(now));
        try
        {
            if (bytes.Max() > 0)
            {
                _files.Write(FileName, Encoding.ASCII.GetBytes($"{FormatDay(now)} {string.Join(' ', bytes)}\n"));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("Cannot write {File}, so a restart would forget today's relay traffic: {Reason}", _files.Describe(FileName), e.Message);
        }
    }

    private static string FormatDay(DateTimeOffset now) => now.UtcDateTime.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
}
