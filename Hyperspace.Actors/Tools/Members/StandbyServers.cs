using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// The MCP servers that run in a follower process. Each server starts on its first call, and stops after it has been idle for the time set by
/// <see cref="ToolLimits.StandbyServerIdle"/>.
/// </summary>
internal sealed class StandbyServers : IAsyncDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMinutes(1);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (int Calls, long Since)> _uses = new(StringComparer.Ordinal);
    private readonly TimeProvider _time;
    private readonly ITimer _timer;

    /// <param name="time">The time provider.</param>
    /// <param name="sandbox">The sandbox for the servers.</param>
    /// <param name="warn">Receives a warning, with secrets redacted, when a server fails to start.</param>
    public StandbyServers(TimeProvider time, McpSandbox sandbox, Action<string> warn)
    {
        (_time, All) = (time, new McpServerPool(time, sandbox, warn));
        _timer = time.CreateTimer(_ => EndUnused(), null, Look, Look);
    }

    /// <summary>The pool of servers.</summary>
    public McpServerPool All { get; }

    /// <summary>Marks a server as in use until the returned object is disposed.</summary>
    public Use Take(McpServerSpec spec)
    {
        lock (_gate)
        {
            _uses[spec.Key] = (_uses.GetValueOrDefault(spec.Key).Calls + 1, 0);
            All.Add(spec);
        }

        return new Use(this, spec.Key);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync().ConfigureAwait(false);
        await All.DisposeAsync().ConfigureAwait(false);
    }

    private void EndUnused()
    {
        lock (_gate)
        {
            foreach (var (key, (calls, since)) in _uses.ToList())
            {
                if (calls == 0 && _time.GetElapsedTime(since) >= ToolLimits.StandbyServerIdle)
                {
                    _uses.Remove(key);
                    _ = All.RemoveAsync(key);
                }
            }
        }
    }

    /// <summary>A handle that marks an MCP server as in use by one call until the handle is disposed.</summary>
    internal sealed class Use(StandbyServers servers, string key) : IDisposable
    {
        /// <summary>Returns whether the MCP server is running. If the server is not running, this method starts it in the background.</summary>
        public bool IsReadyOrStarts()
        {
            var isReady = servers.All.IsConnected(key);
            if (!isReady)
            {
                servers.All.Start(key);
            }

            return isReady;
        }

        /// <inheritdoc/>
        public void Dispose()
        {
            lock (servers._gate)
            {
                servers._uses[key] = (servers._uses[key].Calls - 1, servers._time.GetTimestamp());
            }
        }
    }
}
