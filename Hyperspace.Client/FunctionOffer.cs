using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>A function that is offered as a tool. It shares the calls with other offers of the same name, and reconnects if the peer restarts.</summary>
public sealed class FunctionOffer : IAsyncDisposable
{
    // The peer closes the connection on a larger request, which would look like an outage.
    private const int MaxResultBytes = (4 * 1024 * 1024) - 1024;
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan DrainMargin = TimeSpan.FromSeconds(2);

    private readonly HyperspaceClient _client;
    private readonly Delegate _function;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Completing an entry cancels its call.
    private readonly ConcurrentDictionary<string, TaskCompletionSource> _running = new(StringComparer.Ordinal);
    private volatile string? _connectionId;
    private bool _isClosing;

    private FunctionOffer(HyperspaceClient client, Delegate function, ToolServe terms)
    {
        _client = client;
        _function = function;
        Completion = ServeAsync(terms, _stop.Token);
    }

    /// <summary>The tool ID, in the form PEER/NAME.</summary>
    public string ToolId { get; private set; } = "";

    /// <summary>A description of who can call the tool, and of how to publish it.</summary>
    public string Access { get; private set; } = "";

    /// <summary>Completes when this offer stops serving. Fails with a <see cref="HyperspaceException"/> if the peer ends the offer.</summary>
    public Task Completion { get; }

    /// <summary>The time for which disposal lets running calls finish, up to ten minutes. The default is 25 seconds.</summary>
    public TimeSpan DrainTimeout { get; set; } = TimeSpan.FromMilliseconds(ToolDrain.DefaultTimeoutMs);

    /// <summary>Stops accepting calls, and lets the running ones finish. The peer withdraws the tool unless another offer serves it.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Interlocked.Exchange(ref _isClosing, true))
        {
            if (_connectionId is { } id)
            {
                var drain = ToolDrain.Create(id, DrainTimeout);
#pragma warning disable RS0030 // The client waits for another process.
                _stop.CancelAfter(TimeSpan.FromMilliseconds(drain.TimeoutMs) + DrainMargin);
#pragma warning restore RS0030

                // If this request fails, the end of the connection ends the offer.
                await ((Task)_client.CallAsync(drain, _stop.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await _stop.CancelAsync().ConfigureAwait(false);
            _stop.Dispose();
        }

        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Starts serving, and returns when the peer has registered the tool.</summary>
    internal static async Task<FunctionOffer> StartAsync(HyperspaceClient client, Delegate function, ToolServe terms, CancellationToken cancellationToken)
    {
        var offer = new FunctionOffer(client, function, terms with { InputSchema = CreateSchema(function.Method) });
        try
        {
            await Task.WhenAny(offer._registered.Task, offer.Completion).Unwrap().WaitAsync(cancellationToken).ConfigureAwait(false);
            return offer;
        }
        catch
        {
            await offer.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static JsonElement CreateSchema(MethodInfo method)
    {
        var parameters = method.GetParameters().Where(p => p.ParameterType != typeof(CancellationToken)).ToList();
        return JsonSerializer.SerializeToElement(
            new
            {
                type = "object",
                properties = parameters.ToDictionary(p => p.Name!, p => FunctionJson.Describe(p.ParameterType)),
                required = parameters.Where(p => !p.HasDefaultValue).Select(p => p.Name),
                additionalProperties = false,
            }
        );
    }

    private static bool IsOutage(Exception error) =>
        error is IOException or OperationCanceledException or JsonException
        || error is HyperspaceException { Code: not ("UNAUTHORIZED" or "OPERATION_DENIED" or "INVALID_PARAMS" or "CONFLICT") };

    private static bool IsTooLarge(ToolRespond response) =>
        (response.Blocks ?? []).Append(response.Output!.Value).Sum(part => (long)JsonMarshal.GetRawUtf8Value(part).Length + 1) > MaxResultBytes;

    private async Task ServeAsync(ToolServe terms, CancellationToken stop)
    {
        while (!Volatile.Read(ref _isClosing))
        {
            try
            {
                await _client.ListenAsync(terms, OnMessage, stop).ConfigureAwait(false);
            }
            catch (Exception e) when (_registered.Task.IsCompleted && IsOutage(e))
            {
                // The peer is restarting, or the offer was disposed.
            }
            finally
            {
                // The peer has refunded this connection's calls.
                _connectionId = null;
                _running.Values.ToList().ForEach(call => call.TrySetResult());
            }

#pragma warning disable RS0030 // The client waits for another process.
            await Task.Delay(ReconnectDelay, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
#pragma warning restore RS0030
        }
    }

    private void OnMessage(JsonNode message)
    {
        switch ((string?)message["method"])
        {
            case null:
                (ToolId, _, Access, _connectionId) = PreparedCall.GetResult(message).Deserialize<ToolOffer>(ApiJson.Options)!;
                _registered.TrySetResult();
                break;
            case "tool.request":
                _ = RespondAsync(message["params"].Deserialize<AssignedCall>(ApiJson.Options)!);
                break;
            case "tool.cancelled":
                _running.GetValueOrDefault((string)message["params"]!["callId"]!)?.TrySetResult();
                break;
        }
    }

    private async Task RespondAsync(AssignedCall call)
    {
        var abandoned = _running.GetOrAdd(call.CallId, _ => new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        using var stop = new CancellationTokenSource();
        var canceled = stop.Token;
        var running = Task.Run(() => RunAsync(call, canceled), CancellationToken.None);
        var first = await Task.WhenAny(running, abandoned).ConfigureAwait(false);
        _running.TryRemove(call.CallId, out _);
        await (first == abandoned ? stop.CancelAsync() : SendAsync(await running.ConfigureAwait(false))).ConfigureAwait(false);
    }

    private async Task SendAsync(ToolRespond response)
    {
        try
        {
            await _client.CallAsync(response, CancellationToken.None).ConfigureAwait(false);
        }
        catch (HyperspaceException e) when (response.Error is null && e.Code != "NOT_FOUND")
        {
            // Otherwise the caller would wait for its deadline.
            await Console.Error.WriteLineAsync($"Tool {ToolId} could not deliver a result: {e.Message}").ConfigureAwait(false);
            await SendAsync(new(response.CallId, Error: "The result could not be delivered.")).ConfigureAwait(false);
        }
        catch (HyperspaceException)
        {
            // The call has ended, or the peer has stopped. Either way, the caller is refunded.
        }
    }

    private async Task<ToolRespond> RunAsync(AssignedCall call, CancellationToken canceled)
    {
        try
        {
            object? Bind(ParameterInfo parameter)
            {
                if (parameter.ParameterType == typeof(CancellationToken))
                {
                    return canceled;
                }

                return call.Params.TryGetProperty(parameter.Name!, out var value)
                    ? value.Deserialize(parameter.ParameterType, FunctionJson.Options)
                    : parameter.DefaultValue;
            }

            var arguments = _function.Method.GetParameters().Select(Bind);
            var result = _function.Method.Invoke(_function.Target, BindingFlags.DoNotWrapExceptions, null, [.. arguments], null);
            var type = _function.Method.ReturnType;
            if ((result as Task ?? type.GetMethod(nameof(ValueTask.AsTask))?.Invoke(result, null) as Task) is { } running)
            {
                await running.ConfigureAwait(false);
                result = type.IsGenericType ? running.GetType().GetProperty(nameof(Task<>.Result))!.GetValue(running) : null;
            }

            var response = FunctionJson.ToResponse(call.CallId, result);
            return IsTooLarge(response) ? new(call.CallId, Error: "TOO_LARGE: The function's result exceeds about 4 MB.") : response;
        }
        catch (HyperspaceException e)
        {
            return FunctionJson.ToFailure(call.CallId, e);
        }
        catch (Exception e) when (!canceled.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync($"Tool {ToolId} failed in call {call.CallId}: {e}").ConfigureAwait(false);
            return FunctionJson.ToFailure(call.CallId, e);
        }
    }
}
