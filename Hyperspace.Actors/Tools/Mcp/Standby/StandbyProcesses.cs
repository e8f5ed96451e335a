using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Mcp.Standby;

/// <summary>
/// Balances MCP tool calls across this process and the follower processes connected to it. Selects the process with the fewest running calls, and prefers this
/// process on a tie. This type is thread-safe.
/// </summary>
/// <param name="status">Tracks the number of calls running in this process.</param>
internal sealed class StandbyProcesses(ProcessStatus status)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<StandbyProcess, int> _running = [];
    private int _here;

    /// <summary>Selects the process that will run a tool call. The call counts toward that process's load until the returned object is disposed.</summary>
    /// <param name="server">The server's key if the server can run in several processes, or null to run the call in this process.</param>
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

    /// <summary>Adds a connected follower. Returns false if the maximum number of followers has been reached.</summary>
    public bool TryAdd(StandbyProcess process)
    {
        lock (_gate)
        {
            return _running.Count < ToolLimits.StandbyProcesses && _running.TryAdd(process, 0);
        }
    }

    /// <summary>Removes a follower that has disconnected.</summary>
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
            status.AddInFlightCalls(change);
        }
        else if (_running.TryGetValue(process, out var running))
        {
            _running[process] = running + change;
        }
    }

    /// <summary>A handle that records which process runs a call. The call counts toward that process's load until the handle is disposed.</summary>
    internal sealed class Place(StandbyProcesses all, StandbyProcess? process) : IDisposable
    {
        /// <summary>The follower that runs the call, or null if the call runs in this process.</summary>
        public StandbyProcess? Process { get; private set; } = process;

        /// <summary>Reassigns a tool call to this process, because the follower process that was selected refused to run the call.</summary>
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
