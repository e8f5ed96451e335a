using System.Diagnostics;
using System.Text.Json;
using System.Threading.Channels;
using Hyperspace.Client.Api;
using Hyperspace.Client.Transport;

namespace Hyperspace.Client.Serving;

/// <summary>Runs one call or task, and retains its result until the peer has it.</summary>
internal sealed class RunningWork(HyperspaceClient client, OfferedService service, AssignedWork work)
{
    private const int MaxErrorLength = 2_048;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RedeliveryTimeout = TimeSpan.FromMinutes(10);

    private readonly TaskCompletionSource _canceled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Channel<bool> _redeliveries = System.Threading.Channels.Channel.CreateBounded<bool>(1);
    private volatile bool _expectsDelivery;

    /// <summary>Whether the work has a result that the peer does not expect.</summary>
    public bool IsParked { get; private set; }

    public void Cancel() => _canceled.TrySetResult();

    /// <summary>Sends the result again when it is ready, instead of running the handler twice.</summary>
    public void OnRedelivered()
    {
        _expectsDelivery = false;
        _redeliveries.Writer.TryWrite(true);
    }

    /// <summary>The peer now delivers a task again, possibly just after it has acknowledged the result.</summary>
    public void OnConnectionLost() => _expectsDelivery = work.Task is not null;

    /// <summary>Completes when the result is delivered or the work is canceled. It never fails.</summary>
    public async Task RunAsync()
    {
        using var stop = new CancellationTokenSource();
        var canceled = stop.Token;
        var running = Task.Run(async () => await DeliverAsync(await HandleAsync(canceled).ConfigureAwait(false), canceled).ConfigureAwait(false), canceled);
        if (await Task.WhenAny(running, _canceled.Task).ConfigureAwait(false) != running)
        {
            // A handler's callback can throw.
            await stop.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Without a listener, the caller's trace still reaches the handler's logs and requests.
    private Activity? StartTrace() =>
        ClientConnection.Traces.StartActivity($"serve {service.Name}", ActivityKind.Server, work.Traceparent)
        ?? (work.Traceparent is { } parent ? new Activity($"serve {service.Name}").SetParentId(parent).Start() : null);

    private async Task<IRequest> HandleAsync(CancellationToken canceled)
    {
        using var trace = StartTrace();
        using var caller = ServedCaller.Enter(work);
        TaskContext.Current = work.Task;
        try
        {
            var result = (await service.RunAsync(work, canceled).ConfigureAwait(false)).Value;
            var blocks = FunctionJson.ToBlocks(result)?.Deserialize<JsonElement[]>();
            var output = ApiJson.From(blocks is null ? result : "");
            return work.Task is null ? new ToolRespond(work.Id, output, Blocks: blocks) : new RecursiveComplete(work.Id, output, blocks, work.Task.Runs);
        }
        catch (HyperspaceException e) when (e.Code is null)
        {
            client.Log.InputRejected(service.Name, work.Id, e.Mismatch ?? "The caller has the reason.");
            return CreateFailure(e.Message, isRejected: true);
        }
        catch (Exception e)
        {
            canceled.ThrowIfCancellationRequested();
            trace?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", e.GetType().FullName);
            client.Log.HandlerFailed(e, service.Name, work.Id);

            // The message can contain secrets, so the peer decides who reads it.
            return CreateFailure($"The {(work.Task is null ? "function" : "worker")} failed with an unexpected error.", fault: HandlerFault.From(e));
        }
        finally
        {
            work.Task?.HasEnded = true;
        }
    }

    private IRequest CreateFailure(string message, bool isRejected = false, HandlerFault? fault = null)
    {
        var error = message is "" ? "The work failed without an error message." : message[..Math.Min(message.Length, MaxErrorLength)];
        return work.Task is null
            ? new ToolRespond(work.Id, Error: error, Rejected: isRejected, Exception: fault)
            : new RecursiveFail(work.Id, error, isRejected, fault);
    }

    private async Task WaitForDeliveryAsync(CancellationToken canceled)
    {
        using var expiry = new CancellationTokenSource(RedeliveryTimeout, ClientConnection.Clock);
        IsParked = true;
        await _redeliveries.Reader.ReadAsync(expiry.Token).AsTask().WaitAsync(canceled).ConfigureAwait(false);
        IsParked = false;
    }

    private async Task DeliverAsync(IRequest response, CancellationToken canceled)
    {
        for (var isOriginal = true; ; )
        {
            try
            {
                await client.Connection.CallAsync(response, TimeSpan.MaxValue, canceled).ConfigureAwait(false);
                if (!_expectsDelivery)
                {
                    return;
                }

                await WaitForDeliveryAsync(canceled).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code is "TIMEOUT" or HyperspaceException.ConnectionLost or HyperspaceException.NoPeer)
            {
                await Task.Delay(RetryDelay, ClientConnection.Clock, canceled).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code == "NOT_FOUND" && work.Task is not null)
            {
                // A restarted peer expects the result only after it has delivered the task again.
                await WaitForDeliveryAsync(canceled).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code == "NOT_FOUND" || !isOriginal)
            {
                // The peer has ended the work, or has revoked the token.
                return;
            }
            catch (Exception e) when (e is HyperspaceException or JsonException)
            {
                // Otherwise the caller would wait for its deadline.
                client.Log.ResultRejected(service.Name, work.Id, e.Message);
                response = CreateFailure($"The result could not be delivered ({(e as HyperspaceException)?.Code ?? "INVALID_PARAMS"}).");
                isOriginal = false;
            }
        }
    }
}
