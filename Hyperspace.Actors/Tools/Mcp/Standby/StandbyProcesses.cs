using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Mcp.Standby;

/// <summary>
/// Where the next call of an MCP server's tool runs: at the process that runs the fewest, of this one and those that stand by and are connected; for equal
/// numbers here. Safe for concurrent use.
/// </summary>
/// <param name="status">Told how many run here.</param>
internal sealed class StandbyProcesses(ProcessStatus status)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<StandbyProcess, int> _running = [];
    private int _here;

    /// <summary>Counts a call, until what this returns is disposed.</summary>
    /// <param name="server">The key of its server, if that may run several times; null: it runs here.</param>
    public Place Take(string? server)
    {
        lock (_gate)
        {
            var process = server is null
                ? null
                : _running
                    .Where(other => other.Value < _here && other.Value < ToolLimits.StandbyCalls && other.Key.Takes(server))
                    .OrderBy(other => other.Value)
                    .Select(other => other.Key)
                    .FirstOrDefault();
            Count(process, 1);
            return new Place(this, process);
        }
    }

    /// <summary>A process is connected; false when there are as many as may be.</summary>
    public bool TryAdd(StandbyProcess process)
    {
        lock (_gate)
        {
            return _running.Count < ToolLimits.StandbyProcesses && _running.TryAdd(process, 0);
        }
    }

    /// <summary>It is connected no longer.</summary>
    public void Remove(StandbyProcess process)
    {
        lock (_gate)
        {
            _running.Remove(process);
        }
    }

    private void Count(StandbyProcess? process, int change)
    {
        if (process is null)
        {
            _here += change;
            status.Count(change);
        }
        else if (_running.TryGetValue(process, out var running))
        {
            _running[process] = running + change;
        }
    }

    /// <summary>Where a call runs, and is counted.</summary>
    internal sealed class Place(StandbyProcesses all, StandbyProcess? process) : IDisposable
    {
        /// <summary>The process that stands by; null: this one.</summary>
        public StandbyProcess? Process { get; private set; } = process;

        /// <summary>The process refused it, so it runs here.</summary>
        public void ComeBack()
        {
            lock (all._gate)
            {
                all.Count(Process, -1);
                all.Count(null, 1);
                Process = null;
            }
        }

        /// <inheritdoc/>
        public void Dispose()
        {
            lock (all._gate)
            {
                all.Count(Process, -1);
            }
        }
    }
}
