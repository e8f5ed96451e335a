using System.Buffers;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Tracks recent MCP tool calls that have side effects, so that a retry of a canceled call returns the original result. A client can cancel while the
/// response is in transit, and then discards that response. A call is therefore tracked for a short time after it ends. This type is thread-safe.
/// </summary>
internal sealed class CanceledRequests(TimeProvider time, InterruptedCalls invocations)
{
    private const int MaxNotificationBytes = 4096;
    private const string RepeatNote =
        "This is the result of the identical call that was canceled. Nothing was run or paid again. To run the call again, repeat it once more.";
    private static readonly TimeSpan LateCancellationWindow = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly List<TrackedCall> _calls = [];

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
        if (requestId is null)
        {
            return;
        }

        var canceled = Cancel(client, requestId);
        if (canceled?.FindInvocation() is { } invocation)
        {
            invocations.BeginCancel(new(invocation.SessionId), invocation.IdempotencyKey!);
        }
    }

    /// <summary>Removes and returns the canceled call that matches a new call, or returns null if there is none.</summary>
    /// <param name="client">The client's identity, as in <see cref="AgentCaller.Client"/>.</param>
    /// <param name="signature">The tool's name and arguments.</param>
    public TrackedCall? Take(string client, string signature)
    {
        lock (_gate)
        {
            _calls.RemoveAll(IsExpired);
            var call = _calls.Find(call => call.Canceled.Task.IsCompleted && (call.Client, call.Signature) == (client, signature));
            if (call is not null)
            {
                _calls.Remove(call);
            }

            return call;
        }
    }

    /// <summary>Executes a call. If the call retries a canceled call that succeeds, returns the earlier result instead.</summary>
    /// <param name="call">The new call.</param>
    /// <param name="earlier">The result of <see cref="Take"/>.</param>
    /// <param name="execute">Executes the call. The token is canceled when the client cancels the call or disconnects.</param>
    /// <param name="cancellationToken">A token that is canceled when the client disconnects.</param>
    public async Task<CallToolResult> RunAsync(
        TrackedCall call,
        TrackedCall? earlier,
        Func<CancellationToken, Task<CallToolResult>> execute,
        CancellationToken cancellationToken
    )
    {
        lock (_gate)
        {
            if (_calls.Count == ApiLimits.MaxInterruptedCalls)
            {
                var oldestDelivered = _calls.FindIndex(old => old.EndedAt is not null && !old.Canceled.Task.IsCompleted);
                _calls.RemoveAt(Math.Max(0, oldestDelivered));
            }

            _calls.Add(call);
        }

        using var disconnect = cancellationToken.Register(() => call.Canceled.TrySetResult());
        var running = ExecuteAsync(call, earlier, execute);
        var first = await Task.WhenAny(running, call.Canceled.Task);
        if (first == running && !running.IsCanceled)
        {
            return await running;
        }

        return new CallToolResult { Content = [new TextContentBlock { Text = "The call was canceled. Repeat it to get its result." }], IsError = true };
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

    private static CallToolResult Copy(CallToolResult result, params ContentBlock[] notes) =>
        new()
        {
            Content = [.. result.Content, .. notes],
            StructuredContent = result.StructuredContent,
            IsError = result.IsError,
            Meta = result.Meta,
        };

    private async Task<CallToolResult> ExecuteAsync(TrackedCall call, TrackedCall? earlier, Func<CancellationToken, Task<CallToolResult>> execute)
    {
        CallToolResult? result = null;
        try
        {
            if (earlier is not null)
            {
                result = await earlier.Result.Task;
            }

            if (result is not null)
            {
                return Copy(result, new TextContentBlock { Text = RepeatNote });
            }

            using var cancel = new CancellationTokenSource();
            var running = execute(cancel.Token);
            if (await Task.WhenAny(running, call.Canceled.Task) != running)
            {
                await cancel.CancelAsync();
            }

            result = await running;
            return Copy(result);
        }
        finally
        {
            call.Result.SetResult(result is { IsError: true } ? null : result);
            lock (_gate)
            {
                call.EndedAt = time.GetTimestamp();
            }
        }
    }

    private TrackedCall? Cancel(string client, string requestId)
    {
        lock (_gate)
        {
            // Clients with identical headers can use the same request ID. If it is ambiguous, no running call is canceled.
            var matches = _calls.FindAll(call => (call.Client, call.RequestId) == (client, requestId) && !IsExpired(call));
            var canceled = matches.FindAll(call => call.EndedAt is null) switch
            {
                [] => matches.LastOrDefault(),
                [var running] => running,
                _ => null,
            };
            canceled?.Canceled.TrySetResult();
            return canceled;
        }
    }

    private bool IsExpired(TrackedCall call) =>
        call.EndedAt is { } ended
        && time.GetElapsedTime(ended) > (call.Canceled.Task.IsCompleted ? ApiLimits.InterruptedCallRetention : LateCancellationWindow);

    /// <summary>A tool call of an MCP client.</summary>
    /// <param name="client">The client's identity, as in <see cref="AgentCaller.Client"/>.</param>
    /// <param name="requestId">The JSON-RPC ID of the request.</param>
    /// <param name="signature">The tool's name and arguments.</param>
    /// <param name="run">The run that the call belongs to.</param>
    internal sealed class TrackedCall(string client, string requestId, string signature, AgentRun run)
    {
        /// <summary>The client's identity, as in <see cref="AgentCaller.Client"/>.</summary>
        public string Client => client;

        /// <summary>The JSON-RPC ID of the request.</summary>
        public string RequestId => requestId;

        /// <summary>The tool's name and arguments.</summary>
        public string Signature => signature;

        /// <summary>The run that the call belongs to.</summary>
        public AgentRun Run => run;

        /// <summary>Returns the network call that a cancellation must stop, or null.</summary>
        public required Func<ToolInvoke?> FindInvocation { get; init; }

        /// <summary>Completes when the client cancels the call or disconnects.</summary>
        public TaskCompletionSource Canceled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Completes with the call's result, or with null if the call did not succeed.</summary>
        public TaskCompletionSource<CallToolResult?> Result { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The timestamp at which the call ended, or null while it is running.</summary>
        public long? EndedAt { get; set; }
    }
}
