using System.Collections.Concurrent;
using System.Diagnostics;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Mcp.Standby;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// Runs the tool calls that a follower process receives from the leader process over one connection. This class also owns the MCP servers that are started for
/// these calls.
/// </summary>
/// <param name="link">The connection to the leader.</param>
/// <param name="status">Tracks the number of calls running in this process.</param>
/// <param name="sandbox">The sandbox for the servers.</param>
/// <param name="time">The time provider.</param>
/// <param name="warn">Receives warnings, with secrets redacted.</param>
internal sealed class StandbyCalls(StandbyLink link, ProcessStatus status, McpSandbox sandbox, TimeProvider time, Action<string> warn)
{
    private readonly StandbyServers _servers = new(time, sandbox, warn);
    private readonly ConcurrentDictionary<ulong, Running> _calls = new();

    private sealed record Running(CancellationTokenSource Stop, Task Task);

    /// <summary>Runs incoming calls until the connection closes, then cancels the remaining calls and stops the servers.</summary>
    public async Task ServeAsync()
    {
        var runner = new McpRunner(_servers.All, new StandbyProcesses(status));
        await using var servers = _servers;
        while (await link.ReadAsync().ConfigureAwait(false) is { } frame)
        {
            if (frame.Run is { } call)
            {
                Begin(frame.Call, call, runner);
            }
            else if (frame.Cancel is not null && _calls.TryGetValue(frame.Call, out var unwanted))
            {
                await unwanted.Stop.CancelAsync().ConfigureAwait(false);
            }
        }

        var left = _calls.Values.ToList();
        await Task.WhenAll(left.Select(call => call.Stop.CancelAsync())).ConfigureAwait(false);
        await Task.WhenAll(left.Select(call => call.Task)).ConfigureAwait(false);
    }

    private void Begin(ulong id, StandbyCall call, McpRunner runner)
    {
        var (stop, registered) = (new CancellationTokenSource(), new TaskCompletionSource());
        _calls[id] = new Running(stop, AnswerAsync());
        registered.SetResult();

        async Task AnswerAsync()
        {
            await registered.Task.ConfigureAwait(false);
            var answer = await RunAsync(call, runner, stop.Token).ConfigureAwait(false);
            _calls.TryRemove(id, out _);
            answer.Call = id;
            await link.SendAsync(answer).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Runs a tool call. The call is refused if the tool's MCP server is not running yet or has failed. The call is also refused if the tool's definition has
    /// changed since the tool was approved.
    /// </summary>
    private async Task<StandbyFrame> RunAsync(StandbyCall call, McpRunner runner, CancellationToken cancellationToken)
    {
        var refused = new StandbyFrame { Refusal = new StandbyRefusal() };
        if (_calls.Count > ToolLimits.StandbyCalls)
        {
            return refused;
        }

        var spec = new McpServerSpec(call.Url, [.. call.Args], call.Env)
        {
            Sandbox = call.Sandbox.ToSettings(),
            WorkingDirectory = call.WorkingDirectory.Length > 0 ? call.WorkingDirectory : null,
        };
        using var use = _servers.Take(spec);
        try
        {
            // The pin identifies the approved tool. The real definition is needed only to describe differences.
            var definition = new ToolDefinition(call.Tool, call.Pin, [], "{}", Amount.MicroUsdc(0));
            var configuration = new McpToolConfiguration(spec.Key, call.Tool, call.Pin).ToString();
            if (!use.IsReadyOrStarts() || await runner.PrepareAsync(definition, configuration, cancellationToken).ConfigureAwait(false) is not null)
            {
                return refused;
            }

            using var activity = TraceContext.Continue(call.Traceparent, call.Tool);
            var started = Stopwatch.GetTimestamp();
            var run = await runner.RunAsync(definition, configuration, call.Parameters, cancellationToken).ConfigureAwait(false);
            return new StandbyFrame { Outcome = run.ToOutcome(Stopwatch.GetElapsedTime(started)) };
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The call was canceled, so the leader ignores this reply.
            return refused;
        }
        catch (Exception e)
        {
            warn($"Unhandled exception in a call to MCP server {spec.Label}: {spec.CreateMask().Apply(e.ToString())}");
            return new StandbyFrame
            {
                Outcome = new()
                {
                    Error = ErrorText.Format(
                        ErrorCodes.Internal,
                        "The call failed because of an internal error. See the log of the process that ran the call."
                    ),
                },
            };
        }
    }
}
