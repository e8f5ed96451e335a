using System.Collections.Concurrent;
using System.Diagnostics;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Standby;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>The calls that a process that stands by runs over one connection, with the MCP servers that it has started for them.</summary>
/// <param name="link">The connection.</param>
/// <param name="status">Told how many calls run here.</param>
/// <param name="time">The clock.</param>
/// <param name="warn">Told what does not work, in a sentence without secrets.</param>
internal sealed class StandbyCalls(StandbyLink link, ProcessStatus status, TimeProvider time, Action<string> warn)
{
    private readonly StandbyServers _servers = new(time, warn);
    private readonly ConcurrentDictionary<ulong, Running> _calls = new();

    private sealed record Running(CancellationTokenSource Stop, Task Task);

    /// <summary>Runs what comes until the connection is over; then the calls are broken off, and the servers end.</summary>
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

    /// <summary>Runs a call, or refuses it when its server does not run yet, has failed, or lists another tool than was approved.</summary>
    private async Task<StandbyFrame> RunAsync(StandbyCall call, McpRunner runner, CancellationToken cancellationToken)
    {
        var refused = new StandbyFrame { Refusal = new StandbyRefusal() };
        if (_calls.Count > ToolLimits.StandbyCalls)
        {
            return refused;
        }

        var spec = new McpServerSpec(call.Url, [.. call.Args], call.Env);
        using var use = _servers.Take(spec);
        try
        {
            // What was approved is the pin's; a definition would only say what differs.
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
            // Nobody reads it.
            return refused;
        }
        catch (Exception e)
        {
            warn($"A call of the MCP server {spec.Label} failed in a way that is a defect: {spec.Redact(e.ToString())}");
            return new StandbyFrame
            {
                Outcome = new() { Error = $"{ErrorCodes.Internal}: The call failed in a way that is a defect; the log of the process that ran it says how." },
            };
        }
    }
}
