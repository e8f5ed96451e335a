using System.Buffers;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Tracks the MCP tool calls that cost money or have side effects, so that a client that stops waiting pays once. Some clients cancel or disconnect then,
/// and others silently discard the response. A repeat therefore joins its running call, and receives the result of one that the client may have missed.
/// This type is thread-safe.
/// </summary>
internal sealed class RecentCalls(TimeProvider time, InterruptedCalls invocations, ILogger<RecentCalls> log)
{
    /// <summary>The note on a result that an earlier call has paid for.</summary>
    public const string EarlierResultNote = "This is the result of an identical earlier call. Nothing was run or paid again.";

    /// <summary>The note on the result of a repeat that has joined running work.</summary>
    public const string JoinedNote = "This call joined an identical call that was already running. Nothing was run or paid again.";

    private const int MaxNotificationBytes = 4096;
    private const string RepeatedNote = EarlierResultNote + " To run the call again, repeat it once more.";

    private readonly Lock _gate = new();
    private readonly List<TrackedCall> _calls = [];

    private enum Outcome
    {
        Ended,
        Running,
        Left,
    }

    /// <summary>
    /// Cancels a tracked call if the HTTP request contains a cancellation for it. The MCP SDK cannot do this, because a stateless server does not track
    /// calls.
    /// </summary>
    /// <param name="request">The request. Its body is not consumed.</param>
    /// <param name="client">The client's identity, as in <see cref="AgentCaller.Client"/>.</param>
    public async Task InspectAsync(HttpRequest request, string client)
    {
        if (request.ContentLength > MaxNotificationBytes)
        {
            return;
        }

        var read = await request.BodyReader.ReadAtLeastAsync(MaxNotificationBytes, request.HttpContext.RequestAborted);
        var requestId = read.Buffer.Length < MaxNotificationBytes ? ReadCanceledId(read.Buffer.ToArray()) : null;
        request.BodyReader.AdvanceTo(read.Buffer.Start);
        if (requestId is null || Cancel(client, requestId) is not { } canceled)
        {
            return;
        }

        if (canceled.Tool.Invocation is { } invocation)
        {
            invocations.BeginCancel(new(invocation.SessionId), invocation.IdempotencyKey!);
        }

        await canceled.Interruption.WaitAsync(request.HttpContext.RequestAborted);
    }

    /// <summary>Returns the call that a request repeats, or null if the request starts new work.</summary>
    public TrackedCall? Find(CallSignature request)
    {
        lock (_gate)
        {
            _calls.RemoveAll(call => call.IsExpired);
            return _calls.FindLast(call => call.IsJoinable && call.IsRepeatedBy(request));
        }
    }

    /// <summary>Executes a call, or joins the one that it repeats. Returns the result, or an ID if the work outlasts the request's wait.</summary>
    /// <param name="call">The call to start, unless it is a repeat.</param>
    /// <param name="requestId">The JSON-RPC ID of the request.</param>
    /// <param name="execute">Executes the work. The token is canceled when no client wants the result.</param>
    /// <param name="cancellationToken">A token that is canceled when the client disconnects.</param>
    public async Task<CallToolResult> RunAsync(
        TrackedCall call,
        string requestId,
        Func<CancellationToken, Task<CallToolResult>> execute,
        CancellationToken cancellationToken
    )
    {
        var maxWait = call.Tool.MaxWait;
        var (waiter, note) = JoinOrAdd(call, requestId);
        while (waiter.Call != call)
        {
            // A repeat shows that its client stops waiting early, unless that client chose to cancel.
            var earlier = waiter.Call;
            maxWait = earlier.IsCanceled ? maxWait : ApiLimits.ShortestMcpWait;
            var joined = await WaitAsync(waiter, maxWait, cancellationToken);
            if (joined != Outcome.Ended || !earlier.NeedsRestart)
            {
                return await ReportAsync(earlier, joined, note, cancellationToken);
            }

            (waiter, note) = JoinOrAdd(call, requestId, replaced: earlier);
        }

        ExecuteAsync(call, execute).LogFailure(log, "execute an MCP tool call");
        var outcome = await WaitAsync(waiter, maxWait, cancellationToken);
        return await ReportAsync(call, outcome, repeatNote: null, cancellationToken);
    }

    /// <summary>Waits briefly for the call whose ID a client has received, and returns its result or the ID again.</summary>
    /// <exception cref="HyperspaceException">The client has no such call.</exception>
    public async Task<CallToolResult> ReadAsync(AgentCaller caller, string callId, CancellationToken cancellationToken)
    {
        TrackedCall.Waiter waiter;
        lock (_gate)
        {
            var call = _calls.Find(call => (call.Id, call.Signature.Client, call.Signature.Partition) == (callId, caller.Client, caller.Scope.Partition));
            if (call is not { IsExpired: false })
            {
                throw new HyperspaceException(
                    $"No call has this ID. A result is kept for {ApiLimits.InterruptedCallRetention.TotalMinutes} minutes, and not across a restart of the "
                        + "peer. Call status without task_id to see whether the call ran.",
                    ErrorCodes.NotFound
                );
            }

            waiter = new(call, RequestId: null);
        }

        var outcome = await WaitAsync(waiter, ApiLimits.ShortestMcpWait, cancellationToken);
        return await ReportAsync(waiter.Call, outcome, repeatNote: null, cancellationToken);
    }

    private static async Task<CallToolResult> ReportAsync(TrackedCall call, Outcome outcome, string? repeatNote, CancellationToken cancellationToken)
    {
        CallToolResult report;
        if (outcome == Outcome.Running)
        {
            report = await call.Tool.DescribeRunningAsync(call, cancellationToken);
        }
        else if (outcome == Outcome.Left || call.Result is null)
        {
            return new CallToolResult
            {
                Content = [new TextContentBlock { Text = "The call was canceled. Repeat it if you need its result." }],
                IsError = true,
            };
        }
        else if (repeatNote is not null)
        {
            report = await call.Tool.DescribeWithoutCostAsync(call, cancellationToken);
        }
        else
        {
            report = call.Result;
        }

        // Each request adds notices of its own, so the stored result is copied.
        ContentBlock[] notes = repeatNote is null ? [] : [new TextContentBlock { Text = repeatNote }];
        return new CallToolResult { Content = [.. report.Content, .. notes], IsError = report.IsError };
    }

    private static string? ReadCanceledId(byte[] body)
    {
        if (body.AsSpan().IndexOf("cancelled"u8) < 0)
        {
            return null;
        }

        try
        {
            using var message = StrictJson.Parse(body);
            return message.RootElement.FindString("method") == NotificationMethods.CancelledNotification
                ? message.RootElement.FindMember("params")?.FindMember("requestId")?.ToString()
                : null;
        }
        catch (JsonException)
        {
            // The SDK rejects the same body with a parse error.
            return null;
        }
    }

    /// <summary>Attaches a request to the call that it repeats, or else to the new call. Returns the waiter, and the note for a repeat.</summary>
    private (TrackedCall.Waiter Waiter, string Note) JoinOrAdd(TrackedCall call, string requestId, TrackedCall? replaced = null)
    {
        lock (_gate)
        {
            _calls.RemoveAll(old => old == replaced);
            var joined = Find(call.Signature) ?? call;
            if (joined == call)
            {
                _calls.Add(call);
            }

            var hasEnded = joined.Ended.IsCompleted;
            if (hasEnded)
            {
                joined.IsRepeatedAfterEnd = true;
            }
            else if (joined.IsCanceled)
            {
                joined.Interrupt(false);
                joined.Interruption.LogFailure(log, "continue a canceled MCP tool call");
            }

            var waiter = new TrackedCall.Waiter(joined, requestId);
            joined.Waiters.RemoveAll(earlier => !earlier.IsWaiting);
            joined.Waiters.Add(waiter);
            return (waiter, hasEnded ? RepeatedNote : JoinedNote);
        }
    }

    private async Task ExecuteAsync(TrackedCall call, Func<CancellationToken, Task<CallToolResult>> execute)
    {
        CallToolResult? result = null;
        using var stop = new CancellationTokenSource();
        try
        {
            var running = execute(stop.Token);
            var first = await Task.WhenAny(running, call.Stopping);
            if (first != running)
            {
                await stop.CancelAsync();
            }

            result = await running;
        }
        finally
        {
            End(call, result);
        }
    }

    // A running call is never evicted, because its repeat would pay again. The limits of sessions and queues bound their number.
    private void End(TrackedCall call, CallToolResult? result)
    {
        lock (_gate)
        {
            call.End(result);
            Trim(ApiLimits.MaxRetainedMcpResults, old => old.Ended.IsCompleted && (old.IsJoinable || old.IsDetached));
            Trim(ApiLimits.MaxInterruptedCalls, old => !old.IsJoinable && !old.IsDetached);
        }
    }

    private void Trim(int max, Func<TrackedCall, bool> isCounted)
    {
        var evicted = _calls.Where(isCounted).SkipLast(max).ToHashSet();
        _calls.RemoveAll(evicted.Contains);
    }

    private async Task<Outcome> WaitAsync(TrackedCall.Waiter waiter, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        var call = waiter.Call;
        Task endedOrLeft = Task.WhenAny(call.Ended, waiter.Left.Task);
        await endedOrLeft.WaitAsync(maxWait, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            if (cancellationToken.IsCancellationRequested || !waiter.IsWaiting)
            {
                Leave(waiter);
                return Outcome.Left;
            }

            waiter.Left.SetResult();
            if (!call.Ended.IsCompleted)
            {
                call.IsDetached = true;
                return Outcome.Running;
            }

            call.IsUnread = false;
            return Outcome.Ended;
        }
    }

    /// <summary>Records that a request will not read its response. Returns whether no other request wants it, and then stops resumable work.</summary>
    private static bool Leave(TrackedCall.Waiter waiter)
    {
        var call = waiter.Call;
        waiter.Left.TrySetResult();
        call.IsUnread = true;
        var isUnwanted = !call.IsDetached && !call.Waiters.Exists(other => other.IsWaiting);
        if (isUnwanted && call.Tool.IsResumable)
        {
            call.Stop();
        }

        return isUnwanted;
    }

    /// <summary>Cancels a request, and returns its call if that stops the work.</summary>
    private TrackedCall? Cancel(string client, string requestId)
    {
        lock (_gate)
        {
            // Clients with identical headers can use the same request ID. If it is ambiguous, no running call is canceled.
            var own = _calls.Where(call => call.Signature.Client == client && !call.IsExpired);
            var matches = own.SelectMany(call => call.Waiters).Where(waiter => waiter.RequestId == requestId).ToList();
            var canceled = matches.FindAll(waiter => waiter.IsWaiting) switch
            {
                [] => matches.LastOrDefault(),
                [var waiting] => waiting,
                _ => null,
            };
            if (canceled is null)
            {
                return null;
            }

            canceled.Call.IsCanceled = Leave(canceled);
            if (!canceled.Call.IsCanceled)
            {
                return null;
            }

            canceled.Call.Interrupt(true);
            return canceled.Call;
        }
    }
}
