using System.Collections.Concurrent;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Mcp.Standby;

/// <summary>Represents a connected follower process inside the leader process. The leader uses this object to run tool calls on the follower.</summary>
internal sealed class StandbyProcess(StandbyLink link, TimeProvider time)
{
    private static readonly TimeSpan RefusalPause = TimeSpan.FromSeconds(1);
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<StandbyFrame?>> _waiting = new();
    private readonly ConcurrentDictionary<string, long> _refusals = new(StringComparer.Ordinal);
    private volatile bool _isOver;
    private ulong _last;

    /// <summary>
    /// Returns whether calls for the given MCP server may be sent to this follower process. After the follower refuses a call for that server, this method
    /// returns false for a short time.
    /// </summary>
    /// <param name="server">The server's key.</param>
    public bool Takes(string server) => !_refusals.TryGetValue(server, out var at) || time.GetElapsedTime(at) >= RefusalPause;

    /// <summary>Runs a call in the follower process. Returns null if the follower did not run the call. The call can then be run in another process.</summary>
    /// <param name="server">The server's key.</param>
    /// <param name="call">The call to run.</param>
    /// <param name="cancellationToken">Cancels the call, including on the follower.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<ToolRunResult?> RunAsync(string server, StandbyCall call, CancellationToken cancellationToken)
    {
        var frame = new StandbyFrame { Call = Interlocked.Increment(ref _last), Run = call };
        if (!StandbyLink.Fits(frame))
        {
            return null;
        }

        var answer = new TaskCompletionSource<StandbyFrame?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiting[frame.Call] = answer;
        if (_isOver)
        {
            _waiting.TryRemove(frame.Call, out _);
            return null;
        }

        var sent = link.SendAsync(frame);
        try
        {
            switch (await answer.Task.WaitAsync(cancellationToken).ConfigureAwait(false))
            {
                case null:
                    return ToolRunResult.Failure(
                        ErrorCodes.BridgeFailed,
                        "The process that ran the MCP tool has exited, so it is unknown whether the tool completed."
                    );
                case { PartCase: StandbyFrame.PartOneofCase.Outcome } done:
                    _refusals.TryRemove(server, out _);
                    return ToolRunResult.FromOutcome(done.Outcome);
                default:
                    _refusals[server] = time.GetTimestamp();
                    return null;
            }
        }
        catch (OperationCanceledException)
        {
            _ = CancelAsync(frame.Call, sent);
            throw;
        }
        finally
        {
            _waiting.TryRemove(frame.Call, out _);
        }
    }

    /// <summary>Reads the follower's responses until the connection closes, then fails all pending calls.</summary>
    public async Task ListenAsync()
    {
        while (await link.ReadAsync().ConfigureAwait(false) is { } frame)
        {
            if (_waiting.TryGetValue(frame.Call, out var answer))
            {
                answer.TrySetResult(frame);
            }
        }

        _isOver = true;
        foreach (var answer in _waiting.Values)
        {
            answer.TrySetResult(null);
        }
    }

    // The cancellation must not be sent before the call.
    private async Task CancelAsync(ulong call, Task sent)
    {
        await sent.ConfigureAwait(false);
        await link.SendAsync(new StandbyFrame { Call = call, Cancel = new StandbyCancel() }).ConfigureAwait(false);
    }
}
